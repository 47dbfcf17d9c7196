//! Converts between the events and verdict of a run's nodes and the corresponding fields of `test.json`.

use super::phase_kind::PhaseKind;
use super::test_file::{PartRecovery, Recovery, TestFile};
use crate::verdict::RunEnd;
use crate::verdict::busy_time::BusyTime;
use crate::verdict::node_events::{NodeEvent, Occasion, Probe, Round, Time, destination};
use crate::verdict::service::ServiceVerdict;

impl BusyTime {
    pub(crate) fn of(test: &TestFile) -> Self {
        Self::new(test.outside_cpu.as_ref().map(|cpu| cpu.busy.clone()).unwrap_or_default())
    }
}

impl ServiceVerdict {
    /// The recovery probes that the run's system missed, and the circumstances that may excuse findings, as `test.json` stores
    /// them. If `service` is absent there, they are derived from `end` and the other fields.
    #[must_use]
    pub fn of(test: &TestFile, end: &RunEnd) -> Self {
        if let Some(stored) = &test.service {
            return stored.clone();
        }

        let busy = BusyTime::of(test);
        let mut service = Self::of_misses(end, &busy);
        service.unhealed_ns = test.heal_failed.then_some(0);
        if let Some(phase) = PhaseKind::FinalReads.find(&test.timings) {
            service.has_busy_final_reads = busy.dominates(&(phase.start_ns..phase.end_ns));
        }
        service
    }
}

/// One recovery record for each round of probes, the requests that test whether the system serves again, that followed a heal.
/// The system counts as recovered when the last probe of the round succeeded.
#[must_use]
pub fn recoveries(events: &[NodeEvent]) -> Vec<Recovery> {
    let rounds = events.iter().filter_map(|event| match event {
        NodeEvent::Probes(round) if round.occasion == Occasion::Heal => Some(round),
        _ => None,
    });
    rounds.map(recovery).collect()
}

fn recovery(round: &Round) -> Recovery {
    // The system has recovered when its last part has.
    let served: Option<Vec<Time>> = round.probes.iter().map(|probe| probe.served).collect();
    Recovery {
        healed_ns: round.began.ns(),
        deadline_ns: round.deadline.ns(),
        recovered_ns: served.and_then(|times| times.into_iter().max()).map(Time::ns),
        cut_short_ns: round.cut_short.map(Time::ns),
        per: round.probes.iter().map(part).collect(),
    }
}

fn part(probe: &Probe) -> PartRecovery {
    PartRecovery {
        node: destination(probe.node.as_deref()).to_owned(),
        partition: probe.request.partition().to_owned(),
        asked: probe.request.name().to_owned(),
        acked_ns: probe.served.map(Time::ns),
    }
}
