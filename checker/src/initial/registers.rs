//! Initial values of `rw-register`.
//!
//! Prepending a transaction that writes the initial values would not work: most isolation levels need not order it
//! first. But the check already orders null before every write, so each register's initial value is swapped with null
//! throughout the history. The same swap restores the values in the findings.

use serde_json::Value;

use crate::anomaly::Dependency;
use crate::finding::{Facts, Finding};
use crate::history::{Event, EventType, Process};
use crate::model::descriptor::initial_value;

/// Replaces `value` with null if it is the initial value of the register `key`, and with that initial value if it is null.
/// `initial` is one value for all registers, or an object with one for each.
fn swap(key: &Value, value: &mut Value, initial: &Value) {
    match initial_value(key, initial) {
        Some(initial) if value == initial => *value = Value::Null,
        Some(initial) if value.is_null() => value.clone_from(initial),
        _ => {}
    }
}

pub(super) fn swap_event(event: &mut Event, initial: &Value) {
    if event.process == Process::Nemesis {
        return;
    }
    let is_ok = event.kind == EventType::Ok;
    for step in event.value.as_array_mut().into_iter().flatten() {
        let Some([function, key, value]) = step.as_array_mut().map(Vec::as_mut_slice) else { continue };
        // In a read without a response, null is a placeholder.
        if is_ok || !value.is_null() || !matches!(function.as_str(), Some("r" | "read")) {
            swap(key, value, initial);
        }
    }
}

pub(super) fn swap_finding(finding: &mut Finding, initial: &Value) {
    if let Facts::Isolation(facts) = &mut finding.facts {
        facts.each_value(&mut |key, value| swap(key, value, initial));
    }
    for Dependency { key, values, .. } in &mut finding.anomaly.dependencies {
        key.iter().for_each(|key| values.iter_mut().for_each(|value| swap(key, value, initial)));
    }
}
