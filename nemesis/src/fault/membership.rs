//! Lasting changes of membership: a node joins, leaves, or loses its data and joins again. Evidence: the cluster's own
//! list of members.
//!
//! Changes run one at a time. Each is a sequence of steps, and a step is repeated while other faults block it. The heal
//! undoes nothing: it waits until the change is complete.
//!
//! `replace` begins only while the cluster is fully replicated. A change that no longer applies, such as a leave without its
//! join, is skipped.

use std::collections::VecDeque;
use std::time::Duration;

use async_trait::async_trait;
use growler_clock::{Moment, timeout};
use growler_plan::{Change, FaultEntry, NodeName};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::OwnedMutexGuard;
use tokio::time::sleep;

use super::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, no_trial, parse,
};
use crate::cluster::{ClusterError, Membership, Placement};
use crate::draw::Draw;
use crate::roster::Standing;
use crate::stage::{Capability, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "membership",
    heal: "end-membership",
    about: "adds the spare nodes one by one, and removes nodes, founders included; under scenarios, removed nodes rejoin",
    needs: &[Capability::Membership, Capability::Processes],
    effects: Effects { processes: OnProcesses::Retired, links: OnLinks::None, data: OnData::None },
    // `planner::membership` plans whole sequences of changes.
    draw: |_| (Vec::new(), json!({ "change": "join" })),
    trials: no_trial,
    fields: &[&["change", "pick"]],
    build: |_, planned| {
        let Named { change } = parse(planned)?;
        Ok(Box::new(MembershipChange::new(change, planned)?))
    },
};

pub(crate) const REPLACE: FaultKind = FaultKind {
    name: "replace",
    heal: "end-replace",
    about: "kills a node, erases its data and adds it again; waits for full replication before the next",
    needs: &[Capability::Replacement, Capability::Processes],
    effects: Effects { processes: OnProcesses::Retired, links: OnLinks::None, data: OnData::Lost },
    draw: Draw::pick,
    trials: no_trial,
    fields: &[&["pick"]],
    build: |_, planned| Ok(Box::new(MembershipChange::new(Change::Replace, planned)?)),
};

/// Pause before a step is repeated.
const RETRY: Duration = Duration::from_millis(200);
/// Time for a departing node's open requests to complete.
const DRAIN: Duration = Duration::from_millis(200);
/// With fewer replicas, one lost disk is not a minority.
const FEWEST_REPLICAS: usize = 3;

#[derive(Debug, Deserialize)]
struct Named {
    change: Change,
}

#[derive(Debug, Deserialize)]
struct Fields {
    #[serde(default)]
    pick: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    RequestJoin,
    RequestLeave,
    Kill,
    Erase,
    Start,
    AwaitListed,
    AwaitUnlisted,
    AwaitReplication,
    Depart,
}

/// The standing of the nodes that can make it, and their name in messages.
fn candidates(change: Change) -> (Standing, &'static str) {
    match change {
        Change::Join => (Standing::Spare, "spare"),
        Change::Rejoin => (Standing::Left, "former member"),
        Change::Leave | Change::Replace => (Standing::Member, "member"),
    }
}

fn steps(change: Change) -> &'static [Step] {
    match change {
        Change::Join | Change::Rejoin => {
            &[Step::RequestJoin, Step::Start, Step::AwaitListed, Step::AwaitReplication]
        }
        Change::Leave => &[Step::RequestLeave, Step::AwaitUnlisted, Step::Depart],
        Change::Replace => &[Step::Kill, Step::Erase, Step::Start, Step::AwaitListed, Step::AwaitReplication],
    }
}

struct MembershipChange {
    change: Change,
    target: Option<NodeName>,
    pick: usize,
    detail: Value,
    /// Known once the change is admitted.
    node: NodeName,
    turn: Option<OwnedMutexGuard<()>>,
    began: Moment,
    steps: VecDeque<Step>,
    /// The cluster's list, when it showed the change.
    listed: Option<Vec<NodeName>>,
    took: Option<Duration>,
    /// Why the next step has not succeeded.
    obstacle: Option<String>,
}

impl MembershipChange {
    fn new(change: Change, planned: &FaultEntry) -> Result<Self, String> {
        if planned.targets.len() > 1 {
            return Err(format!("the {} fault changes one node at a time", planned.fault));
        }
        let Fields { pick } = parse(planned)?;
        Ok(Self {
            change,
            target: planned.targets.first().cloned(),
            pick,
            detail: planned.detail.clone(),
            node: NodeName::new(),
            turn: None,
            began: Moment::now(),
            steps: VecDeque::new(),
            listed: None,
            took: None,
            obstacle: None,
        })
    }

