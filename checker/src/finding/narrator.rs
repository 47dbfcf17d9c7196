//! The phrases from which the explanation of every finding is built, so that an operation reads the same in all of them.
//!
//! The *initial state* is what `--initial` gives; a finding may cite it like an operation. A *custom model* is a library user's
//! own.

use serde_json::Value;

use super::action::Action;
use super::op::Op;
use super::phrase::{Phrase, Quoting};
use crate::finding::wording::{self, clipped, shown};
use crate::history::{Key, Operation, Outcome, TRANSACTION};

const INITIAL: &str = "the initial state";

/// How many elements of a shortened list are quoted on each side of one that the finding is about.
const NEIGHBOURS: usize = 2;

/// A list of at most this length is quoted whole.
const SHORT_LIST: usize = 8;

/// The most steps of a transaction that are quoted.
const MOST_STEPS: usize = 16;

/// Describes the operations of one history.
pub(crate) struct Narrator<'a, 'h> {
    operations: &'a [Operation<'h>],
    /// Whether events have times. Otherwise they are cited by index.
    timed: bool,
}

impl<'a, 'h> Narrator<'a, 'h> {
    pub(crate) fn new(operations: &'a [Operation<'h>]) -> Self {
        Self { operations, timed: operations.iter().rev().any(|op| op.last_event_ns() > 0) }
    }

    /// Looks up a cited operation. None for the initial state, or if the history has no such operation.
    pub(crate) fn find(&self, op: Op) -> Option<&'a Operation<'h>> {
        let at = self.operations.binary_search_by_key(&op.index()?, |operation| operation.index).ok()?;
        Some(&self.operations[at])
    }

    /// The write of `key` that a watch carried over from an earlier window. Such writes begin the history.
    pub(crate) fn carried_write(&self, key: Option<&Key>) -> Option<Op> {
        let mut carried = self.operations.iter().take_while(|operation| operation.carried().is_some());
        carried.find(|write| write.key() == key).map(Op::from)
    }

    pub(crate) fn outcome(&self, op: Op) -> Option<Outcome> {
        self.find(op).map(Operation::outcome)
    }

    fn or_initial(&self, op: Op, phrase: impl FnOnce(&Operation<'h>) -> String) -> String {
        self.find(op).map_or_else(|| INITIAL.to_owned(), phrase)
    }

    /// Names who performed an operation: `process 3`, or `the initial state` if `op` is not in the history.
    pub(crate) fn who(&self, op: Op) -> String {
        self.or_initial(op, wording::who)
    }

    /// A clause made of who performed `op`, the `predicate`, and when: `process 3 read 5 (0.951 s to 0.958 s)` for `read 5`. If
    /// `op` is not in the history, the subject is `the initial state` and there are no times.
    pub(crate) fn did(&self, op: Op, predicate: &str) -> String {
        match self.find(op) {
            Some(operation) => format!("{} {predicate} {}", wording::who(operation), self.when(operation)),
            None => format!("{INITIAL} {predicate}"),
        }
    }

    /// A clause that describes any operation: `process 3 changed 6 to 7 (0.951 s to 0.958 s)`. `value` is used only if `op` is
    /// not in the history, and so is the initial state: `the initial state was 6`.
    pub(crate) fn wrote(&self, op: Op, value: &Value) -> String {
        self.find(op).map_or_else(|| format!("{INITIAL} was {}", shown(Some(value))), |_| self.clause(op))
    }

    /// A clause that says who did what, with which outcome, and when: `process 3 read 5 (0.951 s to 0.958 s)`. If `op` is not in
    /// the history, it is `the initial state was given`.
    pub(crate) fn clause(&self, op: Op) -> String {
        self.find(op).map_or_else(|| format!("{INITIAL} was given"), |found| self.did(op, &predicate(found)))
    }

    /// A noun phrase for an operation: `process 3's write of 5 (0.951 s to 0.958 s)`, or `the initial state`.
    pub(crate) fn noun(&self, op: Op) -> String {
        self.or_initial(op, |found| format!("{}'s {} {}", wording::who(found), noun(found), self.when(found)))
    }

    /// A noun phrase for an operation's API call: `PutItem by client 3 (0.951 s to 0.958 s)`. If no call is recorded, the
    /// operation's function is named instead. If `op` is not in the history, it is `the initial state`.
    pub(crate) fn call(&self, op: Op) -> String {
        self.or_initial(op, |found| {
            let api = found.api().map_or_else(|| format!("`{}`", found.f()), str::to_owned);
            format!("{api} by {} {}", wording::who(found), self.when(found))
        })
    }

    /// An operation's interval in parentheses: `(0.951 s to 0.958 s)`, or `(events 4 to 5)` if the history has no times.
    pub(crate) fn when(&self, operation: &Operation<'_>) -> String {
        wording::when(operation, self.timed)
    }

    /// Quotes a list, shortening a long one to the elements in `matter` and their neighbours: `[…, 3, 4, 5, 6, 7, …]`.
    /// If it contains none of them, its end is quoted.
    pub(crate) fn list(list: &[Value], matter: &[Value]) -> String {
        let mut positions: Vec<usize> = (0..list.len()).filter(|&at| matter.contains(&list[at])).collect();
        positions.truncate(SHORT_LIST);
        if positions.is_empty() {
            positions.push(list.len().saturating_sub(NEIGHBOURS));
        }
        let is_quoted = |at: usize| {
            list.len() <= SHORT_LIST || positions.iter().any(|position| position.abs_diff(at) <= NEIGHBOURS)
        };
        let mut parts: Vec<Option<String>> = Vec::new();
        for (at, element) in list.iter().enumerate() {
            if is_quoted(at) {
                parts.push(Some(wording::quoted(element)));
            } else if parts.last() != Some(&None) {
                parts.push(None);
            }
        }
        let parts: Vec<String> =
            parts.into_iter().map(|part| part.unwrap_or_else(|| "…".to_owned())).collect();
        format!("[{}]", parts.join(", "))
    }
}

