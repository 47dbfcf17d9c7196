//! The partition map: the cluster's nodes, and the range and replicas of each partition.
//!
//! The catalogue holds the current map, and replaces it only by compare-and-set on its version. Node and group numbers are
//! never reused. A partition's range never changes: a split closes it and makes two new ones.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::types::NodeId;
use super::wire::{CATALOGUE, GroupId, partition_name};
use crate::admin::{ClusterView, NodeView, PartitionView};
use crate::compile_time::collect_tree::CollectTree;

/// The shape of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartitionMap {
    /// 0 for the map that the founders derive.
    pub(crate) version: u64,
    pub(crate) replication_factor: u32,
    pub(crate) nodes: BTreeMap<NodeId, NodeRecord>,
    /// The catalogue's voters. Every other node follows it as a learner.
    pub(crate) catalogue: Replicas,
    pub(crate) partitions: BTreeMap<GroupId, Partition>,
    /// The groups whose move is being undone.
    pub(crate) abandoned: BTreeSet<GroupId>,
    /// The names of nodes that have left, so that a request to remove one can be repeated.
    pub(crate) departed: BTreeSet<String>,
    pub(crate) next_node: NodeId,
    pub(crate) next_group: GroupId,
}

/// One life of a node's data directory. A node that loses it joins again under a new number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeRecord {
    pub(crate) name: String,
    pub(crate) zone: Option<String>,
    pub(crate) address: Option<String>,
    /// Drawn by a joining node, so that it may repeat its request; none for a founder.
    pub(crate) nonce: Option<u64>,
    pub(crate) state: NodeState,
    pub(crate) has_started: bool,
}

/// Whether a node should hold replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NodeState {
    Active,
    /// Its replicas are moved away, and then its record is removed.
    Leaving,
    /// It has not responded for `replace-after`. Its replicas move to other nodes, if there are any.
    Unreachable,
}

/// Where a group's replicas are.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Replicas {
    pub(crate) voters: BTreeSet<NodeId>,
    /// The voters after the move that is under way. Until it ends, the nodes of both sets keep a replica.
    pub(crate) target: Option<BTreeSet<NodeId>>,
}

/// A range of the hash space, shared by all tables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Partition {
    /// The first and last hash.
    pub(crate) range: (u64, u64),
    pub(crate) replicas: Replicas,
    pub(crate) parent: Option<GroupId>,
    pub(crate) state: PartitionState,
}

/// A partition's life. It moves only while it is not splitting, and starts a split only while it is not moving.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PartitionState {
    Active,
    /// It serves until it is sealed.
    Splitting,
    /// Its children serve its range. It stays for its stream shards and unfinished index updates.
    Closed,
}

impl NodeRecord {
    /// The name by which peers know it, which differs between the lives of one node.
    pub(crate) fn peer_name(&self, id: NodeId) -> String {
        if self.nonce.is_some() { format!("{}#{id}", self.name) } else { self.name.clone() }
    }
}

impl Replicas {
    /// The nodes that keep a replica.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = NodeId> + '_ {
        let added = self.target.iter().flat_map(|target| target.difference(&self.voters));
        self.voters.iter().chain(added).copied()
    }
}

impl PartitionMap {
    /// The map of a new cluster, or of data from before there were maps. `founders` are in order.
    pub(crate) fn founding(
        founders: &[String],
        zones: &BTreeMap<String, String>,
        partitions: u32,
        replicas: Option<u32>,
    ) -> Self {
        let record = |name: &String| NodeRecord {
            name: name.clone(),
            zone: zones.get(name).cloned(),
            address: None,
            nonce: None,
            state: NodeState::Active,
            has_started: false,
        };
        let nodes: BTreeMap<NodeId, NodeRecord> = (1..).zip(founders.iter().map(record)).collect_tree();
        let replication_factor = replicas.unwrap_or(founders.len() as u32);
        let mut loads = BTreeMap::new();
        let start = |slice: u32| (u128::from(slice) << 64).div_ceil(partitions.into());
        let mut partition = |group: GroupId| Partition {
            range: (start(group - 1) as u64, (start(group) - 1) as u64),
            replicas: deal(&nodes, replication_factor, &mut loads),
            parent: None,
            state: PartitionState::Active,
        };
        Self {
            version: 0,
            replication_factor,
            catalogue: deal(&nodes, replication_factor.max(3), &mut BTreeMap::new()),
            partitions: (1..=partitions).map(|group| (group, partition(group))).collect_tree(),
            abandoned: BTreeSet::new(),
            departed: BTreeSet::new(),
            next_node: nodes.len() as NodeId + 1,
            next_group: partitions + 1,
            nodes,
        }
    }

    /// The partitions that serve, which together cover the hash space.
    pub(crate) fn open(&self) -> impl Iterator<Item = (GroupId, &Partition)> {
        let all = self.partitions.iter().map(|(group, partition)| (*group, partition));
        all.filter(|(_, partition)| partition.state != PartitionState::Closed)
    }

    /// The partition that serves a hash, and its range.
    pub(crate) fn locate(&self, hash: u64) -> (GroupId, (u64, u64)) {
        let mut ranges = self.open().map(|(group, partition)| (group, partition.range));
        // The open partitions leave no gap.
        ranges.find(|(_, (first, last))| (*first..=*last).contains(&hash)).unwrap_or((1, (0, u64::MAX)))
    }

