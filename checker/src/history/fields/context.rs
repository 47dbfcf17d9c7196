//! Causal contexts, kept small: a history may have one in each of its million events.
//!
//! An *actor* is a writer that the store names in its version vectors, such as `n1/3`.
//!
//! A store reports the versions that a response includes as an object of counters, `{"n1/3": 5, "n2/1": 2}`, which covers
//! each actor's events up to its counter. As parsed JSON that takes over 600 bytes; as a sorted list of interned names and
//! counters, 16 bytes per actor. A context of any other shape is kept as JSON and is not interpreted.

use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::history::{Name, Names};

/// The causal context of a request or response. Serialises to the JSON that it was read from.
#[derive(Debug, Clone, PartialEq)]
pub struct CausalContext(ContextForm);

#[derive(Debug, Clone, PartialEq)]
enum ContextForm {
    /// Sorted by actor name, without duplicates.
    Clock(Box<[(Name, u64)]>),
    Other(Box<Value>),
}

impl CausalContext {
    /// The actors in the order of their names, each with the counter up to which its events are covered; none
    /// if the context is anything but an object of counters.
    #[must_use]
    pub fn clock(&self) -> Option<&[(Name, u64)]> {
        match &self.0 {
            ContextForm::Clock(entries) => Some(entries),
            ContextForm::Other(_) => None,
        }
    }

    fn read(value: Value, mut name: impl FnMut(&str) -> Name) -> Self {
        let entries = value.as_object().and_then(|object| {
            // The object's entries are already sorted by name.
            object.iter().map(|(actor, counter)| Some((name(actor), counter.as_u64()?))).collect()
        });
        Self(entries.map_or_else(|| ContextForm::Other(Box::new(value)), ContextForm::Clock))
    }
}

impl From<Value> for CausalContext {
    fn from(value: Value) -> Self {
        Self::read(value, |actor| actor.into())
    }
}

impl<N: Into<Name>> FromIterator<(N, u64)> for CausalContext {
    /// Keeps the greatest counter of each actor.
    fn from_iter<I: IntoIterator<Item = (N, u64)>>(entries: I) -> Self {
        let mut entries: Vec<(Name, u64)> =
            entries.into_iter().map(|(actor, counter)| (actor.into(), counter)).collect();
        entries.sort_unstable_by(|one, other| one.0.cmp(&other.0).then(other.1.cmp(&one.1)));
        entries.dedup_by(|later, earlier| later.0 == earlier.0);
        Self(ContextForm::Clock(entries.into()))
    }
}

impl Serialize for CausalContext {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            ContextForm::Clock(entries) => {
                s.collect_map(entries.iter().map(|(actor, counter)| (actor, counter)))
            }
            ContextForm::Other(value) => value.serialize(s),
        }
    }
}

impl Names {
    /// Builds a `CausalContext` from its JSON form, interning its actor names.
    pub fn context(&mut self, value: Value) -> CausalContext {
        CausalContext::read(value, |actor| self.name(actor))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_clock_is_written_in_the_order_of_its_actors_and_anything_else_as_it_is() {
        for value in
            [json!({}), json!({"n1/1": 3, "n2/1": u64::MAX}), json!({"a": -1}), json!("AgRu"), json!([])]
        {
            let context = CausalContext::from(value.clone());
            assert_eq!(serde_json::to_value(&context).unwrap(), value);
            assert_eq!(Names::default().context(value.clone()), context);
            let counters = value.as_object().is_some_and(|object| object.values().all(Value::is_u64));
            assert_eq!(context.clock().is_some(), counters, "{value}");
        }
        let collected: CausalContext = [("n2/1", 4), ("n1/1", 2), ("n2/1", 3)].into_iter().collect();
        assert_eq!(collected, CausalContext::from(json!({"n1/1": 2, "n2/1": 4})));
        assert_eq!(serde_json::to_string(&collected).unwrap(), r#"{"n1/1":2,"n2/1":4}"#);
    }

    #[test]
    fn it_stays_small() {
        assert!(size_of::<Option<CausalContext>>() <= 24, "{} bytes", size_of::<Option<CausalContext>>());
    }
}
