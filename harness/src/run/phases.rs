//! Runs the phases under load in order: warm-up, main, recovery and final reads. An interruption can end each of them.

mod heals;
mod last_probe;
mod nemesis;

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::join_all;
use growler_checker::convergence::replicas::SETTLE;
use growler_checker::finding::{Note, NoteKind};
use growler_checker::history::Event;
use growler_nemesis::internal::Property;
use growler_results::internal::PhaseKind;
use growler_results::internal::nodes::{NodeEvent, Time};
use growler_results::test_file::{Pacing, StoppedEarly};
use growler_workloads::internal::{TableKind, table_kind};
use growler_workloads::workload::{Executor, Mode as ReadMode};
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use super::control::Control;
use super::driver::{CapReached, Driver};
use super::fail_fast::{self, Watching};
use super::faults::host::Host;
use super::load::burst::{self, Bursts};
use super::load::process_ids::Processes;
use super::load::surge::{self, Surges};
use super::load::{Crowd, FinalLimit, Load, Member, Mode, Purpose};
use super::load::{followers, noise, readers, recording, scheduler_lag};
use super::recording::marks::Marks;
use super::recovery::Probes;
use super::{NOTABLE_WAIT, Run, faults};
use crate::clock::nanoseconds;
use crate::spec::TestSpec;
use crate::target::{System, shortage_event};

/// How often the run checks whether it must end early.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How long final reads may take beyond the recovery deadline.
const READING: Duration = Duration::from_secs(60);

/// The backups and restores that the final reads may wait for, each up to `--table-wait`.
const FINAL_RESTORES: u32 = 3;

/// The started system and its workload, which all phases use.
pub(crate) struct Scene<'a> {
    /// The system under test.
    pub(crate) system: &'a System,
    /// The workload and its clients.
    pub(crate) driver: &'a Arc<dyn Driver>,
    /// What was recorded before the load.
    pub(crate) before: Vec<Event>,
    /// The recovery probes.
    pub(crate) probes: &'a Probes,
}

impl Run {
    /// Runs the warm-up, the main phase with the nemesis, the heals, the recovery and the final reads.
    pub(crate) async fn under_load(&mut self, scene: &Scene<'_>) -> anyhow::Result<()> {
        let readers = open_readers(&self.spec, scene).await?;
        let watching = Watching::of(&self.spec, || scene.driver.checks(&self.spec.promise));
        self.say_limit_of_fail_fast();
        let control = Control::new(self.interrupt.clone(), watching).context("cannot start a thread")?;
        let load = Arc::new(self.new_load(scene, &control));
        let following = super::load::members::follow(&load, &scene.probes.roster, &scene.probes.nodes);
        // Background tasks, which are aborted when this function returns.
        let mut halting = JoinSet::new();
        self.follow_watch(&load, &control, &mut halting);
        let mut workers = start(&load, scene, self.spec.load.concurrency)?;

        // Plan the timed faults, and start the extra clients that react to them.
        let warm_up_end = self.clock.elapsed() + self.spec.load.warm_up;
        let main_end = warm_up_end + self.spec.load.time - self.spec.load.warm_up;
        let plan = faults::timed(&self.spec, &*scene.system.cluster(), nanoseconds(warm_up_end))?;
        let next_index = Arc::new(AtomicUsize::new(plan.faults.len()));
        let marks =
            Marks::listen(self.folder.path(), self.recorder.clone(), self.clock, Arc::clone(&next_index));
        let main = [warm_up_end, main_end];
        let (bursts, surges) =
            self.start_extra_clients(&load, scene, main, readers, &mut workers, &mut halting)?;
        let main_end = surge::load_end(&self.spec, &plan, main_end);
        let host = Host::of(self, &load, &bursts, &scene.probes.catch_up_time, warm_up_end);
        let maintenance = host.as_ref().map(Host::maintenance).unwrap_or_default();
        let nemesis = self.new_nemesis(plan, scene).observed_by(bursts).controlling(surges);
        let in_force = nemesis.in_force();

        // Start the progress display and the recovery probes.
        let (due, phase_end) = watch::channel(Some(warm_up_end));
        let theirs = scene.system.is_foreign() && !self.spec.target.capabilities().peer_links;
        let display =
            self.progress.follow(Arc::clone(&load), self.clock, phase_end, in_force.clone(), theirs);
        let monitor = tokio::spawn(scene.probes.clone().monitor(in_force, control.early_end().clone()));

        if let Some(reason) = scene.system.halting() {
            let interrupt = self.interrupt.clone();
            halting.spawn(async move { interrupt.halt(reason.await) });
        }

        halting.spawn(following);

        let began = self.begin_phase(PhaseKind::WarmUp, "");
        let going = self.until(warm_up_end, scene, &load, &control).await;
        self.end_phase(PhaseKind::WarmUp, began);

        let began = self.begin_phase(PhaseKind::Main, "");
        let has_fixed_end = self.spec.load.longest.is_none() && !self.spec.ends_with_cases();
        due.send_replace(has_fixed_end.then_some(main_end));
        let nemesis = self.spawn_nemesis(nemesis, host, next_index, warm_up_end, &control);
        let maintenance = self.start_maintenance(scene.system, &scene.probes.roster, &maintenance);
        let main = async { going && self.main_phase(main_end, &nemesis, scene, &load, &control).await };
        let (mut going, pacing) = scheduler_lag::measure(&load, main).await;
        drop(maintenance);
        self.note_pacing(pacing, scene);
        control.tell_workers(if going { Mode::Hold } else { Mode::Stop });
        control.end_faults();
        // The remaining time is unknown from here on.
        due.send_replace(None);
        self.end_phase(PhaseKind::Main, began);

        let began = self.clock.now_ns();
        going = self.recover(scene, going, nemesis, monitor, &mut halting).await;

        // Make the final reads, unless the run was cut short or the system cannot serve them.
        going &= !self.interrupt.requested();
        control.stop_monitoring();
        let alarmed = self.heed(&control);
        if going
            && (alarmed
                || self.test.heal_failed
                || self.probe_after_load(scene.probes, Time::from_ns(began)).await)
        {
            self.read_finally(scene, &load, &control, &mut workers, alarmed).await;
        }
        control.tell_workers(Mode::Stop);
        self.join(&mut workers).await;
        self.notes.long_lags = load.long_lags();
        self.notes.typed.extend(load.missing_races());
        self.note_marks(marks);
        display.abort();
        self.finish_control(control).await;
        Ok(())
    }

