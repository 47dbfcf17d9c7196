//! Executes a plan: injects each fault on time, collects its evidence, heals it on time or when the run stops, and records the
//! outcome.
//!
//! Each fault runs in its own task, on a shared [`Stage`]. It counts as active from just before its injection until its heal is
//! complete, so no active faults means healed. The stage's holds are released at the end, whatever happens to the tasks. A nemesis
//! that is dropped during its run still tries to release them.

mod events;
mod leases;
pub(crate) mod log_trigger;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::events::{heal_value, start_value};
use self::leases::Leases;
use self::log_trigger::{LOGGED_BY, LogTrigger};
use crate::cluster::{CLIENTS, Cluster, ClusterError, Grudge, LoadControl, NemesisEvent, NodeName};
use crate::fault::kind::{Evidence, Fault, FaultKind, OnLinks, OnProcesses};
use crate::fault::{properties::Property, registry::build, registry::find};
use crate::plan::{Condition, Outcome, Plan, PlannedFault};
use crate::roster::Roster;
pub use crate::stage::RunClock;
use crate::stage::{FaultId, Stage};

/// The interval between polls for evidence.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The longest notice of a heal that an [`Observer`] gets.
const LONGEST_NOTICE: Duration = Duration::from_millis(250);

/// The reason for skipping a fault that was not yet due when the run stopped.
pub const NOT_REACHED: &str = "the run was stopped early, before its time had come";

/// The reason for skipping a fault that was still waiting for its turn.
const NOT_ADMITTED: &str = "the run ended while it waited for an earlier change to finish";

/// A fault that is active, or is being injected or healed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActiveFault {
    /// Its index in the plan.
    pub index: FaultId,
    /// The kind.
    pub fault: String,
    /// The nodes concerned, as far as known yet.
    pub targets: Vec<NodeName>,
    /// When its injection began, in nanoseconds since the run began.
    pub since: u64,
}

/// What a nemesis did.
#[derive(Debug, Clone, Default)]
pub struct NemesisReport {
    /// The plan, filled in.
    pub plan: Plan,
    /// The faults that could not be healed.
    pub heal_errors: Vec<ClusterError>,
    /// Nodes that crashed (action `watch`), or did not restart after a kill (action `start`).
    pub crashed: Vec<ClusterError>,
}

/// How a fault takes nodes out of their cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outage {
    /// Stopped: requests wait until the heal.
    Paused,
    /// Cut off from their peers, but not from clients.
    CutOff,
    /// Dead, or cut off from clients: requests do not arrive.
    Unreachable,
}

impl Outage {
    /// The outage that a fault causes for its whole duration, if any.
    #[must_use]
    pub fn of(fault: &PlannedFault) -> Option<Self> {
        let effects = find(&fault.fault)?.effects;
        match (effects.processes, effects.links) {
            (OnProcesses::Paused, _) => Some(Self::Paused),
            (OnProcesses::Down, _) => Some(Self::Unreachable),
            (_, OnLinks::Cut) if cuts_clients(fault) => Some(Self::Unreachable),
            (_, OnLinks::Cut) => Some(Self::CutOff),
            _ => None,
        }
    }
}

fn cuts_clients(fault: &PlannedFault) -> bool {
    let grudge: Grudge = serde_json::from_value(fault.detail["grudge"].clone()).unwrap_or_default();
    grudge.iter().any(|(to, from)| to == CLIENTS || from.iter().any(|from| from == CLIENTS))
}

/// Follows the outages of a run, so that a load can aim at the moments when nodes leave and return. No method may block.
pub trait Observer: Send + Sync {
    /// A fault has taken these nodes out.
    fn outage_begins(&self, fault: FaultId, outage: Outage, nodes: &[NodeName]);

    /// How long before a heal [`Observer::heal_is_near`] is called. The nemesis grants 250 ms at most.
    fn notice(&self) -> Duration;

    /// The outage is about to end. Not called if the run is stopped, nor for unreachable nodes.
    fn heal_is_near(&self, fault: FaultId);

    /// How many operations were sent on that notice and are still open, for the plan's evidence. Called just before the heal.
    fn waiting(&self, fault: FaultId) -> Option<u64>;

    /// The fault is healed.
    fn outage_ends(&self, fault: FaultId);

    /// A step of a fault, such as a rolling restart, has started this node again.
    fn restarted(&self, node: &str);
}

/// Where events for the history go.
pub type EventSink = Arc<dyn Fn(NemesisEvent) + Send + Sync>;

/// Executes one plan on one cluster.
pub struct Nemesis {
    plan: Plan,
    executor: Arc<Executor>,
}

