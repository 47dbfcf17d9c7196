//! Rewrites a history into the operations that Knossos' registers support.
//!
//! Knossos checks `write`, `read` and `cas`. It ignores `observed`, and treats a read of `nil` as unknown. This translation
//! makes those observations visible to it:
//!
//! | recorded | written |
//! |---|---|
//! | `write` v, `ok`, replaced e | `cas` [e v], `ok` |
//! | `cas` [a b], `fail`, found e | `read`, `ok`, e |
//! | an absent item (null) | the string `absent`, which an initial `write` stores in each key |
//! | an eventually consistent read | left out |
//!
//! The result is linearizable exactly if the recorded history is, with three exceptions that Knossos cannot express: a
//! failed condition that found the value it required, an `ok` `cas` that replaced another value than it required, and a
//! failed condition whose observed value is unknown. Knossos does not see these. Events are renumbered, and each keeps its
//! original `:index` as `:recorded`.

use std::collections::BTreeSet;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::{Event, EventType, Key, Operation, Outcome, Process, pair};
use serde_json::{Value, json};

use super::ExportError;

pub(super) struct Translated {
    pub(super) events: Vec<Event>,
    /// Each event's original index. `None` for the initial writes.
    pub(super) recorded: Vec<Option<u64>>,
    /// The number of operations that Knossos cannot check.
    pub(super) left_out: u64,
}

/// How an event is translated.
enum Rewrite {
    Keep,
    Remove,
    Replace { kind: EventType, f: &'static str, value: Value },
}

pub(super) fn translated(events: &[Event]) -> Result<Translated, ExportError> {
    let operations = pair(events)?;
    let absent = unused_word(events);
    let mut changes: Vec<Rewrite> = events.iter().map(|_| Rewrite::Keep).collect();
    let mut left_out = 0;
    for operation in &operations {
        if operation.is_eventual() || operation.is_on_index() || operation.f() == "replica-read" {
            left_out += 1;
            for at in [operation.call].into_iter().chain(operation.ret) {
                changes[at] = Rewrite::Remove;
            }
            continue;
        }
        let (f, argument, result) = rewritten(operation, &absent)?;
        let kind = if result.is_some() { EventType::Ok } else { kind_of(operation) };
        if let Some(ret) = operation.ret {
            let value = result.unwrap_or_else(|| argument.clone());
            changes[ret] = Rewrite::Replace { kind, f, value };
        }
        changes[operation.call] = Rewrite::Replace { kind: EventType::Invoke, f, value: argument };
    }
    let mut written = first_writes(events, &absent);
    let mut recorded = vec![None; written.len()];
    for (event, change) in events.iter().zip(changes) {
        let mut event = event.clone();
        match change {
            Rewrite::Remove => continue,
            Rewrite::Keep => {}
            Rewrite::Replace { kind, f, value } => {
                (event.kind, event.f, event.value) = (kind, f.into(), value.into());
            }
        }
        event.observed = None;
        recorded.push(Some(event.index));
        written.push(event);
    }
    for (index, event) in written.iter_mut().enumerate() {
        event.index = index as u64;
    }
    Ok(Translated { events: written, recorded, left_out })
}

/// Translates an operation for Knossos, and returns its function, its argument, and its result if it becomes a successful read.
/// `absent` replaces null. Fails for functions other than `read`, `write` and `cas`.
fn rewritten(
    operation: &Operation<'_>,
    absent: &Value,
) -> Result<(&'static str, Value, Option<Value>), ExportError> {
    let present = |value: &Value| if value.is_null() { absent.clone() } else { value.clone() };
    let argument = operation.argument();
    let observed = operation.observed();
    Ok(match (operation.f(), operation.outcome(), observed) {
        ("read", Outcome::Ok, _) => {
            ("read", Value::Null, Some(operation.result().map_or(Value::Null, present)))
        }
        ("read", ..) => ("read", Value::Null, None),
        ("write", Outcome::Ok, Some(replaced)) => {
            ("cas", json!([present(replaced), present(argument)]), None)
        }
        ("write", ..) => ("write", present(argument), None),
        ("cas", Outcome::Fail, Some(met)) => ("read", Value::Null, Some(present(met))),
        ("cas", ..) => {
            let sides = argument.as_array().into_iter().flatten().map(present);
            ("cas", sides.collect(), None)
        }
        (other, ..) => return Err(ExportError::NotForKnossos(other.to_owned())),
    })
}

fn kind_of(operation: &Operation<'_>) -> EventType {
    operation.completion.map_or(EventType::Info, |completion| completion.kind)
}

/// The invocation and `ok` of one write of `absent` to each key that clients use, all by a new process.
fn first_writes(events: &[Event], absent: &Value) -> Vec<Event> {
    let clients = || events.iter().filter(|event| event.process != Process::Nemesis);
    let keys: BTreeSet<Option<&Key>> = clients()
        .filter(|event| event.kind == EventType::Invoke)
        .map(|event| event.key.as_ref())
        .collect_tree();
    let last =
        clients().filter_map(|event| if let Process::Client(n) = event.process { Some(n) } else { None });
    let process = Process::Client(last.max().map_or(0, |n| n.saturating_add(1)));
    let mut writes = Vec::new();
    for key in keys {
        for kind in [EventType::Invoke, EventType::Ok] {
            let mut event = Event::new(process, kind, "write", absent.clone());
            event.key = key.cloned();
            writes.push(event);
        }
    }
    writes
}

/// The string `absent`, with `-` appended until it is not a value of this history.
fn unused_word(events: &[Event]) -> Value {
    let mut word = "absent".to_owned();
    let is_used = |word: &str| {
        let says = |value: &Value| match value {
            Value::String(text) => text == word,
            Value::Array(items) => items.iter().any(|item| item.as_str() == Some(word)),
            _ => false,
        };
        events.iter().any(|event| says(&event.value) || event.observed.as_deref().is_some_and(says))
    };
    while is_used(&word) {
        word.push('-');
    }
    Value::String(word)
}
