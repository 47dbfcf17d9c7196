//! Runs the final reads of all workloads, unless the run was cut short or the system cannot serve them.
//!
//! The *online monitor* checks the history while it grows, and raises an *alarm* at a violation.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_checker::convergence::replicas::SETTLE;
use growler_checker::finding::{Note, NoteKind};
use growler_results::files::phase_kind::PhaseKind;
use growler_results::verdict::node_events::{NodeEvent, Time};
use growler_workloads::descriptor::TableKind;
use tokio::task::JoinSet;

use super::tasks::Tasks;
use super::{EndReason, Scene, drain};
use crate::run::load::{FinalLimit, Load, Mode, members};
use crate::run::recovery::Probes;
use crate::run::{NOTABLE_WAIT, Run};

/// How long final reads may take beyond the recovery deadline.
const READING: Duration = Duration::from_secs(60);
/// How long final reads wait for lagging replicas once a violation is certain.
const AFTER_ALARM: Duration = Duration::from_secs(10);

/// The number of backups and restores that the final reads may wait for, each up to `--table-wait`.
const FINAL_RESTORES: u32 = 3;

impl Run {
    /// Stops the online monitor. Then makes the final reads, unless the run was cut short, or probes show that the system cannot
    /// serve them. `load_end` is when the main phase ended.
    pub(super) async fn final_reads(
        &mut self,
        scene: &Scene<'_>,
        tasks: &mut Tasks,
        load_end: Time,
        flow: ControlFlow<EndReason>,
    ) {
        let is_cut_short = flow.is_break() || self.interrupt.requested();
        // A run that is cut short must also stop the online monitor, and record its alarm.
        tasks.control.stop_monitoring();
        let alarmed = (self.spec.fail_fast && self.heed(&tasks.control)) || self.course.has_lost_node;
        if is_cut_short {
            return;
        }
        if self.course.has_lost_node && !self.can_read_after_crash(scene.system) {
            return self.node_log.append(NodeEvent::FinalReadsSkipped);
        }

        if alarmed || self.test.heal_failed || self.probe_after_load(scene, load_end).await {
            self.read_finally(scene, tasks, alarmed).await;
        }
    }

    /// Runs the final reads. `alarmed` means that the run must end at once, which shortens their time limit.
    async fn read_finally(&mut self, scene: &Scene<'_>, tasks: &mut Tasks, alarmed: bool) {
        let loads = tasks.loads();
        self.avoid_lost_nodes(&loads, scene.probes).await;
        let lagging =
            self.lanes().find_map(|run| run.spec.workload.tables().and_then(TableKind::lagging_part));
        let wait = lagging.map_or(Duration::ZERO, |_| self.spec.deadlines.catch_up.wait);
        let detail = lagging
            .map(|what| format!("waiting for {what} to catch up, until {wait:?} after the last write"));
        let began = self.begin_phase(PhaseKind::FinalReads, &detail.unwrap_or_default());

        scene.driver.begin_final_reads();
        for (run, load) in self.lanes().zip(&loads) {
            if self.course.trusts_only_strong_reads && !run.has_strong_final_reads() {
                load.dismiss();
            } else {
                load.begin_final_reads();
            }
        }
        tasks.control.tell_workers(Mode::Go);

        let limit = self.final_reads_limit(wait, alarmed);
        let sparing = self.spare_endpoints(&tasks.control);
        tokio::select! {
            () = self.await_final_reads(&loads, &mut tasks.workers, limit) => (),
            () = sparing => (),
        }

        self.note_catch_up(lagging, began);
        self.test.notes.extend(tasks.load.blind_spots());
        for (run, load) in self.companions.iter_mut().zip(&tasks.companions) {
            run.test.notes.extend(load.blind_spots());
        }
        self.node_log.append(NodeEvent::FinalReads { from: Time::from_ns(began), until: self.clock.now() });
        self.end_phase(PhaseKind::FinalReads, began);
    }

    /// The time limit of the final reads, including `catch_up` for lagging streams, indexes or regions. While reads succeed, it
    /// extends by the run's duration so far. If `alarmed`, it is only the time to settle plus a
    /// short wait, or `--recovery` if the user set that.
    fn final_reads_limit(&self, catch_up: Duration, alarmed: bool) -> FinalLimit {
        // The violation is already found, so only stale reads are waited for.
        if alarmed {
            let wait = self.spec.options.recovery.unwrap_or(AFTER_ALARM);
            return FinalLimit { usual: wait.saturating_add(SETTLE), overtime: Duration::ZERO };
        }

        let restores = if self.spec.workload.needs_archive() { FINAL_RESTORES } else { 0 };
        let restoring = self.spec.deadlines.tables.saturating_mul(restores);
        let usual =
            self.spec.recovery.saturating_add(READING).saturating_add(catch_up).saturating_add(restoring);
        FinalLimit { usual, overtime: self.clock.elapsed() }
    }

    /// Keeps the final reads away from non-members, from endpoints that a watch avoids, and from corrupted nodes that do not
    /// serve. Adds a warning for each of the corrupted ones.
    async fn avoid_lost_nodes(&mut self, loads: &[Arc<Load>], probes: &Probes) {
        let lost = probes.lost_nodes().await;
        let absent = members::absent(&probes.roster, &probes.nodes);
        let avoided = [absent, lost.clone(), probes.driver.avoided()].concat();
        loads.iter().for_each(|load| load.avoid(&avoided));
        let note = |node: &usize| {
            format!(
                "{} does not serve since it was corrupted: the final reads leave it out",
                probes.nodes[*node]
            )
        };
        self.test.notes.extend(lost.iter().map(note).map(Note::remark));
    }

    /// Waits until the workers have made their final reads, the user interrupts, or `limit` has passed for every load, which
    /// adds a warning.
    async fn await_final_reads(&mut self, loads: &[Arc<Load>], workers: &mut JoinSet<()>, limit: FinalLimit) {
        tokio::select! {
            () = drain(workers) => (),
            () = self.interrupt.wait() => (),
            taken = join_all(loads.iter().map(|load| load.exceeds(limit))) => {
                let seconds = taken.into_iter().max().unwrap_or_default().as_secs();
                self.test.notes.push(Note::remark(format!("final reads did not finish within {seconds}s")));
            }
        }
    }

    /// Adds a note if the final reads, begun at `began_ns`, took at least `NOTABLE_WAIT`. `lagging` names what they waited for,
    /// such as a stream or an index. Without it, there is no note.
    fn note_catch_up(&mut self, lagging: Option<&str>, began_ns: u64) {
        let waited = Duration::from_nanos(self.clock.now_ns() - began_ns);
        if let Some(what) = lagging.filter(|_| waited >= NOTABLE_WAIT) {
            let seconds = waited.as_secs();
            self.test
                .notes
                .push(Note::new(NoteKind::Detail, format!("waited {seconds} s for {what} to catch up")));
        }
    }
}