    /// Takes steps until one fails or none is left. False once the change is given up.
    async fn advance(&mut self, stage: &Stage) -> bool {
        let Some(membership) = stage.cluster().membership() else { return false };
        let deadline = self.began + membership.deadline();
        while let Some(&step) = self.steps.front() {
            let outcome = tokio::select! {
                biased;
                () = stage.roster().abandoned() => return false,
                () = growler_clock::sleep(deadline.since(Moment::now())) => return false,
                outcome = self.take(step, stage, membership) => outcome,
            };
            self.obstacle = outcome.err().map(|e| e.to_string());
            if self.obstacle.is_some() {
                sleep(RETRY).await;
                return true;
            }
            self.steps.pop_front();
            self.took = self.steps.is_empty().then(|| self.began.elapsed());
        }
        true
    }

    async fn take(
        &mut self,
        step: Step,
        stage: &Stage,
        cluster: &dyn Membership,
    ) -> Result<(), ClusterError> {
        let (node, roster) = (self.node.as_str(), stage.roster());
        let others: Vec<_> = roster.serving().into_iter().filter(|other| other != node).collect();
        let pending = |why: &str| ClusterError::new("await", node, why);
        let has_node = |listed: &Vec<NodeName>| listed.iter().any(|member| member == node);
        match step {
            Step::RequestJoin => cluster.join(node, &others).await,
            Step::RequestLeave => {
                stage.allow_exit(node).await?;
                let Err(e) = cluster.leave(node, &others).await else { return Ok(()) };
                // A request that timed out may have taken effect, and then every repetition fails.
                if cluster.members().await?.is_some_and(|listed| !has_node(&listed)) {
                    Ok(())
                } else {
                    Err(e)
                }
            }
            Step::Kill => stage.retire(node).await,
            Step::Erase => cluster.replace(node, &others).await,
            Step::Start => stage.start_absent(node).await,
            Step::AwaitListed => {
                let listed = cluster.members().await?;
                if listed.as_ref().is_some_and(|listed| !has_node(listed)) {
                    return Err(pending("the cluster does not list it"));
                }
                roster.set(node, Standing::Member);
                self.listed = listed;
                Ok(())
            }
            Step::AwaitUnlisted => {
                let listed = cluster.members().await?;
                if listed.as_ref().is_some_and(has_node) {
                    return Err(pending("the cluster still lists it"));
                }
                roster.set(node, Standing::Left);
                self.listed = listed;
                sleep(DRAIN).await;
                Ok(())
            }
            Step::AwaitReplication => match is_fully_replicated(stage).await? {
                true => Ok(()),
                false => Err(pending("replicas are still moving")),
            },
            Step::Depart => {
                stage.retire(node).await?;
                cluster.departed(node);
                Ok(())
            }
        }
    }
}

#[async_trait]
impl Fault for MembershipChange {
    async fn admit(&mut self, stage: &Stage) -> Result<(), String> {
        let turn = stage.changing.clone().lock_owned().await;
        self.node = choose(stage, self.change, self.target.as_deref(), self.pick).await?;
        self.turn = Some(turn);
        Ok(())
    }

    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        if self.turn.is_none() {
            self.admit(stage).await.map_err(|reason| ClusterError::new("change", "?", reason))?;
        }
        let standing = if self.change == Change::Leave { Standing::Leaving } else { Standing::Joining };
        stage.roster().set(&self.node, standing);
        (self.began, self.steps) = (Moment::now(), steps(self.change).iter().copied().collect());
        Ok(Injected { targets: vec![self.node.clone()], detail: self.detail.clone() })
    }

    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        self.advance(stage).await;
        Ok(())
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        let took_ms = self.took.map(|took| took.as_millis() as u64);
        let mut value = json!({ "members": self.listed, "took_ms": took_ms });
        if let Some(obstacle) = &self.obstacle {
            value["obstacle"] = json!(obstacle);
        }
        let missing = match self.steps.front() {
            Some(Step::RequestJoin | Step::RequestLeave | Step::Erase) => {
                "the cluster never accepted the change"
            }
            Some(Step::Kill | Step::Depart) => "the node could not be killed",
            Some(Step::Start) => "the node did not start",
            Some(Step::AwaitListed) => "the cluster never listed the node as a member",
            Some(Step::AwaitUnlisted) => "the cluster still lists the node as a member",
            Some(Step::AwaitReplication) => "the node joined, but replicas were still moving at the deadline",
            None => "the change never began",
        };
        Evidence { shows: self.took.is_some(), value, missing }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        while !self.steps.is_empty() && self.advance(stage).await {}
        self.turn = None;
        Vec::new()
    }
}

