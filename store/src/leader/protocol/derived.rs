//! A table's index and stream state in one partition. It is derived from the log, and stored with the applied position.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::item::EntryChange;
use crate::item::extras::StreamId;
use crate::item::index::IndexId;

/// The state of a table's indexes and streams in one partition.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Derived {
    /// What this partition holds of each index.
    pub tallies: BTreeMap<IndexId, Tally>,
    /// How far each cursor has read this partition's changes.
    pub feeds: BTreeMap<IndexId, Feed>,
    /// Where each stream begins and ends here.
    pub shards: BTreeMap<StreamId, Shard>,
    /// The last record that was trimmed.
    pub trimmed: u64,
}

/// The size of a table or an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// Its number of entries.
    pub items: u64,
    /// Their size, as DynamoDB counts it.
    pub bytes: u64,
}

/// A cursor's progress in a partition's change log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Feed {
    /// It has all changes up to this sequence number.
    pub through: u64,
    /// Whether its backfill is complete.
    pub is_filled: bool,
}

/// [`Feed::through`] of a sealed partition that has sent everything. Its children may then feed the index.
pub(crate) const FINISHED: u64 = u64::MAX;

/// Where a stream begins and ends in a partition's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// The first sequence number that it covers.
    pub first: u64,
    /// The sequence number at which it ended.
    pub last: Option<u64>,
}

/// Changes of a global index, sent from the items' partition to the entries' partition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IndexUpdate {
    /// The table.
    pub table: u64,
    /// The index.
    pub index: IndexId,
    /// The partition of the items.
    pub source: u32,
    /// The changes in order, each with the sequence number of its cause in `source`, or 0 in a backfill. Empty when
    /// `source` is sealed and has sent everything.
    pub changes: Vec<(u64, EntryChange)>,
}
