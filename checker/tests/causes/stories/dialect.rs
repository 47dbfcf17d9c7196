//! How each data model words a write and a read. A store's state is the numbers of the writes that it applied, in order.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// Writes from this number on are the ones that a story is about. No others look like them.
pub(super) const PLANTED: u64 = 1_000;
pub(super) const INITIAL_BALANCE: i64 = 100_000;
const ACCOUNTS: u64 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Register,
    Regions,
    Registers,
    List,
    Text,
    Counter,
    Set,
    Bank,
    Log,
    Queue,
}

pub(super) type Request = (&'static str, Value);

fn amount(write: u64) -> i64 {
    i64::try_from(if write < PLANTED { 1 + write % 3 } else { write }).unwrap()
}

/// Whether a write takes something away, in the models that can: it is a put, or it removes an element.
fn is_destructive(write: u64) -> bool {
    write < PLANTED && write.is_multiple_of(5)
}

impl Dialect {
    pub(super) fn write(self, write: u64) -> Request {
        match self {
            Self::Register | Self::Regions => ("write", json!(write)),
            Self::Registers => ("txn", json!([["w", write % 2, write]])),
            Self::List => ("txn", json!([["append", 0, write]])),
            Self::Text => (if is_destructive(write) { "put" } else { "append" }, json!(format!("<{write}>"))),
            Self::Counter => ("add", json!(amount(write))),
            Self::Set if is_destructive(write) => ("remove", json!(write - 4)),
            Self::Set => ("add", json!(write)),
            Self::Bank => {
                let [from, to] = [write, write + 1].map(|account| (account % ACCOUNTS).to_string());
                ("transfer", json!({"from": from, "to": to, "amount": amount(write)}))
            }
            Self::Log => ("append", json!(write)),
            Self::Queue => ("enqueue", json!(write)),
        }
    }

    /// The response to a write that finds this state.
    pub(super) fn acknowledgement(self, write: u64, state: &[u64]) -> Value {
        match self {
            Self::Log => json!([state.len(), write]),
            _ => self.write(write).1,
        }
    }

    pub(super) fn read(self) -> Request {
        match self {
            Self::Register | Self::Regions | Self::Counter | Self::Set | Self::Bank => ("read", Value::Null),
            Self::Registers => ("txn", self.result(&[])),
            Self::List => ("txn", json!([["r", 0, null]])),
            Self::Text => ("get", Value::Null),
            Self::Log => ("poll", json!(0)),
            Self::Queue => ("drain", Value::Null),
        }
    }

    /// What a read of this state returns.
    pub(super) fn result(self, state: &[u64]) -> Value {
        let writes = || state.iter().copied();
        match self {
            Self::Register | Self::Regions => json!(state.last()),
            Self::Registers => {
                (0..2).map(|key| json!(["r", key, writes().rfind(|write| write % 2 == key)])).collect()
            }
            Self::List => json!([["r", 0, state]]),
            Self::Text => {
                let start = writes().rposition(is_destructive).unwrap_or(0);
                json!(writes().skip(start).map(|write| format!("<{write}>")).collect::<String>())
            }
            Self::Counter => json!(writes().map(amount).sum::<i64>()),
            Self::Set => json!(elements(state)),
            Self::Bank => json!(balances(state)),
            Self::Log => json!(writes().enumerate().collect::<Vec<_>>()),
            Self::Queue => json!(state),
        }
    }
}

fn elements(state: &[u64]) -> Vec<u64> {
    let mut elements = Vec::new();
    for &write in state {
        if is_destructive(write) {
            elements.retain(|&element| element != write - 4);
        } else {
            elements.push(write);
        }
    }
    elements
}

fn balances(state: &[u64]) -> BTreeMap<u64, i64> {
    let mut balances: BTreeMap<u64, i64> = (0..ACCOUNTS).map(|account| (account, INITIAL_BALANCE)).collect();
    for &write in state {
        *balances.entry(write % ACCOUNTS).or_default() -= amount(write);
        *balances.entry((write + 1) % ACCOUNTS).or_default() += amount(write);
    }
    balances
}
