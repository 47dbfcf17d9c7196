//! What a history shows of its beginning.
//!
//! Objects hold nothing at first, unless it is said ([`Begun`](super::Begun)). Of another tool's history nobody may have
//! said it: its registers began with 0, and each read of that 0 looks like a value out of nowhere. [`held_at_first`] finds
//! what was shown before anything had been written, so that who meets such findings can be told what to say.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use crate::history::{Event, EventType, Process};

/// What is known of one object.
#[derive(Default)]
struct Object {
    /// What was shown first, where nobody can have written it.
    first: Option<Value>,
    /// Texts of the values that somebody has tried to write.
    tried: BTreeSet<String>,
    /// A write was acknowledged: from here on nothing tells of the beginning.
    replaced: bool,
}

/// What an event says of an object.
enum Told<'e> {
    Shown(&'e Value),
    Written(&'e Value),
}

/// What the objects of a history seem to have held before it: one value for all of them, or a JSON object that has it for
/// each key. None where nothing is shown that was there before anybody wrote.
#[must_use]
pub fn held_at_first(model: &str, events: &[Event]) -> Option<Value> {
    let mut objects: BTreeMap<String, Object> = BTreeMap::new();
    for event in events.iter().filter(|event| event.process != Process::Nemesis) {
        for (name, told) in told(model, event) {
            let object = objects.entry(name).or_default();
            if object.first.is_some() || object.replaced {
                continue;
            }
            match (event.kind, told) {
                (EventType::Invoke, Told::Written(value)) => {
                    object.tried.insert(value.to_string());
                }
                (EventType::Ok, Told::Written(_)) => object.replaced = true,
                (EventType::Ok, Told::Shown(value)) if !object.tried.contains(&value.to_string()) => {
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

/// What an event says, and of which object.
fn told<'e>(model: &str, event: &'e Event) -> Vec<(String, Told<'e>)> {
    let name = || event.key.as_ref().map_or_else(String::new, ToString::to_string);
    match (model, event.f.as_str()) {
        ("register" | "cas-register", "read") => vec![(name(), Told::Shown(&event.value))],
        ("register" | "cas-register", "write") => vec![(name(), Told::Written(&event.value))],
        ("cas-register", "cas") => match event.value.as_array().map(Vec::as_slice) {
            Some([old, new]) => vec![(name(), Told::Shown(old)), (name(), Told::Written(new))],
            _ => Vec::new(),
        },
        ("multi-register", "txn") => {
            let steps = event.value.as_array().into_iter().flatten().filter_map(Value::as_array);
            let told = steps.filter_map(|step| match step.as_slice() {
                [f, register, value] => {
                    let name = register.as_str().map_or_else(|| register.to_string(), str::to_owned);
                    let told = if f == "r" { Told::Shown(value) } else { Told::Written(value) };
                    Some((name, told))
                }
                _ => None,
            });
            told.collect()
        }
        _ => Vec::new(),
    }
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
