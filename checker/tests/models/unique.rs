//! Small histories with unique values, as the algorithms that avoid the general search need them. Responses are plausible
//! guesses, so that about half of the histories are valid.

use std::collections::HashSet;

use growler_checker::history::{Event, EventType, HistoryBuilder, pair};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value, json};

/// The dequeues that returned an element, if no element is enqueued twice.
pub(crate) fn dequeues_of_unique_elements(events: &[Event]) -> Vec<u64> {
    let operations = pair(events).unwrap();
    let ended = |completion: Option<&Event>, kind| completion.is_some_and(|event| event.kind == kind);
    let mut seen = HashSet::new();
    let mut enqueues =
        operations.iter().filter(|op| op.f() == "enqueue" && !ended(op.completion, EventType::Fail));
    let are_unique = enqueues.all(|op| seen.insert(op.argument()));
    let dequeues = operations.iter().filter(|op| op.f() == "dequeue" && ended(op.completion, EventType::Ok));
    dequeues.filter(|op| are_unique && op.result() != Some(&Value::Null)).map(|op| op.index).collect()
}

fn request(random: &mut ChaCha8Rng, model: &str, nth: u64) -> (&'static str, Value) {
    match (model, random.random_bool(0.55)) {
        ("queue", true) => ("enqueue", json!(nth)),
        ("queue", false) => ("dequeue", Value::Null),
        ("set", true) => ("add", json!(nth)),
        ("counter", true) => ("add", json!(random.random_range(1..4))),
        ("set" | "counter", false) => ("read", Value::Null),
        _ => {
            let steps = (0..random.random_range(1..4)).map(|step| {
                let register = if random.random() { "x" } else { "y" };
                if random.random() {
                    json!(["w", register, 4 * nth + step])
                } else {
                    json!(["r", register, null])
                }
            });
            ("txn", steps.collect())
        }
    }
}

/// A response, given the arguments of the changes invoked so far.
fn response(
    random: &mut ChaCha8Rng,
    model: &str,
    (f, argument): (&str, Value),
    changes: &mut Vec<Value>,
) -> Value {
    let seen: Vec<Value> = changes.iter().filter(|_| random.random_bool(0.8)).cloned().collect();
    match (f, model) {
        ("dequeue", _) => {
            let first = seen.first().cloned().unwrap_or_default();
            changes.retain(|element| *element != first || random.random_bool(0.05));
            first
        }
        ("read", "set") => json!(seen),
        ("read", _) => json!(seen.iter().filter_map(Value::as_i64).sum::<i64>()),
        ("txn", _) => {
            let mut writes: Vec<&Value> =
                seen.iter().filter(|txn| **txn != argument).flat_map(|txn| txn.as_array().unwrap()).collect();
            let steps = argument.as_array().unwrap().iter().map(|step| {
                writes.push(step);
                let last = writes.iter().rfind(|write| write[0] == "w" && write[1] == step[1]);
                json!([step[0], step[1], last.map(|write| &write[2])])
            });
            steps.collect()
        }
        _ => argument,
    }
}

pub(crate) fn history(random: &mut ChaCha8Rng, model: &str) -> Vec<Event> {
    let (mut history, mut open, mut changes) = (HistoryBuilder::new(), Vec::new(), Vec::new());
    let (total, mut called) = (random.random_range(3..10), 0);
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random_bool(0.4)) {
            let (f, argument) = request(random, model, called);
            changes.extend((!argument.is_null()).then(|| argument.clone()));
            history = history.invoke(called, f, argument.clone());
            open.push((called, (f, argument)));
            called += 1;
            continue;
        }
        let (process, request) = open.remove(random.random_range(0..open.len()));
        history = match random.random_range(0..30) {
            0 => history.fail(process),
            1..6 => history.info(process),
            6..10 if model == "counter" && request.0 == "add" => {
                let sum = response(random, model, ("read", Value::Null), &mut changes).as_i64().unwrap();
                let before = sum - request.1.as_i64().unwrap();
                history.ok(process, request.1).edit(|event| event.observed = Some(json!(before).into()))
            }
            _ => history.ok(process, response(random, model, request, &mut changes)),
        };
    }
    history.events()
}

