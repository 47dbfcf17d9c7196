//! When each fault was active, according to the nemesis' events.
//!
//! Growler writes two events for a fault, and both have its number in their `value`, as `fault`. Events without numbers are
//! paired by their names, as Jepsen's nemeses use them:
//!
//! | begins a fault | ends it |
//! |---|---|
//! | `start-partition`, `partition`; likewise `packet` or any other word | `stop-partition`, `heal-partition` |
//! | `start` | `stop` |
//! | `kill`, `kill-db` | `start`, `restart`, `start-db` |
//! | `pause` | `resume` |
//! | `bump-clock`, `strobe-clock`, `clock` | `reset-clock` |
//! | anything but a kill or a pause | `stop` |
//! | anything | `heal`, `recover` |
//! | `bitflip`, `truncate` | itself |
//!
//! Jepsen writes each operation of its nemesis twice, at its invocation and its completion. A fault ends with the completion.

use serde_json::Value;

use crate::history::{Event, Process};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault<'h> {
    /// Its kind: the function of the event, or growler's name for a fault of clocks or files.
    pub(super) kind: &'h str,
    /// The value of the event, which describes the fault and its targets.
    pub(super) value: &'h Value,
    /// The `index` of the event that began it.
    pub(super) index: u64,
    /// The position of that event in the history.
    pub(crate) begun: usize,
    /// The position of the event that ended it.
    pub(crate) healed: Option<usize>,
    /// Whether growler knows this kind, and so would have recognised its heal.
    pub(super) is_known: bool,
}

impl Fault<'_> {
    /// Whether it keeps a node or link from responding. Clock faults do not.
    pub(crate) fn keeps_from_answering(&self) -> bool {
        !matches!(self.kind, "clock" | "region-clock")
    }

    /// Whether it has `clock` in its name. Users choose the names of their own faults and of Jepsen's nemeses.
    pub(crate) fn may_move_clocks(&self) -> bool {
        let own_name = self.value.get("name").and_then(Value::as_str).filter(|_| self.kind == "custom");
        own_name.unwrap_or(self.kind).to_lowercase().contains("clock")
    }

    /// Whether it can destroy data stored on only one node, at some time between two positions.
    pub(super) fn destroys_data(&self, from: usize, to: usize) -> bool {
        ["replace", "power-loss", "corrupt"].contains(&self.kind)
            && self.begun < to
            && self.healed.is_none_or(|healed| healed > from)
    }
}

/// The positions of each fault's first event and of its heal, and whether growler would have recognised a heal.
pub fn fault_periods(events: &[Event]) -> impl Iterator<Item = (usize, Option<usize>, bool)> {
    faults(events).into_iter().map(|fault| (fault.begun, fault.healed, fault.is_known))
}

/// All faults, in the order in which they began.
pub(crate) fn faults(events: &[Event]) -> Vec<Fault<'_>> {
    let nemesis: Vec<(usize, &Event)> =
        events.iter().enumerate().filter(|(_, event)| event.process == Process::Nemesis).collect();
    let mut all: Vec<Fault<'_>> = Vec::new();
    // The last event and the faults that it ended, if it was the invocation of a heal.
    let mut healing: Option<(&str, Vec<usize>)> = None;
    for &(position, event) in &nemesis {
        let (f, value) = (event.f.as_str(), &*event.value);
        let fault = |kind, healed, is_known| Fault {
            kind,
            value,
            index: event.index,
            begun: position,
            healed,
            is_known,
        };
        if let Some(number) = value.get("fault") {
            match all.iter().rposition(|fault| fault.value.get("fault") == Some(number)) {
                Some(at) => all[at].healed = Some(position),
                None => all.push(fault(f, None, true)),
            }
            continue;
        }
        let name = Name::of(f);
        let ended = ended_by(name, value, &all);
        ended.iter().for_each(|&at| all[at].healed = Some(position));
        if let Some((_, invoked)) = healing.take().filter(|(last, _)| *last == f) {
            // If it ends a fault itself, it may be a second heal instead of the first one's completion.
            if ended.is_empty() && value.get("targets").is_none() {
                invoked.into_iter().for_each(|at| all[at].healed = Some(position));
            }
            continue;
        }
        match name {
            Name::Start(subject) if ended.is_empty() && !only_restarts(subject, value, &nemesis) => {
                all.push(fault(
                    f,
                    None,
                    matches!(subject, "" | "packet") || subject.starts_with("partition"),
                ));
            }
            Name::Kill(_) | Name::Pause(_) => all.push(fault(f, None, true)),
            Name::Skew => all.push(fault("clock", None, true)),
            Name::Corrupt => all.push(fault("corrupt", Some(position), true)),
            Name::Other(_) => all.push(fault(f, None, matches!(f, "partition" | "delay"))),
            _ => healing = Some((f, ended)),
        }
    }
    all
}

