//! Starts the load, and the tasks that run beside it through all phases.
//!
//! Besides the workers, there are extra clients. *Readers* only read, each at one node, and *followers* send to nodes that do not
//! lead. *Bursts* go to a node as it returns from a fault, *surges* multiply the load, and *noise* overloads one table. An
//! *executor* sends one client's operations, by default to its *home* node.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::join_all;
use growler_checker::durability::Durability;
use growler_nemesis::run::Nemesis;
use growler_workloads::workload::{Executor, Mode as ReadMode};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use super::Scene;
use crate::clock::nanoseconds;
use crate::run::control::Control;
use crate::run::fail_fast::{self, Watching};
use crate::run::faults::host::Host;
use crate::run::faults::maintenance::MaintenanceControl;
use crate::run::load::burst::{self, AllBursts, Bursts};
use crate::run::load::process_ids::Processes;
use crate::run::load::surge::{self, Overtime, Surges};
use crate::run::load::{Crowd, Load, Member, Purpose, followers, members, noise, readers, recording};
use crate::run::recording::marks::Marks;
use crate::run::recording::stalls::Stalls;
use crate::run::{Run, faults};
use crate::spec::TestSpec;

/// The tasks of a run under load, and the handles that steer them.
///
/// Fields are dropped in this order, so the workers are aborted before their load and its control are dropped.
pub(super) struct Tasks {
    /// Measures the recovery after each heal.
    pub(super) recovery_probes: JoinHandle<()>,
    /// Shows the progress.
    pub(super) display: JoinHandle<()>,
    /// Tells the display when the current phase will end, if that is known.
    pub(super) phase_end: watch::Sender<Option<Duration>>,
    /// Listens for `growler mark`. The run continues if its socket could not be opened.
    pub(super) marks: std::io::Result<Marks>,
    /// The clients, including the extra ones.
    pub(super) workers: JoinSet<()>,
    /// Tasks that nothing waits for. Dropping the set aborts them.
    pub(super) background: JoinSet<()>,
    /// What the workers share.
    pub(super) load: Arc<Load>,
    /// The loads of the other workloads.
    pub(super) companions: Vec<Arc<Load>>,
    /// Pauses and stops the workers and the nemesis.
    pub(super) control: Control,
}

impl Tasks {
    /// The load of each workload, the lead's first.
    pub(super) fn loads(&self) -> Vec<Arc<Load>> {
        std::iter::once(&self.load).chain(&self.companions).cloned().collect()
    }
}

/// The times of the main phase, and the nemesis that it will start. They are prepared before the warm-up, because the extra
/// clients and the recovery probes react to the faults.
pub(super) struct MainPlan {
    /// When the warm-up ends, on the run's clock.
    pub(super) start: Duration,
    /// The planned end. A run without `--time` may end at another time.
    pub(super) end: Duration,
    pub(super) overtime: Option<Overtime>,
    pub(super) nemesis: Nemesis,
    /// What scenarios see of the run, if it has any.
    pub(super) host: Option<Host>,
    /// The next free index in the plan of faults, which scenarios and `growler mark` both add to.
    pub(super) next_index: Arc<AtomicUsize>,
    pub(super) maintenance: Arc<MaintenanceControl>,
}

impl Run {
    /// Starts the clients and the tasks that watch them, and plans the faults. No fault is injected yet.
    pub(super) async fn start_load(&mut self, scene: &Scene<'_>) -> anyhow::Result<(Tasks, MainPlan)> {
        let readers = open_readers(&self.spec, scene).await?;
        let control = self.new_control(scene).context("cannot start a thread")?;
        let load = Arc::new(self.new_load(scene, &control, 0));

        // The load learns which nodes to avoid before the workers send their first requests.
        let following = members::follow(&load, &scene.probes.roster, &scene.probes.nodes);
        let mut background = JoinSet::new();
        self.follow_watch(&load, &control, &mut background);
        let mut workers = JoinSet::new();
        start_workers(&load, scene, self.spec.load.concurrency, &mut workers)?;

        // Plan the timed faults, and start the extra clients that react to them.
        let start = self.clock.elapsed() + self.spec.load.warm_up;
        let end = start + self.spec.load.time - self.spec.load.warm_up;
        let plan = faults::timed(&self.spec, &*scene.system.cluster(), nanoseconds(start))?;
        let next_index = Arc::new(AtomicUsize::new(plan.faults.len()));
        let recorders = self.lanes().map(|run| run.recorder.clone()).collect();
        let watch = self.window.as_ref().map(|(_, tenancy)| &*tenancy.annotations);
        let marks = Marks::listen(self.folder.path(), watch, recorders, self.clock, Arc::clone(&next_index));
        let (bursts, surges) =
            self.start_extra_clients(&load, scene, [start, end], readers, &mut workers, &mut background)?;
        let mut bursts = AllBursts(vec![bursts]);
        bursts.0.extend(self.start_companions(scene, &control, &mut workers, &mut background)?);
        let loads = Vec::from_iter(bursts.0.iter().map(|lane| Arc::clone(&lane.load)));
        // A late surge prolongs the load, so that the recovery from it can be measured.
        let end = surge::load_end(&self.spec, &plan, end);
        let overtime = Overtime::new(&self.spec, &plan, end);
        let driver = Arc::clone(&scene.probes.driver);
        let delete_probe_keys = Box::new(move || {
            let driver = Arc::clone(&driver);
            tokio::spawn(async move { driver.delete_probe_keys().await })
        });
        let host = Host::of(self, &bursts, &scene.probes.catch_up_time, delete_probe_keys, start);
        let maintenance = host.as_ref().map(Host::maintenance).unwrap_or_default();
        let nemesis =
            self.new_nemesis(plan, scene, loads.clone()).observed_by(Arc::new(bursts)).controlling(surges);
        let in_force = nemesis.in_force();

        // Start the progress display and the recovery probes.
        let (phase_end, shown_end) = watch::channel(Some(start));
        let client_links = scene.system.is_foreign() && !self.spec.target.capabilities().peer_links;
        let display =
            self.progress.follow(loads.clone(), self.clock, shown_end, in_force.clone(), client_links);
        let recovery_probes =
            tokio::spawn(scene.probes.clone().monitor(in_force, control.early_end().clone()));

        // The cluster file's `halt-when` interrupts the run.
        if let Some(reason) = scene.system.halting() {
            let interrupt = self.interrupt.clone();
            background.spawn(async move { interrupt.halt(reason.await) });
        }
        background.spawn(following);

        let companions = loads[1..].to_vec();
        let tasks = Tasks {
            recovery_probes,
            display,
            phase_end,
            marks,
            workers,
            background,
            load,
            companions,
            control,
        };
        Ok((tasks, MainPlan { start, end, overtime, nemesis, host, next_index, maintenance }))
    }

