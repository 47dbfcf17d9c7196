//! The end of a run's faults. One that growler could not heal excuses recovery, availability and convergence, and nothing else.

use std::collections::BTreeSet;
use std::time::Instant;

use growler_nemesis::cluster::ClusterError;
use growler_nemesis::{NOT_REACHED, NemesisReport, Outcome, Plan};
use growler_results::test_file::Recovery;
use growler_results::verdict::Crash;
use growler_workloads::workload::Mode;
use tokio::task::JoinHandle;

use crate::run::{Run, push_once};
use crate::spec::ClusterFile;
use crate::target::{FailedHeals, System};

const HEALED_LATER: &str = "a heal failed at first, but no fault is left";

impl Run {
    /// Waits for the last heal and the recovery after it, and notes both.
    pub(super) async fn await_heals(
        &mut self,
        system: &System,
        nemesis: JoinHandle<NemesisReport>,
        monitor: JoinHandle<Vec<Recovery>>,
    ) {
        let report =
            nemesis.await.inspect_err(|e| self.notes.internal.push(format!("the nemesis failed: {e}")));
        let errors = report.as_ref().map(|report| report.heal_errors.clone()).unwrap_or_default();
        if let Ok(report) = report {
            self.note_faults(system, report);
        }

        let failed = match system.own_cluster() {
            Some(cluster) => cluster.finish_heals(&errors).await,
            None => None,
        };
        self.test.timings.recoveries = monitor.await.unwrap_or_default();

        self.notes.unhealed.clear();
        let is_healed_later = failed.as_ref().is_some_and(|failed| failed.unhealed.is_empty());
        if let Some(failed) = failed {
            self.note_failed_heals(failed);
        }

        let what = if is_healed_later { HEALED_LATER } else { "a fault could not be healed" };
        self.notes.environment.extend(errors.iter().map(|e| format!("{what}: {e}")));
        if is_healed_later && errors.is_empty() {
            self.notes.environment.push(HEALED_LATER.to_owned());
        }
    }

    fn note_faults(&mut self, system: &System, report: NemesisReport) {
        // Agents know more about their nodes' exits than the nemesis does.
        if !self.spec.target.cluster().is_some_and(ClusterFile::has_agents) {
            self.note_crashes(system, report.crashed);
        }
        self.say_skipped(&report.plan);
        self.notes.plan = Some(report.plan);
    }

    fn note_crashes(&mut self, system: &System, mut crashed: Vec<ClusterError>) {
        // This nemesis does not know what an earlier window has killed.
        if let Some(cluster) = system.own_cluster().filter(|_| self.test.heal_failed) {
            crashed.retain(|crash| !cluster.holds_down(&crash.node));
        }

        let at_ns = self.clock.now_ns();
        for crash in crashed {
            self.notes.crashes.push(Crash { node: crash.node, at_ns, reason: crash.reason });
        }
    }

    /// Prints why faults that were due were skipped, once for each kind and reason.
    fn say_skipped(&self, plan: &Plan) {
        let skipped = plan.faults.iter().filter(|fault| fault.outcome == Some(Outcome::Skipped));
        let reasons: BTreeSet<_> =
            skipped.filter_map(|fault| Some((&fault.fault, fault.reason.as_deref()?))).collect();

        for (kind, reason) in reasons.into_iter().filter(|(_, reason)| *reason != NOT_REACHED) {
            self.progress.say(&format!("skipped the fault {kind}: {reason}"));
        }
    }

    fn note_failed_heals(&mut self, failed: FailedHeals) {
        let since_ns = failed.since.map_or(0, |since| self.clock.at_ns(since));
        self.test.timings.recoveries.retain(|recovery| recovery.healed_ns < since_ns);

        for (node, time) in failed.crashed {
            let at_ns = self.clock.at_ns(time.unwrap_or_else(Instant::now));
            let reason = "it was started again, and then went down, at that time or earlier".to_owned();
            self.notes.crashes.push(Crash { node, at_ns, reason });
        }
        self.note_unhealed(failed.unhealed);
    }

    /// Notes that a heal failed, and which faults are still active.
    pub(in crate::run) fn note_unhealed(&mut self, unhealed: Vec<String>) {
        self.test.heal_failed = true;
        self.note_troubles(unhealed.clone());
        self.notes.unhealed = unhealed;
    }

    /// Adds the failures of the environment that are not noted yet.
    pub(in crate::run) fn note_troubles(&mut self, troubles: Vec<String>) {
        for trouble in troubles {
            push_once(&mut self.notes.environment, trouble);
        }
    }

    /// Whether the final reads are right even if replicas, streams and indexes have not caught up.
    pub(super) fn can_read_unhealed(&self) -> bool {
        Mode::of(&self.spec.promise) == Mode::Strong && super::lagging(self.spec.workload).is_none()
    }
}
