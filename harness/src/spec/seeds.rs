//! Named random streams, all derived from the run's seed. A stream depends only on its name, so a new consumer never changes
//! what the others draw.

use std::hash::Hasher;

use fnv::FnvHasher;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Seeds {
    root: u64,
}

impl Seeds {
    pub(crate) fn new(root: u64) -> Self {
        Self { root }
    }

    pub(crate) fn root(&self) -> u64 {
        self.root
    }

    pub(crate) fn stream(&self, name: &str) -> u64 {
        // FNV-1a over the name picks one of ChaCha8's independent streams.
        let mut id = FnvHasher::default();
        id.write(name.as_bytes());
        let mut rng = ChaCha8Rng::seed_from_u64(self.root);
        rng.set_stream(id.finish());
        rng.random()
    }
}

/// A random seed below one billion, short enough to be typed again, for a run that was given none.
pub(crate) fn any_seed() -> u64 {
    rand::rng().random_range(1..1_000_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_is_picked_by_the_fnv_1a_hash_of_its_name() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        // A test vector of FNV-1a.
        rng.set_stream(0x8594_4171_f739_67e8);
        assert_eq!(Seeds::new(1).stream("foobar"), rng.random::<u64>());
    }

    #[test]
    fn streams_differ_by_name_and_seed_and_repeat() {
        let one = Seeds::new(1);
        assert_eq!(one.stream("nemesis"), Seeds::new(1).stream("nemesis"));
        assert_ne!(one.stream("nemesis"), one.stream("generator"));
        assert_ne!(one.stream("nemesis"), Seeds::new(2).stream("nemesis"));
    }
}
