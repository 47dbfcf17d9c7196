//! Infers the data model of a history (such as `register` or `set`) from its *functions*, the `f` of its operations.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{MODELS, is_auxiliary};
use crate::finding::wording::clipped;
use crate::history::payload::LEASE_MS;
use crate::history::{Event, EventType, Process};

/// Why the model cannot be inferred from a history.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InferError {
    /// There is no operation.
    #[error("the history has no client operations, so its model cannot be inferred; name it with --model")]
    Empty,
    /// The functions fit a register, but a read returned a list and no list was written.
    #[error(
        "its functions are those of a register, but a `read` returned {read}, and no list was written; if \
         the object is a set, call its writes `add`; if not, name its model with --model"
    )]
    ListRead {
        /// The first such list.
        read: String,
    },
    /// The functions fit several models.
    #[error("the functions {functions} fit several models: {fitting}; name one with --model")]
    Ambiguous {
        /// The functions in the history.
        functions: String,
        /// The models that have all of them.
        fitting: String,
    },
    /// The functions fit no model.
    #[error(
        "no model has all of the functions {functions}; use the function names in `growler list models \
         --details`"
    )]
    Strange {
        /// The functions in the history.
        functions: String,
    },
}

/// Infers the name of a history's model from its functions. Where several models have those functions, the arguments, results
/// or transaction steps decide.
///
/// # Errors
///
/// An [`InferError`] if there are no client operations, if they fit no model or more than one, or if a supposed register
/// returns a list that was never written.
pub fn infer_model(events: &[Event]) -> Result<&'static str, InferError> {
    // `collect` would sort a million names first.
    let mut functions = BTreeSet::new();
    functions.extend(calls(events).map(|event| event.f.as_str()));
    if functions.is_empty() {
        return Err(InferError::Empty);
    }

    match fitting_models(events, &functions).as_slice() {
        &["register" | "cas-register"] if let Some(list) = unwritten_list(events) => {
            Err(InferError::ListRead { read: clipped(&list.to_string()) })
        }
        &[name] => Ok(name),
        &[] => Err(InferError::Strange { functions: quoted(functions.iter().copied()) }),
        fitting => Err(InferError::Ambiguous {
            functions: quoted(functions.iter().copied()),
            fitting: quoted(fitting.iter().copied()),
        }),
    }
}

/// The clients' invocation events, except those that inspect a replica or an index.
fn calls(events: &[Event]) -> impl Iterator<Item = &Event> {
    events.iter().filter(|event| {
        event.kind == EventType::Invoke
            && event.process != Process::Nemesis
            && !is_auxiliary(event.f.as_str())
    })
}

fn fitting_models(events: &[Event], functions: &BTreeSet<&str>) -> Vec<&'static str> {
    if calls(events).all(|event| event.f == "txn" || event.value.is_transaction()) {
        return transactional(calls(events));
    }
    if functions.iter().eq(&["read"]) {
        return vec![model_of_reads(events)];
    }

    let fitting: Vec<_> = MODELS
        .iter()
        .filter(|model| (model.is_inferred)(functions))
        .filter(|model| functions.iter().all(|f| model.function(f).is_some()))
        .map(|model| model.name)
        .collect();

    // Where models share their functions, the values decide.
    match fitting[..] {
        ["counter", "set", ..] => counter_or_set(events).map_or(fitting, |name| vec![name]),
        ["mutex"] if calls(events).any(|event| event.value.get(LEASE_MS).is_some()) => vec!["leased-mutex"],
        ["kv"] if functions.iter().eq(&["append"]) && has_log_values(events) => vec!["log"],
        _ => fitting,
    }
}

/// The model of a history with only reads, by its first non-null result: `bank` for an object, `set` for a list, and
/// otherwise `register`.
fn model_of_reads(events: &[Event]) -> &'static str {
    let reads =
        events.iter().filter(|event| event.kind == EventType::Ok && event.process != Process::Nemesis);
    match reads.map(|event| &*event.value).find(|value| !value.is_null()) {
        Some(Value::Object(_)) => "bank",
        Some(Value::Array(_)) => "set",
        Some(_) | None => "register",
    }
}

/// Chooses `counter` if a read returned a number, or `set` if it returned a list. Without such a read, chooses `counter`
/// if a number was added twice to one key, and otherwise returns `None`.
fn counter_or_set(events: &[Event]) -> Option<&'static str> {
    for read in events.iter().filter(|event| event.kind == EventType::Ok && event.f == "read") {
        match &*read.value {
            Value::Number(_) => return Some("counter"),
            Value::Array(_) => return Some("set"),
            _ => {}
        }
    }

    let mut added = BTreeSet::new();
    let mut numbers = calls(events).filter(|event| event.value.is_number());
    numbers.any(|event| !added.insert((&event.key, event.value.to_string()))).then_some("counter")
}

