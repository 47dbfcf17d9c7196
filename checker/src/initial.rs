//! Initial values of a history's objects.
//!
//! Objects usually start empty, but in histories from other tools they may not. [`Begun`] prepends operations by an extra
//! client that write the initial values, so models, checks and verifiers need no special case. For a register that starts
//! at 4, `write 4` becomes events 0 and 1, and all other indexes grow by 2. Findings are mapped back to the original
//! history.

mod inference;
mod registers;

pub use inference::held_at_first;
use serde_json::Value;

use crate::anomaly::Anomaly;
use crate::collections::ids::Id;
use crate::finding::{Op, Origin};
use crate::history::{Event, EventType, INITIAL_NODE, Key, Objects, Process};
use crate::model::descriptor::{Calls, Initial};
use crate::model::descriptor_of;
use crate::verdict::Report;

/// A history with its initial values prepended.
#[derive(Debug, Clone)]
pub struct Begun {
    /// The initial operations, followed by the history's events.
    pub events: Vec<Event>,
    /// The process of the initial operations.
    pub process: u64,
    /// The first index of the original history.
    first: u64,
    /// The offset added to the original indexes.
    shift: u64,
    /// The key of each initial operation.
    keys: Vec<Option<Key>>,
    /// The initial values, if they were swapped with null instead: see [`mod@registers`].
    swapped: Option<Value>,
}

/// Why an initial value is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InitialError {
    /// The model does not support initial values.
    #[error("a {model} does not support an initial value")]
    Model {
        /// The model.
        model: String,
    },
    /// The model's objects cannot hold this value.
    #[error("a {model} cannot have the initial value {value}; expected {wanted}")]
    Value {
        /// The model.
        model: String,
        /// The given value.
        value: String,
        /// What the model expects.
        wanted: &'static str,
    },
}

impl Begun {
    /// Copies a history of `model`, and prepends operations that establish `initial`: one value for all objects, or a JSON
    /// object with a value per key. For `rw-register` it prepends nothing, and swaps the initial values with null instead.
    ///
    /// # Errors
    /// When the model supports no initial values, or its objects cannot hold this value.
    pub fn new(model: &str, initial: &Value, events: &[Event]) -> Result<Self, InitialError> {
        let (mut objects, mut of_objects) = (Objects::default(), Vec::<Vec<&Event>>::new());
        for event in events.iter().filter(|event| event.process != Process::Nemesis) {
            let key_index = objects.number(event.key.as_ref()).index();
            of_objects.resize_with(of_objects.len().max(key_index + 1), Vec::new);
            of_objects[key_index].push(event);
        }
        let mut calls = Vec::new();
        for (&key, of_key) in objects.into_keys().iter().zip(of_objects) {
            let of_key = initial_calls(model, initial, key, &of_key)?;
            calls.extend(of_key.into_iter().map(|(f, value)| (key.cloned(), f, value)));
        }
        let processes = events.iter().filter_map(|event| match event.process {
            Process::Client(process) => Some(process),
            Process::Nemesis => None,
        });
        let process = processes.max().map_or(0, |greatest| greatest.saturating_add(1));
        let (first, time) = events.first().map_or((0, 0), |event| (event.index, event.time));
        let mut begun = Self {
            events: Vec::new(),
            process,
            first,
            shift: 2 * calls.len() as u64,
            keys: calls.iter().map(|(key, ..)| key.clone()).collect(),
            swapped: matches!(rule_of(model), Initial::SwappedWithNull).then(|| initial.clone()),
        };
        for (key, f, value) in calls {
            for kind in [EventType::Invoke, EventType::Ok] {
                let mut event = Event::new(Process::Client(process), kind, f, value.clone());
                (event.index, event.time, event.key) = (first + begun.events.len() as u64, time, key.clone());
                event.node = (f == "read").then(|| INITIAL_NODE.into());
                begun.events.push(event);
            }
        }
        let shifted = events.iter().map(|event| Event { index: event.index + begun.shift, ..event.clone() });
        begun.events.extend(shifted);
        if begun.swapped.is_some() {
            begun.events.iter_mut().for_each(|event| registers::swap_event(event, initial));
        }
        Ok(begun)
    }

    /// Whether any operations were prepended to the history. They belong to the extra client `Begun::process`.
    pub(crate) fn has_process(&self) -> bool {
        self.shift > 0
    }

    /// Maps an event index of the extended history back to the original history. None for a prepended event.
    fn own(&self, index: u64) -> Option<u64> {
        index.checked_sub(self.shift).filter(|&index| index >= self.first)
    }

    /// Maps a report back to the original history: its indexes and values, without the initial operations.
    pub(crate) fn restore_report(&self, report: &mut Report) {
        for finding in report.findings.iter_mut().chain(&mut report.unlisted) {
            self.renumber(&mut finding.anomaly);
            self.swapped.iter().for_each(|initial| registers::swap_finding(finding, initial));
            finding.each_cited(&mut |op| {
                *op = op.index().and_then(|at| self.own(at)).map_or(Op::Initial, Op::Index);
            });
            for Origin { cause, earliest, shown, .. } in &mut finding.recurrences {
                *shown = self.own(*shown).unwrap_or(self.first);
                [*cause, *earliest] = [*cause, *earliest].map(|at| self.own(at).unwrap_or(*shown));
            }
        }
        for reach in &mut report.reach {
            let initial = self.keys.iter().filter(|key| **key == reach.key).count() as u64;
            reach.operations = reach.operations.saturating_sub(initial);
            reach.ordered = reach.ordered.map(|ordered| ordered.saturating_sub(initial));
            reach.ends_at = self.own(reach.ends_at).unwrap_or(self.first);
        }
    }

