//! The model `bank`: accounts with a constant total.

use serde_json::{Map, Value};

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, READS_AND_WRITES, Shape, Staleness,
    one, replica_read,
};
use crate::history::{Event, EventType, History, Process, key_name};
use crate::invariants::bank::{Balances, Bank, Transfer, malformed};
use crate::invariants::transfers::serial::{BANK_PROMISES, check_of_transfers};
use crate::linearizability::HistoryError;
use crate::linearizability::modelled::VocabularyError;
use crate::provenance::ObjectKind;
use crate::verdict::Check;

const TRANSFER: Shape = Shape {
    expected: "{from, to, amount} with an integer amount",
    fits: |transfer, _| Transfer::attempted(transfer).is_some(),
};
const BALANCES: Shape = Shape { expected: "an object of balances", fits: |_, value| value.is_object() };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "bank",
    kind: ModelKind::Objects,
    about: "accounts with a constant total: `transfer` {from, to, amount}, `read` {account: balance}",
    functions: &[
        Function { name: "transfer", access: Access::Write, argument: TRANSFER, result: ANY },
        Function { name: "read", access: Access::Read, argument: ANY, result: BALANCES },
        replica_read(ANY),
    ],
    single_key: Some("the same `key` as all other operations, since a history has one bank"),
    is_inferred: |_| true,
    initial: Initial::Snapshot(initial_balances),
    validate,
    promises: BANK_PROMISES,
    default_promise: "dynamodb-region",
    checks,
    replicated: None,
    provenance: Some(ObjectKind::Bank),
    staleness: Staleness::Checked,
    final_state: FinalState::Reads(&["read"]),
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: READS_AND_WRITES,
};

fn checks(promise: &str) -> Vec<Box<dyn Check>> {
    let mut checks = one(Bank::from_history());
    checks.extend(check_of_transfers(promise, Balances::new()));
    checks
}

fn validate(history: &History<'_>) -> Result<(), HistoryError> {
    let Some(operation) = malformed(history.operations()) else { return Ok(()) };
    let (index, f, model) = (operation.index, operation.f().to_owned(), DESCRIPTOR.name);
    if f != "transfer" {
        return Err(VocabularyError::UnknownFunction { index, f, model }.into());
    }
    let found = operation.argument().to_string();
    Err(VocabularyError::Shape { index, f, model, expected: TRANSFER.expected, found }.into())
}

/// The balance of each account, from one integer for all accounts or an object with one for each.
fn initial_balances(initial: &Value, events: &[Event]) -> Result<Value, &'static str> {
    let mut accounts = Map::new();
    for event in events.iter().filter(|event| event.process != Process::Nemesis) {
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
