//! Infers initial values from a history.
//!
//! Objects start empty unless initial values are given ([`Begun`](super::Begun)). If another tool's registers start at 0,
//! each read of that 0 looks like a value that was never written. [`held_at_first`] finds such values, so that growler can
//! suggest them to the user: `read 0, write 5` yields 0, while `write 5, read 0` yields nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::rule_of;
use crate::history::{Event, EventType, Process};
use crate::model::descriptor::{Initial, Mention};

/// The state of the inference for one object.
#[derive(Default)]
struct Object {
    /// The first observed value that no operation can have written.
    first: Option<Value>,
    /// The values of the writes invoked so far, as JSON text.
    tried: BTreeSet<String>,
    /// A write was acknowledged, so later reads reveal nothing about the initial value.
    replaced: bool,
}

/// The apparent initial values: those that were read before any write of them was invoked and before any write was acknowledged.
/// Returns one value if all such reads agree, and otherwise a JSON object with the non-null value of each key. None if there is
/// no non-null value, if the one value is itself a JSON object, or if `model` does not support the inference.
#[must_use]
pub fn held_at_first(model: &str, events: &[Event]) -> Option<Value> {
    let Initial::Written { values: Some(mentions), .. } = rule_of(model) else { return None };
    let mut objects: BTreeMap<String, Object> = BTreeMap::new();
    for event in events.iter().filter(|event| event.process != Process::Nemesis) {
        for Mention { register, value, is_written } in mentions(event) {
            let object = objects.entry(register).or_default();
            if object.first.is_some() || object.replaced {
                continue;
            }
            match (event.kind, is_written) {
                (EventType::Invoke, true) => {
                    object.tried.insert(value.to_string());
                }
                (EventType::Ok, true) => object.replaced = true,
                (EventType::Ok, false) if !object.tried.contains(&value.to_string()) => {
                    object.first = Some(value.clone());
                }
                _ => {}
            }
        }
    }
    let shown = objects.into_iter().filter_map(|(name, object)| Some((name, object.first?)));
    let shown: Vec<(String, Value)> = shown.collect();
    let (_, first) = shown.iter().find(|(_, value)| !value.is_null())?;
    if shown.iter().all(|(_, value)| value == first) {
        return (!first.is_object()).then(|| first.clone());
    }
    let held = shown.into_iter().filter(|(_, value)| !value.is_null());
    Some(Value::Object(held.collect::<Map<_, _>>()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::HistoryBuilder;

    #[test]
    fn what_is_shown_before_anybody_wrote_was_there() {
        let history = HistoryBuilder::new;
        let txn = |value: Value| history().invoke(0, "txn", json!([["r", "x", null]])).ok(0, value).events();
        let cases = [
            ("register", history().read(0, 4).write(0, 5).events(), Some(json!(4))),
            ("register", history().read(0, ()).write(0, 5).read(0, 6).events(), None),
            ("register", history().write(0, 5).read(0, 4).events(), None),
            ("register", history().invoke(1, "write", 4).read(0, 4).events(), None),
            ("cas-register", history().cas(0, 4, 5).read(0, 5).events(), Some(json!(4))),
            ("cas-register", history().invoke(1, "cas", json!([4, 5])).read(0, 4).events(), Some(json!(4))),
            ("multi-register", txn(json!([["r", "x", 0]])), Some(json!(0))),
            ("register", history().on("a").read(0, 4).on("b").read(0, 4).events(), Some(json!(4))),
            (
                "register",
                history().on("a").read(0, 4).on("b").read(0, 5).on("c").read(0, ()).events(),
                Some(json!({"a": 4, "b": 5})),
            ),
            ("counter", history().read(0, 4).events(), None),
        ];
        for (model, events, expected) in cases {
            assert_eq!(held_at_first(model, &events), expected, "{model}: {events:?}");
        }
    }
}
