//! Runs the phases under load in order: warm-up, main, recovery and final reads. An interruption can end each of them.
//!
//! A phase returns `Break` if the run is cut short. The main phase and the recovery still follow, because they stop the
//! workers and heal the faults. Only their waiting for the load, and the final reads, are left out.
//!
//! The *online monitor* checks the history while it grows, and raises an *alarm* at a violation. A *cap* is a
//! limit on a run's requests or capacity units, such as `--max-requests`. The *placement* says which nodes hold each partition's
//! replicas.

mod crash_watch;
mod final_reads;
mod heals;
mod last_probe;
mod nemesis;
mod tasks;

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use growler_checker::finding::Note;
use growler_checker::history::Event;
use growler_nemesis::fault::properties::Property;
use growler_results::files::phase_kind::PhaseKind;
use growler_results::files::test_file::{Pacing, StoppedEarly};
use growler_results::verdict::Reason;
use growler_results::verdict::node_events::Time;
use tokio::task::JoinSet;

pub(super) use self::crash_watch::CrashWatch;
use self::nemesis::NemesisTask;
use self::tasks::{MainPlan, Tasks};
use super::Run;
use super::companions::Lane;
use super::control::Control;
use super::driver::{CapReached, Driver};
use super::load::{Load, Mode, burst, scheduler_lag};
use super::recovery::Probes;
use crate::target::{System, shortage_event};

/// How often the run checks whether it must end early.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The started system and its workload, which all phases use.
pub(crate) struct Scene<'a> {
    /// The system under test.
    pub(crate) system: &'a System,
    /// The workload and its clients.
    pub(crate) driver: &'a Arc<dyn Driver>,
    /// What was recorded before the load.
    pub(crate) before: &'a [Event],
    /// The recovery probes.
    pub(crate) probes: &'a Probes,
    /// The other workloads.
    pub(super) companions: &'a [Lane],
}

impl Scene<'_> {
    fn of_companions(&self) -> impl Iterator<Item = Self> {
        self.companions.iter().map(|Lane { driver, before }| Self {
            driver,
            before,
            companions: &[],
            ..*self
        })
    }
}

/// Why a run is cut short, and makes no final reads.
#[derive(Debug, Clone, Copy)]
enum EndReason {
    /// The user or the cluster file's `halt-when` interrupted the run.
    Interrupted,
    /// One of growler's own tasks panicked.
    Panicked,
    /// The test lacks something that it needs, such as disk space for the history.
    Environment,
    /// A fault could not be healed, so final reads that may lag would prove nothing.
    HealFailed,
}

impl Run {
    /// Runs the warm-up, the main phase with the nemesis, the heals, the recovery and the final reads.
    pub(crate) async fn under_load(&mut self, scene: &Scene<'_>) -> anyhow::Result<()> {
        let (mut tasks, plan) = self.start_load(scene).await?;
        let flow = self.warm_up(scene, &tasks, plan.start).await;
        let (flow, nemesis) = self.main_phase(scene, &tasks, plan, flow).await;
        let load_end = Time::from_ns(self.clock.now_ns());
        let flow = self.recover(scene, &mut tasks, nemesis, flow).await;
        if let Break(reason) = flow {
            tracing::debug!("the run is cut short: {reason:?}");
        }
        self.final_reads(scene, &mut tasks, load_end, flow).await;
        self.stop_load(tasks).await;
        Ok(())
    }

    /// Lets the load run without faults until `end`.
    async fn warm_up(&mut self, scene: &Scene<'_>, tasks: &Tasks, end: Duration) -> ControlFlow<EndReason> {
        let began = self.begin_phase(PhaseKind::WarmUp, "");
        let flow = self.until(end, scene, &tasks.load, &tasks.control).await;
        self.end_phase(PhaseKind::WarmUp, began);
        flow
    }

