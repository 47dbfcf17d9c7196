//! Which nodes had already stopped serving when a fault began, so that the fault is not blamed for it.
//!
//! A stall lasts from the first request after a node last served until it serves again. Requests count when they are sent,
//! because one to a hung node may time out long after the fault has begun.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use growler_workloads::workload::Service;
use parking_lot::Mutex;

/// The shortest stall that counts as a failure before a fault. A shorter one may be a request in flight, or a stray error.
const STALL_MIN: Duration = Duration::from_millis(500);

/// A kind of request whose stalls are tracked, with the node's index. `None` stands for the cluster as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Demand {
    Reads(Option<usize>),
    Writes(Option<usize>),
    Health(usize),
}

impl Demand {
    pub(crate) fn of(service: Service, node: Option<usize>) -> Self {
        if service == Service::Write { Self::Writes(node) } else { Self::Reads(node) }
    }
}

/// Tracks since when each `Demand` has gone unserved. Clones share their state. Times count from the start of the run.
#[derive(Clone, Default)]
pub(crate) struct Stalls(Arc<Mutex<HashMap<Demand, Stall>>>);

#[derive(Default)]
struct Stall {
    since: Option<Duration>,
    /// How long the previous wait for a response took. A wait must last twice that to count, which allows for a slow node.
    previous: Duration,
    failed_by: Option<Duration>,
}

impl Stalls {
    pub(crate) fn note_request(&self, demand: Demand, at: Duration) {
        self.0.lock().entry(demand).or_default().since.get_or_insert(at);
    }

    pub(crate) fn note_served(&self, demand: Demand, at: Duration) {
        if let Some(stall) = self.0.lock().get_mut(&demand)
            && let Some(since) = stall.since
        {
            *stall = Stall { previous: at.saturating_sub(since), ..Stall::default() };
        }
    }

    /// Records that a fault's injection began at `at`. Requests that have long been stalled by then are marked as
    /// failing before it.
    pub(crate) fn note_fault(&self, at: Duration) {
        for stall in self.0.lock().values_mut() {
            let patience = STALL_MIN.max(stall.previous * 2);
            if stall.since.is_some_and(|since| since + patience <= at) {
                stall.failed_by.get_or_insert(at);
            }
        }
    }

    /// If these requests are stalled, and already were when a fault began, the start of the first such fault.
    pub(crate) fn failed_by(&self, demand: Demand) -> Option<Duration> {
        self.0.lock().get(&demand)?.failed_by
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_stall_precedes_a_fault() {
        // Requests, responses and faults, in milliseconds.
        let cases = [
            ("hung", "?0 +10 ?20 ?900 !1000", Some(1000)),
            ("hung before both faults", "?0 !1000 !1100", Some(1000)),
            ("in flight", "?0 +10 ?990 !1000", None),
            ("idle", "?0 +10 !1000", None),
            ("always slow", "?0 +800 ?800 !1500", None),
            ("served again", "?0 !1000 +1100 ?1200", None),
            ("stopped by the first fault", "!1000 ?1010 !3000", Some(3000)),
        ];

        for (case, events, expected) in cases {
            let stalls = Stalls::default();
            let writes = Demand::Writes(Some(0));
            for event in events.split(' ') {
                let at = Duration::from_millis(event[1..].parse().unwrap());
                match &event[..1] {
                    "?" => stalls.note_request(writes, at),
                    "+" => stalls.note_served(writes, at),
                    _ => stalls.note_fault(at),
                }
                stalls.note_served(Demand::Reads(Some(0)), at);
            }
            assert_eq!(stalls.failed_by(writes), expected.map(Duration::from_millis), "{case}");
        }
    }
}
