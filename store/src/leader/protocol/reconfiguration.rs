//! The next step that takes a group's Raft membership to what the partition map says. It is a pure function of both.
//!
//! A move adds a learner, waits until it has caught up, enters the joint configuration, hands over leadership if the leader is
//! to go, and leaves the joint configuration. Each step names the membership that it replaces, so a late one has no effect.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::map::PartitionMap;
use super::types::{LogId, NodeId};
use super::wire::{CATALOGUE, GroupId};

/// By how many entries a replica may trail its leader and still count as caught up.
const MAX_LAG: u64 = 256;

/// Who is in a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Members {
    /// The voters: two sets in a joint configuration, else one.
    pub(crate) configs: Vec<BTreeSet<NodeId>>,
    /// The voters and the learners.
    pub(crate) nodes: BTreeSet<NodeId>,
}

/// A group as its leader sees it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct GroupReport {
    pub(crate) leader: NodeId,
    pub(crate) term: u64,
    /// The committed membership, and the entry that set it.
    pub(crate) members: Members,
    pub(crate) since: Option<LogId>,
    pub(crate) committed: u64,
    /// How far each replica has the log.
    pub(crate) matched: BTreeMap<NodeId, u64>,
}

/// What a group's leader is asked to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Step {
    Change(Members),
    HandOver(NodeId),
}

/// Where a group stands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Due(Step),
    Waiting,
    /// Its membership is final, with these voters.
    Done(BTreeSet<NodeId>),
}

/// `hosted` has the nodes that respond, each with the version of the map that its replicas follow.
pub(crate) fn progress(
    map: &PartitionMap,
    group: GroupId,
    report: &GroupReport,
    hosted: &BTreeMap<NodeId, u64>,
) -> Progress {
    let Members { configs, nodes } = &report.members;
    let (Some(replicas), Some(newest)) = (map.replicas(group), configs.last()) else {
        return Progress::Waiting;
    };
    // A move that reached its target before it was abandoned stands.
    let goal = match &replicas.target {
        Some(target) if !map.abandoned.contains(&group) || *configs == [target.clone()] => target,
        _ => &replicas.voters,
    };
    let followers = map.nodes.keys().copied().filter(|_| group == CATALOGUE);
    let change =
        |configs: Vec<BTreeSet<NodeId>>, nodes| Progress::Due(Step::Change(Members { configs, nodes }));
    let is_caught_up = |node: &NodeId| {
        let least = report.committed.saturating_sub(MAX_LAG).max(report.since.map_or(0, |id| id.index));
        hosted.contains_key(node) && report.matched.get(node).is_some_and(|matched| *matched >= least)
    };
    if configs.len() > 1 {
        let voters = if configs.contains(goal) { goal } else { newest };
        if voters.contains(&report.leader) {
            return change(vec![voters.clone()], voters.iter().copied().chain(followers).collect());
        }
        // The new replica first, so that leadership spreads with the data.
        let heir = voters.iter().copied().filter(is_caught_up).min_by_key(|id| replicas.voters.contains(id));
        return heir.map_or(Progress::Waiting, |heir| Progress::Due(Step::HandOver(heir)));
    }
    // A node on an older map might yet delete the replica that it has.
    let is_ready = |node: &NodeId| nodes.contains(node) || hosted.get(node) >= Some(&map.version);
    let wanted: BTreeSet<_> = newest.iter().copied().chain(goal.iter().copied().filter(is_ready)).collect();
    let wanted: BTreeSet<_> = wanted.into_iter().chain(followers).collect();
    if wanted != *nodes {
        change(configs.clone(), wanted)
    } else if newest == goal {
        Progress::Done(goal.clone())
    } else if goal.difference(newest).all(is_caught_up) && is_majority(goal, |id| hosted.contains_key(id)) {
        change(vec![newest.clone(), goal.clone()], wanted)
    } else {
        Progress::Waiting
    }
}

/// Whether something holds for most of the voters.
pub(crate) fn is_majority(voters: &BTreeSet<NodeId>, holds: impl Fn(&NodeId) -> bool) -> bool {
    voters.iter().filter(|node| holds(node)).count() * 2 > voters.len()
}
