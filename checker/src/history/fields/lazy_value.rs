//! The value of an event: JSON that may still be *packed*, that is, in a compact form that is parsed on first use. A `Room`
//! enforces the memory limit while a history is read.
//!
//! A transaction's reads and writes stay packed ([`Steps`]) until the JSON value is needed. The isolation check never needs
//! it. DynamoDB's requests and responses stay text, since their many small objects would take fifty times the memory. To
//! other code a [`LazyValue`] behaves like a [`Value`].

use std::fmt;
use std::ops::{Deref, DerefMut};

use once_cell::race::OnceBox;
use serde::de::DeserializeOwned;
use serde::{Serialize, Serializer};
use serde_json::Value;
use serde_json::value::RawValue;

use super::steps::{StepPacker, Steps};
use crate::history::{Observation, Room, is_transaction};

/// Bytes of packed steps that are stored inline. Enough for most invocations.
const INLINE: usize = 15;

/// A JSON value that is unpacked on first access. It has the same size as a `Value`.
#[derive(Clone)]
pub struct LazyValue(State);

#[derive(Clone)]
enum State {
    Parsed(Value),
    /// Inline packed steps, their length, and the cached value.
    Short([u8; INLINE], u8, OnceBox<Value>),
    /// Packed steps on the heap, and the cached value.
    Long(Box<[u8]>, OnceBox<Value>),
    /// The text of a JSON object, and the cached value.
    Text(Box<RawValue>, OnceBox<Value>),
    /// A value, and the API calls that it was derived from.
    Observed(Box<(LazyValue, Observation)>),
}

impl LazyValue {
    /// A packed value with a copy of the transaction steps collected in `packer`. Charges their number of values to `room`. None
    /// if `packer` is empty or the memory limit would be exceeded.
    #[must_use]
    pub fn packed(packer: &StepPacker, room: &mut Room) -> Option<Self> {
        let bytes = packer.bytes.as_slice();
        if bytes.is_empty() || !room.take(packer.values) {
            return None;
        }
        Some(Self::of_steps(Steps(bytes)))
    }

    /// A value that holds a copy of already packed transaction steps.
    pub(crate) fn of_steps(Steps(bytes): Steps<'_>) -> Self {
        let mut inline = [0; INLINE];
        let Some((start, length)) = inline.get_mut(..bytes.len()).zip(u8::try_from(bytes.len()).ok()) else {
            return Self(State::Long(bytes.into(), OnceBox::new()));
        };
        start.copy_from_slice(bytes);
        Self(State::Short(inline, length, OnceBox::new()))
    }

    /// Whether it holds a JSON value in memory.
    #[cfg(test)]
    pub(crate) fn is_unpacked(&self) -> bool {
        match &self.0 {
            State::Parsed(_) => true,
            State::Short(.., value) | State::Long(_, value) | State::Text(_, value) => value.get().is_some(),
            State::Observed(observed) => observed.0.is_unpacked(),
        }
    }

    /// A JSON object that stays text until it is needed.
    pub(crate) fn text(object: Box<RawValue>) -> Self {
        Self(State::Text(object, OnceBox::new()))
    }