/// What all tasks share.
struct Executor {
    stage: Stage,
    sink: EventSink,
    in_force: watch::Sender<Vec<ActiveFault>>,
    observer: OnceLock<Arc<dyn Observer>>,
}

impl std::fmt::Debug for Nemesis {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Nemesis").field("plan", &self.plan).finish_non_exhaustive()
    }
}

impl Nemesis {
    /// A nemesis that has done nothing yet.
    #[must_use]
    pub fn new(plan: Plan, cluster: Arc<dyn Cluster>, clock: RunClock, sink: EventSink) -> Self {
        let roster = Roster::of(&*cluster);
        Self::with_roster(plan, cluster, roster, clock, sink)
    }

    /// The same, recording membership changes in a roster that the caller shares.
    #[must_use]
    pub fn with_roster(
        plan: Plan,
        cluster: Arc<dyn Cluster>,
        roster: Roster,
        clock: RunClock,
        sink: EventSink,
    ) -> Self {
        let (stage, in_force) = (Stage::with_roster(cluster, roster, clock), watch::Sender::new(Vec::new()));
        Self { plan, executor: Arc::new(Executor { stage, sink, in_force, observer: OnceLock::new() }) }
    }

    /// The same nemesis, which reports its outages to `observer`. A nemesis keeps its first observer.
    #[must_use]
    pub fn observed_by(self, observer: Arc<dyn Observer>) -> Self {
        self.executor.observer.get_or_init(|| observer);
        self
    }

    /// The same nemesis, whose `surge` faults raise this load. A nemesis keeps its first load.
    #[must_use]
    pub fn controlling(self, load: Arc<dyn LoadControl>) -> Self {
        self.executor.stage.load.get_or_init(|| load);
        self
    }

    /// Subscribes to the active faults. An empty list means healed.
    #[must_use]
    pub fn in_force(&self) -> watch::Receiver<Vec<ActiveFault>> {
        self.executor.in_force.subscribe()
    }

    /// Executes the plan, and returns when its last fault is healed. If `stop` turns true or its sender is dropped, heals
    /// everything and returns early.
    pub async fn run(self, stop: watch::Receiver<bool>) -> NemesisReport {
        let Self { mut plan, executor } = self;
        let _guard = Guard(Arc::clone(&executor));
        let mut heal_errors = Vec::new();
        if let Some(disks) = executor.stage.cluster().disks() {
            // As on a system that has been up for a while. Otherwise a power loss would undo its installation and its tables.
            for node in executor.stage.cluster().nodes() {
                heal_errors.extend(disks.sync(&node).await.err());
            }
        }
        let mut tasks = JoinSet::new();
        for (index, fault) in plan.faults.iter().enumerate() {
            let (executor, fault, stop) = (Arc::clone(&executor), fault.clone(), stop.clone());
            tasks.spawn(async move { executor.execute(index, fault, stop).await });
        }
        while let Some(done) = tasks.join_next().await {
            match done {
                Ok((index, fault, errors)) => {
                    plan.faults[index] = fault;
                    heal_errors.extend(errors);
                }
                Err(e) => tracing::error!("a fault's task ended early: {e}"),
            }
        }
        heal_errors.extend(executor.stage.release_all().await);
        executor.in_force.send_replace(Vec::new());
        executor.stage.look_for_deaths().await;
        NemesisReport { plan, heal_errors, crashed: executor.stage.take_crashed() }
    }
}

/// Heals as far as possible when a run is dropped half-way.
struct Guard(Arc<Executor>);

impl Drop for Guard {
    fn drop(&mut self) {
        if self.0.stage.holds_anything()
            && let Ok(runtime) = Handle::try_current()
        {
            let executor = Arc::clone(&self.0);
            runtime.spawn(async move {
                for error in executor.stage.release_all().await {
                    tracing::error!("cannot heal: {error}");
                }
            });
        }
    }
}

