//! The validity of an item's history for each kind of observation ([`Facet`](super::Facet)).
//!
//! A server with wrong old images may be correct in everything else, and that is what its developer needs to know first.

use serde::{Deserialize, Serialize};

use super::Validity;

/// The result for each kind of observation, when it is checked with the other kinds ignored.
///
/// If on some key each kind is valid alone but their combination is not, both kinds of each invalid pair count as invalid, or all
/// three if no pair is invalid. If other keys implicate just one of those kinds, only that one counts as invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Facets {
    /// The result for the values that reads returned.
    pub reads: Share,
    /// The result for the outcomes of conditions.
    pub conditions: Share,
    /// The result for old images: the values that writes replaced, or that failed conditional writes found.
    pub images: Share,
}

/// The result for one kind of observation, over all keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Share {
    /// Whether the observations of this kind are valid on every key.
    pub valid: Validity,
    /// The number of keys on which they are invalid or undecided.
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

    /// Merges in `other`, the results of other keys: for each facet, the worse validity wins, and the counts of keys add up.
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
