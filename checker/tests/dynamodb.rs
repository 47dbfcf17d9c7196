//! The checks of streams and indexes against oracles that try every order, and the names of causes.

mod allowing;
mod causes;

use growler_checker::dynamodb::indexes::Indexes;
use growler_checker::dynamodb::indexes::backfill::ADDED_INDEX;
use growler_checker::dynamodb::item::index_key;
use growler_checker::evaluation::features_of;
use growler_checker::finding::NoteKind;
use growler_checker::history::{Consistency, Event, EventType, History, Process};
use growler_checker::verdict::features::FeatureStatus::{Missing, Supported, Undecided};
use growler_checker::verdict::{Budget, Validity};
use growler_checker::{Options, checks_for, evaluate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::oracle_scale::sample;
use crate::support::CheckEvents;

const HISTORIES: u64 = 10_000;

/// An operation on one item. Invocations are at even times and completions at odd ones.
#[derive(Debug, Clone)]
struct Op {
    f: &'static str,
    value: Value,
    outcome: EventType,
    start: u64,
    end: u64,
}

fn random_op(rng: &mut ChaCha8Rng, f: &'static str, value: Value) -> Op {
    let start = 2 * rng.random_range(0..12);
    let outcome =
        [EventType::Fail, EventType::Info].get(rng.random_range(0..8)).copied().unwrap_or(EventType::Ok);
    Op { f, value, outcome, start, end: start + 1 + 2 * rng.random_range(0..5) }
}

fn events(key: &str, ops: &[Op]) -> Vec<Event> {
    let mut events = Vec::new();
    for (op, process) in ops.iter().zip(0..) {
        let argument = if matches!(op.f, "write" | "cas") { op.value.clone() } else { Value::Null };
        for (time, kind, value) in
            [(op.start, EventType::Invoke, argument), (op.end, op.outcome, op.value.clone())]
        {
            let event = Event::new(Process::Client(process), kind, op.f, value);
            events.push(Event { time, key: Some(key.into()), via: Some("lsi".into()), ..event });
        }
    }
    events.sort_by_key(|event| event.time);
    events
}

/// Each operation that was applied, and the item's value after it.
type Execution = Vec<(usize, Value)>;

/// Every sequential execution of all successful operations and any indeterminate ones that respects real time.
fn executions(ops: &[Op], done: &Execution) -> Vec<Execution> {
    let left = || (0..ops.len()).filter(|at| done.iter().all(|(other, _)| other != at));
    let due = || left().filter(|at| ops[*at].outcome == EventType::Ok);
    let mut all = Vec::from_iter(due().next().is_none().then(|| done.clone()));
    let state = done.last().map_or(&Value::Null, |(_, state)| state);
    for at in left().filter(|at| {
        ops[*at].outcome != EventType::Fail && due().all(|other| ops[other].end > ops[*at].start)
    }) {
        let after = match (ops[at].f, &ops[at].value) {
            ("write", value) => value.clone(),
            ("read", value) if value == state => value.clone(),
            ("cas", value) if value[0] == *state => Value::Null,
            _ => continue,
        };
        all.extend(executions(ops, &[done.clone(), vec![(at, after)]].concat()));
    }
    all
}

/// The old and new image of each change.
fn changes(execution: &Execution) -> Vec<[Value; 2]> {
    execution
        .iter()
        .scan(Value::Null, |old, (_, new)| Some([std::mem::replace(old, new.clone()), new.clone()]))
        .collect()
}

#[test]
fn a_stream_is_valid_exactly_if_it_is_an_execution_of_the_writes() {
    let (check, mut counts) = (checks_for("stream", "dynamodb-region").unwrap().remove(0), [0; 2]);
    for seed in 0..sample(HISTORIES) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let mut ops: Vec<_> = (1..=3).map(|value| random_op(rng, "write", json!(value))).collect();
        let deleted = rng.random_range(1..=3);
        ops.push(random_op(rng, "cas", json!([deleted, null])));
        // The records come from an execution that may have had other times and outcomes.
        let mut actual = ops.clone();
        if let Some(op) = actual.get_mut(rng.random_range(0..8)) {
            *op = random_op(rng, op.f, op.value.clone());
        }
        let possible = executions(&actual, &Vec::new());
        let mut delivered =
            possible.get(rng.random_range(0..possible.len().max(1))).map(changes).unwrap_or_default();
        match (rng.random_range(0..8), rng.random_range(0..4)) {
            (_, at) if at >= delivered.len() => {}
            (0, at) => drop(delivered.remove(at)),
            (1, at) => delivered.push(delivered[at].clone()),
            (2, at) => delivered.swap(0, at),
            (3, at) => {
                delivered[at][rng.random_range(0..2)] =
                    json!(Some(rng.random_range(0..5)).filter(|v| *v > 0));
            }
            _ => {}
        }
        let is_valid = executions(&ops, &Vec::new()).iter().any(|execution| changes(execution) == delivered);
        let record = |(at, [old, new]): (usize, &[Value; 2])| {
            let event =
                if new.is_null() { "REMOVE" } else { ["MODIFY", "INSERT"][usize::from(old.is_null())] };
            json!({"sequence": (at + 9).to_string(), "event": event, "key": "s0", "old": old, "new": new})
        };
        let value = delivered.iter().enumerate().map(record).collect();
        ops.push(Op { f: "poll", value, outcome: EventType::Ok, start: 100, end: 101 });
        let result = check.report(&events("s0", &ops), &Budget::default());
        assert_eq!(
            result.valid,
            if is_valid { Validity::Valid } else { Validity::Invalid },
            "seed {seed}: {ops:#?}"
        );
        counts[usize::from(is_valid)] += 1;
    }
    assert!(counts.iter().all(|count| *count > sample(HISTORIES) / 4), "{counts:?}");
}

