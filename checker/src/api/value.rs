//! Attribute values, in DynamoDB's JSON form.
//!
//! Requests keep the spelling that is sent, which may be invalid. The model's state holds [canonical](AttributeValue::canonical)
//! values, so that `==` is DynamoDB's equality.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::ToSmolStr;

use super::number::Number;
use crate::collections::collect_tree::CollectTree;

pub type Text = smol_str::SmolStr;

/// An item, a key, or the members of a map.
pub type Item = BTreeMap<Text, AttributeValue>;

#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum AttributeValue {
    S(Text),
    N(Text),
    B(Binary),
    Bool(bool),
    Null(bool),
    L(Vec<AttributeValue>),
    M(Item),
    Ss(Vec<Text>),
    Ns(Vec<Text>),
    Bs(Vec<Binary>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
#[rustfmt::skip]
pub enum Type { S, N, B, Bool, Null, L, M, Ss, Ns, Bs }

impl Type {
    pub const ALL: [Self; 10] =
        [Self::S, Self::N, Self::B, Self::Bool, Self::Null, Self::L, Self::M, Self::Ss, Self::Ns, Self::Bs];

    /// The type's name, as `attribute_type` takes it.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["S", "N", "B", "BOOL", "NULL", "L", "M", "SS", "NS", "BS"][self as usize]
    }

    /// Whether its values are ordered, and can be keys.
    #[must_use]
    pub fn is_ordered(self) -> bool {
        matches!(self, Self::S | Self::N | Self::B)
    }

    #[must_use]
    pub fn is_set(self) -> bool {
        matches!(self, Self::Ss | Self::Ns | Self::Bs)
    }
}

/// Bytes, which JSON holds in base64.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Binary(pub Vec<u8>);

impl Serialize for Binary {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&STANDARD.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Binary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        STANDARD
            .decode(Text::deserialize(deserializer)?.as_bytes())
            .map(Self)
            .map_err(serde::de::Error::custom)
    }
}

impl AttributeValue {
    #[must_use]
    pub fn kind(&self) -> Type {
        match self {
            Self::S(_) => Type::S,
            Self::N(_) => Type::N,
            Self::B(_) => Type::B,
            Self::Bool(_) => Type::Bool,
            Self::Null(_) => Type::Null,
            Self::L(_) => Type::L,
            Self::M(_) => Type::M,
            Self::Ss(_) => Type::Ss,
            Self::Ns(_) => Type::Ns,
            Self::Bs(_) => Type::Bs,
        }
    }

    /// The value with normalised numbers and sorted sets. Invalid parts, such as duplicates, are kept.
    #[must_use]
    pub fn canonical(&self) -> Self {
        match self {
            Self::N(text) => Self::N(plain(text)),
            Self::L(list) => Self::L(list.iter().map(Self::canonical).collect()),
            Self::M(members) => Self::M(canonical(members)),
            Self::Ss(set) => Self::Ss(sorted(set.clone())),
            Self::Ns(set) => Self::Ns(sorted(set.iter().map(plain).collect())),
            Self::Bs(set) => Self::Bs(sorted(set.clone())),
            Self::S(_) | Self::B(_) | Self::Bool(_) | Self::Null(_) => self.clone(),
        }
    }

    /// The order of two strings (by UTF-8 bytes), numbers or binaries. Other pairs have none.
    #[must_use]
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::S(a), Self::S(b)) => Some(a.cmp(b)),
            (Self::N(a), Self::N(b)) => Some(Number::parse(a)?.cmp(&Number::parse(b)?)),
            (Self::B(a), Self::B(b)) => Some(a.cmp(b)),
            _ => None,
        }
    }

    /// The number of values in this value: itself, plus those nested in lists and maps at any depth. A set counts as one.
    #[must_use]
    pub fn count(&self) -> usize {
        1 + match self {
            Self::L(list) => list.iter().map(Self::count).sum(),
            Self::M(members) => members.values().map(Self::count).sum(),
            _ => 0,
        }
    }

    /// The bytes of a string or binary.
    pub(super) fn bytes(&self) -> Option<&[u8]> {
        match self {
            Self::S(text) => Some(text.as_bytes()),
            Self::B(binary) => Some(&binary.0),
            _ => None,
        }
    }

    /// The elements of a set. Empty for other types.
    #[must_use]
    pub fn elements(&self) -> Vec<Self> {
        match self {
            Self::Ss(set) => set.iter().cloned().map(Self::S).collect(),
            Self::Ns(set) => set.iter().cloned().map(Self::N).collect(),
            Self::Bs(set) => set.iter().cloned().map(Self::B).collect(),
            _ => Vec::new(),
        }
    }

    /// Builds a set of type `kind` (a string set unless `kind` is `Ns` or `Bs`), skipping elements of other types. It neither
    /// sorts nor removes duplicates.
    #[must_use]
    pub fn set_of(kind: Type, elements: impl IntoIterator<Item = Self>) -> Self {
        let mut set = match kind {
            Type::Ns => Self::Ns(Vec::new()),
            Type::Bs => Self::Bs(Vec::new()),
            _ => Self::Ss(Vec::new()),
        };
        for element in elements {
            match (&mut set, element) {
                (Self::Ss(set), Self::S(text)) | (Self::Ns(set), Self::N(text)) => set.push(text),
                (Self::Bs(set), Self::B(binary)) => set.push(binary),
                _ => {}
            }
        }
        set
    }
}

pub(super) fn canonical(item: &Item) -> Item {
    item.iter().map(|(name, value)| (name.clone(), value.canonical())).collect_tree()
}

fn plain(text: &Text) -> Text {
    let is_small_integer =
        text.len() < 20 && !text.starts_with('0') && text.bytes().all(|byte| byte.is_ascii_digit());
    let parsed = if is_small_integer { None } else { Number::parse(text) };
    parsed.map_or_else(|| text.clone(), |number| number.to_smolstr())
}

pub(super) fn sorted<T: Ord>(mut all: Vec<T>) -> Vec<T> {
    all.sort_unstable();
    all
}
