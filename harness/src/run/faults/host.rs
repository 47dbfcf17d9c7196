//! What scenarios see of a run: the node log, the load's successes, and its witnesses.
//!
//! A *scenario* is a short sequence of faults that waits for the cluster's reactions. The *node log* is the run's record of what
//! happened to its nodes. A *witness* is a key that is written once and then reread, so that no later write hides a loss.

use std::sync::Arc;
use std::time::Duration;

use growler_checker::promise::constrains_final_state;
use growler_nemesis::run::scenarios::ScenarioHost;
use growler_nemesis::scenario::messages::{
    LoadMix, LoadState, Observation, ScenarioProgress, Served, WitnessOrder,
};
use growler_plan::FaultEntry;
use growler_results::verdict::node_events::{NodeEvent, Round, Time};
use growler_results::verdict::nodes::failovers::FailoverCount;
use parking_lot::Mutex;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use super::ClusterFit;
use super::maintenance::MaintenanceControl;
use crate::clock::{RunClock, nanoseconds};
use crate::run::Run;
use crate::run::load::Load;
use crate::run::load::burst::{AllBursts, Bursts};
use crate::run::progress::Progress;
use crate::run::recording::node_log::NodeLog;

pub(in crate::run) type StartTask = Box<dyn Fn() -> JoinHandle<()> + Send + Sync>;

pub(crate) struct Host {
    load: Arc<Load>,
    bursts: Arc<Bursts>,
    /// Those of the other workloads. Scenarios do not follow their writes.
    companions: Vec<Arc<Bursts>>,
    served: UnboundedReceiver<Served>,
    log: NodeLog,
    /// How many of the log's events have been passed on.
    passed: usize,
    failovers: FailoverCount,
    min_failovers: u64,
    /// The loads that make checkpoints.
    checkpointed: Vec<Arc<Load>>,
    progress: Progress,
    fit: ClusterFit,
    maintenance: Arc<MaintenanceControl>,
    clock: RunClock,
    /// The extra time that recovery probes allow after a long lag: a period of only writes, so that a node falls far behind.
    catch_up_time: Arc<Mutex<Duration>>,
    /// When the write-only load of a long lag began, while it lasts.
    lag_start: Option<Duration>,
    /// When the latest acknowledged write was invoked.
    last_write: Duration,
    delete_probe_keys: StartTask,
    /// Whether the workload can delete its keys, and nobody else depends on the nodes. The read before a delete must also be able to
    /// prove a loss, which under `sequential` only a final read does.
    can_empty: bool,
    /// The task that deletes the keys of the probes.
    deleting: Option<JoinHandle<()>>,
}

impl Host {
    /// Creates the scenarios' view of `run`, whose main phase begins at `main_start`, and subscribes to the load's successes.
    /// Scenarios set `catch_up_time`, the extra time that recovery probes allow. `None` if the run has no scenarios.
    pub(in crate::run) fn of(
        run: &Run,
        all: &AllBursts,
        catch_up_time: &Arc<Mutex<Duration>>,
        delete_probe_keys: StartTask,
        main_start: Duration,
    ) -> Option<Self> {
        run.spec.faults.scenarios.as_ref()?;
        let (bursts, companions) = all.0.split_first()?;
        let load = &bursts.load;
        let lanes = std::iter::once(run).chain(&run.companions).zip(&all.0);
        let checkpointed =
            lanes.filter(|(run, _)| run.spec.has_checkpoints).map(|(_, lane)| Arc::clone(&lane.load));
        Some(Self {
            load: Arc::clone(load),
            bursts: Arc::clone(bursts),
            companions: companions.to_vec(),
            served: load.report_successes(),
            log: run.node_log.clone(),
            passed: 0,
            failovers: FailoverCount::since(Time::from_ns(nanoseconds(main_start))),
            min_failovers: run.spec.options.min_failovers.unwrap_or(0),
            checkpointed: checkpointed.collect(),
            progress: run.progress.clone(),
            fit: ClusterFit::new(&run.spec),
            maintenance: Arc::default(),
            clock: run.clock,
            catch_up_time: Arc::clone(catch_up_time),
            delete_probe_keys,
            can_empty: run.spec.target.is_ours()
                && run.spec.has_checkpoints
                && load.can_empty()
                && constrains_final_state(run.spec.workload.model, &run.spec.promise),
            deleting: None,
            lag_start: None,
            last_write: Duration::ZERO,
        })
    }

