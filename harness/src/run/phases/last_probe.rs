//! The probe between the load and the final reads: does every node still serve?

use std::collections::BTreeSet;

use growler_nemesis::cluster::ProcessState;
use growler_results::test_file::Recovery;

use super::Scene;
use crate::run::Run;
use crate::run::overload::Refusals;
use crate::run::recovery::{self, LateOutage};
use crate::target::System;

impl Run {
    /// Whether the final reads should be made.
    pub(super) async fn still_there(&mut self, scene: &Scene<'_>) -> bool {
        if self.test.timings.recoveries.iter().any(Recovery::missed) {
            return self.judge_missed(scene, true).await;
        }

        let probe = self.probe_all(scene.probes).await;
        if !probe.missed() {
            return self.can_end_without(scene.probes);
        }
        if !self.test.timings.recoveries.is_empty() {
            return self.note_late_outage(scene, probe).await;
        }
        self.test.timings.recoveries.push(probe);
        self.judge_missed(scene, false).await
    }

    /// Returns whether the final reads should be made. An endpoint that went away by itself is not a violation: growler did
    /// not break it.
    async fn judge_missed(&mut self, scene: &Scene<'_>, had_faults: bool) -> bool {
        let refusals = scene.probes.refusals.lock().clone();
        if !scene.system.is_foreign() {
            self.notes.warnings.extend(refusals.of_loss());
            return true;
        }

        let gone = scene.system.gone().await;
        if gone.is_empty() && had_faults && !refusals.are_throttling() {
            return true;
        }

        let recoveries = std::mem::take(&mut self.test.timings.recoveries);
        let (missed, kept): (Vec<_>, _) = recoveries.into_iter().partition(Recovery::missed);
        self.test.timings.recoveries = kept;
        self.notes.environment.push(describe_outage(&gone, &missed, &refusals));
        false
    }

    /// Returns whether the final reads can still show what the faults have lost, without blaming the outage on them.
    async fn note_late_outage(&mut self, scene: &Scene<'_>, probe: Recovery) -> bool {
        let refusals = scene.probes.refusals.lock().clone();
        let gone = scene.system.gone().await;
        let nodes: BTreeSet<_> = recovery::late_parts(&probe).map(|part| part.node.clone()).collect();
        let reason = describe_outage(&gone, &[probe], &refusals);

        let can_read = gone.is_empty() && !refusals.are_throttling() && self.can_read_unhealed();
        if can_read && nodes.iter().all(|node| is_dead(scene.system, node)) {
            self.notes.late_outage = Some(LateOutage { nodes, reason });
        } else {
            self.notes.environment.push(reason);
        }
        can_read && self.can_end_without(scene.probes)
    }
}

fn is_dead(system: &System, node: &str) -> bool {
    system.cluster().processes().is_some_and(|processes| processes.state(node) == ProcessState::Dead)
}

/// `gone` are the endpoints that refuse connections.
fn describe_outage(gone: &[String], missed: &[Recovery], refusals: &Refusals) -> String {
    if gone.is_empty() {
        return recovery::unserved(missed, refusals);
    }
    format!(
        "the endpoint became unreachable: cannot connect to {}; unless it was stopped, it crashed under this load: see \
         its log",
        gone.join(", ")
    )
}