    /// Maps the indexes in an anomaly back to the original history, and drops those of initial operations. Its
    /// `dependencies` need no change: the models that have them get no initial operations.
    fn renumber(&self, found: &mut Anomaly) {
        let own = |index| self.own(index);
        let only_own = |indexes: &mut Vec<u64>| *indexes = indexes.iter().filter_map(|&at| own(at)).collect();
        only_own(&mut found.ops);
        only_own(&mut found.context);
        found.dropped.retain(|dropped| dropped.op.is_none_or(|op| own(op).is_some()));
        found.dropped.iter_mut().for_each(|dropped| dropped.op = dropped.op.and_then(own));
        // A cycle needs all of its steps.
        let is_own = |step: &crate::verdict::Precedence| own(step.ended).and(own(step.began)).is_some();
        if !found.cycle.iter().all(is_own) {
            found.cycle.clear();
        }
        for step in &mut found.cycle {
            (step.ended, step.began) = (step.ended - self.shift, step.began - self.shift);
        }
    }
}

/// How a model takes initial values. A custom model defines its own initial state, so it accepts no other.
fn rule_of(model: &str) -> &'static Initial {
    &descriptor_of(model).initial
}

/// The operations, as (function, value), that establish the initial value of the object `key`, whose events are `own`. Empty if
/// it needs none. `initial` is one value for all objects, or a JSON object with a value per key. Fails if the model rejects the
/// value.
fn initial_calls(
    model: &str,
    initial: &Value,
    key: Option<&Key>,
    own: &[&Event],
) -> Result<Calls, InitialError> {
    let value = match (initial, key) {
        (Value::Object(by_key), Some(key)) => by_key.get(&key.to_string()).unwrap_or(&Value::Null),
        _ => initial,
    };
    let rejected = |value: &Value, wanted| InitialError::Value {
        model: model.to_owned(),
        value: value.to_string(),
        wanted,
    };
    match rule_of(model) {
        Initial::SwappedWithNull => Ok(Vec::new()),
        Initial::Empty | Initial::Written { .. } if value.is_null() => Ok(Vec::new()),
        Initial::Empty | Initial::Unsupported => Err(InitialError::Model { model: model.to_owned() }),
        Initial::Written { calls, .. } => calls(value, own).map_err(|wanted| rejected(value, wanted)),
        Initial::Snapshot(calls) => calls(initial, own).map_err(|wanted| rejected(initial, wanted)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::history::{History, HistoryBuilder};
    use crate::promise::checks_for;
    use crate::verdict::interim::Interim;
    use crate::verdict::{Budget, Validity};

    /// Checks a history with this initial value. Returns the worst result, and the main check's anomalies.
    fn judged(model: &str, initial: &Value, events: &[Event]) -> (Validity, Vec<Anomaly>) {
        let begun = Begun::new(model, initial, events).unwrap();
        let history = History::new(&begun.events).unwrap();
        let checks = checks_for(model, "linearizable").unwrap();
        let mut reports =
            checks.iter().map(|check| check.check(&history, &Budget::default(), &Interim::default()));
        let mut main = reports.next().unwrap();
        begun.restore_report(&mut main);
        main.explain(&History::new(events).unwrap());
        let found = main.findings.into_iter().map(|finding| finding.anomaly).collect();
        (reports.fold(main.valid, |valid, report| valid.max(report.valid)), found)
    }

    #[test]
    fn every_model_can_begin_with_something() {
        let history = HistoryBuilder::new;
        let txn = json!([["r", 0, null]]);
        for (model, right, wrong, history) in [
            ("register", json!(4), json!(5), history().on("k").read(0, 4)),
            ("cas-register", json!({"k": 4}), json!({"k": 5}), history().on("k").read(0, 4)),
            ("counter", json!(4), json!(5), history().read(0, 4)),
            ("set", json!([1, 2]), json!([1]), history().read(0, json!([1, 2]))),
            ("queue", json!([1, 2]), json!([2, 1]), history().invoke(0, "dequeue", ()).ok(0, 1)),
            (
                "unordered-queue",
                json!([1, 2]),
                json!([1]),
                history().invoke(0, "drain", ()).ok(0, json!([2, 1])),
            ),
            ("kv", json!("a"), json!("b"), history().invoke(0, "get", ()).ok(0, "a")),
            (
                "multi-register",
                json!(4),
                json!({"0": 5}),
                history().invoke(0, "txn", txn).ok(0, json!([["r", 0, 4]])),
            ),
        ] {
            let events = history.events();
            assert_eq!(judged(model, &right, &events).0, Validity::Valid, "{model}");
            let (valid, found) = judged(model, &wrong, &events);
            assert_eq!(valid, Validity::Invalid, "{model}");
            assert!(found.iter().all(|found| found.ops == [0]), "{model}: its own indexes: {found:?}");
        }
    }

    #[test]
    fn sentences_name_the_historys_own_events() {
        let mut events = HistoryBuilder::new().write(0, 5).read(1, 4).events();
        events.iter_mut().for_each(|event| event.time = 0);
        let (_, found) = judged("register", &json!(4), &events);
        let text = &found[0].explanation;
        assert!(text.contains("(events 2 to 3)") && text.contains("The initial state was 4"), "{text}");
    }

    #[test]
    fn what_an_object_cannot_hold_is_refused() {
        let events = HistoryBuilder::new().read(0, 1).events();
        for (model, value) in
            [("counter", json!("x")), ("set", json!(1)), ("kv", json!(1)), ("mutex", json!(1))]
        {
            assert!(Begun::new(model, &value, &events).is_err(), "{model}");
        }
    }
}
