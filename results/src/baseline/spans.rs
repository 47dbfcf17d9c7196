//! Finds the time in which each finding arose.
//!
//! A final read only reveals what happened earlier. So a finding that blames one begins with the first operation of its proof or, if
//! that is a final read too, with the last write of its key.

use std::collections::BTreeMap;

use growler_checker::evaluation::details::is_write;
use growler_checker::finding::Origin;
use growler_checker::history::key_groups::connected_keys;
use growler_checker::history::{Operation, Outcome};

/// The time in which some findings arose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) from_ns: u64,
    /// When the first wrong response ended.
    pub(super) to_ns: u64,
    /// Whether that response is part of the load, and not a final read.
    pub(super) is_shown_in_load: bool,
    pub(super) findings: u64,
}

#[derive(Clone, Copy)]
struct Times {
    start_ns: u64,
    end_ns: u64,
    is_load: bool,
}

pub(super) struct Spans {
    /// The operations of the origins, by index.
    cited: BTreeMap<u64, Option<Times>>,
    /// For the key of each origin, the start of its latest write that may have been applied.
    last_writes: BTreeMap<u32, Option<u64>>,
}

impl Spans {
    pub(super) fn new<'o>(origins: impl Iterator<Item = &'o Origin>) -> Self {
        let mut spans = Self { cited: BTreeMap::new(), last_writes: BTreeMap::new() };
        for origin in origins {
            spans.cited.extend([origin.cause, origin.earliest, origin.shown].map(|index| (index, None)));
            spans.last_writes.insert(origin.key, None);
        }
        spans
    }

    /// Takes the next operation. `is_load` is false for final reads and checkpoints, which only reveal what happened before them.
    pub(super) fn add(&mut self, op: &Operation<'_>, is_load: bool) {
        let times = Times { start_ns: op.start_ns(), end_ns: op.last_event_ns(), is_load };
        self.cited.entry(op.index).and_modify(|cited| *cited = Some(times));
        if times.is_load && is_write(op) && op.outcome() != Outcome::Fail {
            let mut note =
                |key| _ = self.last_writes.entry(key).and_modify(|last| *last = Some(times.start_ns));
            // Only reads and malformed transactions have unknown keys.
            _ = connected_keys(op, &mut note);
        }
    }

    /// The span of this many `findings`. `None` if the history lacks their wrong response.
    pub(super) fn of(&self, origin: &Origin, findings: u64) -> Option<Span> {
        let times = |index| *self.cited.get(&index)?;
        let shown = times(origin.shown)?;
        let cause = [origin.cause, origin.earliest].into_iter().filter_map(times).find(|times| times.is_load);
        let from_ns = cause.map(|cause| cause.start_ns).or_else(|| *self.last_writes.get(&origin.key)?);
        Some(Span {
            from_ns: from_ns.unwrap_or(u64::MAX).min(shown.start_ns),
            to_ns: shown.end_ns,
            is_shown_in_load: shown.is_load,
            findings,
        })
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::key_groups::hash_of;
    use growler_checker::history::{Event, History};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_span_begins_with_the_first_that_is_known_of_the_cause_the_proof_and_the_last_write() {
        let operations = [
            json!({"f": "write", "key": "a"}),
            json!({"f": "write", "key": "a"}),
            json!({"f": "txn", "value": [["append", "b", 1]]}),
            json!({"f": "read", "key": "a"}),
            json!({"f": "read", "key": "a", "via": "final"}),
            json!({"f": "txn", "value": [["r", "b", null]], "via": "final"}),
        ];
        let mut events: Vec<Event> = Vec::new();
        for mut event in operations {
            for kind in ["invoke", "ok"] {
                (event["index"], event["time"]) = (json!(events.len()), json!(events.len()));
                (event["process"], event["type"]) = (json!(0), json!(kind));
                events.push(serde_json::from_str(&event.to_string()).unwrap());
            }
        }

        for (what, key, [cause, earliest, shown], expected) in [
            ("a write at fault", "a", [2, 0, 6], (2, 7, true)),
            ("a read at fault", "a", [6, 0, 6], (6, 7, true)),
            ("a write that a final read misses", "a", [8, 0, 8], (0, 9, false)),
            ("a final read alone", "a", [8, 8, 8], (2, 9, false)),
            ("a final transaction alone", "b", [10, 10, 10], (4, 11, false)),
            ("a key that nobody wrote", "c", [10, 10, 10], (10, 11, false)),
        ] {
            let origin =
                Origin { cause, earliest, shown, key: hash_of(Some(&key.into())), findings: 1, elements: 1 };
            let mut spans = Spans::new([origin].iter());
            History::new(&events)
                .unwrap()
                .operations()
                .iter()
                .for_each(|op| spans.add(op, !op.is_marked_final()));
            let span = spans.of(&origin, 1).unwrap();
            assert_eq!((span.from_ns, span.to_ns, span.is_shown_in_load), expected, "{what}");
        }
    }
}
