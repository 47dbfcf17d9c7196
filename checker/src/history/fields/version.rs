//! A store's version identifiers, kept small.
//!
//! A *dot* names one write by its writer and that writer's counter. *Siblings* are concurrent versions of one key.
//!
//! Quorum stores identify a version by a dot (`n4/18:75`, or one per sibling: `n1/3:5|n2/1:2`); others use a number. Most
//! responses carry a version and the checks compare each one, so short strings are stored inline. A version of any other
//! shape is kept as JSON and is not interpreted.

use std::fmt;

use serde::{Serialize, Serializer};
use serde_json::Value;
use smol_str::SmolStr;

/// The store's version of a value. Serialises to the JSON that it was read from.
#[derive(Debug, Clone, PartialEq)]
pub enum Version {
    /// A number that grows with each write of the object.
    Number(i64),
    /// The dots of the returned versions. Empty if there are none.
    Text(SmolStr),
    /// Any other JSON value.
    Other(Box<Value>),
}

impl Version {
    /// The text, if it is one.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// The number, if it is one.
    #[must_use]
    pub fn as_i64(&self) -> Option<i64> {
        if let Self::Number(number) = self { Some(*number) } else { None }
    }
}

impl From<&str> for Version {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl From<String> for Version {
    fn from(text: String) -> Self {
        Self::Text(text.into())
    }
}

impl From<i64> for Version {
    fn from(number: i64) -> Self {
        Self::Number(number)
    }
}

impl From<Value> for Version {
    fn from(value: Value) -> Self {
        match value {
            Value::String(text) => text.into(),
            other => other.as_i64().map_or_else(|| Self::Other(Box::new(other)), Self::Number),
        }
    }
}

impl Serialize for Version {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Number(number) => s.serialize_i64(*number),
            Self::Text(text) => s.serialize_str(text),
            Self::Other(value) => value.serialize(s),
        }
    }
}

/// Prints JSON, so that a string cannot be mistaken for a number or break a line.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&serde_json::to_string(self).map_err(|_| fmt::Error)?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn texts_and_numbers_are_told_apart_and_anything_else_is_kept_as_it_is() {
        for value in [
            json!("n1/3:5"),
            json!("n1/3:5|n2/1:2|n3/1:4|n4/1:8"),
            json!(""),
            json!("7"),
            json!(7),
            json!(-7),
            json!(u64::MAX),
            json!(1.5),
            json!([1, "a"]),
        ] {
            let version = Version::from(value.clone());
            assert_eq!(serde_json::to_value(&version).unwrap(), value);
            assert_eq!(version.to_string(), value.to_string());
            assert_eq!((version.as_str(), version.as_i64()), (value.as_str(), value.as_i64()));
        }
    }

    #[test]
    fn it_stays_small() {
        assert!(size_of::<Option<Version>>() <= 24, "{} bytes", size_of::<Option<Version>>());
    }
}
