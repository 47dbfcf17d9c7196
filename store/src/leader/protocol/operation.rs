//! What the router asks of one replica group. It travels between nodes, and is not stored.

use serde::{Deserialize, Serialize};

use super::command::{Command, TableId};
use super::control::Control;
use super::wire::{Look, RangeRead};
use crate::engine::TableId as EngineTable;
use crate::item::global::ReplicaId;
use crate::item::key::{KeyRange, PrimaryKey};
use crate::record::ShardRead;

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

impl Operation {
    /// Whether it may be sent again, whatever became of the first attempt.
    pub(crate) fn is_read(&self) -> bool {
        !matches!(self, Self::Propose(_) | Self::Control(_))
    }
}