    /// This run, and then those of its companions.
    pub(super) fn lanes(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.companions)
    }

    /// Creates the controls, with an online monitor for each workload if a violation ends the run early.
    fn new_control(&self, scene: &Scene<'_>) -> std::io::Result<Control> {
        self.say_limit_of_fail_fast();
        let drivers = std::iter::once(scene.driver).chain(scene.companions.iter().map(|lane| &lane.driver));
        let monitored = self.lanes().zip(drivers).filter(|_| self.spec.ends_early());
        let watching =
            monitored.map(|(run, driver)| Watching::of(&run.spec, driver.checks(&run.spec.promise)));
        Control::new(self.interrupt.clone(), watching.collect(), self.spec.fail_fast)
    }

    /// Starts the load of each companion, and returns its bursts.
    fn start_companions(
        &mut self,
        scene: &Scene<'_>,
        control: &Control,
        workers: &mut JoinSet<()>,
        background: &mut JoinSet<()>,
    ) -> anyhow::Result<Vec<Arc<Bursts>>> {
        let mut all = Vec::new();
        for (position, (run, scene)) in (1..).zip(self.companions.iter_mut().zip(scene.of_companions())) {
            let load = Arc::new(run.new_load(&scene, control, position));
            background.spawn(members::follow(&load, &scene.probes.roster, &scene.probes.nodes));
            start_workers(&load, &scene, run.spec.load.concurrency, workers)?;
            all.push(run.start_bursts(&load, &scene, workers)?);
        }
        Ok(all)
    }

    /// Prints which violations `--fail-fast` cannot detect. A watch prints that once, not in each window.
    fn say_limit_of_fail_fast(&self) {
        if self.spec.fail_fast
            && self.window.is_none()
            && let Some(limit) = fail_fast::limit(&self.spec)
        {
            self.progress.say(&format!("--fail-fast: {limit}"));
        }
    }

    /// The `client` number of the first reader or follower, and the step between the `client` numbers of one client's sessions.
    /// Each is `None` if the run has no such clients, or no sessions.
    pub(super) fn numbering(&self, scene: &Scene<'_>) -> (Option<u64>, Option<u64>) {
        let extra = burst::Settings::of(&self.spec);
        let clients = self.spec.load.concurrency + 1 + extra.all(scene.probes.nodes.len());
        let first_reader = (extra.readers > 0).then_some((clients - extra.readers) as u64);
        (first_reader, scene.driver.has_sessions().then(|| recording::session_step(clients as u64)))
    }

    /// `position` is 0 for the lead, and counts on through the companions.
    fn new_load(&self, scene: &Scene<'_>, control: &Control, position: usize) -> Load {
        let seed = self.spec.seeds.stream("arrivals").wrapping_add(position as u64);
        // Only the lead's requests tell when a node stopped serving.
        let stalls = if position == 0 { scene.probes.stalls.clone() } else { Stalls::default() };
        let load = Load::new(
            scene.driver.generator(),
            self.recorder.clone(),
            self.clock,
            scene.system.nodes(),
            self.spec.load.concurrency,
            self.spec.load.rate.map(|rate| (rate, seed)),
            control.mode(),
        );
        load.require(self.minimums(scene));
        load.note_earlier_keys(scene.before);
        load.confine(self.spec.target.regions());
        if self.spec.load.is_capped() {
            load.note_cap();
        }
        if Durability::is_needed(self.spec.workload.model, &self.spec.promise) {
            load.repeat_stale_finals(scene.before, Some(self.spec.recovery));
        } else if ReadMode::of(&self.spec.promise) == ReadMode::Strong && self.spec.custom_model().is_none() {
            load.repeat_stale_finals(scene.before, None);
        }
        if self.spec.workload.model == "leased-mutex" {
            load.record_clock_jumps();
        }
        let feed = control.feed(position);
        if let Some(feed) = &feed {
            scene.before.iter().for_each(|event| feed.send(event.clone()));
        }
        let load = load
            .along(scene.system.route(&self.spec), self.spec.custom_model().map(|model| model.reads))
            .noting_stalls(stalls)
            .watched_by(feed)
            .numbering_sessions(self.numbering(scene).1);
        if self.spec.client.is_some() { load } else { load.logging_to(self.exchanges.clone()) }
    }

    /// Spawns the clients of bursts, witnesses and floods into `workers`.
    fn start_bursts(
        &self,
        load: &Arc<Load>,
        scene: &Scene<'_>,
        workers: &mut JoinSet<()>,
    ) -> anyhow::Result<Arc<Bursts>> {
        let executor = |node| {
            if self.spec.is_leader_only() { scene.driver.reader(node) } else { scene.driver.executor(node) }
        };
        let impatient = |node| scene.driver.impatient(node);
        Bursts::start(load, burst::Settings::of(&self.spec), scene.before, workers, executor, impatient)
    }

    /// Spawns all extra clients into `workers`, and returns the controls of bursts and surges for the nemesis. `reading` are the
    /// executors of the readers and then the followers. Any noise is scheduled within `main`, the start and end of the main
    /// phase, by a task that is added to `tasks`.
    fn start_extra_clients(
        &mut self,
        load: &Arc<Load>,
        scene: &Scene<'_>,
        main: [Duration; 2],
        reading: Vec<Box<dyn Executor>>,
        workers: &mut JoinSet<()>,
        tasks: &mut JoinSet<()>,
    ) -> anyhow::Result<(Arc<Bursts>, Arc<Surges>)> {
        let spec = &self.spec;
        let nodes = load.nodes().len();
        let settings = burst::Settings::of(spec);
        let bursts = self.start_bursts(load, scene, workers)?;

        // Extra clients are numbered in this order: bursts, witnesses, floods, surges, noise, readers, followers.
        let first_surging = nodes * settings.per_node();
        let all = settings.all(nodes);
        let member = |extra: usize, executor| -> Member {
            let processes = Processes::of_extra(extra as u64, all as u64, load.concurrency(), scene.before);
            (load.concurrency() + 1 + extra as u64, processes, executor)
        };

        let first_reader = all - settings.readers;
        let reading = (first_reader..).zip(reading).map(|(extra, executor)| member(extra, executor));
        let mut reading: Vec<_> = reading.collect();
        followers::start(load, reading.split_off(readers::clients(spec)), workers);
        readers::start(load, spec.seeds.stream("readers"), reading, workers);

        let mut surging = Vec::new();
        for extra in first_surging..first_reader {
            surging.push(member(extra, scene.driver.executor(extra % nodes)?));
        }

        let noisy = surging.split_off(surge::clients(spec));
        if !noisy.is_empty() {
            let crowd = Crowd::start(load, Purpose::Noise, spec.seeds.stream("noise"), noisy, workers);
            tasks.spawn(noise::schedule(
                crowd,
                self.clock,
                main,
                self.test.neighbours.get_or_insert_default(),
            ));
        }

        let crowd = Crowd::start(load, Purpose::Surge, spec.seeds.stream("surges"), surging, workers);
        Ok((bursts, Arc::new(Surges { load: Arc::clone(load), crowd, rate: spec.load.rate })))
    }
}

