//! The cluster's nodes and the ring's owners, as a value that gossip merges.
//!
//! Merging is commutative, associative and idempotent, so concurrent changes converge. The *target* assignment is a
//! pure function of the roster. It replaces the stable one in three steps, each of which waits for all live nodes:
//!
//! 1. A node reports the roster's shape as `seen` once all its requests use both the stable and the target owners.
//! 2. It then copies the ranges that it gains, and reports the shape as `filled`.
//! 3. Any node that finds all reports makes the target stable.
//!
//! A change of shape restarts these steps.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::balance::{Zones, rebalance};
use crate::compile_time::collect_tree::CollectTree;
use crate::hash::Hasher;
use crate::quorum::ring::Ring;

/// Where a node is in its life. It only moves down this list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum NodeState {
    #[default]
    Active,
    /// It is handing over its ranges and hints.
    Leaving,
    /// It was removed while unreachable, and may return with data.
    Lost,
    /// It has no data that counts.
    Gone,
}

/// What a node reports about a move. Only that node changes it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) sequence: u64,
    pub(crate) seen: u64,
    pub(crate) filled: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeRecord {
    pub(crate) state: NodeState,
    pub(crate) zone: Option<String>,
    pub(crate) address: Option<String>,
    /// One number for each data directory that the node has started on.
    pub(crate) disks: BTreeSet<u64>,
    pub(crate) progress: Progress,
}

impl NodeRecord {
    pub(crate) fn is_live(&self) -> bool {
        self.state <= NodeState::Leaving
    }
}

/// The owners of every partition. The greater assignment wins a merge.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Assignment {
    /// How many moves led to it.
    pub(crate) epoch: u64,
    /// The version of the roster that it was computed from.
    basis: u64,
    pub(crate) members: BTreeSet<String>,
    pub(crate) owners: Vec<Vec<String>>,
}

/// Nodes are keyed by id: a founder's name, or `name#number` for a node that joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Roster {
    pub(crate) nodes: BTreeMap<String, NodeRecord>,
    pub(crate) stable: Assignment,
}

/// The name in a node's id.
pub(crate) fn name_of(id: &str) -> &str {
    id.split_once('#').map_or(id, |(name, _)| name)
}

impl Roster {
    /// The founders, on the ring that they deal. If that ignores their zones, the first move corrects it.
    pub(crate) fn founding(
        founders: &[String],
        zones: &BTreeMap<String, String>,
        ring: &Ring,
        copies: usize,
    ) -> Self {
        let record = |name| NodeRecord { zone: zones.get(name).cloned(), ..NodeRecord::default() };
        let owners = |partition| ring.preference(partition).take(copies).map(str::to_owned).collect();
        let owners = (0..ring.partitions()).map(owners).collect();
        Self {
            nodes: founders.iter().map(|name| (name.clone(), record(name))).collect_tree(),
            stable: Assignment {
                epoch: 0,
                basis: 0,
                members: founders.iter().cloned().collect_tree(),
                owners,
            },
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for (id, theirs) in other.nodes {
            let ours = self.nodes.entry(id).or_default();
            ours.state = ours.state.max(theirs.state);
            ours.zone = ours.zone.take().max(theirs.zone);
            if (theirs.progress, &theirs.address) > (ours.progress, &ours.address) {
                (ours.progress, ours.address) = (theirs.progress, theirs.address);
            }
            ours.disks.extend(theirs.disks);
        }
        if other.stable > self.stable {
            self.stable = other.stable;
        }
    }

    /// Moves a node on to a state, unless it is past it.
    pub(crate) fn advance(&mut self, id: &str, state: NodeState) {
        if let Some(node) = self.nodes.get_mut(id) {
            node.state = node.state.max(state);
        }
    }

    /// Gives up on the other nodes of this one's name: it has taken their place.
    pub(crate) fn supersede(&mut self, id: &str) {
        for (other, node) in &mut self.nodes {
            if other != id && name_of(other) == name_of(id) {
                node.state = NodeState::Gone;
            }
        }
    }

    pub(crate) fn state(&self, id: &str) -> NodeState {
        self.nodes.get(id).map_or(NodeState::Gone, |node| node.state)
    }

    pub(crate) fn live(&self) -> impl Iterator<Item = (&String, &NodeRecord)> {
        self.nodes.iter().filter(|(_, node)| node.is_live())
    }

    /// How many active nodes there are besides this one.
    pub(crate) fn active_without(&self, id: &str) -> usize {
        self.nodes.iter().filter(|(other, node)| *other != id && node.state == NodeState::Active).count()
    }

    /// Grows with every change of shape.
    pub(crate) fn version(&self) -> u64 {
        self.stable.epoch + self.nodes.values().map(|node| 1 + node.state as u64).sum::<u64>()
    }

    /// A digest of everything that the target depends on.
    pub(crate) fn shape(&self) -> u64 {
        let nodes: Vec<_> = self.nodes.iter().map(|(id, node)| (id, node.state, &node.zone)).collect();
        let mut hasher = Hasher::default();
        // Strings and numbers always encode.
        hasher
            .bytes(&postcard::to_stdvec(&(self.stable.epoch, self.stable.basis, nodes)).unwrap_or_default());
        hasher.finish()
    }

    /// Whether every live node reports the current shape in this field.
    pub(crate) fn all_report(&self, field: fn(&Progress) -> u64) -> bool {
        let shape = self.shape();
        self.live().all(|(_, node)| field(&node.progress) == shape)
    }

    /// The assignment to move to, if the stable one does not fit the nodes.
    pub(crate) fn target(&self, copies: usize) -> Option<Assignment> {
        let in_state = |state| self.nodes.iter().filter(move |(_, node)| node.state == state);
        // Concurrent removals may ask for too much. Some then wait for a join.
        let missing = copies.saturating_sub(in_state(NodeState::Active).count());
        let nodes = in_state(NodeState::Active).chain(in_state(NodeState::Leaving).take(missing));
        let zones: Zones<'_> = nodes.map(|(id, node)| (id.as_str(), node.zone.as_deref())).collect_tree();
        let members: BTreeSet<String> = zones.keys().map(|id| (*id).to_owned()).collect_tree();
        let owners = rebalance(&self.stable.owners, &self.stable.members, &zones, copies);
        let differs = members != self.stable.members || owners != self.stable.owners;
        let (epoch, basis) = (self.stable.epoch + 1, self.version());
        (differs && !members.is_empty()).then_some(Assignment { epoch, basis, members, owners })
    }
}
