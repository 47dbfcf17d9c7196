//! The model `bank`: accounts with a constant total. Each key is a bank.
//!
//! An *opening* is an `open` operation, which creates an account with its initial balance.

mod each_bank;
mod early_reads;
mod opening;
mod reports;

pub use each_bank::bank_checks;
use each_bank::{SAME_KEY, first_stray};
use opening::Opening;
use serde_json::{Map, Value};

use super::descriptor::{
    ANY, Access, Calls, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Shape,
    Staleness, replica_read,
};
use crate::history::{Event, EventType, History, OPEN_ACCOUNT, Operation, key_name};
use crate::invariants::bank::{Transfer, malformed};
use crate::invariants::transfers::serial::BANK_PROMISES;
use crate::linearizability::HistoryError;
use crate::linearizability::modelled::VocabularyError;
use crate::provenance::ObjectKind;

const TRANSFER: Shape = Shape {
    expected: "{from, to, amount} with an integer amount",
    fits: |transfer, _| Transfer::attempted(transfer).is_some(),
};
const OPENING: Shape = Shape {
    expected: "{account, balance} with an integer balance",
    fits: |open, _| Opening::of(open).is_some(),
};
const BALANCES: Shape = Shape { expected: "an object of balances", fits: |_, value| value.is_object() };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "bank",
    kind: ModelKind::Objects,
    about: "accounts with a constant total: `transfer` {from, to, amount}, `read` {account: balance}, and optionally \
            `open` {account, balance}",
    functions: &[
        Function { name: "transfer", access: Access::Write, argument: TRANSFER, result: ANY },
        Function { name: "read", access: Access::Read, argument: ANY, result: BALANCES },
        Function { name: OPEN_ACCOUNT, access: Access::Write, argument: OPENING, result: ANY },
        replica_read(ANY),
    ],
    is_inferred: |_| true,
    initial: Initial::Snapshot(initial_read),
    validate,
    promises: BANK_PROMISES,
    default_promise: "dynamodb-region",
    checks: |promise| bank_checks(promise, None),
    replicated: None,
    provenance: Some(ObjectKind::Bank),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["read"]),
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

fn validate(history: &History<'_>) -> Result<(), HistoryError> {
    if let Some(stray) = first_stray(history) {
        let (index, f, found) =
            (stray.index, stray.f().to_owned(), serde_json::json!(stray.key()).to_string());
        return Err(
            VocabularyError::Shape { index, f, model: DESCRIPTOR.name, expected: SAME_KEY, found }.into()
        );
    }

    let Some(operation) = history.operations().iter().find(|operation| is_malformed(operation)) else {
        return Ok(());
    };
    let (index, f, model) = (operation.index, operation.f().to_owned(), DESCRIPTOR.name);
    if f != "transfer" {
        return Err(VocabularyError::UnknownFunction { index, f, model }.into());
    }
    let found = operation.argument().to_string();
    Err(VocabularyError::Shape { index, f, model, expected: TRANSFER.expected, found }.into())
}

/// Whether an operation that did not fail is neither a read, an opening nor a well-formed transfer. `accounting` checks
/// the shape of openings.
fn is_malformed(operation: &Operation<'_>) -> bool {
    operation.f() != OPEN_ACCOUNT && malformed(std::slice::from_ref(operation)).is_some()
}

/// The call that establishes a bank's initial state: one `read` of the balances in `initial`, or no call if the bank opens its
/// accounts itself. `events` are that bank's. If `initial` has an object under the bank's key, that object is used. An error
/// describes what `--initial` should have been.
fn initial_read(initial: &Value, events: &[&Event]) -> Result<Calls, &'static str> {
    if events.iter().any(|event| event.f == OPEN_ACCOUNT) {
        return Ok(Vec::new());
    }
    let Some(key) = events.first().and_then(|event| event.key.as_ref()) else {
        return Ok(vec![("read", initial_balances(initial, events)?)]);
    };

    let own = initial.get(key.to_string()).filter(|own| own.is_object());
    let balances = initial_balances(own.unwrap_or(initial), events)?;
    // Unless the balances are given under this bank's key, the bank must use all their accounts: an account of another
    // bank would count as missing from this one.
    let is_named = |account: &String| events.iter().any(|event| names(event, account));
    if own.is_none() && !balances.as_object().is_some_and(|balances| balances.keys().all(is_named)) {
        return Err("the balances of each bank under its key, as in {\"b0\": {\"a\": 60, \"b\": 40}}");
    }
    Ok(vec![("read", balances)])
}

/// Whether a read shows this account, or a transfer has it on one side.
fn names(event: &Event, account: &str) -> bool {
    let sides = ["from", "to"].into_iter().filter_map(|side| event.value.get(side));
    event.value.get(account).is_some() || sides.map(key_name).any(|name| name == account)
}

/// An object with each account's initial balance. `initial` is either that object, or one integer for every account that
/// `events` name. An error describes what `initial` should have been, as when it lacks an account of a transfer.
fn initial_balances(initial: &Value, events: &[&Event]) -> Result<Value, &'static str> {
    let mut accounts = Map::new();
    for event in events {
        let names: Vec<String> = match (event.f.as_str(), event.kind) {
            ("read", EventType::Ok) if initial.is_number() => {
                event.value.as_object().into_iter().flat_map(Map::keys).cloned().collect()
            }
            ("transfer", EventType::Ok | EventType::Info) => {
                let sides = ["from", "to"].into_iter().filter_map(|side| event.value.get(side));
                sides.map(key_name).collect()
            }
            _ => continue,
        };
        accounts.extend(names.into_iter().map(|name| (name, initial.clone())));
    }
    match initial {
        Value::Object(given) if !accounts.keys().all(|name| given.contains_key(name)) => {
            Err("a balance for every account that a transfer names")
        }
        Value::Object(given) if given.values().all(Value::is_i64) => Ok(initial.clone()),
        _ if initial.is_i64() => Ok(accounts.into()),
        _ => Err("an integer for all accounts, or an object with one for each"),
    }
}
