//! Follows the writes of a load, to tell whether a final read shows the last of them.
//!
//! This decides no verdict. It only selects the reads to repeat, so a read that it cannot judge counts as stale.

use std::collections::HashMap;

use growler_checker::history::{Event, EventType, Key, Process};
use serde_json::Value;

/// A key, and a register, list or account within it.
type Object = (Option<Key>, Option<Value>);

/// The last writes of every object.
#[derive(Debug, Default)]
pub(super) struct LastWrites {
    /// For each register, the writes that may be its last. For each list, the appends.
    candidates: HashMap<Object, Vec<Candidate>>,
    /// For each counter, set and account, what its acknowledged changes add up to.
    totals: HashMap<Object, Total>,
}

#[derive(Debug)]
struct Candidate {
    process: Process,
    value: Value,
    is_append: bool,
    /// The indexes of its invocation and its completion.
    began: u64,
    ended: Option<u64>,
    /// Whether it was acknowledged or read.
    is_applied: bool,
}

#[derive(Debug, Default)]
struct Total {
    sum: i128,
    /// The number of elements, if it is a set.
    size: i128,
    /// Whether a change is indeterminate, so that the total is unknown.
    is_unknown: bool,
}

/// The steps of an operation on registers or lists: each is an act, the part of the key and a value.
fn steps(event: &Event) -> Vec<(&str, Option<&Value>, &Value)> {
    let value = &*event.value;
    match event.f.as_str() {
        "read" => vec![("r", None, value)],
        "write" => vec![("w", None, value)],
        "cas" => vec![("w", None, &value[1])],
        "txn" => {
            let all = value.as_array().into_iter().flatten();
            all.filter_map(|step| Some((step[0].as_str()?, Some(&step[1]), &step[2]))).collect()
        }
        _ => Vec::new(),
    }
}

/// The last element of a list, which may be abbreviated.
fn last_element(list: &Value) -> &Value {
    let elements = list.get("last").unwrap_or(list).as_array();
    elements.and_then(|elements| elements.last()).unwrap_or(&Value::Null)
}

fn integer(value: &Value) -> i128 {
    value.as_i64().map_or(0, i128::from)
}

impl Candidate {
    fn is_shown_by(&self, result: &Value) -> bool {
        self.value == *if self.is_append { last_element(result) } else { result }
    }
}

/// Notes that a candidate has been applied, and forgets those that had ended before it began.
fn apply(candidates: &mut Vec<Candidate>, at: usize) {
    candidates[at].is_applied = true;
    let began = candidates[at].began;
    candidates.retain(|other| other.ended.is_none_or(|ended| ended > began));
}

impl LastWrites {
    pub(super) fn update(&mut self, event: &Event) {
        for (act, part, value) in steps(event) {
            let object = || (event.key.clone(), part.cloned());
            match (act, event.kind) {
                ("r", EventType::Ok) => self.note_read(&object(), value),
                ("w" | "append", EventType::Invoke) => {
                    self.begin_write(object(), event, act == "append", value);
                }
                ("w" | "append", _) => self.end_write(&object(), event),
                _ => {}
            }
        }
        if matches!(event.kind, EventType::Ok | EventType::Info) {
            self.add_changes(event);
        }
    }

    /// Whether a successful read shows the last write of each of its objects.
    pub(super) fn is_current(&self, read: &Event) -> bool {
        let shows_last = |(_, part, result): (&str, Option<&Value>, &Value)| {
            let object = (read.key.clone(), part.cloned());
            self.shows_candidate(&object, result) && self.shows_total(&object, result)
        };
        let balances = read.value.as_object().into_iter().flatten();
        let mut accounts =
            balances.map(|(account, balance)| ((read.key.clone(), Some(account.as_str().into())), balance));
        steps(read).into_iter().all(shows_last)
            && accounts.all(|(account, balance)| self.shows_total(&account, balance))
    }

    fn shows_candidate(&self, object: &Object, result: &Value) -> bool {
        let candidates = self.candidates.get(object).map_or(&[][..], Vec::as_slice);
        let may_be_unwritten = !candidates.iter().any(|candidate| candidate.is_applied);
        may_be_unwritten || candidates.iter().any(|candidate| candidate.is_shown_by(result))
    }

    fn shows_total(&self, object: &Object, result: &Value) -> bool {
        self.totals.get(object).is_none_or(|total| match result {
            _ if total.is_unknown => false,
            Value::Array(elements) => i128::try_from(elements.len()) == Ok(total.size),
            _ => integer(result) == total.sum,
        })
    }

    fn begin_write(&mut self, object: Object, event: &Event, is_append: bool, value: &Value) {
        let candidates = self.candidates.entry(object).or_default();
        // Only a transaction's last write of an object remains.
        candidates.retain(|other| other.began != event.index);
        candidates.push(Candidate {
            process: event.process,
            value: value.clone(),
            is_append,
            began: event.index,
            ended: None,
            is_applied: false,
        });
    }

