//! Initial values of `rw-register`.
//!
//! A transaction that writes them would not do: most isolation levels need not order it first. The check already orders null
//! before every write, so each register's initial value is renamed to null.

use serde_json::Value;

use crate::history::{Event, EventType, Process};

/// Stands for a real null, which is then an ordinary value.
const NULL: &str = "<null>";

/// Renames the values in an event. `initial` is one value for all registers, or an object with one for each.
pub(super) fn rename(event: &mut Event, initial: &Value) {
    if event.process == Process::Nemesis {
        return;
    }
    let is_ok = event.kind == EventType::Ok;
    for step in event.value.as_array_mut().into_iter().flatten() {
        let Some([function, key, value]) = step.as_array_mut().map(Vec::as_mut_slice) else { continue };
        let Some(initial) = value_of(key, initial).filter(|initial| !initial.is_null()) else { continue };
        if value == initial {
            *value = Value::Null;
        } else if value.is_null() && (is_ok || !matches!(function.as_str(), Some("r" | "read"))) {
            *value = NULL.into();
        }
    }
}

/// The initial value of one register.
pub(super) fn value_of<'v>(key: &Value, initial: &'v Value) -> Option<&'v Value> {
    let Value::Object(by_key) = initial else { return Some(initial) };
    by_key.get(&key.as_str().map_or_else(|| key.to_string(), str::to_owned))
}

/// An explanation in terms of the original values.
pub(super) fn restore(sentence: &str) -> String {
    sentence.replace(" as nothing", " in its initial state").replace(&format!("{NULL:?}"), "null")
}
