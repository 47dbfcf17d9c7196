//! The functions and values of each model (`docs/contract.md#functions-and-values`).
//!
//! Steps of transactions are left to their checks, which parse all of them under every consistency model.

use serde::Deserialize;
use serde_json::Value;

use crate::dynamodb::global_table;
use crate::dynamodb::indexes::is_well_formed;
use crate::dynamodb::restore::{self, BACKUP, RESTORE, Request};
use crate::dynamodb::stream::{Change, StreamRecord};
use crate::finding::wording::clipped;
use crate::history::{INDEX_READ, Operation, Outcome, POLL, REPLICA_READ, TRANSACTION};
use crate::invariants::bank::Transfer;
use crate::linearizability::modelled::VocabularyError;
use crate::specification::Info;

/// Checks one operation. `first` is the history's first one.
pub(super) fn check(
    model: &Info,
    operation: &Operation<'_>,
    first: &Operation<'_>,
) -> Result<(), VocabularyError> {
    let (name, f, outcome) = (model.name, operation.f(), operation.outcome());
    if model.functions == [TRANSACTION] || (outcome == Outcome::Fail && !operation.condition_failed()) {
        return Ok(());
    }
    let is_register = matches!(name, "register" | "cas-register");
    if !(model.functions.contains(&f) || f == REPLICA_READ || (is_register && operation.is_on_index())) {
        return Err(VocabularyError::UnknownFunction {
            index: operation.index,
            f: f.to_owned(),
            model: name,
        });
    }
    let wrong = |index, expected, found: &Value| {
        let found = clipped(&found.to_string());
        Err(VocabularyError::Shape { index, f: f.to_owned(), model: name, expected, found })
    };
    if name == "bank" && operation.key() != first.key() {
        let key = serde_json::to_value(operation.key()).unwrap_or_default();
        return wrong(
            operation.index,
            "the same `key` as all other operations, since a history has one bank",
            &key,
        );
    }
    if let Some(expected) = wrong_argument(name, operation) {
        return wrong(operation.index, expected, operation.argument());
    }
    let Some(completion) = operation.completion.filter(|_| outcome == Outcome::Ok) else { return Ok(()) };
    if f == REPLICA_READ && operation.node().is_none() {
        return wrong(operation.index, "the `node` that was read", &Value::Null);
    }
    // A file without usable indexes has its operations numbered by position.
    let index = operation.index + completion.index.saturating_sub(operation.invocation.index);
    wrong_result(name, operation, &completion.value)
        .map_or(Ok(()), |expected| wrong(index, expected, &completion.value))
}

fn is_integer(value: &Value) -> bool {
    value.is_i64() || value.is_u64()
}

/// What the argument should be, if it is not.
fn wrong_argument(model: &str, operation: &Operation<'_>) -> Option<&'static str> {
    let value = operation.argument();
    let (fits, expected) = match (model, operation.f()) {
        ("stream", "write" | "cas") => (
            operation.key().is_some() && Change::of(value).is_some(),
            "a key, and an integer or [integer, null]",
        ),
        (global_table::NAME, _) => (global_table::is_well_formed(operation), "a key and a region"),
        (restore::NAME, "write" | TRANSACTION) => {
            (restore::changes(operation).is_some(), "a key, or steps [\"w\", key, value] with distinct keys")
        }
        (restore::NAME, BACKUP) => (value.is_u64(), "a number"),
        (restore::NAME, RESTORE) => {
            (Request::from_value(value).is_some(), "[{source, tolerance_ns, transactions}]")
        }
        (_, "cas") => (value.as_array().is_some_and(|pair| pair.len() == 2), "[old, new]"),
        ("counter", "add") => (is_integer(value), "an integer"),
        ("kv", "put" | "append") => (value.is_string(), "a string"),
        (_, "transfer") => {
            (Transfer::attempted(operation).is_some(), "{from, to, amount} with an integer amount")
        }
        _ => return None,
    };
    (!fits).then_some(expected)
}

/// What the result of a successful operation should be, if it is not.
fn wrong_result(model: &str, operation: &Operation<'_>, value: &Value) -> Option<&'static str> {
    let (fits, expected) = match (model, operation.f()) {
        ("bank", "read") => (value.is_object(), "an object of balances"),
        (_, INDEX_READ) => (is_well_formed(operation), "`via`, and pages of [key, value]"),
        (restore::NAME, RESTORE) => {
            (restore::is_contents(value), "[{items, index}] with rows of [key, value]")
        }
        _ if value.is_null() => return None,
        ("set" | "cart", "read" | REPLICA_READ) | ("queue" | "unordered-queue", "drain" | REPLICA_READ) => {
            (value.is_array(), "a list of elements")
        }
        ("counter", "read" | REPLICA_READ) => (is_integer(value), "an integer"),
        ("kv", "get" | REPLICA_READ) => (value.is_string(), "a string"),
        (_, POLL) => (Vec::<StreamRecord>::deserialize(value).is_ok(), "a list of stream records"),
        _ => return None,
    };
    (!fits).then_some(expected)
}
