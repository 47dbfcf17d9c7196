//! Moves replicas until the map matches the nodes. It acts on the catalogue's leader.
//!
//! Each round reads the map, asks all nodes for the membership of their groups, and derives what is due from these alone. So a
//! successor carries on where it stopped; only the times at which nodes last responded start afresh.
//!
//! A deposed reconciler does no harm. It changes the map only by compare-and-set on the version that it began with. It sends a
//! step only if that version was still current *after* the membership was reported, and the step is a compare-and-set on that
//! membership. A move is abandoned in the map first, and ends once a later report shows the old membership: the only step that
//! can still arrive then adds a learner, which the next round removes.
//!
//! A move starts only if a majority of the future replicas is reachable; a move for zones or balance needs all of them. If a
//! partition takes more than half of `snapshot-entries` writes, or more than its log may keep, while its snapshot is sent,
//! the new replica may need another one.
//!
//! To follow a move, read this module, `topology/placement.rs`, `protocol/reconfiguration.rs`, `topology/hosting.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;

use super::moves::{self, NodeReport, STEP_WITHIN};
use super::placement::{self, Move, Reason};
use super::splitter::Splitter;
use crate::admin::{AdminRequest, Administration, ClusterView};
use crate::api::backend::BackendError;
use crate::leader::protocol::cluster_message::Message;
use crate::leader::protocol::control::Control;
use crate::leader::protocol::map::{NodeState, PartitionMap};
use crate::leader::protocol::reconfiguration::{GroupReport, Progress, Step, is_majority, progress};
use crate::leader::protocol::types::{LogId, NodeId};
use crate::leader::protocol::wire::{CATALOGUE, GroupId, group_name};
use crate::leader::route::Router;
use crate::world::Mono;

/// The time between rounds while there is progress, and otherwise.
const BUSY: Duration = Duration::from_millis(40);
const IDLE: Duration = Duration::from_millis(250);
/// How long the target of a move may be unreachable before the move is abandoned.
const ABANDON_AFTER: Duration = Duration::from_secs(3);
/// How long to wait for all founders, so that one change of the map records them all.
const GATHER: Duration = Duration::from_secs(1);
/// How many groups move at once.
const MAX_MOVES: usize = 3;

/// Acts while this node leads the catalogue.
pub(crate) struct Reconciler {
    pub(crate) router: Arc<Router>,
    pub(crate) splitter: Arc<Splitter>,
    pub(crate) replace_after: Duration,
}

/// What one round found.
#[derive(Default)]
struct Survey {
    /// The nodes that responded, each with the version of the map that its replicas follow.
    hosted: BTreeMap<NodeId, u64>,
    /// For how long each of the others has not.
    silent: BTreeMap<NodeId, Duration>,
    /// The groups that have a leader.
    groups: BTreeMap<GroupId, GroupReport>,
}

impl Reconciler {
    /// Runs for as long as it is polled.
    pub(crate) async fn run(&self) {
        let (mut silent_since, mut maps) = (BTreeMap::new(), self.router.watch_map());
        loop {
            let is_busy = if self.router.leads(CATALOGUE) {
                self.round(&mut silent_since).await
            } else {
                silent_since.clear();
                self.router.map().version == 0
            };
            self.router.clock.sleep(BUSY).await;
            if !is_busy {
                self.router.within(IDLE, maps.changed()).await;
            }
        }
    }

