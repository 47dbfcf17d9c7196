//! The probe between the load and the final reads: does every node still serve?

use growler_results::test_file::Recovery;

use super::Scene;
use crate::run::Run;
use crate::run::recovery::{self, LateOutage};

impl Run {
    /// Whether the final reads should be made. An endpoint that went away by itself is not a violation: growler did not
    /// break it.
    pub(super) async fn still_there(&mut self, scene: &Scene<'_>) -> bool {
        let Scene { system, probes, .. } = scene;
        let unbroken = self.test.timings.recoveries.is_empty();
        if !self.has_missed_recovery() {
            let probe = self.probe_all(probes).await;
            if probe.missed() && !unbroken && system.is_foreign() {
                // The final reads may still show what the faults have lost.
                self.notes.late_outage = Some(LateOutage::new(probe, &probes.refusals.lock()));
            } else if probe.missed() {
                self.test.timings.recoveries.push(probe);
            }
        }

        if !self.has_missed_recovery() {
            return self.can_end_without(probes);
        }
        if !system.is_foreign() {
            self.notes.warnings.extend(probes.refusals.lock().of_loss());
            return true;
        }

        let gone = system.gone().await;
        let refusals = probes.refusals.lock().clone();
        if gone.is_empty() && !unbroken && !refusals.are_throttling() {
            return true;
        }

        let recoveries = std::mem::take(&mut self.test.timings.recoveries);
        let (missed, kept): (Vec<_>, _) = recoveries.into_iter().partition(Recovery::missed);
        self.test.timings.recoveries = kept;
        let reason =
            if gone.is_empty() { recovery::unserved(&missed, &refusals) } else { unreachable(&gone) };
        self.notes.environment.push(reason);
        false
    }

    fn has_missed_recovery(&self) -> bool {
        self.test.timings.recoveries.iter().any(Recovery::missed)
    }
}

fn unreachable(endpoints: &[String]) -> String {
    format!(
        "the endpoint became unreachable: cannot connect to {}; unless it was stopped, it crashed under this load: see \
         its log",
        endpoints.join(", ")
    )
}