    fn end_write(&mut self, object: &Object, event: &Event) {
        let Some(candidates) = self.candidates.get_mut(object) else { return };
        let is_open = |candidate: &Candidate| candidate.process == event.process && candidate.ended.is_none();
        let Some(at) = candidates.iter().position(is_open) else { return };

        candidates[at].ended = Some(event.index);
        match event.kind {
            EventType::Ok => apply(candidates, at),
            EventType::Fail => _ = candidates.remove(at),
            EventType::Info | EventType::Invoke => {}
        }
    }

    /// An indeterminate write counts as acknowledged once it has been read.
    fn note_read(&mut self, object: &Object, result: &Value) {
        let Some(candidates) = self.candidates.get_mut(object) else { return };
        let is_new = |candidate: &Candidate| !candidate.is_applied && candidate.is_shown_by(result);
        if let Some(at) = candidates.iter().position(is_new) {
            apply(candidates, at);
        }
    }

    fn add_changes(&mut self, event: &Event) {
        let mut add = |part: Option<&Value>, amount: i128, elements: i128| {
            let total = self.totals.entry((event.key.clone(), part.cloned())).or_default();
            total.sum += amount;
            total.size += elements;
            total.is_unknown |= event.kind == EventType::Info;
        };

        let value = &event.value;
        match event.f.as_str() {
            "add" => add(None, integer(value), 1),
            "remove" => add(None, 0, -1),
            "open" => add(Some(&value["account"]), integer(&value["balance"]), 0),
            "transfer" => {
                add(Some(&value["from"]), -integer(&value["amount"]), 0);
                add(Some(&value["to"]), integer(&value["amount"]), 0);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::HistoryBuilder;
    use serde_json::json;

    use super::*;

    /// Whether the last event of a history is a current read.
    fn is_current(history: HistoryBuilder) -> bool {
        let events = history.events();
        let mut writes = LastWrites::default();
        events.iter().for_each(|event| writes.update(event));
        writes.is_current(&events[events.len() - 1])
    }

    fn done(history: HistoryBuilder, f: &'static str, value: &Value) -> HistoryBuilder {
        history.invoke(0, f, value.clone()).ok(0, value.clone())
    }

    #[test]
    fn a_read_is_current_only_if_it_shows_the_last_write() {
        let transfer = json!({"from": "a", "to": "b", "amount": 2});
        let appends = json!([["append", 0, 1], ["append", 0, 2]]);
        // The writes, the function that reads, and a current and a stale result.
        let table = [
            (vec![("write", json!(1)), ("write", json!(2))], "read", json!(2), json!(1)),
            (vec![("write", json!(1)), ("write", json!(null))], "read", json!(null), json!(1)),
            (vec![("cas", json!([null, 1]))], "read", json!(1), json!(null)),
            (vec![("add", json!(3)), ("add", json!(4))], "read", json!(7), json!(3)),
            (vec![("add", json!(3)), ("add", json!(4))], "read", json!([3, 4]), json!([3])),
            (vec![("txn", json!([["w", 0, 1]]))], "txn", json!([["r", 0, 1]]), json!([["r", 0, null]])),
            (vec![("txn", appends.clone())], "txn", json!([["r", 0, [1, 2]]]), json!([["r", 0, [1]]])),
            (
                vec![("txn", appends)],
                "txn",
                json!([["r", 0, {"length": 2, "last": [2]}]]),
                json!([["r", 0, {"length": 1, "last": [1]}]]),
            ),
            (
                vec![("open", json!({"account": "a", "balance": 5})), ("transfer", transfer)],
                "read",
                json!({"a": 3, "b": 2}),
                json!({"a": 5, "b": 0}),
            ),
        ];
        for (writes, f, current, stale) in table {
            let history =
                || writes.iter().fold(HistoryBuilder::new(), |history, (f, value)| done(history, f, value));
            assert!(is_current(done(history(), f, &current)), "{current}");
            assert!(!is_current(done(history(), f, &stale)), "{stale}");
        }
    }

    #[test]
    fn either_of_two_concurrent_writes_may_be_the_last() {
        let history =
            || HistoryBuilder::new().write(0, 1).invoke(1, "write", json!(2)).write(0, 3).ok(1, json!(2));
        assert_eq!([1, 2, 3].map(|value| is_current(history().read(0, value))), [false, true, true]);
    }

    #[test]
    fn an_indeterminate_write_must_show_only_once_it_was_read() {
        let history = || HistoryBuilder::new().write(0, 1).invoke(1, "write", json!(2)).info(1);
        assert!(is_current(history().read(0, 1)) && is_current(history().read(0, 2)));
        assert!(!is_current(history().read(0, 2).read(0, 1)));

        let counter = HistoryBuilder::new().invoke(1, "add", json!(2)).info(1);
        assert!(!is_current(counter.read(0, 2)), "its sum is unknown");
    }
}
