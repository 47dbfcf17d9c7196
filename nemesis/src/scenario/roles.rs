//! Which nodes have which role during one scenario.

use growler_plan::NodeName;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, SliceRandom};

use super::step::{Nodes, Role};
use super::view::View;
use crate::stage::minority;

#[derive(Debug)]
pub(super) struct Roles {
    /// The members, in the order in which roles choose them.
    order: Vec<NodeName>,
    pub(super) leader: NodeName,
    former_leader: NodeName,
    lagging: Option<NodeName>,
    /// The partition whose leader is followed. None if the leader is a guess, or one of several.
    pub(super) partition: Option<String>,
}

impl Roles {
    /// Draws one of the reported leaders. Without any, `turn` selects a member, of which there must be one.
    pub(super) fn draw(view: &View, turn: usize, rng: &mut ChaCha8Rng) -> Self {
        let partition = view.led_partitions().choose(rng).copied();
        let claimants = partition.map(|partition| view.claimants(partition)).unwrap_or_default();
        let Some(leader) = claimants.choose(rng) else { return Self::in_turn(view, turn, rng) };

        let partition = partition.filter(|_| claimants.len() == 1).cloned();
        Self { partition, ..Self::around(leader, view, rng) }
    }

    /// Takes the member that `turn` selects for the leader, whatever the claims say.
    pub(super) fn in_turn(view: &View, turn: usize, rng: &mut ChaCha8Rng) -> Self {
        Self::around(&view.members[turn % view.members.len()], view, rng)
    }

    fn around(leader: &NodeName, view: &View, rng: &mut ChaCha8Rng) -> Self {
        let mut order = view.members.clone();
        order.shuffle(rng);
        Self { order, leader: leader.clone(), former_leader: leader.clone(), lagging: None, partition: None }
    }

    /// Follows the claims of the nodes that are not `out`. Returns whether one of those claims to lead.
    pub(super) fn follow(&mut self, view: &View, out: &[NodeName]) -> bool {
        let Some(partition) = &self.partition else { return false };
        let mut claimants = view.claimants(partition);
        claimants.retain(|node| !out.contains(node));

        if let Some(newest) = claimants.last().filter(|_| !claimants.contains(&&self.leader)) {
            self.leader.clone_from(newest);
        }
        !claimants.is_empty()
    }

    /// After a failover that no claim has shown.
    pub(super) fn guess_successor(&mut self, out: &[NodeName]) {
        let successor = self.lagging.iter().chain(&self.order).find(|node| !out.contains(node));
        if let Some(successor) = successor.filter(|_| out.contains(&self.leader)) {
            self.leader = successor.clone();
        }
    }

    /// A crash point may have chosen its node by itself.
    pub(super) fn note_crash(&mut self, targets: &[NodeName]) {
        self.lagging = self.lagging.take().or(targets.first().cloned());
    }

    pub(super) fn resolve(&mut self, nodes: &Nodes, out: &[NodeName]) -> Vec<NodeName> {
        let role = match nodes {
            Nodes::Named(names) => return names.clone(),
            Nodes::Role(role) => role,
        };
        let mut followers =
            self.order.iter().filter(|node| **node != self.leader && !out.contains(node)).cloned();

        match role {
            Role::Leader => {
                self.lagging.get_or_insert_with(|| self.leader.clone());
                vec![self.leader.clone()]
            }
            Role::FormerLeader => vec![self.former_leader.clone()],
            Role::Lagging if self.lagging.is_some() => Vec::from_iter(self.lagging.clone()),
            Role::Follower | Role::Lagging => {
                let follower = followers.next();
                self.lagging = self.lagging.take().or(follower.clone());
                Vec::from_iter(follower)
            }
            Role::Followers => followers.collect(),
            Role::Minority => {
                let mut present: Vec<_> = followers.collect();
                let position = if out.is_empty() { present.len() } else { 0 };
                present.insert(position, self.leader.clone());
                present.retain(|node| !out.contains(node) && Some(node) != self.lagging.as_ref());
                present.truncate(minority(self.order.len()));
                present
            }
            Role::All => self.order.clone(),
        }
    }
}
