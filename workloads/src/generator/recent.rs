//! The keys that were written last, which a burst reads.
//!
//! At the end of an outage these are the keys that the healthy nodes overwrote meanwhile. If no node took writes, they are the last
//! ones acknowledged before it, which are the likeliest to be lost.

use std::collections::VecDeque;

/// How many keys are kept. A burst is spread over them, so that few of its operations overlap on one key.
const KEPT: usize = 16;

/// Distinct keys, the latest first.
#[derive(Debug)]
pub(crate) struct Recent<K>(VecDeque<K>);

impl<K> Default for Recent<K> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<K: PartialEq + Clone> Recent<K> {
    /// A write of this key was acknowledged.
    pub(crate) fn note(&mut self, key: &K) {
        let known = self.0.iter().position(|known| known == key).and_then(|at| self.0.remove(at));
        self.0.push_front(known.unwrap_or_else(|| key.clone()));
        self.0.truncate(KEPT);
    }

    /// All keys, beginning with one that the seed selects.
    pub(crate) fn starting_at(&self, seed: u64) -> impl Iterator<Item = &K> {
        let first = seed % self.0.len().max(1) as u64;
        self.0.iter().cycle().skip(first as usize).take(self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_distinct_keys_are_kept() {
        let mut recent = Recent::default();
        assert_eq!(recent.starting_at(5).next(), None);
        (0..40).chain([30, 30]).for_each(|key| recent.note(&key));
        let keys: Vec<_> = recent.starting_at(0).copied().collect();
        assert_eq!((keys.len(), &keys[..3], keys[KEPT - 1]), (KEPT, &[30, 39, 38][..], 24));
        assert_eq!(recent.starting_at(KEPT as u64 + 1).next(), Some(&39));
    }
}
