//! When which faults were in force, as the nemesis' events tell it.
//!
//! A fault has two events: the first begins it, and the second says when its heal was complete. Both have the number of the
//! fault in their `value`, as `fault`, so that nothing here need know the kinds. Growler's first histories, and those of
//! others, have no numbers; there the names in [`HEALS`] close the fault of their kind with an equal value, else the oldest
//! one that is open, and any other name begins a fault that is never healed.

use serde_json::Value;

use crate::history::{Event, Process};

/// Where events have no numbers: the kinds of fault, each with the name of its heal. It need not grow.
const HEALS: [(&str, &str); 5] = [
    ("partition", "heal-partition"),
    ("kill", "start"),
    ("pause", "resume"),
    ("clock", "reset-clock"),
    ("delay", "heal-delay"),
];

/// One fault.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault<'h> {
    /// Its kind: the function of the event.
    pub(super) kind: &'h str,
    /// What was done to whom.
    pub(super) value: &'h Value,
    /// The `index` of the event that began it.
    pub(super) index: u64,
    /// The position of that event in the history.
    pub(crate) begun: usize,
    /// The position of the event that ended it.
    pub(crate) healed: Option<usize>,
}

impl Fault<'_> {
    /// Whether it keeps a node, or a link, from answering; a clock that is wrong does not.
    pub(crate) fn keeps_from_answering(&self) -> bool {
        !matches!(self.kind, "clock" | "region-clock")
    }

    /// Whether it can destroy what one node alone held, at some time between two positions.
    pub(super) fn destroys_data(&self, from: usize, to: usize) -> bool {
        ["replace", "power-loss", "corrupt"].contains(&self.kind)
            && self.begun < to
            && self.healed.is_none_or(|healed| healed > from)
    }
}

/// All faults, in the order in which they began.
pub(crate) fn faults(events: &[Event]) -> Vec<Fault<'_>> {
    let mut all: Vec<Fault<'_>> = Vec::new();
    for (position, event) in events.iter().enumerate().filter(|(_, event)| event.process == Process::Nemesis)
    {
        match healed_by(event, &all) {
            Some(Some(at)) => all[at].healed = Some(position),
            Some(None) => {}
            None => {
                let (kind, value) = (event.f.as_str(), &event.value);
                all.push(Fault { kind, value, index: event.index, begun: position, healed: None });
            }
        }
    }
    all
}

/// The place of the fault that an event ends; none if it begins one. What was never begun has no place.
fn healed_by(event: &Event, all: &[Fault<'_>]) -> Option<Option<usize>> {
    if let Some(number) = event.value.get("fault") {
        return all.iter().rposition(|fault| fault.value.get("fault") == Some(number)).map(Some);
    }
    let (kind, _) = HEALS.iter().find(|(_, heal)| event.f == *heal)?;
    let is_open = |fault: &Fault<'_>| fault.kind == *kind && fault.healed.is_none();
    let same = all.iter().position(|fault| is_open(fault) && event.value == *fault.value);
    Some(same.or_else(|| all.iter().position(is_open)))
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
}
