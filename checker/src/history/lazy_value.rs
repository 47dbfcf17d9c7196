//! A JSON value that may still be text.
//!
//! What a transaction read and wrote is kept as the line had it ([`Steps`]) until somebody asks for the JSON value. The check
//! of isolation never does: it reads the text. To everybody else a [`LazyValue`] is a [`Value`].

use std::fmt;
use std::ops::{Deref, DerefMut};

use once_cell::race::OnceBox;
use serde::{Serialize, Serializer};
use serde_json::Value;

use super::Observation;
use super::steps::Steps;

/// A JSON value, parsed when it is first looked at. It behaves like the value, and is as large.
#[derive(Clone)]
pub struct LazyValue(State);

#[derive(Clone)]
enum State {
    Parsed(Value),
    /// Steps that [`Steps::first`] found, and their value once it was asked for.
    Text(Box<str>, OnceBox<Value>),
    /// A value, and the API calls that it was derived from.
    Observed(Box<(LazyValue, Observation)>),
}

impl LazyValue {
    /// The plain steps that a text begins with, how many JSON values they are, and what comes after them.
    pub(super) fn steps_of(text: &str) -> Option<(Self, usize, &str)> {
        let (length, values) = Steps::first(text)?;
        let (steps, after) = text.split_at(length);
        Some((Self(State::Text(steps.into(), OnceBox::new())), values, after))
    }

    /// The same value, with the API calls that it was derived from.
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

    /// The steps of a transaction, if they are still text.
    pub(crate) fn steps(&self) -> Option<Steps<'_>> {
        match &self.0 {
            State::Parsed(_) => None,
            State::Text(text, _) => Some(Steps::known(text)),
            State::Observed(observed) => observed.0.steps(),
        }
    }

    /// Whether it is null. Parses nothing.
    #[must_use]
    pub fn is_null(&self) -> bool {
        match &self.0 {
            State::Parsed(value) => value.is_null(),
            State::Text(..) => false,
            State::Observed(observed) => observed.0.is_null(),
        }
    }

    /// A copy of the value.
    #[must_use]
    pub fn to_value(&self) -> Value {
        match &self.0 {
            State::Parsed(value) => value.clone(),
            State::Text(text, _) => parsed(text),
            State::Observed(observed) => observed.0.to_value(),
        }
    }

    /// The value.
    #[must_use]
    pub fn into_value(self) -> Value {
        match self.0 {
            State::Parsed(value) => value,
            State::Text(text, _) => parsed(&text),
            State::Observed(observed) => observed.0.into_value(),
        }
    }
}

/// What the parser makes of plain steps. It accepts them all.
fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_default()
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
    fn deref(&self) -> &Value {
        match &self.0 {
            State::Parsed(value) => value,
            State::Text(text, value) => value.get_or_init(|| parsed(text).into()),
            State::Observed(observed) => &observed.0,
        }
    }
}

impl DerefMut for LazyValue {
    fn deref_mut(&mut self) -> &mut Value {
        if let State::Text(text, _) = &self.0 {
            self.0 = State::Parsed(parsed(text));
        }
        match &mut self.0 {
            State::Parsed(value) => value,
            State::Observed(observed) => &mut observed.0,
            State::Text(..) => unreachable!("it was parsed above"),
        }
    }
}

impl PartialEq for LazyValue {
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (State::Text(one, _), State::Text(other, _)) => one == other,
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
            // Whoever writes a history down should not hold it twice.
            State::Text(text, _) => parsed(text).serialize(s),
            State::Observed(observed) => observed.0.serialize(s),
        }
    }
}
