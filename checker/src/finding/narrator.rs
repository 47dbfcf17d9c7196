//! The phrases from which the explanation of every finding is built, so that an operation reads the same in all of them.
//!
//! The *initial state* is what `--initial` gives; a finding may cite it like an operation. A *custom model* is a library user's
//! own.

use serde_json::Value;

use super::op::Op;
use crate::api::Recorded;
use crate::finding::wording::{self, clipped, shown};
use crate::history::payload::{CustomCall, is_request};
use crate::history::{OPEN_ACCOUNT, Operation, Outcome};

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
        Self { operations, timed: operations.iter().rev().any(|op| op.end_ns().unwrap_or(op.start_ns()) > 0) }
    }

    /// Looks up a cited operation. None for the initial state, or if the history has no such operation.
    pub(crate) fn find(&self, op: Op) -> Option<&'a Operation<'h>> {
        let at = self.operations.binary_search_by_key(&op.index()?, |operation| operation.index).ok()?;
        Some(&self.operations[at])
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

/// The words for an operation's request: the verb, its past tense, and its object, such as `("write", "wrote", "5")`.
fn action(operation: &Operation<'_>) -> (&'static str, &'static str, String) {
    let argument = operation.argument();
    let value = || shown(Some(argument));
    match (operation.f(), argument) {
        ("write" | "put", Value::Null) => ("delete", "deleted", "the item".to_owned()),
        ("write" | "put", _) => ("write", "wrote", value()),
        ("cas", Value::Array(pair)) if pair.len() == 2 => match (&pair[0], &pair[1]) {
            (Value::Null, Value::Null) => ("delete", "deleted", "the item if it was absent".to_owned()),
            (Value::Null, new) => ("write", "wrote", format!("{} if the item was absent", shown(Some(new)))),
            (old, Value::Null) => ("delete", "deleted", format!("the item if it was {}", shown(Some(old)))),
            (old, new) => ("change", "changed", format!("{} to {}", shown(Some(old)), shown(Some(new)))),
        },
        ("add", _) => ("add", "added", value()),
        ("remove", _) => ("remove", "removed", value()),
        ("append", _) => ("append", "appended", value()),
        ("enqueue", _) => ("enqueue", "enqueued", value()),
        ("acquire", _) => ("acquire", "acquired", "the lock".to_owned()),
        ("release", _) => ("release", "released", "the lock".to_owned()),
        ("transfer", _) => ("transfer", "transferred", transfer(argument)),
        (OPEN_ACCOUNT, _) if let Some(opening) = opening(argument) => ("open", "opened", opening),
        ("txn", _) => ("commit", "committed", quoted_steps(operation)),
        (f, Value::Null) => ("call", "called", format!("`{f}`")),
        (f, _) => ("call", "called", format!("`{f}` with {}", value())),
    }
}

/// Quotes a transaction's steps as a list, from its result or else its argument. Shortens each long step, and replaces those
/// after the first `MOST_STEPS` with `…`.
fn quoted_steps(operation: &Operation<'_>) -> String {
    let steps = operation.result().filter(|steps| steps.is_array()).unwrap_or(operation.argument());
    let Some(steps) = steps.as_array() else { return shown(Some(steps)) };
    let mut quoted: Vec<String> = steps.iter().take(MOST_STEPS).map(wording::quoted).collect();
    quoted.extend((steps.len() > MOST_STEPS).then(|| "…".to_owned()));
    format!("[{}]", quoted.join(","))
}

fn transfer(argument: &Value) -> String {
    let name = |value: Option<&Value>| value.and_then(Value::as_str).map_or_else(|| shown(value), clipped);
    let [amount, from, to] = ["amount", "from", "to"].map(|field| name(argument.get(field)));
    format!("{amount} from account {from} to account {to}")
}

fn opening(argument: &Value) -> Option<String> {
    let account = argument.get("account")?;
    let name = account.as_str().map_or_else(|| shown(Some(account)), clipped);
    Some(format!("account {name} with {}", argument.get("balance")?.as_i64()?))
}

fn is_read(operation: &Operation<'_>) -> bool {
    matches!(operation.f(), "read" | "get" | "final-read" | "replica-read")
}

/// What an operation did, as a clause without its subject: `read 5`, or `tried to write 5, with an indeterminate outcome`.
fn predicate(operation: &Operation<'_>) -> String {
    if let Some(call) = CustomCall::of_operation(operation) {
        return custom_predicate(operation, call);
    }
    if let Some(predicate) = request_predicate(operation) {
        return predicate;
    }
    let (outcome, result) = (operation.outcome(), operation.result());
    let is_empty = result.is_none_or(Value::is_null);
    match (operation.f(), outcome) {
        (_, Outcome::Ok) if is_read(operation) && is_empty => return "found nothing".to_owned(),
        (_, Outcome::Ok) if is_read(operation) => return format!("read {}", shown(result)),
        ("dequeue", Outcome::Ok) if !is_empty => return format!("dequeued {}", shown(result)),
        ("dequeue", _)
            if outcome == Outcome::Ok || (outcome == Outcome::Fail && operation.condition_failed()) =>
        {
            return "found the queue empty".to_owned();
        }
        ("dequeue", Outcome::Info) => return "tried to dequeue, with an indeterminate outcome".to_owned(),
        ("index-read", Outcome::Ok) => return format!("read index {}", operation.via().unwrap_or_default()),
        ("drain", Outcome::Ok) => return format!("drained {}", shown(result)),
        _ => {}
    }
    let (verb, past, object) = action(operation);
    let observed = operation.observed().map(|old| shown(Some(old)));
    let is_as_required = operation.f() == "cas" && operation.observed() == operation.argument().get(0);
    match (outcome, observed) {
        (Outcome::Ok, Some(_)) if verb == "delete" && operation.observed() == Some(&Value::Null) => {
            format!("{past} {object}, finding it absent")
        }
        (Outcome::Ok, Some(old)) if !is_as_required => format!("{past} {object}, replacing {old}"),
        (Outcome::Ok, _) => format!("{past} {object}"),
        (Outcome::Info, _) => format!("tried to {verb} {object}, with an indeterminate outcome"),
        (Outcome::Fail, Some(found)) => format!("failed to {verb} {object}, finding {found}"),
        (Outcome::Fail, None) => format!("failed to {verb} {object}"),
    }
}

/// Describes an operation that records a DynamoDB request, as a clause without its subject: `sent`, a summary of the request, and
/// its outcome, error or first returned item. `None` for any other operation.
fn request_predicate(operation: &Operation<'_>) -> Option<String> {
    let recorded = is_request(operation.f()).then(|| operation.invocation.value.parse::<Recorded>())?;
    let response = operation.result().unwrap_or(&Value::Null);
    let item = response.get("Item").or(response.get("Attributes")).or(response["Items"].get(0));
    let outcome = match (operation.outcome(), response["Error"].as_str(), item) {
        (Outcome::Info, ..) => ", with an indeterminate outcome".to_owned(),
        (Outcome::Fail, ..) => ", which failed".to_owned(),
        (_, Some(error), _) => format!(" and got {}", clipped(error)),
        (_, None, None) if operation.f() != "GetItem" => String::new(),
        (_, None, item) => format!(" and got {}", shown(item)),
    };
    Some(format!("sent {}{outcome}", recorded.ok()?.request.summary()))
}

/// Describes a call of a custom model, as a clause without its subject: `called`, the quoted name of the function, its argument
/// if any, and its result or outcome.
fn custom_predicate(operation: &Operation<'_>, call: CustomCall<'_>) -> String {
    let with =
        if call.argument.is_null() { String::new() } else { format!(" with {}", shown(Some(call.argument))) };
    let outcome = match (operation.outcome(), call.result) {
        (Outcome::Ok, None | Some(Value::Null)) => " and got nothing".to_owned(),
        (Outcome::Ok, result) => format!(" and got {}", shown(result)),
        (Outcome::Info, _) => ", with an indeterminate outcome".to_owned(),
        (Outcome::Fail, _) => ", which failed".to_owned(),
    };
    format!("called `{}`{with}{outcome}", operation.f())
}

fn noun(operation: &Operation<'_>) -> String {
    let argument = operation.argument();
    match (operation.f(), argument) {
        _ if is_read(operation) => "read".to_owned(),
        ("txn", _) => "transaction".to_owned(),
        ("write" | "put", Value::Null) => "delete".to_owned(),
        ("cas", Value::Array(pair)) if pair.len() == 2 => match (&pair[0], &pair[1]) {
            (_, Value::Null) => "conditional delete".to_owned(),
            (Value::Null, new) => format!("conditional write of {}", shown(Some(new))),
            (old, new) => format!("change from {} to {}", shown(Some(old)), shown(Some(new))),
        },
        ("transfer", _) => format!("transfer of {}", transfer(argument)),
        (f @ ("dequeue" | "drain" | "acquire" | "release"), _) | (f, Value::Null) => f.to_owned(),
        (f, _) => format!("{f} of {}", shown(Some(argument))),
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
    fn a_quoted_list_holds_the_elements_that_matter() {
        let list: Vec<Value> = (1..=20).map(Value::from).collect();
        assert_eq!(Narrator::list(&list, &[json!(1), json!(10)]), "[1, 2, 3, …, 8, 9, 10, 11, 12, …]");
        assert_eq!(Narrator::list(&list, &[json!(99)]), "[…, 17, 18, 19, 20]");
        assert_eq!(Narrator::list(&list[..3], &[]), "[1, 2, 3]");
    }
}
