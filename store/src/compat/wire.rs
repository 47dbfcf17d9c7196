//! The released operations and outcomes, which `wire::Request::Forward` carries, and the released form of a group's tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::compile_time::collect_tree::CollectTree;
use crate::item::{Item, PrimaryKey};
use crate::leader::protocol::command::{Command, Reply, TableEntry, TableId};
use crate::leader::protocol::operation as own;
use crate::leader::protocol::table::Entries;
use crate::leader::protocol::wire::{Look, RangeRead, Refusal, Seen};
use crate::leader::state_machine::state::GroupState;
use crate::mutation::Throttled;
use crate::record::{ShardPart, ShardRead};

/// What a client's request becomes for one replica group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Puts a command into the group's log.
    Propose(Command),
    /// Reads one item.
    Get {
        /// The table.
        table: TableId,
        /// The item's key.
        key: PrimaryKey,
    },
    /// Reads a range of storage keys.
    Range(RangeRead),
    /// Reads the tables: of the catalogue, every table that there is.
    Tables,
    /// Reads a part of a stream's shard.
    Shard(TableId, ShardRead),
    /// Looks at several items as of one moment.
    Look(Look),
}

/// How an operation ended well.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Outcome {
    /// A command was applied.
    Applied(Reply),
    /// [`Operation::Get`].
    Item(Option<Item>),
    /// [`Operation::Range`]: the items, and whether the page is full.
    Page(Vec<Item>, bool),
    /// The group has no such table.
    NoSuchTable,
    /// [`Operation::Tables`].
    Tables(Arc<BTreeMap<TableId, TableEntry>>),
    /// [`Operation::Shard`]; none when the table has no such stream.
    Shard(Option<ShardPart>),
    /// [`Operation::Look`], in the order of the keys.
    Seen(Vec<Seen>),
    /// A read for which there is no capacity.
    Throttled(Throttled),
}

impl From<Operation> for own::Operation {
    fn from(operation: Operation) -> Self {
        match operation {
            Operation::Propose(command) => Self::Propose(command),
            Operation::Get { table, key } => Self::Get { table, key },
            Operation::Range(read) => Self::Range { is_synchronized: read.whole, read },
            Operation::Tables => Self::Tables,
            Operation::Shard(table, read) => Self::Shard(table, read),
            Operation::Look(look) => Self::Look(look),
        }
    }
}

pub(crate) fn outcome(outcome: own::Outcome) -> Result<Outcome, Refusal> {
    Ok(match outcome {
        own::Outcome::Item(item) => Outcome::Item(item),
        own::Outcome::Page(items, is_full) => Outcome::Page(items, is_full),
        own::Outcome::NoSuchTable => Outcome::NoSuchTable,
        own::Outcome::Tables(tables) => Outcome::Tables(entries(&tables)),
        own::Outcome::Shard(part) => Outcome::Shard(part),
        own::Outcome::Seen(seen) => Outcome::Seen(seen),
        own::Outcome::Throttled(what) => Outcome::Throttled(what),
        other => {
            Outcome::Applied(super::raft::reply(other).map_err(|error| Refusal::Unknown(error.to_string()))?)
        }
    })
}

fn entries(tables: &Entries) -> Arc<BTreeMap<TableId, TableEntry>> {
    Arc::new(tables.iter().map(|(id, table)| (*id, table.stored().clone())).collect_tree())
}

impl GroupState {
    /// The tables by number.
    #[must_use]
    pub fn tables(&self) -> Arc<BTreeMap<TableId, TableEntry>> {
        entries(&self.entries())
    }
}
