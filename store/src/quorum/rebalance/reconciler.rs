//! This node's steps in a move (see [`crate::quorum::placement::roster`]), its departure, and the removal of nodes that stay down.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join3;

use super::topology::{Stored, Topology};
use crate::bugs::Bug;
use crate::quorum::node::{Outcome, QuorumNode};
use crate::quorum::placement::roster::{NodeState, Roster};
use crate::world::Mono;

/// How long the others wait for a leaving node that is down.
const LEAVING_GRACE: Duration = Duration::from_secs(10);

pub(crate) struct Reconciler {
    pub(crate) node: Arc<QuorumNode>,
    pub(crate) topology: Arc<Topology>,
    pub(crate) replace_after: Duration,
}

impl Reconciler {
    /// Works for as long as it is polled.
    pub(crate) async fn run(self) {
        let moving = async {
            loop {
                self.pause(self.step().await).await;
            }
        };
        let cleaning = async {
            loop {
                self.pause(self.clean().await).await;
                self.node.world.clock.sleep(self.node.options.gossip_every).await;
            }
        };
        let watching = async {
            let mut down_since = BTreeMap::new();
            loop {
                self.pause(self.remove_lost(&mut down_since).await).await;
            }
        };
        join3(moving, cleaning, watching).await;
    }

    async fn pause(&self, outcome: Outcome) {
        if let Err(error) = outcome {
            tracing::debug!(%error, "a ring change will be retried");
        }
        self.node.world.clock.sleep(self.node.options.gossip_every).await;
    }

    async fn step(&self) -> Outcome {
        let (stored, me, bugs) =
            (self.topology.stored(), self.node.cluster.me(), self.node.replica.rules().bugs);
        let (roster, shape) = (&stored.roster, stored.roster.shape());
        if bugs.has(Bug::RangeDroppedEarly) {
            self.node.drop_outgoing()?;
        }
        if bugs.has(Bug::LeavesBeforeHandoff) && roster.state(me) == NodeState::Leaving {
            return self.depart().await;
        }
        if stored.progress.seen != shape {
            if self.node.cluster.is_drained() {
                self.topology.change(|stored| stored.progress.seen = shape).await?;
            }
            return Ok(());
        }
        let is_moving = self.node.cluster.view().target.is_some();
        let is_departing = matches!(roster.state(me), NodeState::Leaving | NodeState::Lost);
        if !(is_moving || is_departing) || !roster.all_report(|progress| progress.seen) {
            return Ok(());
        }
        if is_moving && stored.progress.filled != shape {
            self.node.fill_partitions(shape).await?;
            self.node.copy_votes().await?;
            let pledge = |stored: &mut Stored| {
                if stored.roster.shape() == shape {
                    stored.pledged = stored.roster.target(self.node.options.n as usize);
                    stored.progress.filled = shape;
                }
            };
            self.topology.change(pledge).await?;
        } else if !is_moving
            && !roster.stable.members.contains(me)
            && self.node.replica.keys() == 0
            && self.node.replica.hint_counts().is_empty()
        {
            // All nodes have stopped writing here, and everything is handed over.
            return self.depart().await;
        }
        Ok(())
    }

    async fn depart(&self) -> Outcome {
        self.topology.change(|stored| stored.roster.advance(self.node.cluster.me(), NodeState::Gone)).await?;
        Ok(())
    }

    /// Hands over the rows of ranges that have moved away, also those that a stale coordinator sends later.
    async fn clean(&self) -> Outcome {
        let stored = self.topology.stored();
        if stored.roster.stable.epoch == 0 || stored.roster.state(self.node.cluster.me()) == NodeState::Gone {
            return Ok(());
        }
        self.node.send_strays_home().await
    }

    async fn remove_lost(&self, down_since: &mut BTreeMap<String, Mono>) -> Outcome {
        let stored = self.topology.stored();
        let now = self.node.world.clock.now();
        let roster = &stored.roster;
        let down: Vec<&String> =
            roster.live().map(|(id, _)| id).filter(|id| !self.node.cluster.is_up(id)).collect();
        // A minority must not remove the majority, nor count the time for which it is cut off.
        let has_majority = down.len() * 2 < roster.live().count();
        down_since.retain(|id, _| has_majority && down.contains(&id));

        let is_outvoted = is_outvoted(roster, &down);
        for id in down.into_iter().filter(|_| has_majority) {
            let is_leaving = roster.state(id) == NodeState::Leaving;
            if is_outvoted && !is_leaving {
                down_since.remove(id);
                continue;
            }
            let grace = if is_leaving { LEAVING_GRACE } else { Duration::MAX };
            let since = *down_since.entry(id.clone()).or_insert(now);
            if now.saturating_since(since) >= self.replace_after.min(grace) {
                let remove = |stored: &mut Stored| {
                    if self.can_spare(&stored.roster, id) {
                        stored.roster.advance(id, NodeState::Lost);
                    }
                };
                self.topology.change(remove).await?;
            }
        }
        Ok(())
    }

    /// Whether enough nodes remain without this one, and each of its partitions has a replica that is up.
    fn can_spare(&self, roster: &Roster, id: &String) -> bool {
        let is_source =
            |other: &String| roster.state(other) <= NodeState::Leaving && self.node.cluster.is_up(other);
        let mut held = roster.stable.owners.iter().filter(|owners| owners.contains(id));
        roster.active_without(id) >= self.node.options.n as usize
            && held.all(|owners| owners.iter().any(is_source))
    }
}

/// Whether the nodes that are down could be the winning side of a partition. Only one side may remove the other, or they would
/// go on as two clusters.
fn is_outvoted(roster: &Roster, down: &[&String]) -> bool {
    // Nodes that are joining have no vote, since each side can gain any number of them.
    let voters: Vec<_> =
        roster.live().map(|(id, _)| id).filter(|id| roster.stable.members.contains(*id)).collect();
    let missing = voters.iter().filter(|id| down.contains(id)).count();

    // The half with the least id wins a tie.
    let loses_tie = voters.first().is_some_and(|first| down.contains(first));
    missing * 2 + usize::from(loses_tie) > voters.len()
}
