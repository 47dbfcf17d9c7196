//! The validity of an item's history for each kind of observation ([`Facet`](super::Facet)).
//!
//! A server with wrong old images may be correct in everything else, and that is what its developer needs to know first.

use serde::{Deserialize, Serialize};

use super::Validity;

/// For each sort of observation: can these alone be explained, with all others set aside?
///
/// Where each alone can and all together cannot, two sorts are judged together, and an answer that is refuted belongs
/// to both; or, where only one of them is refuted by itself on other keys, to that one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Facets {
    /// What was read.
    pub reads: Share,
    /// How conditions came out.
    pub conditions: Share,
    /// What writes replaced, and refused conditions met.
    pub images: Share,
}

/// The answer for one sort of observation, over all keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Share {
    /// Whether these observations alone can be explained.
    pub valid: Validity,
    /// On how many keys they cannot, or nobody knows.
    pub keys: u64,
}

impl Share {
    /// Valid on every key so far.
    const RIGHT: Self = Self { valid: Validity::Valid, keys: 0 };

    fn add(&mut self, valid: Validity) {
        self.valid = self.valid.max(valid);
        self.keys += u64::from(valid != Validity::Valid);
    }
}

impl Facets {
    /// All facets are valid: the state before any key is added.
    pub const RIGHT: Self = Self { reads: Share::RIGHT, conditions: Share::RIGHT, images: Share::RIGHT };

    /// Adds the results of other keys.
    pub(crate) fn merge(&mut self, other: Self) {
        let pairs = [
            (&mut self.reads, other.reads),
            (&mut self.conditions, other.conditions),
            (&mut self.images, other.images),
        ];
        for (share, more) in pairs {
            share.valid = share.valid.max(more.valid);
            share.keys += more.keys;
        }
    }

    /// Adds one key's results for reads, conditions and images.
    pub(crate) fn add(&mut self, [reads, conditions, images]: [Validity; 3]) {
        self.reads.add(reads);
        self.conditions.add(conditions);
        self.images.add(images);
    }
}
