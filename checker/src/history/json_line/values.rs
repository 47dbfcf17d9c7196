//! Deserializers for the values in a JSON line of a history: interned text, compact JSON and optional fields.

use std::fmt;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error, MapAccess, SeqAccess};
use serde_json::{Map, Value};

use crate::history::{Name, Names, Room};

/// Wraps the visitor `V`: reads null as `None`, and anything else as `Some` of what `V` reads.
pub(super) struct Maybe<V>(pub(super) V);

impl<'de, V: serde::de::Visitor<'de>> DeserializeSeed<'de> for Maybe<V> {
    type Value = Option<V::Value>;
    fn deserialize<D: Deserializer<'de>>(self, d: D) -> Result<Self::Value, D::Error> {
        d.deserialize_option(self)
    }
}

impl<'de, V: serde::de::Visitor<'de>> serde::de::Visitor<'de> for Maybe<V> {
    type Value = Option<V::Value>;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }
    fn visit_none<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }
    fn visit_unit<E: Error>(self) -> Result<Self::Value, E> {
        Ok(None)
    }
    fn visit_some<D: Deserializer<'de>>(self, d: D) -> Result<Self::Value, D::Error> {
        d.deserialize_any(self.0).map(Some)
    }
}

/// Reads and interns a string.
pub(super) struct Text<'n>(pub(super) &'n mut Names);

impl<'de> DeserializeSeed<'de> for Text<'_> {
    type Value = Name;
    fn deserialize<D: Deserializer<'de>>(self, d: D) -> Result<Name, D::Error> {
        d.deserialize_str(self)
    }
}

impl serde::de::Visitor<'_> for Text<'_> {
    type Value = Name;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }
    fn visit_str<E: Error>(self, text: &str) -> Result<Name, E> {
        Ok(self.0.name(text))
    }
}

/// Reads any JSON like [`Value`] does, within the memory limit. Arrays of up to two elements get exact capacity: the pair
/// of every `cas` would otherwise take the space of four.
pub(super) struct Json<'r>(pub(super) &'r mut Room);

impl<'de> DeserializeSeed<'de> for Json<'_> {
    type Value = Value;
    fn deserialize<D: Deserializer<'de>>(self, d: D) -> Result<Value, D::Error> {
        d.deserialize_any(self)
    }
}

impl<'de> serde::de::Visitor<'de> for Json<'_> {
    type Value = Value;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any JSON value")
    }
    fn visit_bool<E: Error>(self, b: bool) -> Result<Value, E> {
        Ok(b.into())
    }
    fn visit_i64<E: Error>(self, n: i64) -> Result<Value, E> {
        Ok(n.into())
    }
    fn visit_u64<E: Error>(self, n: u64) -> Result<Value, E> {
        Ok(n.into())
    }
    fn visit_f64<E: Error>(self, n: f64) -> Result<Value, E> {
        Ok(n.into())
    }
    fn visit_str<E: Error>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }
    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut array: A) -> Result<Value, A::Error> {
        let mut next = || {
            let element = array.next_element_seed(Json(self.0))?;
            if element.is_some() {
                self.0.element().map_err(A::Error::custom)?;
            }
            Ok(element)
        };
        let Some(first) = next()? else { return Ok(Value::Array(Vec::new())) };
        let Some(second) = next()? else { return Ok(Value::Array(vec![first])) };
        let mut values = vec![first, second];
        while let Some(value) = next()? {
            values.push(value);
        }
        Ok(Value::Array(values))
    }
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(name) = map.next_key::<String>()? {
            if object.is_empty() {
                self.0.object().map_err(A::Error::custom)?;
            }
            self.0.element().map_err(A::Error::custom)?;
            object.insert(name, map.next_value_seed(Json(self.0))?);
        }
        Ok(Value::Object(object))
    }
}