    /// The replicas of a partition or of the catalogue.
    pub(crate) fn replicas(&self, group: GroupId) -> Option<&Replicas> {
        match group {
            CATALOGUE => Some(&self.catalogue),
            _ => self.partitions.get(&group).map(|partition| &partition.replicas),
        }
    }

    pub(crate) fn replicas_mut(&mut self, group: GroupId) -> Option<&mut Replicas> {
        match group {
            CATALOGUE => Some(&mut self.catalogue),
            _ => self.partitions.get_mut(&group).map(|partition| &mut partition.replicas),
        }
    }

    /// The catalogue and all partitions.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (GroupId, &Replicas)> {
        let partitions = self.partitions.iter().map(|(group, partition)| (*group, &partition.replicas));
        [(CATALOGUE, &self.catalogue)].into_iter().chain(partitions)
    }

    /// Whether a node should hold replicas.
    pub(crate) fn is_active(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|record| record.state == NodeState::Active)
    }

    /// The groups of which a node keeps a replica. One that has left keeps none.
    pub(crate) fn hosted_by(&self, node: NodeId) -> BTreeSet<GroupId> {
        let hosted = self.partitions.iter().filter(|(_, part)| part.replicas.hosts().any(|id| id == node));
        hosted.map(|(group, _)| *group).chain(self.nodes.contains_key(&node).then_some(CATALOGUE)).collect()
    }

    /// A node's name, or its number if it has left.
    pub(crate) fn name_of(&self, node: NodeId) -> String {
        self.nodes.get(&node).map_or_else(|| format!("node {node}"), |record| record.name.clone())
    }

    /// The map for the cluster's owner.
    pub(crate) fn view(&self, cluster: &str, is_settled: bool) -> ClusterView {
        let node = |record: &NodeRecord| NodeView {
            name: record.name.clone(),
            zone: record.zone.clone(),
            state: String::from(match record.state {
                NodeState::Active => "active",
                NodeState::Leaving => "leaving",
                NodeState::Unreachable => "unreachable",
            }),
            has_started: record.has_started,
        };
        let partition = |(group, partition): (&GroupId, &Partition)| PartitionView {
            name: partition_name(*group),
            range: partition.range,
            replicas: partition.replicas.voters.iter().map(|id| self.name_of(*id)).collect(),
            parent: partition.parent.map(partition_name),
            state: String::from(match partition.state {
                PartitionState::Closed => "closed",
                PartitionState::Splitting => "splitting",
                PartitionState::Active if partition.replicas.target.is_some() => "moving",
                PartitionState::Active => "active",
            }),
        };
        let mut partitions: Vec<_> = self.partitions.iter().map(partition).collect();
        partitions.sort_by_key(|view| (view.state == "closed", view.range));
        ClusterView {
            cluster: cluster.to_owned(),
            version: self.version,
            replication_factor: self.replication_factor,
            is_settled,
            nodes: self.nodes.values().map(node).collect(),
            partitions,
        }
    }
}

/// Chooses replicas: first from zones that have the fewest of them, then from nodes with the least load.
fn deal(nodes: &BTreeMap<NodeId, NodeRecord>, count: u32, loads: &mut BTreeMap<NodeId, u32>) -> Replicas {
    let mut voters = BTreeSet::new();
    for _ in 0..count {
        let in_zone = |id: &NodeId| {
            let zone = &nodes[id].zone;
            voters.iter().filter(|voter| zone.is_some() && nodes[voter].zone == *zone).count()
        };
        let free = nodes.keys().filter(|id| !voters.contains(*id));
        let Some(&best) = free.min_by_key(|id| (in_zone(id), loads.get(id).copied())) else { break };
        voters.insert(best);
        *loads.entry(best).or_default() += 1;
    }
    Replicas { voters, target: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(count: usize) -> Vec<String> {
        (1..=count).map(|n| format!("n{n}")).collect()
    }

    #[test]
    fn the_founding_ranges_are_those_of_format_3() {
        for partitions in 1..=64 {
            let map = PartitionMap::founding(&names(5), &BTreeMap::new(), partitions, None);
            for (group, partition) in &map.partitions {
                assert_eq!(partition.replicas.voters.len(), 5);
                for hash in <[u64; 2]>::from(partition.range) {
                    let old = 1 + ((u128::from(hash) * u128::from(partitions)) >> 64);
                    assert_eq!((u128::from(*group), map.locate(hash).0), (old, *group));
                }
            }
        }
    }

    #[test]
    fn founders_share_the_replicas_across_zones() {
        let zones = names(6).into_iter().zip(["a", "a", "b", "b", "c", "c"].map(String::from)).collect();
        let map = PartitionMap::founding(&names(6), &zones, 4, Some(3));
        for (_, partition) in map.open() {
            let zones: BTreeSet<_> = partition.replicas.voters.iter().map(|id| &map.nodes[id].zone).collect();
            assert_eq!(zones.len(), 3);
        }
        assert!((1..=6).all(|node| map.hosted_by(node).len() == 3), "two partitions and the catalogue each");
    }
}
