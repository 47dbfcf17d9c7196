//! Helpers that read the values of events, and the check that a completion's value agrees with its invocation's.
//!
//! An invocation carries the argument; a completion repeats it or carries the result. If the invocation has no value, that
//! of the `ok` counts, as in Jepsen, whose clients may choose it during the call. If both have one they must agree, or it
//! is unknown which was sent. `fail` and `info` may carry anything, such as a reason.

use serde_json::Value;

use super::fields::steps::ACTS;

/// Update functions, whose value describes the change.
const UPDATES: [&str; 8] = ["write", "cas", "add", "remove", "enqueue", "put", "append", "transfer"];

/// Whether the value of this function's `ok` is its argument rather than a result.
pub(crate) fn is_argument(f: &str) -> bool {
    f == TRANSACTION || UPDATES.contains(&f)
}

/// The functions whose invocation holds a whole request, and whose `ok` holds the response. A history is read before its
/// model is known, so these names belong to the format.
pub(crate) const REQUEST_FUNCTIONS: [&str; 15] = [
    "CreateTable",
    "PutItem",
    "UpdateItem",
    "DeleteItem",
    "GetItem",
    "Query",
    "Scan",
    "BatchWriteItem",
    "BatchGetItem",
    "TransactWriteItems",
    "TransactGetItems",
    "ExecuteStatement",
    "BatchExecuteStatement",
    "ExecuteTransaction",
    "GetRecords",
];

/// Whether the values of this function are a request and its response.
#[must_use]
pub fn is_request(f: &str) -> bool {
    REQUEST_FUNCTIONS.contains(&f)
}

/// The function of a transaction.
pub const TRANSACTION: &str = "txn";

/// The field of an `acquire`'s argument that makes its lock a leased one.
pub(crate) const LEASE_MS: &str = "lease_ms";

/// The lease, in milliseconds, that the argument of an `acquire` requests. None if it is missing or zero.
pub(crate) fn lease_ms(argument: &Value) -> Option<u64> {
    argument.get(LEASE_MS)?.as_u64().filter(|&lease| lease > 0)
}

/// The elements of a list. Empty for any other value.
pub(crate) fn elements(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A key, register or account as text: a string's content, or the JSON text of any other value.
pub(crate) fn key_name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// For each step of a transaction, the name of its object and whether the step writes it.
pub fn objects_of(steps: &Value) -> impl Iterator<Item = (String, bool)> {
    elements(steps).iter().filter_map(|step| {
        let is_written = !matches!(step.get(0)?.as_str()?, "r" | "read");
        Some((key_name(step.get(1)?), is_written))
    })
}

/// Whether a value is a list of steps such as `["r", "k", null]`. Other tools give transactions arbitrary function names,
/// or none.
#[must_use]
pub fn is_transaction(value: &Value) -> bool {
    let is_step = |step: &Value| {
        step.get(1).is_some() && step.get(0).and_then(Value::as_str).is_some_and(|f| ACTS.contains(&f))
    };
    value.as_array().is_some_and(|steps| !steps.is_empty() && steps.iter().all(is_step))
}

/// The value of an operation of a library user's model, whose functions have both an argument and a result:
/// `{"argument": …}`, with `"result"` added in an `ok`.
#[derive(Debug, Clone, Copy)]
pub struct CustomCall<'v> {
    /// Null if the function has none.
    pub argument: &'v Value,
    /// None unless the operation is `ok`.
    pub result: Option<&'v Value>,
}

impl<'v> CustomCall<'v> {
    /// Reads an event's value. None if it has another shape.
    #[must_use]
    pub fn of(value: &'v Value) -> Option<Self> {
        let fields = value.as_object()?;
        let call = Self { argument: fields.get("argument")?, result: fields.get("result") };
        (fields.len() == 1 + usize::from(call.result.is_some())).then_some(call)
    }

    /// The call as an event's value: `{"argument": …}`, with `"result"` if it has one.
    #[must_use]
    pub fn to_value(self) -> Value {
        let fields = [("argument", Some(self.argument)), ("result", self.result)];
        fields.into_iter().filter_map(|(name, value)| Some((name, value?.clone()))).collect()
    }
}

