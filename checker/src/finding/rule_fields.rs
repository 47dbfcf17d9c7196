//! Reads the fields of a rule from its JSON object. A *rule* is one variant of a finding's facts: what was violated, with the
//! operations and values concerned.
//!
//! A derived reader has three visitors for each rule, which are slow to compile. This one is compiled once for each type of field.

use serde::de::{DeserializeOwned, Error};
use serde_json::Value;

use super::op::Cites;

/// Deserializes the field `name` of a rule. A missing field is an error, unless `T::when_missing` supplies a value.
pub(crate) fn field<T: DeserializeOwned + Cites, E: Error>(rule: &Value, name: &'static str) -> Result<T, E> {
    match rule.get(name) {
        Some(value) => decode(value),
        None => T::when_missing().ok_or_else(|| E::missing_field(name)),
    }
}

pub(crate) fn decode<T: DeserializeOwned, E: Error>(value: &Value) -> Result<T, E> {
    T::deserialize(value).map_err(E::custom)
}

/// Deserializes `$field` from the JSON object `$rule`, with the error type of the deserializer `D` in scope. A `flatten` field is
/// read from the whole object. A serde attribute other than `flatten` or `skip_serializing_if` does not compile.
macro_rules! read_field {
    ($rule:ident, $field:ident) => {
        $crate::finding::rule_fields::field::<_, D::Error>(&$rule, stringify!($field))
    };
    ($rule:ident, $field:ident #[serde(skip_serializing_if = $condition:literal)]) => {
        $crate::finding::rule_fields::read_field!($rule, $field)
    };
    ($rule:ident, $field:ident #[serde(flatten)]) => {
        $crate::finding::rule_fields::decode::<_, D::Error>(&$rule)
    };
    ($rule:ident, $field:ident #[doc = $text:literal] $($others:tt)*) => {
        $crate::finding::rule_fields::read_field!($rule, $field $($others)*)
    };
}

pub(crate) use read_field;

#[cfg(test)]
#[allow(unreachable_pub, reason = "the macro defines public types")]
mod tests {
    use serde_json::{Value, json};

    use crate::finding::op::{Op, facts};

    facts! {
        enum Example {
            StaleValue {
                /// A doc comment is an attribute too.
                #[serde(flatten)]
                part: Part,
                value: Value,
                later: Option<Op>,
            },
        }
        struct Part { read: Op }
    }

    #[test]
    fn only_an_optional_field_may_be_missing() {
        let stored = json!({"rule": "stale-value", "read": 3, "value": null, "later": null});
        let expected =
            Example::StaleValue { part: Part { read: Op::Index(3) }, value: Value::Null, later: None };
        assert_eq!(json!(expected), stored);

        for missing in ["rule", "read", "value", "later"] {
            let mut shorter = stored.clone();
            shorter.as_object_mut().unwrap().remove(missing);
            let read = serde_json::from_value::<Example>(shorter).ok();
            assert_eq!(read.as_ref(), (missing == "later").then_some(&expected), "{missing}");
        }
    }
}
