//! What comes of an operation, or of a log entry. It travels between nodes, and is not stored.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::command::Reply;
use super::global_items::register::Register;
use super::global_items::update::Trailer;
use super::table::Entries;
use super::transaction::AttemptId;
use crate::item::Item;
use crate::mutation::Throttled;
use crate::record::{Record, ShardPart};

/// The result of an operation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// A command was applied.
    Applied(Reply),
    /// Whether a control reached its aim. If not, it must be sent again.
    TookEffect(bool),
    Item(Option<Item>),
    /// Items, and whether the page is full.
    Page(Vec<Item>, bool),
    Tables(Arc<Entries>),
    /// None if the table has no such stream.
    Shard(Option<ShardPart>),
    /// In the order of the keys.
    Seen(Vec<Seen>),
    /// Rows, and whether the page is full.
    Rows(Rows, bool),
    /// After a read, or after a step of Paxos.
    Register(Box<Register>),
    Held(Vec<AttemptId>),
    Log(LogPage),
    Drained {
        is_drained: bool,
        is_sealed: bool,
    },
    /// The group has no such table, or another version of it.
    NoSuchTable,
    /// A read for which there is no capacity.
    Throttled(Throttled),
    /// Nothing happened: the partition is sealed, or about to be, and its children will serve the request.
    Sealed,
    /// Nothing happened: a plain write met a strongly consistent global table.
    NeedsConsensus,
    /// The response to `Query::Committed`.
    Committed(bool),
}

/// Keys and encoded values.
pub(crate) type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// A part of a partition's change log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LogPage {
    /// How far the cursor has been noted.
    pub(crate) noted: u64,
    /// No record has a later sequence number.
    pub(crate) end: u64,
    pub(crate) is_sealed: bool,
    pub(crate) records: Vec<(u64, (Record, Trailer))>,
}

/// One item of a `Look`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Seen {
    /// The item, if it exists and was requested.
    pub item: Option<Item>,
    /// The sequence number of the item's last change; for an absent item, that of its table's last deletion.
    pub place: u64,
    /// Whether a transaction has locked it.
    pub is_held: bool,
}

impl Outcome {
    pub(crate) fn is_sealed(&self) -> bool {
        matches!(self, Self::Sealed)
    }
}
