//! DynamoDB's JSON for attribute values: `{"S": "text"}`, `{"N": "1.5"}`, `{"M": {…}}`.
//!
//! [`Wire`] serialises a value or an item in that form. Reading has two steps, because DynamoDB distinguishes two kinds of
//! error. [`RawValue`] accepts anything with the right JSON types (otherwise a SerializationException), and
//! [`RawValue::check`] validates it as an [`AttributeValue`] (otherwise a ValidationException).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::mem::discriminant;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::number::{Number, NumberError};
use super::value::{AttributeValue, Item, MAX_DEPTH};

/// The longest attribute name, in bytes.
const MAX_NAME: usize = 65535;

/// A view of a value, an item or a list of items that serialises as DynamoDB's JSON.
#[derive(Clone, Copy, Debug)]
pub struct Wire<'a, T: ?Sized>(pub &'a T);

impl Serialize for Wire<'_, AttributeValue> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(1))?;
        match self.0 {
            AttributeValue::S(text) => map.serialize_entry("S", text)?,
            AttributeValue::N(number) => map.serialize_entry("N", &Shown(number))?,
            AttributeValue::B(bytes) => map.serialize_entry("B", &STANDARD.encode(bytes))?,
            AttributeValue::Bool(value) => map.serialize_entry("BOOL", value)?,
            AttributeValue::Null => map.serialize_entry("NULL", &true)?,
            AttributeValue::L(list) => map.serialize_entry("L", &Wire(list.as_slice()))?,
            AttributeValue::M(members) => map.serialize_entry("M", &Wire(members))?,
            AttributeValue::Ss(set) => map.serialize_entry("SS", set)?,
            AttributeValue::Ns(set) => map.serialize_entry("NS", &Each(set.iter().map(Shown)))?,
            AttributeValue::Bs(set) => {
                map.serialize_entry("BS", &Each(set.iter().map(|bytes| STANDARD.encode(bytes))))?;
            }
        }
        map.end()
    }
}

impl Serialize for Wire<'_, Item> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, Wire(value))))
    }
}

impl Serialize for Wire<'_, [AttributeValue]> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(Wire))
    }
}

impl Serialize for Wire<'_, [Item]> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().map(Wire))
    }
}

/// Serialises as the text that `Display` gives.
struct Shown<'a>(&'a Number);

impl Serialize for Shown<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self.0)
    }
}

/// Serialises an iterator as a sequence.
struct Each<I>(I);

impl<I: Iterator<Item: Serialize> + Clone> Serialize for Each<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.clone())
    }
}

/// An unvalidated value, whose members have the right JSON types.
///
/// A request can hold millions of values, so this type is small: several members are an error, and only the last is kept.
#[derive(Clone, Debug, Default)]
pub struct RawValue {
    last: Option<Raw>,
    is_one_of_several: bool,
}

/// One member of a value.
#[derive(Clone, Debug)]
enum Raw {
    S(String),
    N(String),
    B(RawBytes),
    Bool(bool),
    Null(bool),
    L(Vec<RawValue>),
    M(RawItem),
    Ss(Vec<String>),
    Ns(Vec<String>),
    Bs(Vec<RawBytes>),
}

/// The members that a value may have; others are ignored, as DynamoDB does.
#[derive(Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum Member {
    S,
    N,
    B,
    Bool,
    Null,
    L,
    M,
    Ss,
    Ns,
    Bs,
    #[serde(other)]
    Other,
}

/// By hand, since a derived one would take a JSON array for the members in their order.
impl<'de> Deserialize<'de> for RawValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Members;
        impl<'de> Visitor<'de> for Members {
            type Value = RawValue;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an attribute value")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<RawValue, A::Error> {
                let mut raw = RawValue::default();
                while let Some(member) = map.next_key()? {
                    // A null member counts as absent.
                    let given = match member {
                        Member::S => map.next_value::<Option<_>>()?.map(Raw::S),
                        Member::N => map.next_value::<Option<_>>()?.map(Raw::N),
                        Member::B => map.next_value::<Option<_>>()?.map(Raw::B),
                        Member::Bool => map.next_value::<Option<_>>()?.map(Raw::Bool),
                        Member::Null => map.next_value::<Option<_>>()?.map(Raw::Null),
                        Member::L => map.next_value::<Option<_>>()?.map(Raw::L),
                        Member::M => map.next_value::<Option<_>>()?.map(Raw::M),
                        Member::Ss => map.next_value::<Option<_>>()?.map(Raw::Ss),
                        Member::Ns => map.next_value::<Option<_>>()?.map(Raw::Ns),
                        Member::Bs => map.next_value::<Option<_>>()?.map(Raw::Bs),
                        Member::Other => map.next_value::<IgnoredAny>().map(|_| None)?,
                    };
                    if let Some(given) = given {
                        let repeats = |last: &Raw| discriminant(last) == discriminant(&given);
                        raw.is_one_of_several |= raw.last.as_ref().is_some_and(|last| !repeats(last));
                        raw.last = Some(given);
                    }
                }
                Ok(raw)
            }
        }
        deserializer.deserialize_struct("AttributeValue", &[], Members)
    }
}

/// An unvalidated item, key or map of placeholders.
pub type RawItem = BTreeMap<String, RawValue>;

