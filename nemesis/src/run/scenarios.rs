//! Connects the scheduler of scenarios to a cluster and its load: passes observations in, and carries commands out.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use growler_clock::Moment;
use growler_plan::{FaultEntry, FaultOutcome, SCENARIO};
use tokio::sync::{mpsc, watch};
use tokio::task::{Id, JoinSet};

use super::executor::{Executed, Executor, Schedule, unreached};
use super::{Nemesis, NemesisReport};
use crate::cluster::trap::{CrashPoints, SiteUse};
use crate::fault::membership::possible_changes;
use crate::fault::properties::Property;
use crate::scenario::messages::{Command, FaultNumber, LoadMix, Observation, ScenarioProgress, WitnessOrder};
use crate::scenario::scheduler::{ScenarioReport, Scheduler};
use crate::scenario::settings::ScenarioSettings;

/// The interval between decisions. A new leader commits many writes in a tenth of a second.
const TICK: Duration = Duration::from_millis(5);

/// The run around the scenarios. No method may block.
pub trait ScenarioHost: Send {
    /// What has happened since the last call.
    fn observe(&mut self) -> Vec<Observation>;

    /// Directs the load's witness keys.
    fn order(&mut self, order: WitnessOrder);

    /// Sets what the workers send.
    fn mix(&mut self, mix: LoadMix);

    /// Starts the maintenance commands that are not running.
    fn maintain(&mut self);

    /// Sends hundreds of writes to the isolated nodes, and does not wait for their responses.
    fn flood(&mut self);

    /// Begins a checkpoint, if the load has those.
    fn checkpoint(&mut self);

    /// A scenario begins.
    fn announce(&mut self, progress: ScenarioProgress);

    /// Fits a fault to the cluster before it is injected.
    fn fit(&mut self, fault: &mut FaultEntry);
}

/// As [`Nemesis::run`], with scenarios beside the plan's timed faults.
///
/// Their faults follow those in the report's plan, and take their indexes from `next_index`. A caller that takes some too must
/// insert its own entries there.
pub async fn run_scenarios(
    nemesis: Nemesis,
    settings: ScenarioSettings,
    host: Box<dyn ScenarioHost>,
    next_index: Arc<AtomicUsize>,
    stop: watch::Receiver<bool>,
) -> (NemesisReport, ScenarioReport) {
    let (injections, injected) = mpsc::unbounded_channel();
    let kinds = settings.request.kinds.clone();
    let mut driver = Driver {
        scheduler: Scheduler::new(settings),
        changes_members: Property::UsesSpares.holds_for_any(&kinds),
        executor: Arc::clone(&nemesis.executor),
        host,
        next_index,
        stop: stop.clone(),
        tasks: JoinSet::new(),
        numbers: BTreeMap::new(),
        heals: BTreeMap::new(),
        injections,
        injected,
        executed: Vec::new(),
    };
    let mut report = nemesis.run_beside(driver.run(), stop).await;

    for kind in kinds {
        if driver.executed.iter().all(|executed| executed.fault.fault != kind) {
            let detail = serde_json::json!({ SCENARIO: null });
            let planned = [driver.executor.stage.now(); 2];
            let fault = FaultEntry { fault: kind, detail, planned: Some(planned), ..FaultEntry::default() };
            driver.executed.push(unreached(driver.next_index.fetch_add(1, Ordering::Relaxed), fault));
        }
    }
    driver.executed.sort_unstable_by_key(|executed| executed.index);
    for executed in driver.executed {
        report.plan.faults.push(executed.fault);
        report.heal_errors.extend(executed.errors);
    }

    (report, driver.scheduler.finish())
}