    /// Starts the nemesis and the maintenance commands, and lets the load run until the main phase ends, or not at all if `flow`
    /// is already `Break`. Then pauses the workers, or stops them after a `Break`, and tells the nemesis to heal. Returns the
    /// new flow, and the nemesis's task, which may still be healing.
    async fn main_phase(
        &mut self,
        scene: &Scene<'_>,
        tasks: &Tasks,
        plan: MainPlan,
        flow: ControlFlow<EndReason>,
    ) -> (ControlFlow<EndReason>, NemesisTask) {
        let Tasks { load, control, phase_end, .. } = tasks;
        let MainPlan { start, end, overtime, nemesis, host, next_index, maintenance } = plan;

        let began = self.begin_phase(PhaseKind::Main, "");
        let has_fixed_end = self.spec.load.longest.is_none() && !self.spec.ends_with_cases();
        phase_end.send_replace(has_fixed_end.then_some(end));
        let nemesis = self.spawn_nemesis(nemesis, host, next_index, start, control);
        let routines = self.start_maintenance(scene.system, &scene.probes.roster, &maintenance);

        let waiting = async {
            if flow.is_break() {
                return flow;
            }
            self.until_main_end(end, overtime, &nemesis, scene, load, control).await
        };
        let (flow, pacing) = scheduler_lag::measure(load, waiting).await;
        // Dropping the maintenance routines aborts them.
        drop(routines);
        for ((run, scene), load) in
            self.companions.iter_mut().zip(scene.of_companions()).zip(&tasks.companions)
        {
            load.suspend(false);
            run.note_pacing(pacing.only_delays(), &scene, load);
        }
        self.note_pacing(pacing, scene, load);

        // The workers only pause if the run continues, because they also make the final reads.
        control.tell_workers(if flow.is_continue() { Mode::Hold } else { Mode::Stop });
        control.end_faults();
        // The remaining time is unknown from here on.
        phase_end.send_replace(None);
        self.end_phase(PhaseKind::Main, began);
        (flow, nemesis)
    }

    /// Runs the recovery phase: waits for the last heals, the probes after them, and a settled placement. Returns `flow`, or
    /// `Break` if a heal failed and the final reads are not strongly consistent.
    async fn recover(
        &mut self,
        scene: &Scene<'_>,
        tasks: &mut Tasks,
        nemesis: NemesisTask,
        flow: ControlFlow<EndReason>,
    ) -> ControlFlow<EndReason> {
        let activity = if self.spec.faults.kinds.is_empty() { "" } else { "healing" };
        let began = self.begin_phase(PhaseKind::Recovery, activity);

        // A membership change can take long, so a run that is cut short, now or during the heals, abandons it.
        let roster = scene.probes.roster.clone();
        let interrupt = self.interrupt.clone();
        tasks.background.spawn(async move {
            if flow.is_continue() {
                interrupt.wait().await;
            }
            roster.abandon_changes();
        });

        self.await_heals(scene.system, nemesis, &mut tasks.recovery_probes).await;
        if flow.is_continue() && !self.test.heal_failed {
            self.await_placement(scene).await;
        }
        self.end_phase(PhaseKind::Recovery, began);

        // Replicas may never catch up after a failed heal, so only strong final reads can be trusted then.
        self.course.trusts_only_strong_reads |= self.test.heal_failed;
        if flow.is_continue() && self.test.heal_failed && !self.has_strong_final_reads() {
            return Break(EndReason::HealFailed);
        }
        flow
    }

    /// Stops the workers and waits for them, ends the other tasks, and adds what they observed to the run's notes.
    async fn stop_load(&mut self, mut tasks: Tasks) {
        tasks.control.tell_workers(Mode::Stop);
        self.join(&mut tasks.workers).await;
        self.course.long_lags = tasks.load.long_lags();
        self.test.notes.extend(tasks.load.missing_races());
        for (run, load) in self.companions.iter_mut().zip(&tasks.companions) {
            run.test.notes.extend(load.missing_races());
        }
        self.note_marks(tasks.marks);
        tasks.display.abort();
        self.finish_control(tasks.control).await;
    }

    /// Stops the online monitor, and notes what it found.
    async fn finish_control(&mut self, control: Control) {
        for watched in control.finish().await {
            self.course.alarm = self.course.alarm.take().or(watched.alarm);
            self.test.notes.extend(watched.warning.filter(|_| self.spec.fail_fast).map(Note::remark));
            self.reasons.extend(watched.defect.map(Reason::internal));
        }
    }