impl Executor {
    /// Executes one fault, from waiting for its start to recording its outcome.
    async fn execute(
        &self,
        index: FaultId,
        mut planned: PlannedFault,
        mut stop: watch::Receiver<bool>,
    ) -> (FaultId, PlannedFault, Vec<ClusterError>) {
        // Clear the results of an earlier run of this plan.
        (planned.actual, planned.outcome, planned.reason, planned.evidence) = (None, None, None, Value::Null);
        planned.detail.as_object_mut().and_then(|fields| fields.remove(LOGGED_BY));
        let skip = |mut planned: PlannedFault, reason: String| {
            (planned.outcome, planned.reason) = (Some(Outcome::Skipped), Some(reason));
            (index, planned, Vec::new())
        };
        let unreached = |planned: PlannedFault| {
            skip(PlannedFault { evidence: json!({ "reached": false }), ..planned }, NOT_REACHED.to_owned())
        };
        if !self.wait_until(planned.planned[0], &mut stop).await {
            return unreached(planned);
        }
        let logged = tokio::select! {
            biased;
            _ = stop.wait_for(|stopped| *stopped) => None,
            logged = self.await_log(&planned) => Some(logged),
        };
        match logged {
            Some(Ok(Some(node))) => planned.detail[LOGGED_BY] = json!(node),
            Some(Ok(None)) => (),
            Some(Err(reason)) => return skip(planned, reason),
            None => return unreached(planned),
        }
        let (kind, mut fault) = match build(index, &planned) {
            Ok(built) => built,
            Err(reason) => return skip(planned, reason),
        };
        if let Some(lacking) = self.stage.lacks(kind.needs) {
            return skip(planned, format!("this cluster gives growler no control of its {lacking}"));
        }
        if let Some(Condition::Leads(node)) = planned.when.clone() {
            match self.await_leadership(&node, planned.planned[1], &mut stop).await {
                Some(true) => (),
                Some(false) => {
                    return skip(planned, format!("{node} was not the leader during the fault's window"));
                }
                None => return unreached(planned),
            }
        }
        let admitted = tokio::select! {
            biased;
            admitted = fault.admit(&self.stage) => admitted,
            _ = stop.wait_for(|stopped| *stopped) => Err(NOT_ADMITTED.to_owned()),
        };
        if let Err(reason) = admitted {
            return skip(planned, reason);
        }
        let errors = self.inject_and_heal(index, kind, &mut *fault, &mut planned, &mut stop).await;
        (index, planned, errors)
    }

    /// Injects a fault that is due, heals it, and records its outcome. Returns the errors of the heal.
    async fn inject_and_heal(
        &self,
        index: FaultId,
        kind: &FaultKind,
        fault: &mut dyn Fault,
        planned: &mut PlannedFault,
        stop: &mut watch::Receiver<bool>,
    ) -> Vec<ClusterError> {
        self.begins(index, planned);
        let invoked = self.stage.now();
        let injected = fault.inject(&self.stage).await;
        let begun = self.stage.now();
        let injection_ns = begun.saturating_sub(invoked);
        // A failed injection may have moved the clocks of some nodes, and the check of leases must know.
        let is_recorded = injected.is_ok() || kind.has(Property::MovesClocks);
        let mut waiting = None;
        match &injected {
            Ok(found) => {
                (planned.targets, planned.detail) = (found.targets.clone(), found.detail.clone());
                self.stage.record_targets(index, &found.targets);
                self.set_targets(index, &found.targets);
                self.emit(kind.name, start_value(index, planned, kind, injection_ns));
                waiting = self.until_heal(index, fault, planned, invoked, stop).await;
            }
            Err(e) => {
                tracing::warn!("cannot inject {}: {e}", planned.fault);
                if is_recorded {
                    self.emit(kind.name, start_value(index, planned, kind, injection_ns));
                }
            }
        }
        let errors = fault.heal(&self.stage).await;
        if let Some(observer) = self.observer.get() {
            observer.outage_ends(index);
        }
        let mut evidence = fault.evidence(&self.stage).await;
        if let (Some(waiting), Some(fields)) = (waiting, evidence.value.as_object_mut()) {
            fields.insert("burst_waiting".to_owned(), waiting.into());
        }
        planned.actual = Some([begun, self.stage.now()]);
        if is_recorded {
            let mut value = heal_value(index, planned);
            Leases::of(planned, &self.stage, invoked).record(planned, &mut value);
            self.emit(kind.heal, value);
        }
        record_outcome(planned, injected.err(), evidence);
        self.ends(index);
        errors
    }

    /// Waits for the fault's `after_log`, if it has one, and returns the node that logged the text.
    async fn await_log(&self, planned: &PlannedFault) -> Result<Option<NodeName>, String> {
        let Some(trigger) = LogTrigger::of(&planned.detail, &self.stage)? else { return Ok(None) };
        trigger.wait(&self.stage, planned.planned[1]).await.map(Some)
    }

    /// Waits until a node leads, at most until this time, and returns whether it does. None if the run is stopped first.
    async fn await_leadership(
        &self,
        node: &NodeName,
        end: u64,
        stop: &mut watch::Receiver<bool>,
    ) -> Option<bool> {
        while !self.stage.leaders().await.contains(node) {
            if self.stage.now() >= end {
                return Some(false);
            }
            let next = self.stage.now() + LOOK_EVERY.as_nanos() as u64;
            if !self.wait_until(next, stop).await {
                return None;
            }
        }
        Some(true)
    }

