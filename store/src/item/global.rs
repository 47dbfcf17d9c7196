//! What each region knows of a global table: its mode and its replicas.
//!
//! Regions exchange this and merge it, so it needs no coordinator. A replica's state only advances, and a region that is added
//! again has a higher epoch.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A global table, as one region knows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GlobalTable {
    /// Distinguishes it from an earlier global table of the same name.
    pub(crate) id: u64,
    /// The region that holds this copy.
    pub(crate) region: String,
    pub(crate) mode: Mode,
    /// By region, this one and deleted ones included.
    pub(crate) replicas: BTreeMap<String, Replica>,
    /// How often the shared settings have changed, and in which region last. The highest revision wins.
    pub(crate) revision: (u64, String),
}

/// A global table's `MultiRegionConsistency`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Mode {
    Eventual(Resolution),
    Strong,
}

/// Which item results from concurrent writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Resolution {
    LastWriter,
    /// The one with the highest number in this attribute, and of those the last.
    HighestVersion(String),
    /// The last one that is no deletion, with the others' elements added to its sets.
    UnionOfSets,
}

/// One region's copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Replica {
    pub(crate) epoch: u32,
    pub(crate) state: ReplicaState,
}

/// A replica's life, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum ReplicaState {
    /// The other regions are sending it their items.
    Creating,
    Active,
    /// It rejects writes, and is sending its last ones.
    Deleting,
    Deleted,
}

/// Names one life of one replica, so that a late message reaches no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReplicaId {
    table: u64,
    epoch: u32,
}

impl GlobalTable {
    pub(crate) fn state_of(&self, region: &str) -> ReplicaState {
        self.replicas.get(region).map_or(ReplicaState::Deleted, |replica| replica.state)
    }

    /// The state of this region's replica.
    pub(crate) fn state(&self) -> ReplicaState {
        self.state_of(&self.region)
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.state() >= ReplicaState::Deleting
    }

    /// Whether no replica is being created or deleted.
    pub(crate) fn is_settled(&self) -> bool {
        self.state() == ReplicaState::Active && self.others().all(|(_, state)| state == ReplicaState::Active)
    }

    /// The other regions that have a replica.
    pub(crate) fn others(&self) -> impl Iterator<Item = (&str, ReplicaState)> {
        let all = self.replicas.iter().map(|(region, replica)| (region.as_str(), replica.state));
        all.filter(|(region, state)| *region != self.region && *state != ReplicaState::Deleted)
    }

    pub(crate) fn id_of(&self, region: &str) -> ReplicaId {
        ReplicaId { table: self.id, epoch: self.replicas.get(region).map_or(0, |replica| replica.epoch) }
    }

    /// The id of this region's replica.
    pub(crate) fn own_id(&self) -> ReplicaId {
        self.id_of(&self.region)
    }

    /// Moves a replica on to a state, unless it is past it.
    pub(crate) fn advance(&mut self, region: &str, state: ReplicaState) {
        if let Some(replica) = self.replicas.get_mut(region) {
            replica.state = replica.state.max(state);
        }
    }
}