/// A set in which most elements are added once, and removed by any number of operations. Most responses are right.
pub(crate) fn removed(random: &mut ChaCha8Rng, _model: &str) -> Vec<Event> {
    let (mut history, mut open, mut inside) = (HistoryBuilder::new(), Vec::new(), HashSet::new());
    let (total, mut called, mut added) = (random.random_range(4..11), 0, 0_u64);
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random_bool(0.35)) {
            let (f, element) = match random.random_range(0..10) {
                0..3 => ("add", Some(added)),
                3 => ("add", Some(random.random_range(0..=added))),
                4..6 => ("remove", Some(random.random_range(0..added.max(1)))),
                _ => ("read", None),
            };
            added += u64::from(f == "add" && element == Some(added));
            history = history.invoke(called, f, json!(element));
            open.push((called, f, element, None));
            called += 1;
            continue;
        }
        let at = random.random_range(0..open.len());
        let (process, f, element, response) = &mut open[at];
        if let Some(response) = response.take() {
            history = if random.random_bool(0.15) {
                history.info(*process)
            } else {
                history.ok(*process, response)
            };
            open.remove(at);
            continue;
        }
        *response = Some(match *element {
            Some(element) => {
                _ = if *f == "add" { inside.insert(element) } else { inside.remove(&element) };
                json!(element)
            }
            None => (0..added)
                .filter(|element| inside.contains(element) != random.random_bool(0.15))
                .collect::<Value>(),
        });
    }
    history.events()
}

/// A string whose pieces are all different. A get returns a state that the writes invoked so far can leave in some order.
pub(crate) fn pieces(random: &mut ChaCha8Rng, _model: &str) -> Vec<Event> {
    let (mut history, mut open, mut writes) = (HistoryBuilder::new(), Vec::new(), Vec::new());
    let (total, mut called) = (random.random_range(3..10), 0);
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random_bool(0.45)) {
            let f = ["put", "append", "append", "get", "get"][random.random_range(0..5)];
            let piece = (f != "get").then(|| format!("<{called}>"));
            writes.extend(piece.clone().map(|piece| (f, piece)));
            history = history.invoke(called, f, json!(piece));
            open.push((called, piece));
            called += 1;
            continue;
        }
        let (process, piece) = open.remove(random.random_range(0..open.len()));
        if writes.len() > 1 && random.random_bool(0.2) {
            let at = random.random_range(1..writes.len());
            writes.swap(at - 1, at);
        }
        let applied = writes.iter().filter(|_| random.random_bool(0.85));
        let text = applied
            .fold(String::new(), |text, (f, piece)| if *f == "put" { piece.clone() } else { text + piece });
        history = match random.random_range(0..20) {
            0 => history.fail(process),
            1..4 => history.info(process),
            _ => history.ok(process, piece.unwrap_or(text)),
        };
    }
    history.events()
}

/// A FIFO queue with up to two drains, which may overlap each other and the other operations. Now and then an element
/// is enqueued again.
pub(crate) fn drained(random: &mut ChaCha8Rng, _model: &str) -> Vec<Event> {
    let (mut history, mut open, mut inside) = (HistoryBuilder::new(), Vec::new(), Vec::new());
    let (total, mut called, mut drains) = (random.random_range(3..8), 0, 0);
    while called < total || !open.is_empty() {
        if called < total && (open.is_empty() || random.random_bool(0.45)) {
            let element = if random.random_bool(0.1) { 0 } else { called };
            let (f, argument) = match random.random_range(0..4) + called {
                0..4 => ("enqueue", json!(element)),
                4 if drains < 2 => ("drain", Value::Null),
                5 => ("dequeue", Value::Null),
                _ if drains < 2 => ("drain", Value::Null),
                _ => ("enqueue", json!(element)),
            };
            drains += u32::from(f == "drain");
            inside.extend((f == "enqueue").then(|| argument.clone()));
            history = history.invoke(called, f, argument.clone());
            open.push((called, f, argument));
            called += 1;
            continue;
        }
        let (process, f, argument) = open.remove(random.random_range(0..open.len()));
        history = match (random.random_range(0..20), f) {
            (0, _) => history.fail(process),
            (1..3, _) => history.info(process),
            (_, "drain") => {
                let mut taken: Vec<Value> = inside.extract_if(.., |_| random.random_bool(0.8)).collect();
                if taken.len() > 1 && random.random_bool(0.3) {
                    let at = random.random_range(1..taken.len());
                    taken.swap(at - 1, at);
                }
                history.ok(process, taken)
            }
            _ => history.ok(process, response(random, "queue", (f, argument), &mut inside)),
        };
    }
    history.events()
}
