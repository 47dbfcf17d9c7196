//! Follows the writes of a load, to tell whether a final read shows the last of them.
//!
//! This decides no verdict. It only selects the reads to repeat, so it must notice whatever the checks would.

use std::collections::HashMap;

use growler_checker::history::{Event, EventType, Key, Process};
use serde_json::Value;

/// A key, and a register, list or account within it.
type Object = (Option<Key>, Option<Value>);

/// Whether a read shows the last writes, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Freshness {
    Current,
    /// That depends on which indeterminate writes were applied.
    Doubtful,
    Stale,
}

/// The last writes of every object.
#[derive(Debug, Default)]
pub(super) struct LastWrites {
    /// For each register, the writes that may be its last. For each list, the appends.
    candidates: HashMap<Object, Vec<Candidate>>,
    /// For each counter, set, list and account, what its acknowledged changes add up to.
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
    /// The index of its acknowledgement, or of the first response that showed it.
    applied: Option<u64>,
}

#[derive(Debug, Default)]
struct Total {
    sum: i128,
    /// The number of elements, if it is a set or a list.
    size: i128,
    /// The indeterminate changes: amounts, or elements.
    doubtful: Vec<Value>,
}

/// The steps of an operation on registers or lists: each is an act, the part of the key and a value.
fn steps(event: &Event) -> Vec<(&str, Option<&Value>, &Value)> {
    let value = &*event.value;
    match event.f.as_str() {
        "read" => vec![("r", None, value)],
        "write" => vec![("w", None, value)],
        "cas" => vec![("r", None, &value[0]), ("w", None, &value[1])],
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

/// Notes that the event `index` shows a candidate to be applied, and forgets those that had ended or been read before it began.
fn apply(candidates: &mut Vec<Candidate>, at: usize, index: u64) {
    candidates[at].applied.get_or_insert(index);
    let began = candidates[at].began;
    candidates.retain(|other| [other.ended, other.applied].into_iter().flatten().all(|known| known > began));
}

impl Total {
    fn of_list(&self, list: &Value) -> Freshness {
        let elements = list.as_array().map_or(&[][..], Vec::as_slice);
        let length = list.get("length").map_or(elements.len() as i128, integer);
        let doubtful = self.doubtful.iter().filter(|element| elements.contains(element)).count();
        if length - (doubtful as i128) < self.size { Freshness::Stale } else { Freshness::Current }
    }

    fn of_sum(&self, result: &Value) -> Freshness {
        let missing = match result {
            Value::Array(elements) => self.size - elements.len() as i128,
            _ => self.sum - integer(result),
        };
        let slack =
            |sign: i128| self.doubtful.iter().map(|amount| (sign * integer(amount)).max(0)).sum::<i128>();
        match (self.doubtful.is_empty(), missing) {
            (true, 0) => Freshness::Current,
            (false, _) if result.is_array() || (-slack(1)..=slack(-1)).contains(&missing) => {
                Freshness::Doubtful
            }
            _ => Freshness::Stale,
        }
    }
}

impl LastWrites {
    pub(super) fn update(&mut self, event: &Event) {
        for (act, part, value) in steps(event) {
            let object = || (event.key.clone(), part.cloned());
            match (act, event.kind) {
                ("r", EventType::Ok) => self.note_read(&object(), value, event.index),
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
    pub(super) fn freshness(&self, read: &Event) -> Freshness {
        let of_step = |(_, part, result): (&str, Option<&Value>, &Value)| {
            let object = (read.key.clone(), part.cloned());
            match self.totals.get(&object) {
                _ if !self.shows_candidate(&object, result) => Freshness::Stale,
                Some(total) if part.is_some() => total.of_list(result),
                Some(total) => total.of_sum(result),
                None => Freshness::Current,
            }
        };
        let of_account = |(account, balance): (&String, &Value)| {
            Some(self.totals.get(&(read.key.clone(), Some(account.as_str().into())))?.of_sum(balance))
        };
        let accounts = read.value.as_object().into_iter().flatten().filter_map(of_account);
        steps(read).into_iter().map(of_step).chain(accounts).max().unwrap_or(Freshness::Current)
    }

    fn shows_candidate(&self, object: &Object, result: &Value) -> bool {
        let candidates = self.candidates.get(object).map_or(&[][..], Vec::as_slice);
        let may_be_unwritten = candidates.iter().all(|candidate| candidate.applied.is_none());
        may_be_unwritten || candidates.iter().any(|candidate| candidate.is_shown_by(result))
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
            applied: None,
        });
    }

    fn end_write(&mut self, object: &Object, event: &Event) {
        let Some(candidates) = self.candidates.get_mut(object) else { return };
        let is_open = |candidate: &Candidate| candidate.process == event.process && candidate.ended.is_none();
        let Some(at) = candidates.iter().position(is_open) else { return };

        candidates[at].ended = Some(event.index);
        match event.kind {
            EventType::Ok => {
                let began = candidates[at].began;
                apply(candidates, at, event.index);
                // It has also replaced what it read, even if that write was concurrent.
                let reads = steps(event)
                    .into_iter()
                    .filter(|(act, part, _)| *act == "r" && *part == object.1.as_ref());
                for (.., result) in reads {
                    candidates.retain(|other| other.began == began || !other.is_shown_by(result));
                }
            }
            EventType::Fail => _ = candidates.remove(at),
            EventType::Info | EventType::Invoke => {}
        }
    }

    /// An indeterminate write counts as acknowledged once it has been read.
    fn note_read(&mut self, object: &Object, result: &Value, index: u64) {
        let Some(candidates) = self.candidates.get_mut(object) else { return };
        let is_new = |candidate: &Candidate| candidate.applied.is_none() && candidate.is_shown_by(result);
        if let Some(at) = candidates.iter().position(is_new) {
            apply(candidates, at, index);
        }
    }

    fn add_changes(&mut self, event: &Event) {
        // `change` is what is remembered if the outcome is indeterminate.
        let mut add = |part: Option<&Value>, amount: i128, elements: i128, change: &Value| {
            let total = self.totals.entry((event.key.clone(), part.cloned())).or_default();
            if event.kind == EventType::Info {
                total.doubtful.push(change.clone());
            } else {
                total.sum += amount;
                total.size += elements;
            }
        };

        let value = &*event.value;
        match event.f.as_str() {
            "add" => add(None, integer(value), 1, value),
            "remove" => add(None, 0, -1, value),
            "open" => add(Some(&value["account"]), integer(&value["balance"]), 0, &value["balance"]),
            "transfer" => {
                let debit = Value::from(value["amount"].as_i64().map(i64::saturating_neg));
                add(Some(&value["from"]), integer(&debit), 0, &debit);
                add(Some(&value["to"]), integer(&value["amount"]), 0, &value["amount"]);
            }
            _ => {
                let appends = steps(event).into_iter().filter(|(act, ..)| *act == "append");
                appends.for_each(|(_, part, element)| add(part, 0, 1, element));
            }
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
        writes.freshness(&events[events.len() - 1]) == Freshness::Current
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
    fn a_list_is_stale_if_it_lacks_any_acknowledged_element() {
        let append = |element: u64| json!([["append", 0, element]]);
        let history = || {
            let first = done(HistoryBuilder::new(), "txn", &append(1));
            done(first.invoke(1, "txn", append(2)).info(1), "txn", &append(3))
        };
        let lists = [json!([1, 3]), json!([1, 2, 3]), json!([3]), json!([2, 3])];
        let are_current = lists.map(|list| is_current(done(history(), "txn", &json!([["r", 0, list]]))));
        assert_eq!(are_current, [true, true, false, false]);
    }

    #[test]
    fn a_write_replaces_the_concurrent_one_that_its_client_had_read() {
        let history = || HistoryBuilder::new().invoke(1, "write", json!(1));
        for history in [history().read(0, 1).write(0, 2), history().cas(0, 1, 2)] {
            assert!(!is_current(history.ok(1, json!(1)).read(0, 1)));
        }
    }

    #[test]
    fn a_sum_is_stale_only_beyond_what_indeterminate_changes_explain() {
        let mut writes = LastWrites::default();
        let history = done(HistoryBuilder::new(), "add", &json!(5)).invoke(1, "add", json!(2)).info(1);
        history.events().iter().for_each(|event| writes.update(event));

        let of = |sum: i64| writes.freshness(&HistoryBuilder::new().read(0, sum).events()[1]);
        assert_eq!(
            [4, 5, 7, 8].map(of),
            [Freshness::Stale, Freshness::Doubtful, Freshness::Doubtful, Freshness::Stale]
        );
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
