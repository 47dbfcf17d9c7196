//! Finds the time in which each finding arose.
//!
//! A final read only reveals what happened earlier, so a finding whose origin is one begins with the last write of its key.

use std::collections::BTreeMap;
use std::ops::Range;

use growler_checker::evaluation::details::is_write;
use growler_checker::finding::Origin;
use growler_checker::history::{Key, Operation, Outcome};

/// False for final reads and checkpoints, which only reveal what happened before them.
pub(super) fn is_load(op: &Operation<'_>) -> bool {
    !op.is_marked_final() && !op.is_provisional()
}

pub(super) struct Spans {
    /// For each operation of an [`Origin`], by index: from its start to that of the next read of its key. Empty if none follows.
    until_read: BTreeMap<u64, Option<Range<u64>>>,
    /// Those operations that no read has followed yet, by key.
    unread: BTreeMap<Option<Key>, Vec<u64>>,
    /// The start of each key's latest write that may have been applied.
    last_writes: BTreeMap<Option<Key>, u64>,
}

impl Spans {
    pub(super) fn new<'o>(origins: impl Iterator<Item = &'o Origin>) -> Self {
        let until_read = origins.flat_map(|origin| [(origin.first, None), (origin.last, None)]).collect();
        Self { until_read, unread: BTreeMap::new(), last_writes: BTreeMap::new() }
    }

    /// Takes the next operation.
    pub(super) fn add(&mut self, op: &Operation<'_>) {
        let (now, key) = (op.start_ns(), &op.invocation.key);
        if op.f() == "read" && op.outcome() == Outcome::Ok {
            for index in self.unread.remove(key).unwrap_or_default() {
                self.until_read.get_mut(&index).into_iter().flatten().for_each(|span| span.end = now);
            }
        } else if is_write(op) && op.outcome() != Outcome::Fail && is_load(op) {
            self.last_writes.insert(key.clone(), now);
        }
        if let Some(span) = self.until_read.get_mut(&op.index) {
            let last_write = self.last_writes.get(key).filter(|_| !is_load(op));
            *span = Some(last_write.copied().unwrap_or(now)..now);
            self.unread.entry(key.clone()).or_default().push(op.index);
        }
    }

    pub(super) fn of(&self, origin: Origin) -> Option<Range<u64>> {
        let span = |index| self.until_read.get(&index)?.as_ref();
        Some(span(origin.first)?.start..span(origin.last).map_or(u64::MAX, |last| last.end))
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{Event, History};
    use serde_json::json;

    use super::*;

    /// An operation's function, key, outcome, time and `via`.
    type Step<'a> = (&'a str, &'a str, &'a str, u64, Option<&'a str>);

    /// The span of a finding whose origin is the `nth` step.
    fn span_of(nth: u64, steps: [Step<'_>; 3]) -> Option<Range<u64>> {
        let mut events: Vec<Event> = Vec::new();
        for (f, key, outcome, time, via) in steps {
            for kind in ["invoke", outcome] {
                let mut event = json!({"index": events.len(), "time": time, "process": 0, "type": kind, "f": f, "key": key});
                via.iter().for_each(|via| event["via"] = json!(via));
                events.push(serde_json::from_str(&event.to_string()).unwrap());
            }
        }
        let origin = Origin { first: 2 * nth, last: 2 * nth };
        let mut spans = Spans::new([origin].iter());
        History::new(&events).unwrap().operations().iter().for_each(|op| spans.add(op));
        spans.of(origin)
    }

    #[test]
    fn a_span_ends_with_the_next_read_of_its_key() {
        for (what, later, expected) in [
            ("a read", ("read", "a", "ok", 2, None), 2),
            ("a read that failed", ("read", "a", "fail", 2, None), 11),
            ("a read of another key", ("read", "b", "ok", 2, None), 11),
            ("a write", ("add", "a", "ok", 2, None), 11),
        ] {
            let steps = [("add", "a", "ok", 1, None), later, ("read", "a", "ok", 11, None)];
            assert_eq!(span_of(0, steps), Some(1..expected), "{what}");
        }
    }

    #[test]
    fn what_a_final_read_reveals_arose_with_the_last_write_of_its_key() {
        for (via, expected) in [(Some("final"), 1), (None, 11)] {
            let steps =
                [("add", "a", "ok", 1, None), ("add", "b", "ok", 2, None), ("read", "a", "ok", 11, via)];
            assert_eq!(span_of(2, steps), Some(expected..11), "{via:?}");
        }
    }
}
