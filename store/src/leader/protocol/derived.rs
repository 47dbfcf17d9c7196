//! What a partition has of a table beside its items: where its indexes and streams stand.
//!
//! All of it follows from the group's log, and is kept with the position in it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::item::EntryChange;
use crate::item::extras::StreamId;
use crate::item::index::IndexId;

/// Where the indexes and streams of a table stand in one partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Derived {
    /// What this partition holds of each index.
    pub tallies: BTreeMap<IndexId, Tally>,
    /// How far each global index has what this partition's items give it.
    pub feeds: BTreeMap<IndexId, Feed>,
    /// Where each stream begins and ends here.
    pub shards: BTreeMap<StreamId, Shard>,
    /// The last record that was trimmed.
    pub trimmed: u64,
}

/// How much there is of something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// Its number of entries.
    pub items: u64,
    /// Their size, as DynamoDB counts it.
    pub bytes: u64,
}

/// How far a global index has what the items of a partition give it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feed {
    /// It has all changes up to this place.
    pub through: u64,
    /// Whether it has the items that were there before it.
    pub is_filled: bool,
}

/// [`Feed::through`] of a sealed partition that has sent everything. Its children may then feed the index.
pub(crate) const FINISHED: u64 = u64::MAX;

/// Where a stream begins and ends in a partition's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// The place from which on it takes records.
    pub first: u64,
    /// The place at which it ended.
    pub last: Option<u64>,
}

/// Entries of a global index, on their way from the partition of the items to that of the entries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IndexUpdate {
    /// The table.
    pub table: u64,
    /// The index.
    pub index: IndexId,
    /// The partition of the items.
    pub source: u32,
    /// What changes, in order, each with the place of its cause in `source`; 0 for what was there before the index.
    /// Empty when `source` is sealed and has sent everything.
    pub changes: Vec<(u64, EntryChange)>,
}
