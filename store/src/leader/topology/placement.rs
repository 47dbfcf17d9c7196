//! Chooses the next replica to move. It is a pure function of the partition map.
//!
//! Every move lowers the first of these that it changes, so moves cannot go in circles: replicas that are missing or on
//! nodes that should have none; pairs of a group's replicas in one zone; the imbalance of the nodes' numbers of replicas.
//! The catalogue and closed partitions are small, and never move for balance.
//!
//! Balance counts partitions, not bytes. With P partitions of R replicas, the Nth node takes at most P × R / N replicas,
//! rounded down. So with few partitions a node may get none. Zones come first: a node in a new or small zone takes what that
//! zone must hold.

use std::collections::{BTreeMap, BTreeSet};

use crate::bugs::{Bug, Bugs};
use crate::leader::protocol::map::{NodeState, PartitionMap, PartitionState, Replicas};
use crate::leader::protocol::types::NodeId;
use crate::leader::protocol::wire::{CATALOGUE, GroupId};

/// A change of one replica of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Move {
    pub(crate) group: GroupId,
    /// None if the group gains a replica.
    pub(crate) from: Option<NodeId>,
    /// None if it only loses one.
    pub(crate) to: Option<NodeId>,
    pub(crate) reason: Reason,
    /// The voters afterwards.
    pub(crate) target: BTreeSet<NodeId>,
}

/// Why a replica moves, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    Repair,
    Zones,
    Balance,
}

/// The most urgent move that `is_possible`. Moves under way count as done.
pub(crate) fn next_move(map: &PartitionMap, bugs: Bugs, is_possible: impl Fn(&Move) -> bool) -> Option<Move> {
    let mut loads: BTreeMap<NodeId, i64> = BTreeMap::new();
    for (_, partition) in map.open() {
        for node in partition.replicas.target.as_ref().unwrap_or(&partition.replicas.voters) {
            *loads.entry(*node).or_default() += 1;
        }
    }
    let load = |node: Option<NodeId>| node.and_then(|node| loads.get(&node).copied()).unwrap_or(0);
    let crowding = |voters: &BTreeSet<NodeId>| {
        if bugs.has(Bug::ZonesIgnored) { 0 } else { pairs_in_one_zone(map, voters) }
    };
    let mut moves = Vec::new();
    for (group, replicas) in map.groups() {
        let state = map.partitions.get(&group).map(|partition| partition.state);
        if replicas.target.is_some() || state == Some(PartitionState::Splitting) {
            continue;
        }
        let before = crowding(&replicas.voters);
        for (from, to) in exchanges(map, group, replicas, bugs) {
            let kept = replicas.voters.iter().copied().filter(|node| Some(*node) != from);
            let target: BTreeSet<_> = kept.chain(to).collect();
            let (crowded, gain) = (crowding(&target) - before, load(from) - load(to));
            let reason = if from.is_none_or(|node| !map.is_active(node)) {
                Reason::Repair
            } else if crowded < 0 {
                Reason::Zones
            } else if crowded == 0 && gain > 1 && state == Some(PartitionState::Active) {
                Reason::Balance
            } else {
                continue;
            };
            moves.push(((reason, crowded, -gain), Move { group, from, to, reason, target }));
        }
    }
    moves
        .into_iter()
        .filter(|(_, next)| is_possible(next))
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, next)| next)
}

/// Whether nothing is under way or due.
pub(crate) fn is_settled(map: &PartitionMap, bugs: Bugs) -> bool {
    map.nodes.values().all(|node| node.has_started && node.state != NodeState::Leaving)
        && map.groups().all(|(_, replicas)| replicas.target.is_none())
        && map.partitions.values().all(|partition| partition.state != PartitionState::Splitting)
        && next_move(map, bugs, |_| true).is_none()
}

/// The replica that a group could give up, each with the one that it could take instead.
fn exchanges(
    map: &PartitionMap,
    group: GroupId,
    replicas: &Replicas,
    bugs: Bugs,
) -> Vec<(Option<NodeId>, Option<NodeId>)> {
    let voters = &replicas.voters;
    let is_leaving = |node: &NodeId| map.nodes.get(node).is_none_or(|node| node.state == NodeState::Leaving);
    let others = || map.nodes.keys().copied().filter(|node| !voters.contains(node));
    let forgets = group != CATALOGUE && bugs.has(Bug::ReplicaNotReplaced);
    // The catalogue may have more voters than the replication factor, and so more than the nodes that must stay.
    let shrinks = forgets || (group == CATALOGUE && others().all(|node| is_leaving(&node)));
    if let Some(from) = voters.iter().copied().find(is_leaving).filter(|_| shrinks && voters.len() > 1) {
        return vec![(Some(from), None)];
    }
    let wanted = map.replication_factor.max(if group == CATALOGUE { 3 } else { 1 });
    let lacks = voters.len() < wanted as usize && !forgets;
    let sources = || voters.iter().copied().map(Some).chain(lacks.then_some(None));
    let free = others().filter(|node| map.is_active(*node));
    free.flat_map(|to| sources().map(move |from| (from, Some(to)))).collect()
}

