//! Initial balances of a bank. They become a snapshot read that precedes the history.

use serde_json::{Map, Value};

use crate::history::{Event, EventType, Process};

/// The balance of each account, from one integer for all accounts or an object with one for each. An error says what is expected.
pub(super) fn balances(initial: &Value, events: &[Event]) -> Result<Value, &'static str> {
    let mut accounts = Map::new();
    for event in events.iter().filter(|event| event.process != Process::Nemesis) {
        let names: Vec<String> = match (event.f.as_str(), event.kind) {
            ("read", EventType::Ok) if initial.is_number() => {
                event.value.as_object().into_iter().flat_map(Map::keys).cloned().collect()
            }
            ("transfer", EventType::Ok) => {
                let sides = ["from", "to"].into_iter().filter_map(|side| event.value.get(side));
                sides.map(|name| name.as_str().map_or_else(|| name.to_string(), str::to_owned)).collect()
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