    fn lanes(&self) -> impl Iterator<Item = &Arc<Bursts>> {
        std::iter::once(&self.bursts).chain(&self.companions)
    }

    pub(in crate::run) fn maintenance(&self) -> Arc<MaintenanceControl> {
        Arc::clone(&self.maintenance)
    }
}

impl ScenarioHost for Host {
    fn observe(&mut self) -> Vec<Observation> {
        // This is read first, so that no scenario follows a checkpoint before its witnesses are forgotten.
        let is_at_checkpoint = self.lanes().any(|lane| lane.load.is_at_checkpoint());
        for lane in self.lanes() {
            if lane.load.take_pause() {
                lane.witnesses.forget();
            }
            lane.witnesses.tick();
        }

        let mut observations: Vec<_> = self.log.read(|events| {
            let first = std::mem::replace(&mut self.passed, events.len());
            events[first..].iter().filter_map(observation).collect()
        });
        while let Ok(served) = self.served.try_recv() {
            if served.is_write {
                self.last_write = served.invoked;
            }
            observations.push(Observation::Served(served));
        }
        observations.push(Observation::CatchUpTime(*self.catch_up_time.lock()));
        observations.extend(self.maintenance.is_running().then_some(Observation::Maintaining));
        let lacks_minimums = self.lanes().any(|lane| lane.load.lacks_minimums());
        observations.push(Observation::Load(LoadState {
            is_at_checkpoint,
            paused: self.load.paused(),
            is_reading_witnesses: self.bursts.witnesses.is_reading(),
            has_witnesses: self.bursts.witnesses.has_any(),
            unanswered_writes: self.bursts.flood.unanswered(),
            can_empty: self.can_empty,
            has_done_mix: self.load.has_emptied()
                && self.deleting.as_ref().is_none_or(JoinHandle::is_finished),
            is_ahead_of_rate: self.load.is_ahead_of_rate(),
            lacks_minimums,
            lacks_failovers: self
                .log
                .read(|events| self.failovers.of(events))
                .is_some_and(|seen| seen < self.min_failovers),
        }));
        observations
    }

    fn order(&mut self, order: WitnessOrder) {
        self.lanes().for_each(|lane| lane.witnesses.order(order));
    }

    fn mix(&mut self, mix: LoadMix) {
        match mix {
            LoadMix::OnlyWrites => self.lag_start = Some(self.clock.elapsed()),
            LoadMix::Deletes if self.can_empty => {
                self.load.begin_emptying();
                self.deleting = Some((self.delete_probe_keys)());
            }
            LoadMix::Deletes => (),
            LoadMix::Rereads => self.load.reread_deleted_keys(),
            LoadMix::Usual => {
                self.load.end_emptying();
                if let Some(start) = self.lag_start.take() {
                    // A cluster that stopped writing during the lag has left less to catch up with.
                    *self.catch_up_time.lock() = self.last_write.saturating_sub(start);
                }
            }
        }
        self.load.set_long_lag(mix == LoadMix::OnlyWrites);
        self.companions.iter().for_each(|lane| lane.load.suspend(mix != LoadMix::Usual));
    }

    fn flood(&mut self) {
        self.bursts.flood.begin();
    }

    fn maintain(&mut self) {
        self.maintenance.start_now();
    }

    fn checkpoint(&mut self) {
        self.checkpointed.iter().for_each(|load| load.begin_checkpoint());
    }

    fn announce(&mut self, progress: ScenarioProgress) {
        *self.catch_up_time.lock() = Duration::ZERO;
        self.progress.show_scenario(Some(progress));
    }

    fn fit(&mut self, fault: &mut FaultEntry) {
        self.fit.apply(fault);
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.companions.iter().for_each(|lane| lane.load.suspend(false));
        self.progress.show_scenario(None);
    }
}

fn observation(event: &NodeEvent) -> Option<Observation> {
    match event {
        NodeEvent::Leads { node, partitions, .. } => {
            Some(Observation::Leads { node: node.clone(), partitions: partitions.clone() })
        }
        NodeEvent::Probes(round @ Round { cut_short: None, .. }) => Some(Observation::Probed {
            began: Duration::from_nanos(round.began.ns()),
            has_recovered: !round.has_missed(),
            unserving: round.missed().filter_map(|probe| probe.node.clone()).collect(),
        }),
        _ => None,
    }
}