    /// Deserializes the value as a `T`. A value kept as text is parsed without being cached; packed steps are unpacked and
    /// cached.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T, serde_json::Error> {
        match &self.0 {
            State::Text(text, _) => serde_json::from_str(text.get()),
            _ => T::deserialize(&**self),
        }
    }

    /// Whether it is a JSON object that is kept as text.
    #[must_use]
    pub fn is_text(&self) -> bool {
        matches!(self.0, State::Text(..))
    }

    /// Attaches `observation`, the API calls that the value was derived from. Returns the value unchanged if it is `None`.
    #[must_use]
    pub fn derived_from(self, observation: Option<Observation>) -> Self {
        match observation {
            Some(observation) => Self(State::Observed(Box::new((self, observation)))),
            None => self,
        }
    }

    pub(crate) fn observation(&self) -> Option<&Observation> {
        if let State::Observed(observed) = &self.0 { Some(&observed.1) } else { None }
    }

    /// The steps of a transaction, if they are packed.
    pub(crate) fn steps(&self) -> Option<Steps<'_>> {
        match &self.0 {
            State::Parsed(_) | State::Text(..) => None,
            State::Short(bytes, length, _) => Some(Steps(&bytes[..usize::from(*length)])),
            State::Long(bytes, _) => Some(Steps(bytes)),
            State::Observed(observed) => observed.0.steps(),
        }
    }

    /// Whether it is a list of steps ([`is_transaction`]). Unpacks nothing.
    #[must_use]
    pub fn is_transaction(&self) -> bool {
        self.steps().is_some() || (!self.is_text() && is_transaction(self))
    }

    /// Whether it is null. Unpacks nothing.
    #[must_use]
    pub fn is_null(&self) -> bool {
        match &self.0 {
            State::Parsed(value) => value.is_null(),
            State::Short(..) | State::Long(..) | State::Text(..) => false,
            State::Observed(observed) => observed.0.is_null(),
        }
    }

    /// A copy of the value as parsed JSON. Packed steps are unpacked without being cached.
    #[must_use]
    pub fn to_value(&self) -> Value {
        if self.is_text() {
            return self.parse().unwrap_or_default();
        }
        self.steps().map_or_else(|| (**self).clone(), Steps::to_value)
    }

    /// The value.
    #[must_use]
    pub fn into_value(self) -> Value {
        match self.0 {
            State::Parsed(value) => value,
            State::Short(..) | State::Long(..) | State::Text(..) => self.to_value(),
            State::Observed(observed) => observed.0.into_value(),
        }
    }

    /// Whether the value is not kept as JSON text and has no recorded API calls attached. An API name alone is allowed.
    pub(crate) fn is_plain(&self) -> bool {
        match &self.0 {
            State::Parsed(_) | State::Short(..) | State::Long(..) => true,
            State::Text(..) => false,
            State::Observed(observed) => observed.1.calls.is_none() && observed.0.is_plain(),
        }
    }

    /// The approximate size of its heap allocations in bytes, without the cached unpacked value.
    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.0 {
            State::Parsed(value) => heap_bytes(value),
            State::Short(..) => 0,
            State::Long(bytes, _) => bytes.len(),
            State::Text(text, _) => text.get().len(),
            State::Observed(observed) => {
                let calls = observed.1.calls.as_ref().map_or(0, |calls| calls.get().len());
                size_of_val(&**observed) + observed.0.heap_bytes() + calls
            }
        }
    }

    /// The slow path of `deref`, separate so that the fast path is inlined.
    #[inline(never)]
    fn unpacked(&self) -> &Value {
        match &self.0 {
            State::Parsed(value) => value,
            State::Short(.., value) | State::Long(_, value) | State::Text(_, value) => {
                value.get_or_init(|| self.to_value().into())
            }
            State::Observed(observed) => &observed.0,
        }
    }
}

/// The approximate size of a value's heap allocations, in bytes.
pub(crate) fn heap_bytes(value: &Value) -> usize {
    // A map has nodes of this size, which are about half full.
    const NODE_BYTES: usize = 640;
    const NODE_ENTRIES: usize = 6;
    match value {
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        Value::String(text) => text.len(),
        Value::Array(list) => size_of_val(list.as_slice()) + list.iter().map(heap_bytes).sum::<usize>(),
        Value::Object(fields) => {
            let own: usize = fields.iter().map(|(name, value)| name.len() + heap_bytes(value)).sum();
            own + fields.len().div_ceil(NODE_ENTRIES) * NODE_BYTES
        }
    }
}

impl Default for LazyValue {
    fn default() -> Self {
        Value::Null.into()
    }
}

impl<T: Into<Value>> From<T> for LazyValue {
    fn from(value: T) -> Self {
        Self(State::Parsed(value.into()))
    }
}

impl Deref for LazyValue {
    type Target = Value;
    #[inline]
    fn deref(&self) -> &Value {
        if let State::Parsed(value) = &self.0 { value } else { self.unpacked() }
    }
}

impl DerefMut for LazyValue {
    fn deref_mut(&mut self) -> &mut Value {
        if let State::Short(..) | State::Long(..) | State::Text(..) = &self.0 {
            self.0 = State::Parsed(self.to_value());
        }
        match &mut self.0 {
            State::Parsed(value) => value,
            State::Observed(observed) => &mut observed.0,
            State::Short(..) | State::Long(..) | State::Text(..) => unreachable!("it was unpacked above"),
        }
    }
}

impl PartialEq for LazyValue {
    fn eq(&self, other: &Self) -> bool {
        match (self.steps(), other.steps()) {
            (Some(one), Some(other)) => one == other,
            _ => **self == **other,
        }
    }
}

impl PartialEq<Value> for LazyValue {
    fn eq(&self, other: &Value) -> bool {
        **self == *other
    }
}

impl fmt::Debug for LazyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

impl fmt::Display for LazyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&**self, f)
    }
}

impl Serialize for LazyValue {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        match &self.0 {
            State::Parsed(value) => value.serialize(s),
            State::Text(text, _) => text.serialize(s),
            // Not cached, so that writing a history does not keep it in memory twice.
            State::Short(..) | State::Long(..) => self.to_value().serialize(s),
            State::Observed(observed) => observed.0.serialize(s),
        }
    }
}