/// What the name of an event says, and about what: `stop-partition` is `Stop("partition")`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Name<'h> {
    /// Ends a kill, or else begins a fault.
    Start(&'h str),
    Stop(&'h str),
    Kill(&'h str),
    Restart(&'h str),
    Pause(&'h str),
    Resume(&'h str),
    HealAll,
    Skew,
    Corrupt,
    /// Only measures, as `check-clock-offsets` does.
    Check,
    Other(&'h str),
}

impl<'h> Name<'h> {
    fn of(f: &'h str) -> Self {
        let (verb, subject) = match f.rsplit_once('-') {
            Some((subject, verb @ ("start" | "stop" | "heal"))) => (verb, subject),
            _ => f.split_once('-').unwrap_or((f, "")),
        };
        match (verb, subject) {
            ("check", _) => Self::Check,
            ("heal" | "recover", "" | "all") => Self::HealAll,
            ("reset", "") => Self::Stop("clock"),
            ("stop" | "heal", "network") => Self::Stop(""),
            ("stop" | "heal" | "end" | "reset" | "restore" | "recover", _) => Self::Stop(subject),
            ("clock" | "bump" | "strobe", _) | (_, "clock") => Self::Skew,
            ("start", _) => Self::Start(subject),
            ("kill" | "crash", _) => Self::Kill(subject),
            ("restart", _) => Self::Restart(subject),
            ("pause", _) => Self::Pause(subject),
            ("resume" | "unpause", _) => Self::Resume(subject),
            ("bitflip" | "truncate", _) | ("lose", "unfsynced-writes") => Self::Corrupt,
            _ => Self::Other(f),
        }
    }

    /// Whether an event of this name ends a fault that began with the other one.
    fn ends(self, fault: Self) -> bool {
        match (self, fault) {
            (Self::HealAll, _) | (Self::Stop("" | "clock"), Self::Skew) => true,
            (Self::Start(subject) | Self::Restart(subject), Self::Kill(of))
            | (Self::Resume(subject), Self::Pause(of))
            | (Self::Stop(subject), Self::Start(of) | Self::Other(of)) => of.starts_with(subject),
            (Self::Stop(subject), Self::Kill(_)) => subject == "kill",
            (Self::Stop(subject), Self::Pause(_)) => subject == "pause",
            _ => false,
        }
    }
}

/// The active faults that an event ends: those with its value, or else all that fit its name. Growler's earliest histories
/// have `targets` and no numbers; there each heal ends one fault.
fn ended_by(name: Name<'_>, value: &Value, all: &[Fault<'_>]) -> Vec<usize> {
    let fits = |&at: &usize| all[at].healed.is_none() && name.ends(Name::of(all[at].kind));
    let mut ended: Vec<usize> = (0..all.len()).filter(fits).collect();
    if !value.is_null() && ended.iter().any(|&at| all[at].value == value) {
        ended.retain(|&at| all[at].value == value);
    }
    if value.get("targets").is_some() {
        ended.truncate(1);
    }
    ended
}

/// Whether a `start` that ends no kill only starts nodes that are running, as at the end of a test, and is no fault.
fn only_restarts(subject: &str, value: &Value, nemesis: &[(usize, &Event)]) -> bool {
    let has = |name: Name<'_>| nemesis.iter().any(|(_, event)| Name::of(&event.f) == name);
    let names_nodes = subject.is_empty() && (value == "all" || value.get("targets").is_some());
    !has(Name::Stop(subject)) && (names_nodes || has(Name::Kill(subject)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::EventType;

    #[test]
    fn two_events_with_the_same_number_are_one_fault_whatever_they_are_called() {
        let event = |(f, number): (&str, u64)| {
            Event::new(Process::Nemesis, EventType::Info, f, json!({"fault": number, "targets": []}))
        };
        let events = [("flood", 0), ("kill", 1), ("drain", 0), ("start", 1), ("kill", 2)].map(event);
        let told: Vec<_> = faults(&events).iter().map(|fault| (fault.kind, fault.healed)).collect();
        assert_eq!(told, [("flood", Some(2)), ("kill", Some(3)), ("kill", None)]);
    }

    #[test]
    fn a_heal_closes_the_fault_that_it_names_else_the_oldest_of_its_kind() {
        let event = |(f, target): (&str, &str)| {
            Event::new(Process::Nemesis, EventType::Info, f, json!({"targets": [target]}))
        };
        let events: Vec<Event> = [
            ("kill", "n1"),
            ("kill", "n2"),
            ("clock", "n3"),
            ("start", "n2"),
            ("start", "another"),
            ("resume", "n9"),
            ("meteor", "n4"),
        ]
        .map(event)
        .into();
        let told: Vec<_> = faults(&events).iter().map(|fault| (fault.kind, fault.healed)).collect();
        let expected = [("kill", Some(4)), ("kill", Some(3)), ("clock", None), ("meteor", None)];
        assert_eq!(told, expected);
    }

    /// Where the faults of these operations of Jepsen's nemesis end, counted in operations. Each is written twice.
    fn ends(operations: &str) -> Vec<Option<usize>> {
        let twice = |f: &str| {
            let (f, value) = f.split_once(':').map_or((f, Value::Null), |(f, value)| (f, value.into()));
            [value, json!({"n1": f})].map(|value| Event::new(Process::Nemesis, EventType::Info, f, value))
        };
        let events: Vec<Event> = operations.split(' ').flat_map(twice).collect();
        let all = faults(&events);
        let at_completion = |healed: usize| {
            assert_eq!(healed % 2, 1, "{operations}");
            healed / 2
        };
        all.chunks(2).map(|pair| Some(at_completion(pair[0].healed?.max(pair[1].healed?)))).collect()
    }

    #[test]
    fn jepsens_names_end_its_faults() {
        for pair in [
            "start stop",
            "start-partition:one stop-partition",
            "start-partition-halves stop-partition",
            "partition-start partition-stop",
            "start-packet stop-packet",
            "start-partition heal",
            "partition stop",
            "kill:all start:all",
            "kill-db start-db",
            "kill heal",
            "pause:one resume:all",
            "bump-clock reset-clock",
            "strobe reset",
        ] {
            assert_eq!(ends(pair), [Some(1)], "{pair}");
        }
        assert_eq!(ends("kill:one kill:all start:all start:all"), [Some(2), Some(2)]);
        assert_eq!(ends("check-clock-offsets stop-partition resume:all start:all"), []);
        assert_eq!(ends("start stop start"), [Some(1), None]);
        assert_eq!(ends("kill pause start-packet stop-partition stop"), [None, None, Some(4)]);
    }
}
