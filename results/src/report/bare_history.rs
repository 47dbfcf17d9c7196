//! What a page takes from a history that has no run directory: its faults, and the beginning of its time.

use growler_checker::history::{Event, Number};
use growler_checker::internal::fault_periods;
use serde_json::Value;

use crate::plan::{FaultEntry, PlanFile};
use crate::text::words::unquoted;

const HOUR_NS: u64 = 3_600_000_000_000;

/// The year 2001. Later times count from 1970, and earlier ones perhaps from a machine's start.
const EPOCH_TIMES_FROM_NS: u64 = 1_000_000_000_000_000_000;

/// A history whose times count from long before its first event, moved to begin at 0. It would be a sliver on its axis.
pub(super) struct Shifted {
    pub(super) events: Vec<Event>,
    /// The time of the first event.
    pub(super) origin_ns: u64,
}

impl Shifted {
    pub(super) fn of(events: &[Event]) -> Option<Self> {
        let times = || events.iter().map(|event| event.time);
        let (origin_ns, end_ns) = times().min().zip(times().max())?;
        if origin_ns < HOUR_NS.max(end_ns - origin_ns) {
            return None;
        }
        let shift = |event: &Event| Event {
            time: event.time - origin_ns,
            intended: event.intended.and_then(|due| Number::new(due.get().saturating_sub(origin_ns))),
            ..event.clone()
        };
        Some(Self { events: events.iter().map(shift).collect(), origin_ns })
    }

    /// The time of day of the first event, if the times count from 1970.
    pub(super) fn started(&self) -> Option<jiff::Timestamp> {
        jiff::Timestamp::from_nanosecond(self.origin_ns.into())
            .ok()
            .filter(|_| self.origin_ns >= EPOCH_TIMES_FROM_NS)
    }
}

/// The faults according to the nemesis' events, which are no evidence that they took effect. None if there are none.
pub(super) fn faults(events: &[Event]) -> Option<PlanFile> {
    let entry = |(begun, healed): (usize, Option<usize>)| {
        let event = &events[begun];
        let targets = event.value.get("targets").and_then(Value::as_array);
        FaultEntry {
            fault: event.f.as_str().trim_start_matches("start-").to_owned(),
            targets: targets.into_iter().flatten().map(unquoted).collect(),
            actual: Some((event.time, healed.map(|healed| events[healed].time))),
            detail: Value::Null,
            planned: None,
            outcome: None,
            reason: None,
            evidence: Value::Null,
        }
    };
    let faults: Vec<_> = fault_periods(events).map(entry).collect();
    (!faults.is_empty()).then(|| PlanFile { faults, ..PlanFile::default() })
}