    /// Keeps a fault active until its heal is due, and gives the observer notice of that. Returns how many of the observer's
    /// operations are waiting then.
    async fn until_heal(
        &self,
        index: FaultId,
        fault: &mut dyn Fault,
        planned: &PlannedFault,
        invoked: u64,
        stop: &mut watch::Receiver<bool>,
    ) -> Option<u64> {
        let leases = Leases::of(planned, &self.stage, invoked);
        let (end, observed) = (planned.planned[1], self.observer.get().zip(Outage::of(planned)));
        if let Some((observer, outage)) = observed {
            observer.outage_begins(index, outage, &planned.targets);
        }
        let Some((observer, Outage::Paused | Outage::CutOff)) = observed else {
            self.watch(fault, &leases, end, stop).await;
            return None;
        };
        let notice = observer.notice().min(LONGEST_NOTICE).as_nanos() as u64;
        self.watch(fault, &leases, end.saturating_sub(notice), stop).await;
        if *stop.borrow() || leases.have_expired() {
            return None;
        }
        observer.heal_is_near(index);
        self.wait_until(self.stage.now() + notice, stop).await;
        observer.waiting(index)
    }

    /// Runs one step of a fault, and tells the observer which nodes it restarted.
    async fn step(&self, fault: &mut dyn Fault) -> Result<(), ClusterError> {
        let Some((observer, processes)) = self.observer.get().zip(self.stage.cluster().processes()) else {
            return fault.go_on(&self.stage).await;
        };
        let nodes = self.stage.cluster().nodes();
        let before: Vec<_> = nodes.iter().map(|node| processes.pid(node)).collect();
        fault.go_on(&self.stage).await?;
        for (node, before) in nodes.iter().zip(before) {
            if before.zip(processes.pid(node)).is_some_and(|(before, after)| before != after) {
                observer.restarted(node);
            }
        }
        Ok(())
    }

    /// Runs the fault's steps and polls for evidence until `end`, or until the run stops or a lease expires.
    async fn watch(
        &self,
        fault: &mut dyn Fault,
        leases: &Leases<'_>,
        end: u64,
        stop: &mut watch::Receiver<bool>,
    ) {
        // Slow commands, such as kubectl's, may use up the window. Look once in any case.
        tokio::select! {
            biased;
            _ = stop.wait_for(|stopped| *stopped) => (),
            _ = fault.evidence(&self.stage) => (),
        }
        let mut goes_on = true;
        while !leases.have_expired() {
            // Never cancelled: that could leave a process half stopped or half killed.
            if goes_on && let Err(e) = self.step(fault).await {
                tracing::warn!("a fault cannot continue: {e}");
                goes_on = false;
            }
            let looking = async {
                fault.evidence(&self.stage).await;
                sleep(LOOK_EVERY).await;
            };
            tokio::select! {
                biased;
                _ = self.wait_until(end, stop) => return,
                () = looking => (),
            }
        }
    }

    /// Waits until the run's clock shows this time; `false` if the run is stopped before.
    async fn wait_until(&self, time: u64, stop: &mut watch::Receiver<bool>) -> bool {
        let waiting = async {
            loop {
                match time.saturating_sub(self.stage.now()) {
                    0 => return,
                    left => sleep(Duration::from_nanos(left)).await,
                }
            }
        };
        tokio::select! {
            biased;
            _ = stop.wait_for(|stopped| *stopped) => false,
            () = waiting => true,
        }
    }

    fn begins(&self, index: FaultId, planned: &PlannedFault) {
        let (fault, targets) = (planned.fault.clone(), planned.targets.clone());
        let since = self.stage.now();
        self.in_force.send_modify(|all| all.push(ActiveFault { index, fault, targets, since }));
    }

    fn set_targets(&self, index: FaultId, targets: &[NodeName]) {
        self.in_force.send_modify(|all| {
            for fault in all.iter_mut().filter(|fault| fault.index == index) {
                fault.targets = targets.to_vec();
            }
        });
    }

    fn ends(&self, index: FaultId) {
        self.in_force.send_modify(|all| all.retain(|fault| fault.index != index));
    }

    /// Records a history event.
    fn emit(&self, f: &str, value: Value) {
        (self.sink)(NemesisEvent { f: f.to_owned(), value });
    }
}

/// Records the outcome of an injected fault.
fn record_outcome(planned: &mut PlannedFault, error: Option<ClusterError>, evidence: Evidence) {
    planned.evidence = evidence.value;
    let (outcome, reason) = match error {
        Some(e) => (Outcome::Indeterminate, Some(e.to_string())),
        None if evidence.shows => (Outcome::Installed, None),
        None => (Outcome::Indeterminate, Some(evidence.missing.to_owned())),
    };
    (planned.outcome, planned.reason) = (Some(outcome), reason);
}
