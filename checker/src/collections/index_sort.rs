//! A stable sort that is compiled once.
//!
//! The standard sort is compiled again for every closure, at about 7 KB of machine code each. This one sorts indexes through
//! a dynamic comparison, and then moves the elements. It is slower, so hot loops keep the standard sort.

use std::cmp::Ordering;

/// Sorts that give the same order as `sort_by` and `sort_by_key`.
pub trait IndexSort<T> {
    /// Like `sort_by`.
    fn index_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like `sort_by_key`.
    fn index_sort_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.index_sort_by(|a, b| key(a).cmp(&key(b)));
    }
}

impl<T> IndexSort<T> for [T] {
    fn index_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let sources = sorted_indexes(self.len(), &mut |a, b| compare(&self[a], &self[b]));
        permute(sources, &mut |a, b| self.swap(a, b));
    }
}

#[inline(never)]
fn sorted_indexes(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indexes = Vec::from_iter(0..length);
    indexes.sort_by(|&a, &b| compare(a, b));
    indexes
}

/// Permutes a list so that each position `i` gets the element that was at `sources[i]`. `swap` exchanges the list's elements at
/// two positions.
#[inline(never)]
fn permute(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut position = start;
        loop {
            // A finished position becomes its own source.
            let source = std::mem::replace(&mut sources[position], position);
            if source == start {
                break;
            }
            swap(position, source);
            position = source;
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn the_order_is_that_of_the_standard_sort_also_among_equal_keys() {
        let mut random = ChaCha8Rng::seed_from_u64(1);
        for length in 0..300 {
            let mut sorted = Vec::from_iter((0..length).map(|id| (random.random_range(0..20), id)));
            let mut expected = sorted.clone();

            sorted.index_sort_by_key(|&(key, _)| key);
            expected.sort_by_key(|&(key, _)| key);
            assert_eq!(sorted, expected);
        }
    }
}