fn pairs_in_one_zone(map: &PartitionMap, voters: &BTreeSet<NodeId>) -> i64 {
    let zones: Vec<_> = voters.iter().filter_map(|node| map.nodes.get(node)?.zone.as_ref()).collect();
    let pairs = zones.iter().enumerate().map(|(at, zone)| zones[..at].iter().filter(|z| *z == zone).count());
    pairs.sum::<usize>() as i64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::leader::protocol::map::NodeRecord;

    fn founding(zones: &[Option<u8>], partitions: u32, factor: u32) -> PartitionMap {
        let names: Vec<_> = (0..zones.len()).map(|n| format!("n{n}")).collect();
        let zones =
            names.iter().zip(zones).filter_map(|(name, zone)| Some((name.clone(), (*zone)?.to_string())));
        let mut map = PartitionMap::founding(&names, &zones.collect(), partitions, Some(factor));
        map.nodes.values_mut().for_each(|node| node.has_started = true);
        map
    }

    fn join(map: &mut PartitionMap, zone: Option<u8>) {
        let (name, zone) = (format!("n{}", map.next_node), zone.map(|zone| zone.to_string()));
        let node = NodeRecord {
            name,
            zone,
            address: None,
            nonce: None,
            state: NodeState::Active,
            has_started: true,
        };
        map.nodes.insert(map.next_node, node);
        map.next_node += 1;
    }

    /// Makes all moves that are due, and returns those of partitions.
    fn settle(map: &mut PartitionMap) -> Vec<Move> {
        let mut moves = Vec::new();
        while let Some(next) = next_move(map, Bugs::NONE, |_| true) {
            map.replicas_mut(next.group).unwrap().voters = next.target.clone();
            moves.push(next);
            assert!(moves.len() < 500, "the moves go in circles");
        }
        moves.retain(|next| next.group != CATALOGUE);
        moves
    }

    fn load(map: &PartitionMap, node: NodeId) -> usize {
        map.open().filter(|(_, partition)| partition.replicas.voters.contains(&node)).count()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn any_history_ends_replicated_spread_and_balanced(
            founders in prop::collection::vec(0..4u8, 1..6),
            changes in prop::collection::vec((0..3u8, 0..4u8), 0..8),
            (partitions, factor) in (1..12u32, 1..5usize),
        ) {
            let founders: Vec<_> = founders.into_iter().map(Some).collect();
            let mut map = founding(&founders, partitions, factor as u32);
            map.partitions.get_mut(&1).unwrap().state = PartitionState::Closed;
            let active = |map: &PartitionMap| map.nodes.keys().copied().filter(|id| map.is_active(*id)).collect::<Vec<_>>();
            for (kind, which) in changes {
                let nodes = active(&map);
                if kind > 0 || nodes.len() <= factor {
                    join(&mut map, Some(which));
                } else {
                    map.nodes.get_mut(&nodes[usize::from(which) % nodes.len()]).unwrap().state = NodeState::Leaving;
                }
                if kind != 1 {
                    settle(&mut map);
                }
            }
            settle(&mut map);
            let (nodes, zone) = (active(&map), |id: &NodeId| &map.nodes[id].zone);
            let zones = nodes.iter().map(zone).collect::<BTreeSet<_>>().len();
            for (group, Replicas { voters, .. }) in map.groups() {
                let wanted = if group == CATALOGUE { factor.max(3) } else { factor };
                prop_assert_eq!(voters.len(), wanted.min(nodes.len()));
                prop_assert!(voters.iter().all(|id| nodes.contains(id)));
                prop_assert_eq!(voters.iter().map(zone).collect::<BTreeSet<_>>().len(), zones.min(voters.len()));
            }
            for (one, other) in nodes.iter().flat_map(|one| nodes.iter().map(move |other| (one, other))) {
                prop_assert!(zone(one) != zone(other) || load(&map, *one) <= load(&map, *other) + 1);
            }
        }

        #[test]
        fn a_join_moves_only_the_new_nodes_share(nodes in 3..9u8, partitions in 1..40u32, has_zones: bool) {
            let zone = |node: u8| has_zones.then_some(node % 3);
            let mut map = founding(&(0..nodes).map(zone).collect::<Vec<_>>(), partitions, 3);
            prop_assert!(is_settled(&map, Bugs::NONE), "a new cluster moves nothing");
            join(&mut map, zone(nodes));
            let moves = settle(&mut map);
            prop_assert!(moves.iter().all(|next| next.to == Some(map.next_node - 1)));
            let ideal = f64::from(partitions * 3) / f64::from(nodes + 1);
            prop_assert!(moves.len() as f64 <= ideal, "{} moves for a share of {ideal}", moves.len());
        }

        #[test]
        fn a_leave_moves_little_more_than_the_nodes_replicas(nodes in 4..9usize, partitions in 1..40u32) {
            let mut map = founding(&vec![None; nodes], partitions, 3);
            let held = load(&map, 2);
            map.nodes.get_mut(&2).unwrap().state = NodeState::Leaving;
            let moves = settle(&mut map).len();
            prop_assert!((held..=held * 3 / 2).contains(&moves), "{moves} moves for {held} replicas");
        }
    }

    #[test]
    fn an_unreachable_node_keeps_replicas_that_no_other_can_take() {
        let mut map = founding(&[None; 3], 4, 3);
        map.nodes.get_mut(&2).unwrap().state = NodeState::Unreachable;
        assert_eq!(next_move(&map, Bugs::NONE, |_| true), None);
        join(&mut map, None);
        map.partitions.get_mut(&1).unwrap().state = PartitionState::Splitting;
        assert_eq!(settle(&mut map).iter().map(|next| next.group).collect::<Vec<_>>(), [2, 3, 4]);
        assert!(!is_settled(&map, Bugs::NONE));
    }
}