    /// Lets the load run until `end`. Returns `Continue` earlier if there is nothing more to test, a cap is reached, or
    /// a violation is certain. Returns `Break` on an interruption, a panic or a failure of the environment.
    async fn until(
        &mut self,
        end: Duration,
        scene: &Scene<'_>,
        load: &Load,
        control: &Control,
    ) -> ControlFlow<EndReason> {
        loop {
            let left = end.saturating_sub(self.clock.elapsed());
            if left.is_zero() || load.is_exhausted() {
                return Continue(());
            }
            tokio::select! {
                () = control.early_end().comes() => {
                    // A violation ends only the load: the final reads still follow.
                    let alarmed = !self.interrupt.requested() && (self.course.has_lost_node || self.heed(control));
                    return if alarmed { Continue(()) } else { Break(EndReason::Interrupted) };
                }
                () = tokio::time::sleep(left.min(LOOK_EVERY)) => (),
            }
            if !crate::panics::seen().is_empty() {
                return Break(EndReason::Panicked);
            }
            let failure = self.lanes().find_map(|run| run.recorder.failure());
            if let Some(failure) = failure {
                self.reasons.push(Reason::environment(failure.to_string()));
                return Break(EndReason::Environment);
            }
            if let Some(shortage) = scene.system.shortage() {
                self.reasons.push(Reason::environment(shortage.clone()));
                self.node_log.append(shortage_event(None, self.clock.now(), shortage));
                return Break(EndReason::Environment);
            }
            if let Some(lapse) = scene.driver.lapse() {
                self.reasons.push(Reason::environment(lapse));
                return Break(EndReason::Environment);
            }
            if self.heed(control) || self.heed_crashes(scene.system, control) {
                return Continue(());
            }
            if let Some(reason) = self.dead_end(scene).map(str::to_owned) {
                self.progress.say(&format!("{reason}: the load ends here"));
                self.test.timings.stopped_early = Some(StoppedEarly { at_ns: self.clock.now_ns(), reason });
                return Continue(());
            }
            if let Some(cap) = scene.driver.cap_reached() {
                self.note_cap(cap);
                return Continue(());
            }
        }
    }

    /// Returns whether the online monitor has raised its alarm. The first time, it also reports and records the early stop.
    fn heed(&mut self, control: &Control) -> bool {
        let Some(alarm) = control.alarm() else { return false };
        if self.course.alarm.is_none() {
            let reason = alarm.reason();
            self.progress
                .say(&format!("{reason}: the run is stopped early, and the whole history will be checked"));
            self.test.timings.stopped_early = Some(StoppedEarly { at_ns: self.clock.now_ns(), reason });
            self.course.alarm = Some(alarm);
        }
        true
    }

    /// Prints that a cap has ended the load, and records the early stop. Later calls do nothing.
    fn note_cap(&mut self, cap: CapReached) {
        if self.course.cap.is_none() {
            self.progress.say(&format!("{cap}: the load ends here"));
            let at_ns = self.clock.now_ns();
            self.test.timings.stopped_early = Some(StoppedEarly { at_ns, reason: cap.to_string() });
            self.course.cap = Some(cap);
        }
    }

    fn note_pacing(&mut self, mut pacing: Pacing, scene: &Scene<'_>, load: &Load) {
        (pacing.first_reader, pacing.session_step) = self.numbering(scene);
        pacing.deliberate_clients = burst::deliberate_clients(&self.spec);
        pacing.has_shared_endpoint = self.spec.target.hides_nodes();
        self.test.pacing = Some(pacing);
        self.test.timings.pauses =
            load.pauses().iter().map(|pause| pause.map(crate::clock::nanoseconds)).collect();
    }

    /// If the run has faults that change the placement, waits until it has settled or its deadline passes, and records it. Also
    /// warns of unfinished membership changes.
    async fn await_placement(&mut self, scene: &Scene<'_>) {
        use growler_nemesis::roster::Standing::{Joining, Leaving};
        let (cluster, roster) = (scene.system.cluster(), &scene.probes.roster);
        if !Property::ChangesPlacement.holds_for_any(&self.spec.faults.kinds) {
            return;
        }
        let unfinished = |node| format!("the membership change of {node} did not finish: see plan.json");
        self.test
            .notes
            .extend(roster.with(&[Joining, Leaving]).into_iter().map(unfinished).map(Note::remark));
        self.test.placement = tokio::select! {
            placement = super::placement::settled(&*cluster, roster, self.spec.recovery) => Some(placement),
            () = self.interrupt.wait() => None,
        };
    }

    /// Waits for the workers, whose open operations end at their timeouts. A second Ctrl-C aborts them.
    async fn join(&mut self, workers: &mut JoinSet<()>) {
        tokio::select! {
            () = drain(workers) => (),
            () = self.interrupt.wait_insisted() => workers.abort_all(),
        }
    }
}

async fn drain(tasks: &mut JoinSet<()>) {
    while tasks.join_next().await.is_some() {}
}
