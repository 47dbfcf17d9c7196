//! Which nodes serve each partition under one shape of the roster. A request uses one view from start to end.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::roster::{Assignment, NodeState, Roster};
use crate::compile_time::collect_tree::CollectTree;
use crate::quorum::options::{Options, Quorum};
use crate::quorum::ring::{PartitionId, Ring, hash_of};

/// The nodes that serve a partition's keys.
#[derive(Debug)]
pub(crate) struct Placement {
    pub(crate) partition: PartitionId,
    /// The live nodes that have a full replica.
    pub(crate) replicas: Vec<String>,
    /// Those, and the nodes that the partition is moving to.
    pub(crate) owners: Vec<String>,
    /// Their fallback nodes, in order; none in a strict quorum.
    pub(crate) stand_ins: Vec<String>,
    /// During a move, the old and the new owners: a request needs a quorum of each. Otherwise empty.
    pub(crate) groups: Vec<Vec<String>>,
}

#[derive(Debug)]
pub(crate) struct View {
    ring: Arc<Ring>,
    placements: Vec<Placement>,
    /// [`Roster::shape`].
    pub(crate) shape: u64,
    pub(crate) target: Option<Assignment>,
    /// The members, also those that are lost: the stable ones and, during a move, the future ones.
    pub(crate) voters: Vec<BTreeSet<String>>,
    /// The nodes whose data no longer counts.
    pub(crate) gone: BTreeSet<String>,
    /// Whether a move is under way, or a removed node may return with old rows.
    pub(crate) keeps_tombstones: bool,
}

impl View {
    /// `pledged` is an earlier target that other nodes may have made stable.
    pub(crate) fn new(
        ring: Arc<Ring>,
        roster: &Roster,
        pledged: Option<&Assignment>,
        options: &Options,
    ) -> Self {
        let target = roster.target(options.n as usize);
        let members: Vec<String> =
            target.as_ref().unwrap_or(&roster.stable).members.iter().cloned().collect();
        let walk = Ring::deal(&members, ring.partitions());
        let placement = |partition: PartitionId| {
            let mut groups: Vec<Vec<String>> = Vec::new();
            for assignment in [Some(&roster.stable), pledged, target.as_ref()].into_iter().flatten() {
                let listed = assignment.owners.get(partition as usize).into_iter().flatten();
                let live = listed.filter(|id| roster.state(id) <= NodeState::Leaving).cloned().collect();
                if !groups.contains(&live) {
                    groups.push(live);
                }
            }
            let mut seen = BTreeSet::new();
            let mut owners: Vec<String> =
                groups.iter().flatten().filter(|id| seen.insert(*id)).cloned().collect();
            // Writes are forwarded to the first: it should be an owner whichever view it has.
            owners.sort_by_key(|id| !groups.iter().all(|group| group.contains(id)));
            let others = walk.preference(partition).map(str::to_owned).filter(|id| !owners.contains(id));
            let stand_ins = if options.quorum == Quorum::Sloppy { others.collect() } else { Vec::new() };
            let replicas = groups[0].clone();
            if groups.len() == 1 {
                groups.clear();
            }
            Placement { partition, replicas, owners, stand_ins, groups }
        };
        let placements = (0..ring.partitions()).map(placement).collect();
        let in_state = |state| roster.nodes.iter().filter(move |(_, node)| node.state == state);
        let gone = in_state(NodeState::Gone).map(|(id, _)| id.clone()).collect_tree();
        let keeps_tombstones = target.is_some() || pledged.is_some() || in_state(NodeState::Lost).count() > 0;
        let assignments = [Some(&roster.stable), pledged, target.as_ref()].into_iter().flatten();
        let voters = assignments.map(|assignment| assignment.members.clone()).collect();
        Self { ring, placements, shape: roster.shape(), target, voters, gone, keeps_tombstones }
    }

    /// Whether these nodes are a majority of each set of voters.
    pub(crate) fn has_majority(&self, nodes: &BTreeSet<String>) -> bool {
        self.voters.iter().all(|voters| voters.intersection(nodes).count() * 2 > voters.len())
    }

    /// The placement of a position in the hash space.
    pub(crate) fn placement(&self, hash: u64) -> &Placement {
        self.placement_of(self.ring.partition_of(hash))
    }

    /// The placement of a storage key, which begins with its hash.
    pub(crate) fn placement_of_key(&self, key: &[u8]) -> &Placement {
        self.placement(hash_of(key))
    }

    pub(crate) fn placement_of(&self, partition: PartitionId) -> &Placement {
        &self.placements[partition as usize % self.placements.len()]
    }

    pub(crate) fn placements(&self) -> &[Placement] {
        &self.placements
    }
}