    /// Runs the recovery phase: waits for the last heals and their probes. Returns whether the run is still `going`.
    async fn recover(
        &mut self,
        scene: &Scene<'_>,
        mut going: bool,
        nemesis: nemesis::NemesisTask,
        monitor: JoinHandle<()>,
        halting: &mut JoinSet<()>,
    ) -> bool {
        let activity = if self.spec.faults.kinds.is_empty() { "" } else { "healing" };
        let began = self.begin_phase(PhaseKind::Recovery, activity);
        let roster = scene.probes.roster.clone();
        let interrupt = self.interrupt.clone();
        halting.spawn(async move {
            if going {
                interrupt.wait().await;
            }
            roster.abandon_changes();
        });
        self.await_heals(scene.system, nemesis, monitor).await;
        going &= !self.test.heal_failed || self.has_strong_final_reads();
        if going && !self.test.heal_failed {
            self.await_placement(scene).await;
        }
        self.end_phase(PhaseKind::Recovery, began);
        going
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

    /// Stops the online monitor, and notes what it found.
    async fn finish_control(&mut self, control: Control) {
        let watched = control.finish().await;
        self.notes.alarm = self.notes.alarm.take().or(watched.alarm);
        self.notes.warnings.extend(watched.warning);
        self.notes.internal.extend(watched.defect);
    }

    /// Runs the final reads. `alarmed` means that `--fail-fast` has found a violation, which shortens their time limit.
    async fn read_finally(
        &mut self,
        scene: &Scene<'_>,
        load: &Load,
        control: &Control,
        workers: &mut JoinSet<()>,
        alarmed: bool,
    ) {
        self.avoid_lost_nodes(load, scene.probes).await;
        let lagging = table_kind(self.spec.workload).and_then(TableKind::lagging_part);
        let wait = lagging.map_or(Duration::ZERO, |_| self.spec.deadlines.catch_up.wait);
        let detail = lagging
            .map(|what| format!("waiting for {what} to catch up, until {wait:?} after the last write"));
        let began = self.begin_phase(PhaseKind::FinalReads, &detail.unwrap_or_default());

        scene.driver.begin_final_reads();
        load.begin_final_reads();
        control.tell_workers(Mode::Go);

        let limit = self.final_reads_limit(wait, alarmed);
        let sparing = self.spare_endpoints(control);
        tokio::select! {
            () = self.final_reads(load, workers, limit) => (),
            () = sparing => (),
        }

        self.note_catch_up(lagging, began);
        self.test.typed_notes.extend(load.blind_spots());
        self.node_log.append(NodeEvent::FinalReads { from: Time::from_ns(began), until: self.clock.now() });
        self.end_phase(PhaseKind::FinalReads, began);
    }

    /// The time limit of the final reads, including `catch_up` for lagging streams, indexes or regions.
    fn final_reads_limit(&self, catch_up: Duration, alarmed: bool) -> FinalLimit {
        // The violation is already found, so only stale reads are waited for.
        if alarmed {
            return FinalLimit { usual: self.spec.recovery.saturating_add(SETTLE), overtime: Duration::ZERO };
        }

        let restores = if self.spec.workload.needs_archive() { FINAL_RESTORES } else { 0 };
        let restoring = self.spec.deadlines.tables.saturating_mul(restores);
        let usual =
            self.spec.recovery.saturating_add(READING).saturating_add(catch_up).saturating_add(restoring);
        FinalLimit { usual, overtime: self.clock.elapsed() }
    }

    /// Lets the load run until `end`, or until it has no reason to continue. False if the run must skip its final reads.
    async fn until(&mut self, end: Duration, scene: &Scene<'_>, load: &Load, control: &Control) -> bool {
        loop {
            let left = end.saturating_sub(self.clock.elapsed());
            if left.is_zero() || load.is_exhausted() {
                return true;
            }
            tokio::select! {
                () = control.early_end().comes() => return !self.interrupt.requested() && self.heed(control),
                () = tokio::time::sleep(left.min(LOOK_EVERY)) => (),
            }
            if !crate::panics::seen().is_empty() {
                return false;
            }
            if let Some(failure) = self.recorder.failure() {
                self.notes.environment.push(failure.to_string());
                return false;
            }
            if let Some(shortage) = scene.system.shortage() {
                self.notes.environment.push(shortage.clone());
                self.node_log.append(shortage_event(None, self.clock.now(), shortage));
                return false;
            }
            if let Some(lapse) = scene.driver.lapse() {
                self.notes.environment.push(lapse);
                return false;
            }
            if let Some(reason) = self.dead_end(scene).map(str::to_owned) {
                self.progress.say(&format!("{reason}: the load ends here"));
                self.test.timings.stopped_early = Some(StoppedEarly { at_ns: self.clock.now_ns(), reason });
                return true;
            }
            if let Some(cap) = scene.driver.cap_reached() {
                self.note_cap(cap);
                return true;
            }
        }
    }

    /// Returns whether `--fail-fast` has raised its alarm. The first time, it also reports and records the early stop.
    fn heed(&mut self, control: &Control) -> bool {
        let Some(alarm) = control.alarm() else { return false };
        if self.notes.alarm.is_none() {
            let reason = alarm.reason();
            self.progress
                .say(&format!("{reason}: the run is stopped early, and the whole history will be checked"));
            self.test.timings.stopped_early = Some(StoppedEarly { at_ns: self.clock.now_ns(), reason });
            self.notes.alarm = Some(alarm);
        }
        true
    }

    /// Reports once that a cap has ended the load.
    fn note_cap(&mut self, cap: CapReached) {
        if self.notes.cap.is_none() {
            self.progress.say(&format!("{cap}: the load ends here"));
            let at_ns = self.clock.now_ns();
            self.test.timings.stopped_early = Some(StoppedEarly { at_ns, reason: cap.to_string() });
            self.notes.cap = Some(cap);
        }
    }

    fn note_pacing(&mut self, mut pacing: Pacing, scene: &Scene<'_>) {
        (pacing.first_reader, pacing.session_step) = self.numbering(scene);
        pacing.deliberate_clients = burst::deliberate_clients(&self.spec);
        pacing.has_shared_endpoint = self.spec.hides_nodes();
        self.test.pacing = Some(pacing);
    }

    /// The number of the first read-only client, and the step between a client's sessions, where the run has those.
    fn numbering(&self, scene: &Scene<'_>) -> (Option<u64>, Option<u64>) {
        let extra = burst::Settings::of(&self.spec);
        let clients = self.spec.load.concurrency + 1 + extra.all(scene.probes.nodes.len());
        let first_reader = (extra.readers > 0).then_some((clients - extra.readers) as u64);
        (first_reader, scene.driver.has_sessions().then(|| recording::session_step(clients as u64)))
    }

    fn new_load(&self, scene: &Scene<'_>, control: &Control) -> Load {
        let seed = self.spec.seeds.stream("arrivals");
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
        load.confine(self.spec.target.regions());
        if ReadMode::of(&self.spec.promise) == ReadMode::Strong && self.spec.custom_model().is_none() {
            load.repeat_stale_finals(&scene.before);
        }
        let feed = control.feed();
        if let Some(feed) = &feed {
            scene.before.iter().for_each(|event| feed.send(event.clone()));
        }
        let load = load
            .along(scene.system.route(&self.spec), self.spec.custom_model().map(|model| model.reads))
            .noting_stalls(scene.probes.stalls.clone())
            .watched_by(feed)
            .numbering_sessions(self.numbering(scene).1);
        if self.spec.client.is_some() { load } else { load.logging_to(self.exchanges.clone()) }
    }

    /// Adds the readers, and the idle clients of bursts and surges, to `workers`. A task of `tasks` schedules any noise.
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
        let bursts = Bursts::start(load, settings, &scene.before, workers, |node| {
            if spec.is_leader_only() { scene.driver.reader(node) } else { scene.driver.executor(node) }
        })?;

        // Extra clients are numbered in this order: bursts, witnesses, surges, noise, readers, followers.
        let first_surging = nodes * settings.per_node();
        let all = settings.all(nodes);
        let member = |extra: usize, executor| -> Member {
            let processes = Processes::of_extra(extra as u64, all as u64, load.concurrency(), &scene.before);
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

    /// Records the placement once it has settled, if a fault may have changed it.
    async fn await_placement(&mut self, scene: &Scene<'_>) {
        use growler_nemesis::Standing::{Joining, Leaving};
        let (cluster, roster) = (scene.system.cluster(), &scene.probes.roster);
        if !Property::ChangesPlacement.holds_for_any(&self.spec.faults.kinds) {
            return;
        }
        let unfinished = |node| format!("the membership change of {node} did not finish: see plan.json");
        self.notes.warnings.extend(roster.with(&[Joining, Leaving]).into_iter().map(unfinished));
        self.test.placement = tokio::select! {
            placement = super::placement::settled(&*cluster, roster, self.spec.recovery) => Some(placement),
            () = self.interrupt.wait() => None,
        };
    }

    /// Keeps the final reads away from corrupted nodes that do not serve, and says so.
    async fn avoid_lost_nodes(&mut self, load: &Load, probes: &Probes) {
        let lost = probes.lost_nodes().await;
        let absent = super::load::members::absent(&probes.roster, &probes.nodes);
        load.avoid(&[absent, lost.clone(), probes.driver.avoided()].concat());
        let note = |node: &usize| {
            format!(
                "{} does not serve since it was corrupted: the final reads leave it out",
                probes.nodes[*node]
            )
        };
        self.notes.warnings.extend(lost.iter().map(note));
    }

    async fn final_reads(&mut self, load: &Load, workers: &mut JoinSet<()>, limit: FinalLimit) {
        tokio::select! {
            () = drain(workers) => (),
            () = self.interrupt.wait() => (),
            taken = load.exceeds(limit) => {
                self.notes.warnings.push(format!("final reads did not finish within {}s", taken.as_secs()));
            }
        }
    }

    /// Reports a long wait for a stream or index.
    fn note_catch_up(&mut self, lagging: Option<&str>, began_ns: u64) {
        let waited = Duration::from_nanos(self.clock.now_ns() - began_ns);
        if let Some(what) = lagging.filter(|_| waited >= NOTABLE_WAIT) {
            let seconds = waited.as_secs();
            self.notes
                .typed
                .push(Note::new(NoteKind::Detail, format!("waited {seconds} s for {what} to catch up")));
        }
    }

    /// Waits for the workers, whose open operations end at their timeouts. A second Ctrl-C aborts them.
    async fn join(&mut self, workers: &mut JoinSet<()>) {
        tokio::select! {
            () = drain(workers) => (),
            () = self.interrupt.wait_insisted() => workers.abort_all(),
        }
    }
}

/// Opens the executors of readers and followers. If they have work, they start now, or a slow client would miss the first fault.
async fn open_readers(spec: &TestSpec, scene: &Scene<'_>) -> anyhow::Result<Vec<Box<dyn Executor>>> {
    let all =
        (0..readers::clients(spec)).chain(0..followers::clients(spec)).map(|node| scene.driver.reader(node));
    let all = all.collect::<anyhow::Result<Vec<_>>>()?;
    if spec.is_leader_only() || scene.driver.functions().into_iter().any(readers::may_read) {
        let absent = super::load::members::absent(&scene.probes.roster, &scene.probes.nodes);
        let present = all.iter().filter(|reader| !absent.contains(&reader.home()));
        join_all(present.map(Executor::prepare)).await;
    }
    Ok(all)
}

/// Starts the workers, and assigns their home nodes round-robin among the current members.
fn start(load: &Arc<Load>, scene: &Scene<'_>, concurrency: usize) -> anyhow::Result<JoinSet<()>> {
    let homes = super::load::members::present(&scene.probes.roster, &scene.probes.nodes);
    let mut workers = JoinSet::new();
    for client in 0..concurrency {
        let (load, executor) = (Arc::clone(load), scene.driver.executor(homes[client % homes.len()])?);
        workers.spawn(async move { load.work(client as u64, executor).await });
    }
    Ok(workers)
}

async fn drain(tasks: &mut JoinSet<()>) {
    while tasks.join_next().await.is_some() {}
}
