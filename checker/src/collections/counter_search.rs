//! Interpolation search in an ascending list of counters.
//!
//! An actor's counters are consecutive except for writes that were never observed, so an interpolated guess is close. The
//! search gallops from it and usually probes one or two positions, where a binary search probes sixteen distant ones.
//! For 12 in `[10, 11, 12, 14, 15]`, the guess is index 2 * 4 / 5 = 1. Indexes 1 and 2 are at most 12, while 4 and 3 are
//! not, so the result is 3.

/// Counts the items of `list` whose counter is at most `counter`. `of` gives an item's counter, by which `list` must be sorted
/// in ascending order. Logarithmic in the error of the guess.
pub(crate) fn upto<T>(list: &[T], counter: u64, of: impl Fn(&T) -> u64) -> usize {
    let (Some(first), Some(last)) = (list.first().map(&of), list.last().map(&of)) else { return 0 };
    if counter >= last {
        return list.len();
    } else if counter < first {
        return 0;
    }
    let share = u128::from(counter - first) * (list.len() as u128 - 1) / u128::from(last - first);
    let is_in = |at: usize| of(&list[at]) <= counter;
    // Items below `low` are counted, and items from `high` on are not.
    let (mut low, mut high, mut width) = (share as usize, share as usize, 1);
    if is_in(low) {
        while high < list.len() && is_in(high) {
            (low, high) = (high + 1, high + width);
            width *= 2;
        }
        high = high.min(list.len());
    } else {
        while low > 0 && !is_in(low - 1) {
            (high, low) = (low - 1, low.saturating_sub(width));
            width *= 2;
        }
    }
    low + list[low..high].partition_point(|item| of(item) <= counter)
}

#[cfg(test)]
mod tests {
    use rand::rngs::ChaCha8Rng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn as_many_as_a_search_through_all_finds() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for _ in 0..20_000 {
            let most = [3, 40, 1_000, u64::MAX][rng.random_range(0..4)];
            let length = rng.random_range(0..40);
            let mut list: Vec<u64> = (0..length).map(|_| rng.random_range(0..=most)).collect();
            list.sort_unstable();
            let near = list.get(rng.random_range(0..=length)).map_or(0, |&near: &u64| near.saturating_sub(1));
            for counter in [rng.random_range(0..=most), near, near + 1, near.saturating_add(2), 0, u64::MAX] {
                let all = list.iter().filter(|&&item| item <= counter).count();
                assert_eq!(upto(&list, counter, |&item| item), all, "{counter} in {list:?}");
            }
        }
    }
}