    /// Returns whether more is likely to be due soon.
    async fn round(&self, silent_since: &mut BTreeMap<NodeId, Mono>) -> bool {
        let map = self.router.map();
        let survey = self.survey(&map, silent_since).await;
        let (mut next, mut steps, mut news) = (PartitionMap::clone(&map), Vec::new(), Vec::new());
        let mut stable = BTreeSet::new();
        for (&group, report) in &survey.groups {
            let is_moving = map.replicas(group).is_some_and(|replicas| replicas.target.is_some());
            match progress(&map, group, report, &survey.hosted) {
                Progress::Done(voters) if is_moving => news.push(finish(&mut next, group, voters)),
                Progress::Done(_) => drop(stable.insert(group)),
                _ if has_lost_target(&map, group, &survey) && next.abandoned.insert(group) => {
                    news.push(format!("{}: abandoning the move; its target is gone", group_name(group)));
                }
                Progress::Due(step) => steps.push((report.leader, group, report.since, step)),
                Progress::Waiting => {}
            }
        }
        self.review_nodes(&mut next, &survey, &mut news);
        self.start_moves(&mut next, &survey, &stable, &mut news);
        let is_busy = !steps.is_empty()
            || next != *map
            || next
                .groups()
                .any(|(group, replicas)| replicas.target.is_some() && survey.groups.contains_key(&group));
        if !steps.is_empty() && self.is_current(&map).await {
            let sent: Vec<_> = steps
                .into_iter()
                .map(|(leader, group, since, step)| self.send(leader, group, since, step))
                .collect();
            join_all(sent).await;
        }
        if next != *map {
            next.version += 1;
            if matches!(self.router.control(CATALOGUE, Control::SwapMap(next.clone())).await, Ok(true)) {
                self.router.adopt(next);
                news.iter().for_each(|line| tracing::info!("{line}"));
            }
        }
        is_busy
    }

    async fn survey(&self, map: &PartitionMap, silent_since: &mut BTreeMap<NodeId, Mono>) -> Survey {
        let moving = map.groups().filter(|(_, replicas)| replicas.target.is_some());
        let moving: BTreeSet<_> = moving.map(|(group, _)| group).collect();
        let asked: Vec<_> = map.nodes.keys().map(|node| self.ask(*node, &moving)).collect();
        let reports = join_all(asked).await;
        let (mut survey, now, earlier) =
            (Survey::default(), self.router.clock.now(), std::mem::take(silent_since));
        for (&node, report) in map.nodes.keys().zip(reports) {
            let Some(NodeReport { hosted, led }) = report else {
                let since = earlier.get(&node).copied().unwrap_or(now);
                silent_since.insert(node, since);
                survey.silent.insert(node, now - since);
                continue;
            };
            survey.hosted.insert(node, hosted);
            for (group, report) in led {
                if survey.groups.get(&group).is_none_or(|known| known.term < report.term) {
                    survey.groups.insert(group, report);
                }
            }
        }
        survey
    }

    async fn ask(&self, node: NodeId, moving: &BTreeSet<GroupId>) -> Option<NodeReport> {
        if node == self.router.me {
            return Some(moves::report(&self.router, moving).await);
        }
        let message = Message::Report { moving: moving.clone() };
        self.router.peers.send(node, &message, STEP_WITHIN * 2).await.ok()
    }

    async fn send(&self, leader: NodeId, group: GroupId, since: Option<LogId>, step: Step) {
        if leader == self.router.me {
            return moves::take_step(&self.router, group, since, step).await;
        }
        let message = Message::Step { group, since, step };
        if let Err(error) = self.router.peers.send::<()>(leader, &message, STEP_WITHIN * 2).await {
            tracing::debug!(group, %error, "a step of a move waits for the next round");
        }
    }

    /// Whether no newer map is committed.
    async fn is_current(&self, map: &PartitionMap) -> bool {
        let Some(catalogue) = self.router.member(CATALOGUE) else { return false };
        matches!(self.router.within(STEP_WITHIN, catalogue.read_barrier()).await, Some(Ok(())))
            && catalogue.state().map().is_ok_and(|now| now.map_or(0, |now| now.version) == map.version)
    }

    /// Records which nodes have started, are gone, are back, or have left.
    fn review_nodes(&self, map: &mut PartitionMap, survey: &Survey, news: &mut Vec<String>) {
        let awaits_founder =
            survey.silent.iter().any(|(id, time)| !map.nodes[id].has_started && *time < GATHER);
        let hosts: BTreeSet<_> = map.groups().flat_map(|(_, replicas)| replicas.hosts()).collect();
        map.nodes.retain(|id, node| {
            let silence = survey.silent.get(id);
            node.has_started |= silence.is_none() && !awaits_founder;
            match node.state {
                NodeState::Active if silence.is_some_and(|time| *time >= self.replace_after) => {
                    node.state = NodeState::Unreachable;
                    news.push(format!("{} is unreachable; other nodes take over its replicas", node.name));
                }
                NodeState::Unreachable if silence.is_none() => {
                    node.state = NodeState::Active;
                    news.push(format!("{} is reachable again", node.name));
                }
                NodeState::Leaving if !hosts.contains(id) => {
                    map.departed.insert(node.name.clone());
                    news.push(format!("{} has left the cluster", node.peer_name(*id)));
                    return false;
                }
                _ => {}
            }
            true
        });
    }