/// Whether an argument or result is a number or a list. This tells a `log` that was never polled from `kv`, whose
/// `append` takes strings and returns no offsets.
fn has_log_values(events: &[Event]) -> bool {
    events
        .iter()
        .filter(|event| matches!(event.kind, EventType::Invoke | EventType::Ok))
        .any(|event| event.value.is_number() || event.value.is_array())
}

/// The first list that a read returned, if no operation wrote a list.
fn unwritten_list(events: &[Event]) -> Option<&Value> {
    let of_clients = || events.iter().filter(|event| event.process != Process::Nemesis);
    let is_written = |event: &Event| match event.f.as_str() {
        "write" => event.value.is_array(),
        "cas" => event.value.get(1).is_some_and(Value::is_array),
        _ => false,
    };
    let read = |event: &&Event| event.kind == EventType::Ok && event.f == "read" && event.value.is_array();
    let list = of_clients().find(read)?;
    (!of_clients().any(is_written)).then_some(&list.value)
}

fn quoted<'n>(names: impl Iterator<Item = &'n str>) -> String {
    names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

/// The names of the models that fit these transactions: `list-append` if they append, and `rw-register` if they write or
/// do not append. Two names mean that the history is ambiguous.
fn transactional<'e>(calls: impl Iterator<Item = &'e Event>) -> Vec<&'static str> {
    let mut steps = BTreeSet::new();
    for event in calls {
        match event.value.steps() {
            Some(packed) => steps.extend(packed.map(|step| step.act)),
            None => {
                let all = event.value.as_array().into_iter().flatten();
                steps.extend(all.filter_map(|step| step.get(0).and_then(Value::as_str)));
            }
        }
    }
    match (steps.contains("append"), steps.contains("w") || steps.contains("write")) {
        (true, false) => vec!["list-append"],
        (false, _) => vec!["rw-register"],
        (true, true) => vec!["list-append", "rw-register"],
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::HistoryBuilder;

    #[test]
    fn who_reads_a_list_that_nobody_wrote_reads_no_register() {
        let list = HistoryBuilder::new().write(0, 1).read(1, json!([1])).events();
        assert_eq!(infer_model(&list), Err(InferError::ListRead { read: "[1]".to_owned() }));
        let written = HistoryBuilder::new().write(0, json!([1])).read(1, json!([1])).events();
        assert_eq!(infer_model(&written), Ok("register"));
    }

    #[test]
    fn the_functions_tell_the_model() {
        let register = HistoryBuilder::new().write(0, 1).read(1, 1).events();
        assert_eq!(infer_model(&register), Ok("register"));
        let cas = HistoryBuilder::new().write(0, 1).cas(0, 1, 2).events();
        assert_eq!(infer_model(&cas), Ok("cas-register"));
        let bank = HistoryBuilder::new().invoke(0, "transfer", json!({})).read(1, json!({"a": 1})).events();
        assert_eq!(infer_model(&bank), Ok("bank"));
        let txn = HistoryBuilder::new().invoke(0, "txn", json!([["r", 1, null], ["append", 1, 2]])).events();
        assert_eq!(infer_model(&txn), Ok("list-append"));
        let called = HistoryBuilder::new().invoke(0, "read", json!([["r", 1, null]])).events();
        assert_eq!(infer_model(&called), Ok("rw-register"), "whatever its transactions are called");
        assert_eq!(infer_model(&HistoryBuilder::new().read(0, 4).events()), Ok("register"));
        assert_eq!(infer_model(&HistoryBuilder::new().read(0, json!({"a": 4})).events()), Ok("bank"));
    }

    #[test]
    fn what_is_read_tells_a_counter_from_a_set() {
        let adds = || HistoryBuilder::new().invoke(0, "add", 1).ok(0, 1);
        assert_eq!(infer_model(&adds().read(1, 1).events()), Ok("counter"));
        assert_eq!(infer_model(&adds().read(1, json!([1])).events()), Ok("set"));
        assert_eq!(infer_model(&adds().invoke(0, "add", 1).ok(0, 1).events()), Ok("counter"));
    }

    #[test]
    fn what_cannot_be_inferred_is_asked_for() {
        assert_eq!(infer_model(&[]), Err(InferError::Empty));
        let adds = HistoryBuilder::new().invoke(0, "add", 1).invoke(1, "read", ()).events();
        let message = infer_model(&adds).unwrap_err().to_string();
        assert!(
            message.contains("fit several models: `counter`, `set`") && message.contains("--model"),
            "{message}"
        );
        let odd = HistoryBuilder::new().invoke(0, "dance", 1).events();
        assert!(infer_model(&odd).unwrap_err().to_string().contains("no model"));
    }
}
