//! Derives the faults and the origin of time for the report of a bare history, which has no run directory.

use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::convergence::faults::Fault;
use growler_checker::history::{Event, Process};
use growler_plan::{FaultEntry, Plan};
use serde_json::Value;

use crate::history::timestamp::shift;
use crate::text::words::{clipped, join_and, seconds, unquoted};

/// The most names of unknown faults in a note.
const NAMES_MAX: usize = 8;

const HOUR_NS: u64 = 3_600_000_000_000;

/// A time in the year 2001, as Unix time. Later times are taken for Unix times; earlier ones may count from a machine's boot.
const EPOCH_TIMES_FROM_NS: u64 = 1_000_000_000_000_000_000;

/// A copy of a history, with its times shifted to begin at 0, so that it fills a chart's time axis.
pub(crate) struct Shifted {
    pub(crate) events: Vec<Event>,
    /// The original time of the first event.
    pub(crate) origin_ns: u64,
}

impl Shifted {
    /// Shifts the history. `None` if it is empty, or if its first event's time is less than an hour or than the history's
    /// duration.
    pub(crate) fn of(events: &[Event]) -> Option<Self> {
        // The nemesis' events may lack times although the clients' have them.
        let timed = events.iter().filter(|event| event.time > 0 || event.process != Process::Nemesis);
        let origin_ns = timed.map(|event| event.time).min()?;
        let end_ns = events.iter().map(|event| event.time).max()?;
        if origin_ns < HOUR_NS.max(end_ns - origin_ns) {
            return None;
        }
        let mut events = events.to_vec();
        events.iter_mut().for_each(|event| shift(event, origin_ns));
        Some(Self { events, origin_ns })
    }

    pub(crate) fn note(&self) -> String {
        let origin = seconds(self.origin_ns);
        format!(
            "times count from the first event, at {origin}; the checks' sentences and tables keep the history's own"
        )
    }

    /// The time of day of the first event, if the times count from 1970.
    pub(crate) fn started(&self) -> Option<jiff::Timestamp> {
        jiff::Timestamp::from_nanosecond(self.origin_ns.into())
            .ok()
            .filter(|_| self.origin_ns >= EPOCH_TIMES_FROM_NS)
    }
}

/// Reconstructs the faults from the nemesis' events, with times relative to `origin_ns`. Returns a plan that holds the faults
/// whose periods are known, if any, and a note for the reader if some cannot be shown because their times or ends are unknown.
/// The faults carry no evidence that they took effect.
pub(crate) fn faults(events: &[Event], origin_ns: u64) -> (Option<Plan>, Option<String>) {
    let (known, unknown): (Vec<_>, Vec<_>) = growler_checker::convergence::faults::faults(events)
        .into_iter()
        .partition(|fault| fault.has_known_period);
    if !have_times(&known, events, origin_ns) {
        return (None, Some("the nemesis' events have no times, so no faults are shown".to_owned()));
    }

    let faults: Vec<FaultEntry> = known.iter().map(|fault| entry(fault, events, origin_ns)).collect();
    let unknown: BTreeSet<_> = unknown.iter().map(|fault| clipped(fault.kind)).collect_tree();
    let names: Vec<_> = unknown.into_iter().take(NAMES_MAX).collect();
    let note = format!(
        "growler cannot tell when some of the nemesis' faults ended, and does not show them: {}",
        join_and(&names, "and")
    );
    ((!faults.is_empty()).then(|| Plan { faults, ..Plan::default() }), (!names.is_empty()).then_some(note))
}

/// Whether the events that begin and heal `faults` have real timestamps. The parser gives an event without one the time 0, or the
/// previous event's time. `origin_ns` is the time from which the report counts.
fn have_times(faults: &[Fault<'_>], events: &[Event], origin_ns: u64) -> bool {
    let positions: Vec<usize> =
        faults.iter().flat_map(|fault| [Some(fault.begun), fault.healed]).flatten().collect();

    // A time of 0 is real only at the start of a history that counts from 0.
    let first_timed = events.iter().position(|event| event.time > 0).filter(|_| origin_ns == 0).unwrap_or(0);
    let has_missing = positions.iter().any(|&at| at >= first_timed && events[at].time == 0);

    // If every fault event has its predecessor's time, the times were filled in, unless they all equal the first event's time.
    let are_inherited = positions.iter().all(|&at| events[at].time == events[at.saturating_sub(1)].time);
    let are_first = positions.iter().all(|&at| events[at].time == events[0].time);
    !has_missing && (are_first || !are_inherited)
}

fn entry(fault: &Fault<'_>, events: &[Event], origin_ns: u64) -> FaultEntry {
    let time_at = |position: usize| events[position].time.saturating_sub(origin_ns);
    let f = fault.kind;
    let targets = fault.value.get("targets").and_then(Value::as_array);
    FaultEntry {
        fault: if f == "start" { "a fault" } else { f.trim_start_matches("start-") }.to_owned(),
        targets: targets.into_iter().flatten().map(unquoted).collect(),
        actual: Some((time_at(fault.begun), fault.healed.map(time_at))),
        ..FaultEntry::default()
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
        let (plan, note) = faults(&names.split(' ').zip(1..).map(event).collect::<Vec<_>>(), 0);
        let all = plan
            .iter()
            .flat_map(|plan| &plan.faults)
            .map(|one| format!("{} {:?}", one.fault, one.window(99).unwrap()));
        (all.collect::<Vec<_>>().join(", "), note.is_some())
    }

    #[test]
    fn a_fault_may_tie_with_the_first_event() {
        for (times, is_shown) in [([0, 0, 5], true), ([3, 0, 0], false), ([0, 0, 0], false)] {
            let mut events =
                [(Process::Client(0), "read"), (Process::Nemesis, "kill"), (Process::Nemesis, "start")]
                    .map(|(process, f)| Event::new(process, EventType::Info, f, Value::Null));
            for (event, time) in events.iter_mut().zip(times) {
                event.time = time;
            }
            assert_eq!(faults(&events, 0).0.is_some(), is_shown, "{times:?}");
        }
    }

    #[test]
    fn each_fault_is_shown_once_and_none_gets_an_invented_end() {
        for (names, expected, has_note) in [
            ("pause pause resume resume pause pause", "pause (1, 4), pause (5, 99)", false),
            ("start start stop stop", "a fault (1, 4)", false),
            ("start-netem", "netem (1, 99)", false),
            ("isolate rejoin kill start", "kill (3, 4)", true),
            ("isolate rejoin start stop", "a fault (3, 4)", true),
        ] {
            assert_eq!(shown(names), (expected.to_owned(), has_note), "{names}");
        }
    }
}
