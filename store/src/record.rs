//! Change records, for streams and global indexes.
//!
//! A record's sequence number is its position in its partition's log, so records are in the order of the changes. A
//! partition's part of a stream is a *shard*.

use serde::{Deserialize, Serialize};

use crate::item::Item;
use crate::item::extras::StreamId;

/// A change of an item. Before and after differ.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// When it was requested, in milliseconds since 1970 by the receiving node's wall clock. For display only.
    pub at_ms: u64,
    /// The item before; `None` when there was none.
    pub old: Option<Item>,
    /// The item after; `None` if it was deleted.
    pub new: Option<Item>,
    /// Whether TTL deleted it.
    pub has_expired: bool,
}

/// Which records of a shard are asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardRead {
    /// The stream.
    pub stream: StreamId,
    /// Only records with this sequence number or a higher one.
    pub from: u64,
    /// The most records.
    pub max_records: usize,
    /// End before the record that would bring their items above this many bytes; one record is always read.
    pub max_bytes: usize,
}

/// A part of a shard.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ShardPart {
    /// Where the shard begins: no record has a lower sequence number.
    pub first: u64,
    /// Where it ended, if it takes no more records.
    pub last: Option<u64>,
    /// The highest sequence number that was trimmed; 0 when none was.
    pub trimmed: u64,
    /// The next record will be at or after this position.
    pub end: u64,
    /// The records, in order.
    pub records: Vec<(u64, Record)>,
}
