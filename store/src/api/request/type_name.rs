//! DynamoDB's names of types, for its message when a list appears in place of a map.
//!
//! A map's visitor does not reveal its value type. So it is given a probe with one entry, whose value fails to deserialize
//! with the expected type's name as the error.

use serde::Deserializer;
use serde::de::value::{Error as Name, StrDeserializer};
use serde::de::{DeserializeSeed, Error as _, MapAccess, SeqAccess, Visitor};
use serde::forward_to_deserialize_any;

pub(super) fn structure(name: &str) -> String {
    format!("com.amazonaws.dynamodb.v20120810.{name}")
}

pub(super) fn name_of_map<'de, V: Visitor<'de>>(visitor: V) -> String {
    let named = visitor.visit_map(Probe).err().map(|name| name.to_string()).unwrap_or_default();
    format!("java.util.Map<java.lang.String, {named}>")
}

/// A value that fails with the name of the expected type. It also acts as a map or list of one such value.
struct Probe;

impl<'de> MapAccess<'de> for Probe {
    type Error = Name;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Name> {
        seed.deserialize(StrDeserializer::new("")).map(Some)
    }
    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Name> {
        seed.deserialize(Self)
    }
}

impl<'de> SeqAccess<'de> for Probe {
    type Error = Name;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Name> {
        seed.deserialize(Self).map(Some)
    }
}

impl<'de> Deserializer<'de> for Probe {
    type Error = Name;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Name> {
        Err(Name::custom("java.lang.String"))
    }
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Name> {
        visitor.visit_some(self)
    }
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Name> {
        Err(Name::custom(name_of_map(visitor)))
    }
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Name> {
        let named = visitor.visit_seq(self).err().map(|name| name.to_string()).unwrap_or_default();
        Err(Name::custom(format!("java.util.List<{named}>")))
    }
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Name> {
        Err(Name::custom(structure(name)))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct
        newtype_struct tuple tuple_struct enum identifier ignored_any
    }
}
