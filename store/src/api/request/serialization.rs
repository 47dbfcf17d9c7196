//! Requests as JSON, read by DynamoDB's rules.
//!
//! DynamoDB accepts a string as a boolean and a fraction as an integer, and has its own messages for other type mismatches.
//! [`Checked`] wraps the JSON deserializer and checks each value against the [`Expected`] type, so request types need no
//! error handling. The messages name structures, so those must have DynamoDB's names (`#[serde(rename = "…")]` where ours
//! differ).

use std::fmt;

use serde::Deserializer;
use serde::de::{DeserializeOwned, DeserializeSeed, Error, MapAccess, SeqAccess, Visitor};
use serde::forward_to_deserialize_any;
use serde_json::error::Category;

use super::type_name::{name_of_map, structure};
use crate::api::api_error::ApiError;
use crate::api::exception::Exception;

/// Reads a request's parameters.
///
/// # Errors
/// A SerializationException: with DynamoDB's text when something has a wrong type, without one when the body is no JSON.
pub(crate) fn read<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    let mut json = serde_json::Deserializer::from_slice(body);
    let read = T::deserialize(Checked { inner: &mut json, location: Location::Member });
    read.and_then(|request| json.end().map(|()| request)).map_err(|error| {
        let (text, is_typed) = (error.to_string(), error.classify() == Category::Data);
        // serde_json adds where it was
        let text = text.rsplit_once(" at line ").map_or(text.as_str(), |(text, _)| text);
        ApiError::new(Exception::Serialization, if is_typed { text } else { "" })
    })
}

/// Where a value appears, which affects some messages.
#[derive(Clone, Copy)]
enum Location {
    /// A member of a structure.
    Member,
    /// An element of a list or map.
    Element,
}

/// The JSON type that a Rust type expects.
#[derive(Clone, Copy)]
enum Expected {
    Boolean,
    /// A number of the Java type with this name.
    Number(&'static str),
    Text,
    Bytes,
    List,
    Map,
    Structure(&'static str),
}

/// A deserializer that checks each value against the expected type.
struct Checked<D> {
    inner: D,
    location: Location,
}

impl<'de, D: Deserializer<'de>> Checked<D> {
    fn want<V: Visitor<'de>>(self, expected: Expected, visitor: V) -> Result<V::Value, D::Error> {
        let found =
            CheckedVisitor { visitor, expected, location: self.location, name_of_map: |_| String::new() };
        self.inner.deserialize_any(found)
    }
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Checked<D> {
    type Error = D::Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_any(visitor)
    }
    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_ignored_any(visitor)
    }
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_option(Optional { visitor, location: self.location })
    }
    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.want(Expected::Boolean, visitor)
    }
    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.want(Expected::Number("Integer"), visitor)
    }
    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.want(Expected::Number("Long"), visitor)
    }
    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.want(Expected::Text, visitor)
    }
    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.want(Expected::Bytes, visitor)
    }
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.want(Expected::List, visitor)
    }
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.inner.deserialize_any(CheckedVisitor {
            visitor,
            expected: Expected::Map,
            location: self.location,
            name_of_map,
        })
    }
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, D::Error> {
        self.want(Expected::Structure(name), OnlyMap(visitor))
    }

    // no request has any of these
    forward_to_deserialize_any! {
        i8 i16 i128 u8 u16 u32 u64 u128 f32 f64 char str bytes unit unit_struct newtype_struct tuple tuple_struct enum
        identifier
    }
}

/// The visitor of a value that may be absent or null.
struct Optional<V> {
    visitor: V,
    location: Location,
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Optional<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.visitor.expecting(f)
    }
    fn visit_none<E: Error>(self) -> Result<V::Value, E> {
        self.visitor.visit_none()
    }
    fn visit_unit<E: Error>(self) -> Result<V::Value, E> {
        self.visitor.visit_none()
    }
    fn visit_some<D: Deserializer<'de>>(self, inner: D) -> Result<V::Value, D::Error> {
        self.visitor.visit_some(Checked { inner, location: self.location })
    }
}

/// Forwards a value of the expected type, and rejects others.
struct CheckedVisitor<V> {
    visitor: V,
    expected: Expected,
    location: Location,
    /// Names a map's type. It is a pointer so that structures, which never need it, do not instantiate its code.
    name_of_map: fn(V) -> String,
}

/// A structure's visitor without `visit_seq`, which is never called and so need not be compiled.
struct OnlyMap<V>(V);

