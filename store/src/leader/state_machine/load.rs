//! The load on a partition, and where to divide it.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::leader::protocol::row_format::hash_of;

/// How many of the latest requests are remembered.
const SAMPLES: usize = 256;

/// The lighter side of a split must have one part in so many. A split that leaves one key with nearly everything gains nothing.
const MIN_SHARE: u64 = 5;

/// Counts the item requests that a replica applies or serves.
pub(crate) struct Heat {
    requests: AtomicU64,
    hashes: [AtomicU64; SAMPLES],
}

impl Default for Heat {
    fn default() -> Self {
        Self { requests: AtomicU64::new(0), hashes: [const { AtomicU64::new(0) }; SAMPLES] }
    }
}

impl Heat {
    /// Counts a request for a storage key.
    pub(crate) fn note(&self, key: &[u8]) {
        let slot = self.requests.fetch_add(1, Ordering::Relaxed) % SAMPLES as u64;
        self.hashes[slot as usize].store(hash_of(key), Ordering::Relaxed);
    }

    pub(crate) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }

    /// The [`median`] of the latest requests within a range.
    pub(crate) fn median(&self, (first, last): (u64, u64)) -> Option<u64> {
        let filled = self.requests().min(SAMPLES as u64) as usize;
        let hashes = self.hashes[..filled].iter().map(|hash| hash.load(Ordering::Relaxed));
        median(hashes.filter(|hash| (first..=last).contains(hash)).map(|hash| (hash, 1)).collect())
    }
}

/// The first hash of the upper half of weighted hashes; none if they cannot be divided evenly enough.
pub(crate) fn median(mut weights: Vec<(u64, u64)>) -> Option<u64> {
    weights.sort_unstable();
    let total: u64 = weights.iter().map(|(_, weight)| weight).sum();
    let (mut below, mut best) = (0, None);
    for pair in weights.windows(2) {
        below += pair[0].1;
        if pair[0].0 < pair[1].0 {
            best = best.max(Some((below.min(total - below), pair[1].0)));
        }
    }
    best.filter(|(lighter, _)| lighter * MIN_SHARE >= total).map(|(_, hash)| hash)
}
