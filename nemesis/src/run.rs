//! Executes a plan: injects each fault on time, collects its evidence, heals it on time or when the run stops, and records the
//! outcome.
//!
//! Each fault runs in its own task, on a shared [`Stage`]. It counts as active from just before its injection until its heal is
//! complete, so no active faults means healed. The stage's holds are released at the end, whatever happens to the tasks. A nemesis
//! that is dropped during its run still tries to release them.

mod events;
mod executor;
mod leases;
pub mod log_trigger;
pub mod scenarios;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use growler_plan::{NodeName, Plan};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;

use self::executor::{Executed, Executor, Schedule};
use crate::cluster::{Cluster, ClusterError, LoadControl, NemesisEvent};
use crate::fault::outage::Outage;
use crate::roster::Roster;
use crate::stage::{FaultId, RunClock, Stage};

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
        let (stage, in_force) = (Stage::new(cluster, roster, clock), watch::Sender::new(Vec::new()));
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
        self.run_beside(async {}, stop).await
    }

    /// The same, while `other` injects and heals more faults on the same stage.
    async fn run_beside(self, other: impl Future<Output = ()>, stop: watch::Receiver<bool>) -> NemesisReport {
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
            tasks.spawn(async move { executor.execute(index, fault, &Schedule::Planned, stop).await });
        }
        other.await;
        while let Some(done) = tasks.join_next().await {
            match done {
                Ok(Executed { index, fault, errors }) => {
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