impl<'de, V: Visitor<'de>> Visitor<'de> for OnlyMap<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }
    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<V::Value, A::Error> {
        self.0.visit_map(map)
    }
}

impl<V> CheckedVisitor<V> {
    fn scalar<E: Error>(&self, found: &str) -> E {
        E::custom(self.expected.instead_of(found, self.location))
    }
}

impl Expected {
    /// The message for an unexpected scalar, whose token DynamoDB's parser calls `found`.
    fn instead_of(self, found: &str, location: Location) -> String {
        const NO_CAST: &str = "class sun.reflect.generics.reflectiveObjects.ParameterizedTypeImpl cannot be cast to class java.lang.Class (sun.reflect.generics.reflectiveObjects.ParameterizedTypeImpl and java.lang.Class are in module java.base of loader 'bootstrap')";
        match (self, location) {
            (Expected::Boolean, _) => format!("{found} cannot be converted to Boolean"),
            (Expected::Number(name), _) => format!("{found} cannot be converted to {name}"),
            (Expected::Text, _) => format!("{found} cannot be converted to String"),
            (Expected::Bytes, _) => "only base-64-encoded strings are convertible to bytes".to_owned(),
            (Expected::Structure(_), Location::Element) => "Unexpected value type in payload".to_owned(),
            (Expected::List | Expected::Map, Location::Element) => NO_CAST.to_owned(),
            (_, Location::Member) => "Unexpected field type".to_owned(),
        }
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for CheckedVisitor<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.visitor.expecting(f)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<V::Value, E> {
        match self.expected {
            Expected::Boolean => self.visitor.visit_bool(value),
            _ => Err(self.scalar(if value { "TRUE_VALUE" } else { "FALSE_VALUE" })),
        }
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<V::Value, E> {
        match self.expected {
            Expected::Number(_) => self.visitor.visit_i64(value),
            _ => Err(self.scalar("NUMBER_VALUE")),
        }
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<V::Value, E> {
        match self.expected {
            Expected::Number(_) => self.visitor.visit_u64(value),
            _ => Err(self.scalar("NUMBER_VALUE")),
        }
    }

    #[allow(clippy::cast_possible_truncation, reason = "a fraction is left out, as DynamoDB does")]
    fn visit_f64<E: Error>(self, value: f64) -> Result<V::Value, E> {
        match self.expected {
            Expected::Number(_) => self.visitor.visit_i64(value as i64),
            _ => Err(self.scalar("DECIMAL_VALUE")),
        }
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<V::Value, E> {
        match self.expected {
            Expected::Text => self.visitor.visit_str(text),
            Expected::Bytes => self.visitor.visit_bytes(text.as_bytes()),
            Expected::Boolean => match text.to_ascii_lowercase().as_str() {
                "true" | "yes" | "1" => self.visitor.visit_bool(true),
                "false" | "no" | "0" => self.visitor.visit_bool(false),
                _ => Err(E::custom("Unexpected token received from parser")),
            },
            _ => Err(self.scalar("STRING_VALUE")),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<V::Value, A::Error> {
        let kind = match self.expected {
            Expected::List => {
                return self.visitor.visit_seq(Elements { inner: list, location: Location::Element });
            }
            Expected::Map => (self.name_of_map)(self.visitor),
            Expected::Structure(name) => format!("class {}", structure(name)),
            Expected::Boolean => "class java.lang.Boolean".to_owned(),
            Expected::Number(name) => format!("class java.lang.{name}"),
            Expected::Text => "class java.lang.String".to_owned(),
            Expected::Bytes => "class java.nio.ByteBuffer".to_owned(),
        };
        Err(A::Error::custom(format_args!("Unrecognized collection type {kind}")))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<V::Value, A::Error> {
        let location = match self.expected {
            Expected::Map => Location::Element,
            Expected::Structure(_) => Location::Member,
            _ => return Err(A::Error::custom("Start of structure or map found where not expected")),
        };
        self.visitor.visit_map(Elements { inner: map, location })
    }
}

/// The elements of a list, or the entries of a map or structure.
struct Elements<A> {
    inner: A,
    location: Location,
}

/// Checks one element.
struct Seed<S> {
    seed: S,
    location: Location,
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Seed<S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, inner: D) -> Result<S::Value, D::Error> {
        self.seed.deserialize(Checked { inner, location: self.location })
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Elements<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.inner.next_element_seed(Seed { seed, location: self.location })
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Elements<A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.inner.next_key_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.inner.next_value_seed(Seed { seed, location: self.location })
    }
}