#[test]
fn a_global_index_that_lags_at_the_deadline_is_a_violation_only_with_a_bound() {
    let check = |argument: Value, is_eventual: bool, shown: i64| {
        let op = |f, value, start| Op { f, value, outcome: EventType::Ok, start, end: start + 1 };
        let read = op("index-read", json!([[["g0/00", shown]]]), 4);
        let mut events = events("g0/00", &[op("write", json!(1), 0), op("write", json!(2), 2), read]);
        events[4].value = argument.into();
        for event in &mut events[4..] {
            (event.via, event.consistency) =
                (Some("gsi".into()), is_eventual.then_some(Consistency::Eventual));
        }
        Indexes::new(false).report(&events, &Budget::default())
    };
    assert_eq!(check(json!([]), false, 1).valid, Validity::Invalid);
    let late = check(json!(["deadline"]), true, 1);
    assert!(late.valid == Validity::Unknown && late.unknown[0].contains("entries (1): g0/00"), "{late:?}");
    assert_eq!(check(json!(["deadline"]), true, 2).valid, Validity::Valid);
    // What was never written is not late.
    assert_eq!(check(json!(["deadline"]), true, 3).valid, Validity::Invalid);
    // The run ended before the deadline.
    assert_eq!(check(json!([]), true, 1).notes.len(), 1);
}