/// Why a value is invalid. The messages are DynamoDB's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ValueError {
    /// No member of a known type.
    #[error("Supplied AttributeValue is empty, must contain exactly one of the supported datatypes")]
    Empty,
    /// More than one member.
    #[error(
        "Supplied AttributeValue has more than one datatypes set, must contain exactly one of the supported datatypes"
    )]
    SeveralTypes,
    /// A text that is no number, or one out of range.
    #[error(transparent)]
    Number(#[from] NumberError),
    /// `NULL` with another value than true.
    #[error(
        "One or more parameter values were invalid: Null attribute value types must have the value of true"
    )]
    NullNotTrue,
    /// A set without members.
    #[error("One or more parameter values were invalid: {0} not be empty")]
    EmptySet(&'static str),
    /// A set with a member twice.
    #[error("One or more parameter values were invalid: Input collection {0} contains duplicates.")]
    Duplicates(String),
    /// A set of numbers with a number twice.
    #[error("Input collection contains duplicates")]
    DuplicateNumbers,
    /// An attribute without a name, at the top or within a map.
    #[error("Empty attribute name")]
    EmptyName,
    /// An attribute whose name has more than 65535 bytes.
    #[error("Attribute name is too large, must be less than {} bytes", MAX_NAME + 1)]
    NameTooLong,
    /// Lists and maps, and what is in the innermost, are more than 32 levels.
    #[error(
        "Nesting Levels have exceeded supported limits: Attributes in the item have nested levels beyond supported limit"
    )]
    TooDeep,
}

impl RawValue {
    /// Validates the value.
    pub fn check(self) -> Result<AttributeValue, ValueError> {
        self.check_at(0)
    }

    fn check_at(self, depth: usize) -> Result<AttributeValue, ValueError> {
        let value = self.last.ok_or(ValueError::Empty)?.check_at(depth)?;
        if self.is_one_of_several { Err(ValueError::SeveralTypes) } else { Ok(value) }
    }
}

impl Raw {
    fn check_at(self, depth: usize) -> Result<AttributeValue, ValueError> {
        // What is in a list or map is a level too.
        let is_too_deep = depth + 1 == MAX_DEPTH;
        match self {
            Self::S(text) => Ok(AttributeValue::S(text)),
            Self::N(text) => Ok(AttributeValue::N(text.parse()?)),
            Self::B(bytes) => Ok(AttributeValue::B(bytes.0.into())),
            Self::Bool(value) => Ok(AttributeValue::Bool(value)),
            Self::Null(true) => Ok(AttributeValue::Null),
            Self::Null(false) => Err(ValueError::NullNotTrue),
            Self::Ss(texts) => string_set(&texts),
            Self::Ns(texts) => number_set(&texts),
            Self::Bs(members) => binary_set(members),
            Self::L(_) | Self::M(_) if is_too_deep => Err(ValueError::TooDeep),
            Self::M(members) => Ok(AttributeValue::M(check_members(members, depth + 1)?)),
            Self::L(list) => {
                let list = list.into_iter().map(|value| value.check_at(depth + 1));
                Ok(AttributeValue::L(list.collect::<Result<_, _>>()?))
            }
        }
    }
}

/// Checks every name and value of an item or key.
pub fn check_item(raw: RawItem) -> Result<Item, ValueError> {
    check_members(raw, 0)
}

fn check_members(raw: RawItem, depth: usize) -> Result<Item, ValueError> {
    let checked = raw.into_iter().map(|(name, value)| {
        check_name(&name)?;
        Ok((name, value.check_at(depth)?))
    });
    checked.collect()
}

/// Checks that an attribute's name is neither empty nor too long.
pub(crate) fn check_name(name: &str) -> Result<(), ValueError> {
    match name.len() {
        0 => Err(ValueError::EmptyName),
        1..=MAX_NAME => Ok(()),
        _ => Err(ValueError::NameTooLong),
    }
}

fn string_set(texts: &[String]) -> Result<AttributeValue, ValueError> {
    let count = texts.len();
    if count == 0 {
        return Err(ValueError::EmptySet("An string set  may"));
    }
    let shown = || format!("[{}]", texts.join(", "));
    let set: BTreeSet<String> = texts.iter().cloned().collect();
    if set.len() < count { Err(ValueError::Duplicates(shown())) } else { Ok(AttributeValue::Ss(set)) }
}

fn number_set(texts: &[String]) -> Result<AttributeValue, ValueError> {
    if texts.is_empty() {
        return Err(ValueError::EmptySet("An number set  may"));
    }
    let set = texts.iter().map(|text| text.parse()).collect::<Result<BTreeSet<Number>, _>>()?;
    if set.len() < texts.len() { Err(ValueError::DuplicateNumbers) } else { Ok(AttributeValue::Ns(set)) }
}

fn binary_set(members: Vec<RawBytes>) -> Result<AttributeValue, ValueError> {
    let count = members.len();
    if count == 0 {
        return Err(ValueError::EmptySet("Binary sets should"));
    }
    let shown: Vec<String> = members.iter().map(|bytes| STANDARD.encode(&bytes.0)).collect();
    let set: BTreeSet<Bytes> = members.into_iter().map(|bytes| bytes.0.into()).collect();
    if set.len() < count {
        return Err(ValueError::Duplicates(format!("[{}]of type BS", shown.join(", "))));
    }
    Ok(AttributeValue::Bs(set))
}

/// Binary data that came as base64.
#[derive(Clone, Debug)]
struct RawBytes(Vec<u8>);

impl<'de> Deserialize<'de> for RawBytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Base64;
        impl Visitor<'_> for Base64 {
            type Value = RawBytes;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string")
            }
            fn visit_bytes<E: serde::de::Error>(self, text: &[u8]) -> Result<RawBytes, E> {
                if !text.len().is_multiple_of(4) {
                    return Err(E::custom(format_args!(
                        "Base64 encoded length is expected a multiple of 4 bytes but found: {}",
                        text.len()
                    )));
                }
                let bytes = STANDARD.decode(text);
                bytes.map(RawBytes).map_err(|_| E::custom("Invalid last non-pad Base64 character dectected"))
            }
        }
        deserializer.deserialize_byte_buf(Base64)
    }
}