/// Opens the executors of the readers, and then of the followers. If they will have operations to send, it also starts their
/// client processes now, since a slow one would otherwise miss the first fault.
async fn open_readers(spec: &TestSpec, scene: &Scene<'_>) -> anyhow::Result<Vec<Box<dyn Executor>>> {
    let all =
        (0..readers::clients(spec)).chain(0..followers::clients(spec)).map(|node| scene.driver.reader(node));
    let all = all.collect::<anyhow::Result<Vec<_>>>()?;
    if spec.is_leader_only() || scene.driver.functions().into_iter().any(readers::may_read) {
        let absent = members::absent(&scene.probes.roster, &scene.probes.nodes);
        let present = all.iter().filter(|reader| !absent.contains(&reader.home()));
        join_all(present.map(Executor::prepare)).await;
    }
    Ok(all)
}

/// Starts the workers, and assigns their home nodes round-robin among the current members.
fn start_workers(
    load: &Arc<Load>,
    scene: &Scene<'_>,
    concurrency: usize,
    workers: &mut JoinSet<()>,
) -> anyhow::Result<()> {
    let homes = members::present(&scene.probes.roster, &scene.probes.nodes);
    for client in 0..concurrency {
        let load = Arc::clone(load);
        let executor = scene.driver.executor(homes[client % homes.len()])?;
        workers.spawn(async move { load.work(client as u64, executor).await });
    }
    Ok(())
}
