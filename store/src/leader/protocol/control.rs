//! Log commands for a cluster's shape, global tables and restores.
//!
//! Programs match the released [`Command`] and [`Reply`] exhaustively, so these cannot gain variants. A [`Control`] is therefore
//! logged as a write to a reserved table, and a change of shape replies `Reply::Decided`: whether it took effect. Variants are only
//! appended.

use std::io;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::command::{Command, Reply, TableId};
use super::global_items::register::Step;
use super::global_items::update::Update;
use super::map::PartitionMap;
use super::row_format::{decode, encode};
use crate::engine::GroupRows;
use crate::item::global::ReplicaId;
use crate::item::{AttributeValue, Item, KeyValue, PrimaryKey};
use crate::mutation::{Action, Mutation};

/// No table has this number.
pub(crate) const CONTROL_TABLE: TableId = TableId::MAX;

/// What a partition replies when it is sealed, or about to be: nothing happened, and its children will serve the request.
/// Otherwise only the catalogue gives this reply.
pub(crate) const SEALED: Reply = Reply::Altered;

/// The name of the current map among the catalogue's metadata. It is absent until the first change.
pub(crate) const MAP: &str = "map";

/// A command that [`Command`] has no variant for.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Control {
    /// Catalogue: replaces the map, if this one's version follows the current one.
    SwapMap(PartitionMap),
    /// Partitions: a step of a split.
    Split(SplitStep),
    /// Partitions: changes of items that no client of this region asked for. The time is as in [`Command::Write`].
    Import { table: TableId, at_ms: u64, import: Import },
}

/// Changes of up to [`MAX_IMPORTED`] items, by storage key. The reply is [`wrap`]ped, and each variant names its type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Import {
    /// Another region's writes: `bool`, false if some must be sent again.
    Updates(ReplicaId, Vec<(Vec<u8>, Update)>),
    /// A step of Paxos: `Register`.
    Paxos(ReplicaId, Vec<u8>, Step),
    /// Items from the archive, for this attempt at a restore: `bool`, true.
    Restore(u64, Vec<(Vec<u8>, Option<Item>)>),
}

/// One log entry has places for 128 changes.
pub(crate) const MAX_IMPORTED: usize = 128;

/// Puts any value into an item, for the released replies that have no other room for it.
pub(crate) fn wrap<T: Serialize>(value: &T) -> io::Result<Item> {
    Ok(Item::from([(String::new(), AttributeValue::B(encode(value)?.into()))]))
}

/// Undoes [`wrap`].
pub(crate) fn unwrap<T: DeserializeOwned>(item: &Item) -> Option<T> {
    let AttributeValue::B(bytes) = item.get("")? else { return None };
    decode(bytes).ok()
}

/// A step of a split, in the parent's log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum SplitStep {
    /// Takes part in no new transaction that spans partitions.
    Drain,
    /// Undoes the drain.
    Resume,
    /// Stops serving for good, if it has drained. The upper child begins at this hash.
    Seal { at: u64 },
    /// Deletes some of the rows that the children have taken over.
    Release,
    /// Of a table's cursors and streams, only these still exist.
    Prune { table: TableId, keep: Vec<u64> },
}

/// The name of the [`Phase`] among a partition's metadata. It is absent until the first drain.
pub(crate) const PHASE: &str = "phase";

/// How far a partition's log is in a split.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    #[default]
    Open,
    Draining,
    /// Its children can be seeded from it.
    Sealed,
    Releasing,
    /// Only its change records are left.
    Released,
}

impl Phase {
    pub(crate) fn of(rows: &impl GroupRows) -> io::Result<Self> {
        rows.meta(PHASE)?.map_or(Ok(Self::Open), |bytes| decode(&bytes))
    }

    pub(crate) fn is_sealed(self) -> bool {
        !matches!(self, Self::Open | Self::Draining)
    }
}

impl Control {
    pub(crate) fn to_command(&self) -> io::Result<Command> {
        let key = PrimaryKey { hash: KeyValue::B(encode(self)?.into()), range: None };
        let mutation = Mutation { table: String::new(), key, action: Action::Check, condition: None };
        Ok(Command::Write { table: CONTROL_TABLE, mutation: Box::new(mutation), at_ms: 0 })
    }

    /// Reads the mutation of a write to [`CONTROL_TABLE`].
    pub(crate) fn of(mutation: &Mutation) -> Option<Self> {
        let KeyValue::B(bytes) = &mutation.key.hash else { return None };
        decode(bytes).ok()
    }
}
