//! The attribute values that workloads write and read.
//!
//! Requests borrow their values and serialise them directly; responses are read into a small [`Item`]. Numbers are strings
//! on the wire.
//!
//! The history truncates a value that is longer than any that a workload writes: its beginning shows that no client wrote
//! it.

use std::collections::BTreeMap;

use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

/// Bytes of a text that are recorded. Workloads write keys and numbers.
const LONGEST_TEXT: usize = 256;

/// Elements of a list that are recorded. A cart lives for eighty operations.
const LONGEST_LIST: usize = 1000;

/// A string attribute to be sent: `{"S": "…"}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Text<'a>(pub &'a str);

impl Serialize for Text<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut value = serializer.serialize_struct("Text", 1)?;
        value.serialize_field("S", self.0)?;
        value.end()
    }
}

/// A number attribute to be sent: `{"N": "…"}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Number(pub i64);

impl Serialize for Number {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut value = serializer.serialize_struct("Number", 1)?;
        value.serialize_field("N", &format_args!("{}", self.0))?;
        value.end()
    }
}

/// A list of numbers to be sent: `{"L": [{"N": "…"}, …]}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Numbers<'a>(pub &'a [i64]);

impl Serialize for Numbers<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        struct List<'a>(&'a [i64]);
        impl Serialize for List<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_seq(self.0.iter().map(|number| Number(*number)))
            }
        }
        let mut value = serializer.serialize_struct("Numbers", 1)?;
        value.serialize_field("L", &List(self.0))?;
        value.end()
    }
}

/// Pairs that are sent as a JSON object, without a map being built for them.
#[derive(Debug, Clone, Copy)]
pub struct Pairs<'a, V>(pub &'a [(&'a str, V)]);

impl<V: Serialize> Serialize for Pairs<'_, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

impl<V> Default for Pairs<'_, V> {
    fn default() -> Self {
        Self(&[])
    }
}

/// An attribute value as a server returned it. Types that no workload writes leave all fields empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttributeValue {
    /// A string.
    #[serde(rename = "S", default, skip_serializing_if = "Option::is_none")]
    pub s: Option<String>,
    /// A number, in the digits that the server sent.
    #[serde(rename = "N", default, skip_serializing_if = "Option::is_none")]
    pub n: Option<String>,
    /// A list.
    #[serde(rename = "L", default, skip_serializing_if = "Option::is_none")]
    pub l: Option<Vec<AttributeValue>>,
    /// A map.
    #[serde(rename = "M", default, skip_serializing_if = "Option::is_none")]
    pub m: Option<BTreeMap<String, AttributeValue>>,
}

impl From<&str> for AttributeValue {
    fn from(text: &str) -> Self {
        Self { s: Some(text.to_owned()), ..Self::default() }
    }
}

impl From<i64> for AttributeValue {
    fn from(number: i64) -> Self {
        Self { n: Some(number.to_string()), ..Self::default() }
    }
}

impl AttributeValue {
    /// The value as a history records it: an integer where it is one, a list as an array, else the text that
    /// came.
    ///
    /// Something that no workload wrote comes out as a string that no workload writes, so that a checker
    /// sees a value out of nowhere rather than none.
    #[must_use]
    pub fn recorded(&self) -> Value {
        match (&self.n, &self.s, &self.l) {
            (Some(n), ..) => n.parse::<i64>().map_or_else(|_| text(n), Value::from),
            (None, Some(s), _) => text(s),
            (None, None, Some(list)) if list.len() > LONGEST_LIST => {
                Value::from(format!("a list of {} elements", list.len()))
            }
            (None, None, Some(list)) => list.iter().map(Self::recorded).collect(),
            (None, None, None) => Value::from("not a number, a string or a list"),
        }
    }
}

/// A text as a history records it.
fn text(text: &str) -> Value {
    if text.len() <= LONGEST_TEXT {
        return Value::from(text);
    }
    let beginning = &text[..text.floor_char_boundary(LONGEST_TEXT)];
    Value::from(format!("{beginning}… ({} bytes)", text.len()))
}

/// An item as a server returned it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Item(pub BTreeMap<String, AttributeValue>);

impl Item {
    /// What the attribute `name` holds, as a history records it; a text that says so where it has none.
    #[must_use]
    pub fn recorded(&self, name: &str) -> Value {
        self.0.get(name).map_or_else(|| Value::from(format!("no attribute {name}")), AttributeValue::recorded)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn numbers_travel_as_strings() {
        let sent = serde_json::to_value(Pairs(&[("a", Number(-7)), ("b", Number(3))])).unwrap();
        assert_eq!(sent, json!({"a": {"N": "-7"}, "b": {"N": "3"}}));
        assert_eq!(serde_json::to_value(Text("x")).unwrap(), json!({"S": "x"}));
        let list = serde_json::to_value(Numbers(&[-7, 3])).unwrap();
        assert_eq!(list, json!({"L": [{"N": "-7"}, {"N": "3"}]}));
        let back: AttributeValue = serde_json::from_value(list).unwrap();
        assert_eq!(back.recorded(), json!([-7, 3]));
    }

    #[test]
    fn what_nobody_wrote_is_recorded_as_a_value_and_never_as_absent() {
        let item: Item = serde_json::from_value(json!({"v": {"BOOL": true}, "n": {"N": "12"}})).unwrap();
        assert_eq!(item.recorded("n"), json!(12));
        assert!(item.recorded("v").is_string());
        assert!(item.recorded("missing").is_string());
    }

    #[test]
    fn what_is_longer_than_anything_that_was_written_is_recorded_by_its_beginning() {
        let recorded = |value: Value| serde_json::from_value::<AttributeValue>(value).unwrap().recorded();
        let long = "é".repeat(LONGEST_TEXT);
        for value in [json!({ "S": long }), json!({ "N": long })] {
            let shown = recorded(value);
            let shown = shown.as_str().unwrap();
            assert!(
                shown.starts_with('é') && shown.ends_with("… (512 bytes)") && shown.len() < 300,
                "{shown}"
            );
        }
        assert_eq!(recorded(json!({"L": vec![json!({"N": "1"}); 5000]})), json!("a list of 5000 elements"));
        assert_eq!(recorded(json!({"N": "9".repeat(LONGEST_TEXT)})), json!("9".repeat(LONGEST_TEXT)));
    }
}
