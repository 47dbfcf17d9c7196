//! Whether a global index comes to show what the table has. The table has been read by then, and what it has is what the index is asked for.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::history::{Event, EventType, Key, Process};
use serde_json::Value;

use super::contents::Place;
use super::{GSI, IF_LEFT, IF_SHOWN, read};
use crate::generator::{CatchUp, IDLE, Turn, together};
use crate::workload::{Context, Invocation, Next};

/// The end of a load of an index.
pub(super) struct Settled {
    catch_up: CatchUp,
    /// What the table has, as far as that was told.
    table: BTreeMap<Key, Value>,
    /// Who is reading the table. What was asked before the end may show what was there before.
    reading: BTreeSet<Process>,
}

impl Settled {
    /// The index may take so long.
    pub(super) fn new(allowed: Duration) -> Self {
        Self { catch_up: CatchUp::new(allowed, false), table: BTreeMap::new(), reading: BTreeSet::new() }
    }

    /// The next question, once the table has been read.
    pub(super) fn next(&mut self, context: &Context) -> Next {
        if self.table.is_empty() {
            return Next::Done;
        }
        match self.catch_up.turn(context) {
            Turn::Wait => Next::Wait(IDLE),
            Turn::Ask { is_last } => Next::Op(self.question(is_last)),
            Turn::Done => Next::Done,
        }
    }

    fn question(&self, is_last: bool) -> Invocation {
        let ask = |(item, value): (&Key, &Value)| {
            // What has no place in the index may be missing for ever.
            let via = match (is_indexed(item, value), is_last) {
                (true, true) => GSI,
                (true, false) => IF_SHOWN,
                (false, _) => IF_LEFT,
            };
            let ask = Invocation { key: Some(item.clone()), via: Some(via.into()), ..read(GSI) };
            if is_last { Invocation { consistency: None, ..ask } } else { ask }
        };
        together(self.table.iter().map(ask).collect())
    }

    /// Tells of an event of the end.
    pub(super) fn update(&mut self, event: &Event) {
        let Some(item) = &event.key else { return };
        match (self.catch_up.has_begun(), event.kind) {
            (false, EventType::Invoke) => {
                self.reading.insert(event.process);
            }
            (false, kind) => {
                if self.reading.remove(&event.process) && kind == EventType::Ok {
                    self.table.insert(item.clone(), event.value.to_value());
                }
            }
            (true, EventType::Invoke) => self.catch_up.begin(event.process),
            (true, kind) => {
                let shown = Some(&*event.value).filter(|value| kind == EventType::Ok && !value.is_null());
                let due = self.table.get(item).filter(|value| is_indexed(item, value));
                self.catch_up.end(event.process, shown == due);
            }
        }
    }
}

/// Whether an item with this value stands in the index.
fn is_indexed(item: &Key, value: &Value) -> bool {
    value.as_i64().is_some_and(|number| Place::of(item).at(number).is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn event(kind: EventType, item: &str, value: Value) -> Event {
        let process = Process::Client(u64::from(item.ends_with('2')));
        Event { key: Some(item.into()), ..Event::new(process, kind, "read", value) }
    }

    /// Answers a question with these values; null: not shown.
    fn answer(settled: &mut Settled, values: [Value; 2]) {
        for item in ["g0/00", "g0/02"] {
            settled.update(&event(EventType::Invoke, item, Value::Null));
        }
        for (item, value) in ["g0/00", "g0/02"].into_iter().zip(values) {
            let kind = if value.is_null() { EventType::Fail } else { EventType::Ok };
            settled.update(&event(kind, item, value));
        }
    }

    #[test]
    fn what_the_index_shows_in_the_end_is_held_against_the_table() {
        let at = |seconds| Context { time: Duration::from_secs(seconds), client: 0, nodes: 1 };
        let mut settled = Settled::new(Duration::from_secs(5));
        settled.update(&event(EventType::Ok, "g0/05", json!("asked before the end")));
        for (item, value) in [("g0/00", json!(7)), ("g0/02", Value::Null)] {
            settled.update(&event(EventType::Invoke, item, Value::Null));
            settled.update(&event(EventType::Ok, item, value));
        }
        let Next::Op(first) = settled.next(&at(10)) else { panic!("nothing is asked") };
        assert!(first.consistency.is_some() && first.with.len() == 1);
        answer(&mut settled, [json!(6), Value::Null]);
        assert!(matches!(settled.next(&at(11)), Next::Op(op) if op.consistency.is_some()));
        answer(&mut settled, [json!(6), Value::Null]);
        let Next::Op(judged) = settled.next(&at(15)) else { panic!("it is not judged") };
        assert_eq!((judged.consistency, judged.via.as_deref()), (None, Some(GSI)));
        assert_eq!(judged.with[0].via.as_deref(), Some(IF_LEFT));
        answer(&mut settled, [json!(7), Value::Null]);
        assert_eq!(settled.next(&at(16)), Next::Done);
    }
}