/// Quotes values as explanations do, which shorten the long ones.
struct Shortened;

impl Quoting for Shortened {
    fn value(&self, value: &Value) -> String {
        shown(Some(value))
    }

    fn name(&self, name: &str) -> String {
        clipped(name)
    }

    /// Shortens each long step, and replaces those after the first `MOST_STEPS` with `…`.
    fn steps(&self, steps: &Value) -> String {
        let Some(steps) = steps.as_array() else { return shown(Some(steps)) };
        let mut quoted: Vec<String> = steps.iter().take(MOST_STEPS).map(wording::quoted).collect();
        quoted.extend((steps.len() > MOST_STEPS).then(|| "…".to_owned()));
        format!("[{}]", quoted.join(","))
    }
}

/// What an operation did, as a clause without its subject: `read 5`, or `tried to write 5, with an indeterminate outcome`.
fn predicate(operation: &Operation<'_>) -> String {
    let action = Action::of(operation);
    let result = operation.result().filter(|result| !result.is_null());
    match (&action, operation.outcome()) {
        (Action::Custom(call), _) => {
            let Phrase { past, object, .. } = Phrase::of(operation, &action, None, &Shortened);
            format!("{past} {object}{}", response(operation, Some(shown(call.result))))
        }
        (Action::Request(request), _) => {
            format!("sent {}{}", request.summary(), response(operation, error_or_item(operation)))
        }
        (Action::Read | Action::ReadReplica, Outcome::Ok) if result.is_none() => "found nothing".to_owned(),
        (Action::Read | Action::ReadReplica, Outcome::Ok) => format!("read {}", shown(result)),
        (Action::Dequeue, Outcome::Ok) if result.is_some() => format!("dequeued {}", shown(result)),
        (Action::Dequeue, _) if operation.is_served() => "found the queue empty".to_owned(),
        (Action::Dequeue, Outcome::Info) => "tried to dequeue, with an indeterminate outcome".to_owned(),
        (Action::ReadIndex, Outcome::Ok) => format!("read index {}", operation.via().unwrap_or_default()),
        (Action::Drain, Outcome::Ok) => format!("drained {}", shown(result)),
        _ => attempt(operation, &action),
    }
}

/// A clause that gives the request with its outcome, and the old value if that is known.
fn attempt(operation: &Operation<'_>, action: &Action<'_>) -> String {
    let Phrase { verb, past, object } = match action {
        // A transaction is cited by the name that the history gives it.
        Action::Transaction(_) if operation.f() != TRANSACTION => {
            Phrase::call(operation.f(), operation.argument(), None, &Shortened)
        }
        _ => Phrase::of(operation, action, None, &Shortened),
    };
    match (operation.outcome(), operation.observed()) {
        (Outcome::Ok, Some(Value::Null)) if action.written() == Some(&Value::Null) => {
            format!("{past} {object}, finding it absent")
        }
        (Outcome::Ok, old @ Some(_)) if old != action.required() => {
            format!("{past} {object}, replacing {}", shown(old))
        }
        (Outcome::Ok, _) => format!("{past} {object}"),
        (Outcome::Info, _) => format!("tried to {verb} {object}, with an indeterminate outcome"),
        (Outcome::Fail, found @ Some(_)) => format!("failed to {verb} {object}, finding {}", shown(found)),
        (Outcome::Fail, None) => format!("failed to {verb} {object}"),
    }
}

