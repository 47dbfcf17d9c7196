//! What a page takes from a history that has no run directory: its faults, and the beginning of its time.

use std::collections::BTreeSet;

use growler_checker::history::{Event, Number, Process};
use growler_checker::internal::fault_periods;
use serde_json::Value;

use crate::plan::{FaultEntry, PlanFile};
use crate::text::words::{clipped, join_and, unquoted};

/// The most names of unknown faults in a note.
const NAMES_MAX: usize = 8;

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

/// The faults according to the nemesis' events, which are no evidence that they took effect, and a note about the events that
/// are not drawn.
pub(super) fn faults(events: &[Event]) -> (Option<PlanFile>, Option<String>) {
    let mut faults: Vec<FaultEntry> = Vec::new();
    let (mut unknown, mut completion) = (BTreeSet::new(), None);
    for (begun, healed, is_known) in fault_periods(events) {
        let (event, end_ns) = (&events[begun], healed.map(|healed| events[healed].time));
        if event.time == 0 && (begun > 0 || events.iter().all(|event| event.time == 0)) {
            return (None, Some("the nemesis' events have no times, so no faults are shown".to_owned()));
        }
        if !is_known && healed.is_none() && !event.f.as_str().starts_with("start") {
            unknown.insert(clipped(event.f.as_str()));
        } else if let Some((_, end)) =
            faults.last_mut().and_then(|last| last.actual.as_mut()).filter(|_| completion == Some(begun))
        {
            *end = end.zip(end_ns).map(|(first, second)| first.max(second));
        } else {
            completion = completion_of(events, begun);
            faults.push(entry(event, end_ns));
        }
    }
    let names: Vec<_> = unknown.into_iter().take(NAMES_MAX).collect();
    let note = format!(
        "growler cannot tell when some of the nemesis' faults ended, and does not show them: {}",
        join_and(&names, "and")
    );
    (
        (!faults.is_empty()).then(|| PlanFile { faults, ..PlanFile::default() }),
        (!names.is_empty()).then_some(note),
    )
}

/// The position of the event that repeats this one: Jepsen writes an operation of its nemesis at its invocation and its
/// completion. Events with `targets` are growler's, and are written once.
fn completion_of(events: &[Event], invoked: usize) -> Option<usize> {
    let (at, next) =
        events.iter().enumerate().skip(invoked + 1).find(|(_, event)| event.process == Process::Nemesis)?;
    (next.f == events[invoked].f && next.value.get("targets").is_none() && next.value.get("fault").is_none())
        .then_some(at)
}

fn entry(event: &Event, end_ns: Option<u64>) -> FaultEntry {
    let (f, targets) = (event.f.as_str(), event.value.get("targets").and_then(Value::as_array));
    FaultEntry {
        fault: if f == "start" { "a fault" } else { f.trim_start_matches("start-") }.to_owned(),
        targets: targets.into_iter().flatten().map(unquoted).collect(),
        detail: Value::Null,
        planned: None,
        actual: Some((event.time, end_ns)),
        outcome: None,
        reason: None,
        evidence: Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::EventType;

    use super::*;

    /// The faults of a nemesis with one event at each of the times 1, 2, 3 and so on, and whether there is a note.
    fn shown(names: &str) -> (String, bool) {
        let event = |(f, time): (&str, u64)| Event {
            time,
            ..Event::new(Process::Nemesis, EventType::Info, f, Value::Null)
        };
        let (plan, note) = faults(&names.split(' ').zip(1..).map(event).collect::<Vec<_>>());
        let all = plan
            .iter()
            .flat_map(|plan| &plan.faults)
            .map(|one| format!("{} {:?}", one.fault, one.window(99).unwrap()));
        (all.collect::<Vec<_>>().join(", "), note.is_some())
    }

    #[test]
    fn each_fault_is_shown_once_and_none_gets_an_invented_end() {
        for (names, expected, has_note) in [
            ("pause pause resume resume pause pause", "pause (1, 4), pause (5, 99)", false),
            ("start start stop stop", "a fault (1, 4)", false),
            ("start-netem", "netem (1, 99)", false),
            ("isolate rejoin kill start", "kill (3, 4)", true),
        ] {
            assert_eq!(shown(names), (expected.to_owned(), has_note), "{names}");
        }
    }
}
