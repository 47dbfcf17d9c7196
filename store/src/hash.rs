//! The hash that places keys, and that replicas compare. Stored data depends on it, so it must never change.

use std::hash::Hasher as _;

use fnv::FnvHasher;

/// FNV-1a, then MurmurHash3's 64-bit finaliser, which spreads short inputs over the high bits. It takes only bytes, since
/// the standard library hashes a number in the machine's byte order.
#[derive(Default)]
pub(crate) struct Hasher(FnvHasher);

impl Hasher {
    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.0.write(bytes);
    }

    pub(crate) fn finish(&self) -> u64 {
        let mut hash = self.0.finish();
        hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
        hash ^ (hash >> 33)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_keeps_its_values() {
        let mut hasher = Hasher::default();
        hasher.bytes(b"grow");
        hasher.bytes(b"ler");
        assert_eq!(hasher.finish(), 0xf18a_9dc4_bc8b_5bb8);
    }
}