    /// Only `stable` groups start a move: they have a leader, and the membership that the map says.
    fn start_moves(
        &self,
        map: &mut PartitionMap,
        survey: &Survey,
        stable: &BTreeSet<GroupId>,
        news: &mut Vec<String>,
    ) {
        let is_up = |node: &NodeId| survey.hosted.contains_key(node);
        let is_possible = |next: &Move| {
            stable.contains(&next.group)
                && next.to.iter().all(is_up)
                && match next.reason {
                    Reason::Repair => is_majority(&next.target, is_up),
                    Reason::Zones | Reason::Balance => next.target.iter().all(is_up),
                }
        };
        // A group without a leader must not hold up the others.
        let moving =
            map.groups().filter(|(id, group)| group.target.is_some() && survey.groups.contains_key(id));
        for _ in moving.count()..MAX_MOVES {
            let Some(Move { group, from, to, target, .. }) =
                placement::next_move(map, self.router.bugs, is_possible)
            else {
                return;
            };
            let what = match (from.map(|id| map.name_of(id)), to.map(|id| map.name_of(id))) {
                (Some(from), Some(to)) => format!("moving a replica from {from} to {to}"),
                (Some(from), None) => format!("removing the replica on {from}"),
                (None, to) => format!("adding a replica on {}", to.unwrap_or_default()),
            };
            news.push(format!("{}: {what}", group_name(group)));
            if let Some(replicas) = map.replicas_mut(group) {
                replicas.target = Some(target);
            }
        }
    }

    async fn remove(&self, name: &str) -> Result<(), String> {
        // This node may not have heard yet of the node, or of the one that replaces it.
        self.router.refresh_map().await;
        let changed = self.router.change_map(|map| retire(map, name).map_err(BackendError::Unavailable));
        changed.await.map(drop).map_err(|error| match error {
            BackendError::Unavailable(why) => why,
            other => other.to_string(),
        })
    }
}

/// Marks a node as leaving.
fn retire(map: &mut PartitionMap, name: &str) -> Result<(), String> {
    if !map.departed.contains(name) && map.nodes.values().all(|node| node.name != name) {
        return Err(format!("the cluster has no node {name}"));
    }
    let others =
        map.nodes.values().filter(|node| node.name != name && node.state == NodeState::Active).count();
    let factor = map.replication_factor;
    for node in map.nodes.values_mut().filter(|node| node.name == name && node.state != NodeState::Leaving) {
        if others < factor as usize {
            return Err(format!(
                "removing {name} would leave fewer active nodes ({others}) than the replication factor ({factor}); add a node first"
            ));
        }
        node.state = NodeState::Leaving;
    }
    Ok(())
}

fn has_lost_target(map: &PartitionMap, group: GroupId, survey: &Survey) -> bool {
    let is_lost =
        |node| !map.is_active(node) || survey.silent.get(&node).is_some_and(|time| *time >= ABANDON_AFTER);
    map.replicas(group)
        .is_some_and(|replicas| replicas.hosts().any(|id| !replicas.voters.contains(&id) && is_lost(id)))
}

/// Ends a move, and describes the result.
fn finish(map: &mut PartitionMap, group: GroupId, voters: BTreeSet<NodeId>) -> String {
    let names: Vec<_> = voters.iter().map(|node| map.name_of(*node)).collect();
    map.abandoned.remove(&group);
    if let Some(replicas) = map.replicas_mut(group) {
        (replicas.voters, replicas.target) = (voters, None);
    }
    format!("{}: the replicas are now on {}", group_name(group), names.join(", "))
}

#[async_trait]
impl Administration for Reconciler {
    async fn administer(&self, request: AdminRequest) -> Result<ClusterView, String> {
        match request {
            AdminRequest::Map => {}
            AdminRequest::Remove { node } => self.remove(&node).await?,
            AdminRequest::Split { partition } => self.splitter.request(partition.as_deref()).await?,
        }
        let map = self.router.map();
        Ok(map.view(self.router.cluster(), placement::is_settled(&map, self.router.bugs)))
    }
}