struct Driver {
    scheduler: Scheduler,
    changes_members: bool,
    executor: Arc<Executor>,
    host: Box<dyn ScenarioHost>,
    next_index: Arc<AtomicUsize>,
    stop: watch::Receiver<bool>,
    /// One for each active fault.
    tasks: JoinSet<Executed>,
    numbers: BTreeMap<Id, FaultNumber>,
    /// Dropping one heals its fault.
    heals: BTreeMap<FaultNumber, watch::Sender<()>>,
    injections: mpsc::UnboundedSender<Observation>,
    injected: mpsc::UnboundedReceiver<Observation>,
    executed: Vec<Executed>,
}

impl Driver {
    async fn run(&mut self) {
        while !self.scheduler.is_done() {
            let observations = self.observe();
            let now = Duration::from_nanos(self.executor.stage.now());
            for observation in observations {
                self.scheduler.observe(observation, now);
            }

            let is_stopped = *self.stop.borrow() || self.stop.has_changed().is_err();
            for command in self.scheduler.decide(now, is_stopped) {
                self.carry_out(command);
            }
            tokio::time::sleep(TICK).await;
        }
    }

    fn observe(&mut self) -> Vec<Observation> {
        // Taken first, so that no fault's end is reported before its injection.
        let ends = self.take_ends();

        let mut observations = self.host.observe();
        observations.push(Observation::Members(self.executor.stage.roster().serving()));
        if self.changes_members {
            observations.push(Observation::PossibleChanges(possible_changes(&self.executor.stage)));
        }
        observations.extend(self.disk_calls());
        observations.extend(std::iter::from_fn(|| self.injected.try_recv().ok()));
        observations.extend(ends);
        observations
    }

    fn disk_calls(&self) -> Vec<Observation> {
        let stage = &self.executor.stage;
        let now = Duration::from_nanos(stage.now());
        let mut used = stage.cluster().crash_points().map(CrashPoints::take_sites).unwrap_or_default();
        used.sort_by_key(|one| one.time);

        let observation = |SiteUse { site, node, time, can_be_torn }| Observation::DiskCall {
            site,
            node,
            can_be_torn,
            at: now.saturating_sub(Moment::of(time).elapsed()),
        };
        used.into_iter().map(observation).collect()
    }

    fn take_ends(&mut self) -> Vec<Observation> {
        let mut ends = Vec::new();
        while let Some(joined) = self.tasks.try_join_next_with_id() {
            // The panic hook reports a panic.
            let (id, executed) =
                joined.map_or_else(|e| (e.id(), None), |(id, executed)| (id, Some(executed)));
            let took_effect =
                executed.as_ref().is_some_and(|one| one.fault.outcome == Some(FaultOutcome::Installed));
            ends.extend(self.numbers.remove(&id).map(|fault| Observation::Ended { fault, took_effect }));
            self.executed.extend(executed);
        }
        ends
    }

    fn carry_out(&mut self, command: Command) {
        match command {
            Command::Inject(number, fault) => self.inject(number, *fault),
            Command::Heal(number) => drop(self.heals.remove(&number)),
            Command::Witness(order) => self.host.order(order),
            Command::Mix(mix) => self.host.mix(mix),
            Command::Maintain => self.host.maintain(),
            Command::Flood => self.host.flood(),
            Command::Checkpoint => self.host.checkpoint(),
            Command::Announce(progress) => self.host.announce(progress),
        }
    }

    fn inject(&mut self, number: FaultNumber, mut fault: FaultEntry) {
        self.host.fit(&mut fault);

        let (heal, ordered) = watch::channel(());
        self.heals.insert(number, heal);
        let injections = self.injections.clone();
        let on_injection =
            move |fault: &FaultEntry| _ = injections.send(Observation::injected(number, fault));
        let schedule = Schedule::OnOrder { ordered, on_injection: Box::new(on_injection) };

        let index = self.next_index.fetch_add(1, Ordering::Relaxed);
        let executor = Arc::clone(&self.executor);
        let stop = self.stop.clone();
        let task = self.tasks.spawn(async move { executor.execute(index, fault, &schedule, stop).await });
        self.numbers.insert(task.id(), number);
    }
}