/// Whether `completed`, the value of an `ok` of the function `f`, contradicts the `invoked` value. Different values do, with
/// these exceptions: null on either side, also inside a read step; an `acquire` with a lease; a `CustomCall` that only gains its
/// result; an `append` acknowledged as `[offset, value]`; a `poll` from an offset; and two lists, unless `f` is an update or a
/// transaction.
#[must_use]
pub fn contradicts(f: &str, invoked: &Value, completed: &Value) -> bool {
    match (invoked, completed) {
        (Value::Null, _) | (_, Value::Null) => false,
        _ if invoked == completed => false,
        _ if f == "acquire" && invoked.get(LEASE_MS).is_some() => false,
        (Value::Array(invoked), Value::Array(completed)) if f == TRANSACTION => {
            let steps = invoked.iter().zip(completed);
            invoked.len() != completed.len()
                || steps.into_iter().any(|(one, other)| contradicts_step(one, other))
        }
        _ if CustomCall::of(invoked).zip(CustomCall::of(completed)).is_some_and(
            |(invoked, completed)| invoked.result.is_none() && invoked.argument == completed.argument,
        ) =>
        {
            false
        }
        // A log acknowledges an append with `[offset, value]`, and a poll from an offset returns records.
        (_, Value::Array(pair)) if f == "append" && pair.len() == 2 && pair[1] == *invoked => false,
        (Value::Number(_), _) if f == "poll" => false,
        _ if is_argument(f) => true,
        // A list in a result need not repeat the list in the request, so two lists never contradict each other.
        (Value::Array(_), Value::Array(_)) => false,
        _ => true,
    }
}

/// Whether a completed transaction step, `[f, key, value]`, differs from the invoked one. Null is a wildcard only in a read.
fn contradicts_step(invoked: &Value, completed: &Value) -> bool {
    let is_read = invoked.get(0).and_then(Value::as_str).is_some_and(|f| matches!(f, "r" | "read"));
    if is_read { !fills_in(invoked, completed) } else { invoked != completed }
}

/// Whether two values are equal, treating null in either as a wildcard.
fn fills_in(before: &Value, after: &Value) -> bool {
    match (before, after) {
        (Value::Null, _) | (_, Value::Null) => true,
        (Value::Array(before), Value::Array(after)) => {
            before.len() == after.len()
                && before.iter().zip(after).all(|(before, after)| fills_in(before, after))
        }
        (before, after) => before == after,
    }
}

/// A JSON value as the key of a hash table. Integers are stored inline, because following a reference into a long history
/// would miss the cache at each lookup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ValueKey<'h> {
    Integer(i64),
    Other(&'h Value),
}

impl<'h> From<&'h Value> for ValueKey<'h> {
    fn from(value: &'h Value) -> Self {
        value.as_i64().map_or(Self::Other(value), Self::Integer)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_argument_is_said_once_or_twice_the_same() {
        for (f, invoked, completed, wrong) in [
            ("write", json!(1), json!(1), false),
            ("write", json!(1), json!(2), true),
            ("write", json!(1), json!("1"), true),
            ("write", json!(1), json!(null), false),
            ("write", json!(null), json!(1), false),
            ("cas", json!([null, 1]), json!([3, 1]), true),
            ("cas", json!([3, 1]), json!([3, 1]), false),
            ("transfer", json!({"amount": 1}), json!({"amount": 2}), true),
            ("enqueue", json!([1]), json!([null]), true),
        ] {
            assert_eq!(contradicts(f, &invoked, &completed), wrong, "{f} {invoked} {completed}");
        }
    }

    #[test]
    fn a_transaction_is_known_by_its_steps() {
        for (value, expected) in [
            (json!([["r", "k", null], ["append", 1, 2]]), true),
            (json!([["read", "k"]]), true),
            (json!([]), false),
            (json!(["r", "k"]), false),
            (json!([["r", "k", null], 3]), false),
            (json!([["r"]]), false),
            (json!([["x", "k", 1]]), false),
            (json!(null), false),
        ] {
            assert_eq!(is_transaction(&value), expected, "{value}");
        }
    }

    #[test]
    fn an_answer_fills_in_what_was_asked() {
        for (f, invoked, completed, wrong) in [
            ("read", json!(null), json!([1, 2]), false),
            ("read", json!(["k", null]), json!(["k", 3]), false),
            ("read", json!(5), json!(3), true),
            ("read", json!(["k", null]), json!([1, 2, 3]), false),
            ("txn", json!([["r", "k", null], ["w", "l", 2]]), json!([["r", "k", 1], ["w", "l", 2]]), false),
            ("txn", json!([["r", "k", null]]), json!([["r", "k", [1, 2]]]), false),
            ("txn", json!([["r", "k", null]]), json!([["r", "l", 1]]), true),
            ("txn", json!([["w", "k", 1]]), json!([["w", "k", 2]]), true),
            ("txn", json!([["w", "k", null]]), json!([["w", "k", 2]]), true),
            ("txn", json!([["r", "k", null]]), json!([]), true),
        ] {
            assert_eq!(contradicts(f, &invoked, &completed), wrong, "{f} {invoked} {completed}");
        }
    }
}
