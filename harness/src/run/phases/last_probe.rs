//! Probes the system between the load and the final reads, and decides whether to make those reads.
//!
//! A *probe* is a request outside the history, which is repeated until it is served or its deadline passes. A *round* is a set of
//! probes that begin together, as after a heal.

use growler_results::verdict::node_events::{NodeEvent, Occasion, Time};
use growler_results::verdict::nodes::{Readability, judge_nodes};
use growler_workloads::descriptor::TableKind;
use growler_workloads::workload::Mode;

use super::Scene;
use crate::run::Run;
use crate::run::recovery::Probes;

impl Run {
    /// Probes all nodes and logs that round, unless one has missed a deadline at or after `load_end`. Returns whether the final
    /// reads should be made: whether, by the probes, the system can serve them reliably.
    pub(super) async fn probe_after_load(&mut self, scene: &Scene<'_>, load_end: Time) -> bool {
        let probes = scene.probes;
        let has_just_missed = self.node_log.missed_rounds().iter().any(|round| round.deadline >= load_end);
        if !has_just_missed {
            self.node_log.append(NodeEvent::Probes(self.probe_all(probes).await));
        }
        self.wait_again_if_busy(probes, load_end).await;

        // If a service that the nodes need has failed, writes may not have reached every replica.
        if let Some(cluster) = scene.system.own_cluster() {
            self.node_log.extend(cluster.failed_services(self.clock, &self.interrupt).await);
        }

        let can_read = match self.node_log.read(judge_nodes).readability {
            Readability::Full => true,
            Readability::IfStrong => {
                self.course.trusts_only_strong_reads = true;
                self.has_strong_final_reads()
            }
            Readability::None => false,
        };
        if !can_read {
            self.node_log.append(NodeEvent::FinalReadsSkipped);
        }
        can_read && self.can_end_without(probes)
    }

    /// If a busy machine can explain the probes that were missed since `load_end`, repeats them now that the load has stopped,
    /// and logs whether the nodes get CPU meanwhile.
    async fn wait_again_if_busy(&self, probes: &Probes, load_end: Time) {
        let has_missed = self.node_log.missed_rounds().iter().any(|round| round.deadline >= load_end);
        let Some(cpu) = probes.cpu.as_ref().filter(|_| has_missed) else { return };
        let busy = cpu.busy_periods().await;
        if !self.node_log.read(|log| judge_nodes(&[log, &busy].concat())).ends_in_doubt {
            return;
        }

        self.progress.say("the machine is busy, and not every node serves: waiting again, without load");
        let round = probes.measure(Occasion::SecondWait, self.clock.now(), self.interrupt.wait());
        let (round, waits) = cpu.waits_during(round).await;
        self.node_log.extend([NodeEvent::Probes(round), waits]);
    }

    /// Whether the final reads are strongly consistent, and read nothing that lags, such as a stream or an index. They are then
    /// valid even if replicas have not caught up.
    pub(in crate::run) fn has_strong_final_reads(&self) -> bool {
        let lagging = self.spec.workload.tables().and_then(TableKind::lagging_part);
        Mode::of(&self.spec.promise) == Mode::Strong && lagging.is_none()
    }
}