#[test]
fn an_added_index_is_missing_only_if_the_server_kept_rejecting_it() {
    for (statuses, expected, note) in [
        ("requested CREATING ACTIVE", Some(Supported), None),
        ("rejected requested CREATING fail", Some(Supported), Some("(CREATING)")),
        ("rejected fail rejected rejected", Some(Missing), Some("(rejected: no)")),
        // The first request may have added it.
        ("info rejected rejected rejected", Some(Undecided), Some("(rejected: no)")),
        ("requested requested requested", Some(Undecided), Some("(requested)")),
        ("fail info", Some(Undecided), Some("(its requests failed")),
        // The run was too short.
        ("requested", None, Some("(requested)")),
        ("rejected rejected", None, Some("(rejected: no)")),
    ] {
        let op = |(status, at): (&str, u64)| {
            let (outcome, value) = match status {
                "fail" => (EventType::Fail, Value::Null),
                "info" => (EventType::Info, Value::Null),
                "rejected" => (EventType::Ok, json!({"rejected": "no"})),
                _ => (EventType::Ok, json!(status)),
            };
            Op { f: "index-status", value, outcome, start: 2 * at, end: 2 * at + 1 }
        };
        let mut ops = Vec::from_iter(statuses.split(' ').zip(1..).map(op));
        ops.push(Op { f: "index-read", value: json!([[]]), outcome: EventType::Ok, start: 0, end: 1 });
        let events = events("added", &ops);
        let options = Options { model: Some("register".to_owned()), ..Options::default() };
        let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
        let report = &evaluation.reports["indexes"];

        assert_eq!(features_of(&evaluation).get(ADDED_INDEX).copied(), expected, "{statuses}");
        let untested = report.notes.iter().filter(|note| note.kind == NoteKind::NotTested);
        let notes = Vec::from_iter(untested.map(|note| note.text.as_str()));
        assert_eq!(notes.len(), usize::from(note.is_some()), "{statuses}: {notes:?}");
        assert!(note.is_none_or(|part| notes[0].contains(part)), "{statuses}: {notes:?}");
    }
}

/// Whether the index may show `entry`: the item after some prefix of an execution that has every write acknowledged
/// before the read, and none that began after it.
fn may_show(key: &str, ops: &[Op], execution: &Execution, read: &Op, entry: Option<i64>) -> bool {
    let writes: Vec<&Op> = execution.iter().map(|(at, _)| &ops[*at]).filter(|op| op.f == "write").collect();
    (0..=writes.len()).map(|length| writes.split_at(length)).any(|(shown, hidden)| {
        let value = shown.last().and_then(|write| write.value.as_i64());
        shown.iter().all(|write| write.start < read.end)
            && hidden.iter().all(|write| write.outcome != EventType::Ok || write.end > read.start)
            && value.filter(|value| index_key(key, *value).is_some()) == entry
    })
}

#[test]
fn a_local_index_is_valid_exactly_if_it_reflects_the_acknowledged_writes() {
    let (mut counts, mut missed) = ([0; 2], 0);
    for seed in 0..sample(HISTORIES) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (key, has_table_read) = (["g0/00", "g0/01"][rng.random_range(0..2)], rng.random());
        let values = [json!(1), json!(2), json!(4), if rng.random() { json!(5) } else { Value::Null }];
        let mut ops: Vec<_> = values.iter().map(|value| random_op(rng, "write", value.clone())).collect();
        let read = values[rng.random_range(0..4)].clone();
        ops.extend(bool::then(has_table_read, || random_op(rng, "read", read)));
        let possible = executions(&ops, &Vec::new());
        let entry = values.get(rng.random_range(0..5)).and_then(Value::as_i64);
        let page = Vec::from_iter(entry.map(|value| json!([key, value])));
        let read = Op { outcome: EventType::Ok, ..random_op(rng, "index-read", json!([page])) };
        let is_valid = possible.iter().any(|execution| may_show(key, &ops, execution, &read, entry));
        ops.push(read);
        match Indexes::new(true).report(&events(key, &ops), &Budget::default()).valid {
            // The table itself is not linearizable, which another check reports.
            _ if possible.is_empty() => continue,
            // Orders that follow only from a chain of inferences through a read of the table are not used.
            Validity::Valid if has_table_read && !is_valid => missed += 1,
            valid => assert_eq!(
                valid,
                if is_valid { Validity::Valid } else { Validity::Invalid },
                "seed {seed}: {ops:#?}"
            ),
        }
        counts[usize::from(is_valid)] += 1;
    }
    eprintln!("{counts:?}, missed {missed}");
    assert!(
        counts.iter().all(|count| *count > sample(HISTORIES) / 5) && missed * 100 < counts[0],
        "{counts:?}, {missed}"
    );
}
