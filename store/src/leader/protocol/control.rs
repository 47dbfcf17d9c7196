//! Log commands for a cluster's shape, global tables and restores. They are stored, so variants are only appended.

use std::io;

use serde::{Deserialize, Serialize};

use super::command::{Command, TableId};
use super::global_items::register::Step;
use super::global_items::update::Update;
use super::map::PartitionMap;
use super::row_format::decode;
use crate::engine::GroupRows;
use crate::item::Item;
use crate::item::global::ReplicaId;
use crate::mutation::Semantics;

/// What a log entry asks of the state machine.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every entry is a command, and a box would cost each write an allocation"
)]
pub(crate) enum Logged {
    Command(Command, Semantics),
    Control(Box<Control>),
}

/// The name of the current map among the catalogue's metadata. It is absent until the first change.
pub(crate) const MAP: &str = "map";

/// A change that no client's request causes directly.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Control {
    /// Catalogue: replaces the map, if this one's version follows the current one.
    SwapMap(PartitionMap),
    /// Partitions: a step of a split.
    Split(SplitStep),
    /// Partitions: changes of items that no client of this region asked for. The time is as in [`Command::Write`].
    Import { table: TableId, at_ms: u64, import: Import },
    /// Catalogue: marks a table as being deleted, if it still has this version. Its name may be another table's by now.
    DeleteTable { table: TableId, version: u64 },
    /// Partitions: deletes some of the change records and tokens that are no longer needed.
    Collect,
}

/// Changes of up to [`MAX_IMPORTED`] items, by storage key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Import {
    /// Another region's writes.
    Updates(ReplicaId, Vec<(Vec<u8>, Update)>),
    /// A step of Paxos.
    Paxos(ReplicaId, Vec<u8>, Step),
    /// Items from the archive, for this attempt at a restore.
    Restore(u64, Vec<(Vec<u8>, Option<Item>)>),
}

/// One log entry has sequence numbers for 128 changes.
pub(crate) const MAX_IMPORTED: usize = 128;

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
