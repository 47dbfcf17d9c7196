//! What the router asks of one replica group, and what comes of it. Both travel between nodes, and neither is stored.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::command::{Command, Reply, TableId};
use super::control::Control;
use super::global_items::register::Register;
use super::global_items::update::Trailer;
use super::table::Entries;
use super::transaction::AttemptId;
use super::wire::{Look, RangeRead, Seen};
use crate::engine::TableId as EngineTable;
use crate::item::Item;
use crate::item::global::ReplicaId;
use crate::item::key::{KeyRange, PrimaryKey};
use crate::mutation::Throttled;
use crate::record::{Record, ShardPart, ShardRead};

/// A request to one replica group.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(private_interfaces, reason = "tests outside the crate send only the forwarded reads and writes")]
pub enum Operation {
    Propose(Command),
    Control(Box<Control>),
    Get {
        table: TableId,
        key: PrimaryKey,
    },
    /// The range `is_synchronized` if it is of a strongly consistent global table, and was brought up to date.
    Range {
        read: RangeRead,
        is_synchronized: bool,
    },
    /// Reads the group's tables. The catalogue has all that exist.
    Tables,
    /// Reads a part of a stream's shard.
    Shard(TableId, ShardRead),
    /// Reads several items as of one moment.
    Look(Look),
    Query(Query),
}

/// A read for backups, global tables and admission, which no client pays for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Query {
    /// A page of an engine table that belongs to `table` and is keyed by hash.
    Rows { table: TableId, of: EngineTable, range: KeyRange },
    /// An item of a strongly consistent global table.
    Register { table: TableId, id: ReplicaId, key: Vec<u8> },
    /// The transactions that hold items.
    Held,
    /// A page of the change log after a sequence number, or after what the cursor has noted. A sealed partition serves it too.
    Log { table: TableId, cursor: u64, after: Option<u64> },
    /// Whether a cursor has noted everything and no transaction holds an item. A sealed partition serves it too.
    Drained { table: TableId, cursor: u64 },
    /// Whether a transaction has committed with this token, so that a request would only repeat it.
    Committed { token: String, fingerprint: u128 },
}

/// The result of an [`Operation`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// A command was applied.
    Applied(Reply),
    /// Whether a [`Control`] reached its aim. If not, it must be sent again.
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
    /// The response to [`Query::Committed`].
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

impl Operation {
    /// Whether it may be sent again, whatever became of the first attempt.
    pub(crate) fn is_read(&self) -> bool {
        !matches!(self, Self::Propose(_) | Self::Control(_))
    }
}

impl Outcome {
    pub(crate) fn is_sealed(&self) -> bool {
        matches!(self, Self::Sealed)
    }
}
