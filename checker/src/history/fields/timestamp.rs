//! A store's own timestamps, kept small.
//!
//! Last-writer-wins stores stamp each version with a time and, to break ties, a node: `[ns, "node"]`. This is stored as an
//! integer and an interned name. A timestamp of any other shape is kept as JSON and is not interpreted.

use serde::{Serialize, Serializer};
use serde_json::Value;

use crate::history::{Name, Names};

/// The store's timestamp of a version. Serialises to the JSON that it was read from.
#[derive(Debug, Clone, PartialEq)]
pub struct Timestamp(TimestampForm);

#[derive(Debug, Clone, PartialEq)]
enum TimestampForm {
    Parts(i64, Name),
    Other(Box<Value>),
}

impl Timestamp {
    /// A timestamp of `ns` nanoseconds on the store's clock, with `node` to break ties.
    #[must_use]
    pub fn new(ns: i64, node: impl Into<Name>) -> Self {
        Self(TimestampForm::Parts(ns, node.into()))
    }

    /// The nanoseconds and the node; none if it is anything but `[ns, "node"]`.
    #[must_use]
    pub fn parts(&self) -> Option<(i64, &Name)> {
        match &self.0 {
            TimestampForm::Parts(ns, node) => Some((*ns, node)),
            TimestampForm::Other(_) => None,
        }
    }

    fn read(value: Value, name: impl FnOnce(&str) -> Name) -> Self {
        let parts = match value.as_array().map(Vec::as_slice) {
            Some([ns, node]) => ns.as_i64().zip(node.as_str()).map(|(ns, node)| (ns, name(node))),
            _ => None,
        };
        parts.map_or_else(|| Self(TimestampForm::Other(Box::new(value))), |(ns, node)| Self::new(ns, node))
    }
}

impl From<Value> for Timestamp {
    fn from(value: Value) -> Self {
        Self::read(value, |node| node.into())
    }
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            TimestampForm::Parts(ns, node) => (ns, node).serialize(s),
            TimestampForm::Other(value) => value.serialize(s),
        }
    }
}

impl Names {
    /// Builds a `Timestamp` from its JSON form, interning its node name.
    pub fn timestamp(&mut self, value: Value) -> Timestamp {
        Timestamp::read(value, |node| self.name(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_time_and_a_node_are_told_apart_and_anything_else_is_kept_as_it_is() {
        for value in [
            json!([70, "n1"]),
            json!([-7, ""]),
            json!(["n1", 70]),
            json!([70, "n1", 3]),
            json!(4.5),
            json!({}),
        ] {
            let timestamp = Timestamp::from(value.clone());
            assert_eq!(serde_json::to_value(&timestamp).unwrap(), value);
            assert_eq!(Names::default().timestamp(value.clone()), timestamp);
            let pair = value.as_array().and_then(|parts| Some((parts[0].as_i64()?, parts[1].as_str()?)));
            let parts = timestamp.parts().map(|(ns, node)| (ns, node.as_str()));
            assert_eq!(parts, pair.filter(|_| value.as_array().map(Vec::len) == Some(2)));
        }
        assert_eq!(Timestamp::new(70, "n1"), Timestamp::from(json!([70, "n1"])));
    }

    #[test]
    fn it_stays_small() {
        assert!(size_of::<Option<Timestamp>>() <= 24, "{} bytes", size_of::<Option<Timestamp>>());
    }
}
