//! Facts about all keys that findings on registers need: counts of observations, and which values were written.
//!
//! A long history is checked in *batches*, each with some of its keys. An *entry* is an operation as the linearizability check of
//! registers sees it. An *observation* is a read, an acknowledged write, a condition that held or failed, or an old value that a
//! write returned.
//!
//! Collecting them while each batch is in memory saves a second pass over the history.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::Value;

use crate::history::{Operation, Outcome};
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::verdict::Facet;
use crate::verdict::stats::Stat;

/// The stats that count each type of observation: reads, writes, conditions that held or failed, and returned old values.
pub(super) const OBSERVATIONS: [Stat; 5] =
    [Stat::READS, Stat::WRITES, Stat::CONDITIONS_HELD, Stat::CONDITIONS_REFUSED, Stat::IMAGES];

/// The size of the Bloom filter of written values, in 64-bit words. These 8 MiB give about 1 % of false positives after five
/// million writes.
const FILTER_WORDS: usize = 1 << 20;
/// Operations are processed in chunks of this size, which fit in the CPU's cache.
const CHUNK_OPERATIONS: usize = 512;

#[derive(Default)]
pub(super) struct Tally {
    pub(super) operations: u64,
    /// The operations that the check of registers uses.
    pub(super) entries: u64,
    /// In the order of [`OBSERVATIONS`].
    pub(super) observations: [u64; 5],
    /// A Bloom filter of the written values.
    written: Vec<u64>,
}

impl Tally {
    pub(super) fn add(&mut self, operations: &[Operation<'_>]) {
        self.operations += operations.len() as u64;
        self.written.resize(FILTER_WORDS, 0);

        for chunk in operations.chunks(CHUNK_OPERATIONS) {
            self.count_observations(chunk);
            for (word, bits) in chunk.iter().filter_map(Operation::written).map(filter_bits) {
                self.written[word] |= bits;
            }
        }
    }

    /// Whether some operation may have written this value. False is certain, but true may be a false positive.
    pub(super) fn may_be_written(&self, value: &Value) -> bool {
        let (word, bits) = filter_bits(value);
        self.written.get(word).is_some_and(|set| set & bits == bits)
    }

    fn count_observations(&mut self, operations: &[Operation<'_>]) {
        let is_used =
            |operation: &&Operation<'_>| operation.outcome() != Outcome::Fail || operation.condition_failed();
        let object = Object::new("cas-register", None, operations.iter().filter(is_used).copied().collect());
        for entry in object.iter().flat_map(|object| &object.entries) {
            self.entries += 1;
            self.observations
                .iter_mut()
                .zip(kinds(entry))
                .for_each(|(count, is_one)| *count += u64::from(is_one));
        }
    }
}

/// The index of the value's word in the Bloom filter, and the mask of its bits in that word.
fn filter_bits(value: &Value) -> (usize, u64) {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    let hash = hasher.finish();
    let bits = hash.to_le_bytes()[..4].iter().fold(0_u64, |bits, byte| bits | (1_u64 << (byte % 64)));
    ((hash >> 32) as usize % FILTER_WORDS, bits)
}

/// Whether the entry counts towards each of the `OBSERVATIONS`.
fn kinds(entry: &Entry) -> [bool; 5] {
    [
        matches!(entry.action, Action::Read(_)),
        entry.ret.is_some() && entry.action.wrote().is_some(),
        entry.ret.is_some() && matches!(entry.action, Action::Cas { .. }),
        matches!(entry.action, Action::Refused { .. }),
        entry.says(Facet::Images),
    ]
}