/// The end of a clause about a call: its outcome or, if it is `ok`, what it `got`.
fn response(operation: &Operation<'_>, got: Option<String>) -> String {
    match operation.outcome() {
        Outcome::Ok => got.map(|got| format!(" and got {got}")).unwrap_or_default(),
        Outcome::Info => ", with an indeterminate outcome".to_owned(),
        Outcome::Fail => ", which failed".to_owned(),
    }
}

/// The error or the first item in the response to a DynamoDB request. Only for a GetItem is a missing item worth saying.
fn error_or_item(operation: &Operation<'_>) -> Option<String> {
    let response = operation.result()?;
    let item = response.get("Item").or(response.get("Attributes")).or(response["Items"].get(0));
    let error = response["Error"].as_str().map(clipped);
    error.or_else(|| (item.is_some() || operation.f() == "GetItem").then(|| shown(item)))
}

fn noun(operation: &Operation<'_>) -> String {
    let f = operation.f();
    let of = |argument: &Value| match argument {
        Value::Null => f.to_owned(),
        _ => format!("{f} of {}", shown(Some(argument))),
    };
    match Action::of(operation) {
        Action::Read | Action::ReadReplica => "read".to_owned(),
        Action::Transaction(_) if f == TRANSACTION => "transaction".to_owned(),
        Action::Write(Value::Null) => "delete".to_owned(),
        Action::Cas { new: Value::Null, .. } => "conditional delete".to_owned(),
        Action::Cas { required: Value::Null, new } => format!("conditional write of {}", shown(Some(new))),
        Action::Cas { required, new } => {
            format!("change from {} to {}", shown(Some(required)), shown(Some(new)))
        }
        transfer @ Action::Transfer { .. } => {
            format!("transfer of {}", Phrase::of(operation, &transfer, None, &Shortened).object)
        }
        Action::Dequeue | Action::Drain | Action::Acquire(_) | Action::Release(_) => f.to_owned(),
        Action::Custom(call) => of(call.argument),
        _ => of(operation.argument()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::{History, HistoryBuilder};

    #[test]
    fn each_operation_has_its_own_verb() {
        let events = HistoryBuilder::new().write(0, 6).invoke(1, "cas", json!([6, 7])).ok(1, json!([6, 7]));
        let events = events.read(2, 7).invoke(3, "write", ()).events();
        let history = History::new(&events).unwrap();
        let text = Narrator::new(history.operations());
        let expected = [
            "process 0 wrote 6 (",
            "process 1 changed 6 to 7 (",
            "process 2 read 7 (",
            "process 3 tried to delete the item, with an indeterminate outcome (",
        ];
        for (operation, expected) in history.operations().iter().zip(expected) {
            let clause = text.clause(operation.into());
            assert!(clause.starts_with(expected), "{clause}");
        }
        assert_eq!(text.wrote(Op::Initial, &json!(4)), "the initial state was 4");
    }

    #[test]
    fn the_reason_of_a_failed_transaction_is_not_taken_for_its_steps() {
        let mut events = HistoryBuilder::new().invoke(0, "txn", json!([["w", "x", 1]])).fail(0).events();
        events[1].value = json!(["conflict", 3]).into();
        let history = History::new(&events).unwrap();
        assert_eq!(predicate(&history.operations()[0]), r#"failed to commit [["w","x",1]]"#);
    }

    #[test]
    fn a_quoted_list_holds_the_elements_that_matter() {
        let list: Vec<Value> = (1..=20).map(Value::from).collect();
        assert_eq!(Narrator::list(&list, &[json!(1), json!(10)]), "[1, 2, 3, …, 8, 9, 10, 11, 12, …]");
        assert_eq!(Narrator::list(&list, &[json!(99)]), "[…, 17, 18, 19, 20]");
        assert_eq!(Narrator::list(&list[..3], &[]), "[1, 2, 3]");
    }
}