/// The node to change, or why the change is skipped. The harness must never cause the loss that it reports.
async fn choose(
    stage: &Stage,
    change: Change,
    target: Option<&str>,
    pick: usize,
) -> Result<NodeName, String> {
    let (roster, cluster) = (stage.roster(), stage.cluster());
    let membership = cluster.membership().ok_or("the cluster's membership cannot change")?;
    if let Some(node) = unfinished_change(stage) {
        return Err(format!("the earlier change of {node} did not finish"));
    }
    let (standing, what) = candidates(change);
    let candidates = roster.with(&[standing]);
    let node = match target {
        Some(node) if candidates.iter().any(|candidate| candidate == node) => node.to_owned(),
        Some(node) => return Err(format!("{node} is not a {what}")),
        None if candidates.is_empty() => return Err(format!("there is no {what}")),
        None => candidates[pick % candidates.len()].clone(),
    };
    let size = cell_size(stage, &node);
    match change {
        Change::Leave if size <= membership.minimum() => {
            Err(format!("without {node}, fewer than {} members would remain", membership.minimum()))
        }
        Change::Rejoin if !membership.can_rejoin(&node) => {
            Err(format!("{node} cannot join this cluster again"))
        }
        Change::Replace if size < FEWEST_REPLICAS => {
            Err(format!("{node} is not a minority of {size} members"))
        }
        Change::Replace => {
            let waited = timeout(membership.deadline(), await_redundancy(stage)).await;
            waited.map_err(|_| "the cluster was not fully replicated, so no disk was erased")??;
            Ok(node)
        }
        Change::Join | Change::Leave | Change::Rejoin => Ok(node),
    }
}

/// The joins and leaves that the cluster could make now, each with its node.
pub(crate) fn possible_changes(stage: &Stage) -> Vec<(Change, NodeName)> {
    let membership = stage.cluster().membership().filter(|_| unfinished_change(stage).is_none());
    let Some(membership) = membership else { return Vec::new() };

    let roster = stage.roster();
    let mut former = roster.with(&[Standing::Left]);
    let has_lost_one = former.iter().any(|node| !membership.can_rejoin(node));
    former.retain(|node| membership.can_rejoin(node));

    // Only one node leaves for good: a cluster that allows no rejoin may not show when the others have taken over its data.
    let mut leavers = roster.with(&[Standing::Member]);
    leavers.retain(|node| cell_size(stage, node) > membership.minimum());
    leavers.retain(|node| membership.can_rejoin(node) || !has_lost_one);
    if leavers.iter().any(|node| shares_zone(stage, node)) {
        leavers.retain(|node| shares_zone(stage, node));
    }

    let all =
        [(Change::Join, roster.with(&[Standing::Spare])), (Change::Leave, leavers), (Change::Rejoin, former)];
    all.into_iter().flat_map(|(change, nodes)| nodes.into_iter().map(move |node| (change, node))).collect()
}

/// Whether another member of the node's cell is in its zone.
fn shares_zone(stage: &Stage, node: &NodeName) -> bool {
    let cells = stage.cluster().cells();
    let zones = stage.cluster().zones();
    let is_neighbour =
        |other: &NodeName| cells.get(other) == cells.get(node) && zones.get(other) == zones.get(node);
    stage.roster().serving().iter().any(|other| other != node && is_neighbour(other))
}

/// The node of a change that has begun and not finished.
fn unfinished_change(stage: &Stage) -> Option<NodeName> {
    stage.roster().with(&[Standing::Joining, Standing::Leaving]).into_iter().next()
}

/// How many members the node's cell has.
fn cell_size(stage: &Stage, node: &str) -> usize {
    let cells = stage.cluster().cells();
    stage.roster().serving().iter().filter(|other| cells.get(*other) == cells.get(node)).count()
}

/// Waits until every partition can lose a replica.
async fn await_redundancy(stage: &Stage) -> Result<(), String> {
    let Some(placements) = stage.cluster().placements() else { return Ok(()) };
    loop {
        let cells = placements.placement().await.unwrap_or_default();
        if let Some(cell) = cells.iter().find(|cell| cell.replication_factor < FEWEST_REPLICAS) {
            return Err(format!("one of {} replicas is not a minority", cell.replication_factor));
        }
        if !cells.is_empty() && cells.iter().all(is_whole) {
            return Ok(());
        }
        sleep(RETRY).await;
    }
}

/// True also if the cluster gives no placement.
async fn is_fully_replicated(stage: &Stage) -> Result<bool, ClusterError> {
    let Some(placements) = stage.cluster().placements() else { return Ok(true) };
    Ok(placements.placement().await?.iter().all(is_whole))
}

fn is_whole(cell: &Placement) -> bool {
    let wanted = cell.replication_factor.min(cell.nodes.len());
    !cell.is_changing && cell.partitions.iter().all(|partition| partition.replicas.len() >= wanted)
}
