//! Interned text: functions, keys, nodes, partitions and errors.
//!
//! A history repeats "write", "k7" and "n1" millions of times. A [`Name`] is an eight-byte handle to such a string, cheap
//! to clone and compared by content. [`Names`] interns the strings, and also errors ([`Reason`]). Names with equal text are
//! equal wherever they come from, so interning never changes a result.
//!
//! Do not intern what differs in every event, such as idempotency tokens.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Deref;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use crate::history::{Room, StepPacker};

/// An interned string. Behaves like `str` and serialises as a string.
#[derive(Clone)]
pub struct Name(Arc<Text>);

/// The text behind a thin pointer: an `Arc<str>` would be twice as wide in every event.
struct Text(Box<str>);

impl Name {
    /// The text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0.0
    }

    /// The address of the text. While both names live, equal addresses imply equal texts, but not the reverse.
    pub(crate) fn address(&self) -> usize {
        Arc::as_ptr(&self.0).addr()
    }
}

impl From<&str> for Name {
    fn from(text: &str) -> Self {
        Self(Arc::new(Text(text.into())))
    }
}

impl From<String> for Name {
    fn from(text: String) -> Self {
        Self(Arc::new(Text(text.into())))
    }
}

impl From<&String> for Name {
    fn from(text: &String) -> Self {
        text.as_str().into()
    }
}

impl Deref for Name {
    type Target = str;
    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl AsRef<str> for Name {
    fn as_ref(&self) -> &str {
        self
    }
}

impl Borrow<str> for Name {
    fn borrow(&self) -> &str {
        self
    }
}

impl PartialEq for Name {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || self.as_str() == other.as_str()
    }
}

impl Eq for Name {}

impl PartialEq<str> for Name {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == other
    }
}

impl PartialEq<&str> for Name {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == *other
    }
}

impl PartialEq<String> for Name {
    fn eq(&self, other: &String) -> bool {
        self.as_str() == other
    }
}

impl Ord for Name {
    fn cmp(&self, other: &Self) -> Ordering {
        self.as_str().cmp(other)
    }
}

impl PartialOrd for Name {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for Name {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.as_str().hash(state);
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl Serialize for Name {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(self)
    }
}

impl<'de> Deserialize<'de> for Name {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        String::deserialize(d).map(Self::from)
    }
}

/// Why a completion is not `ok`, as the recorder wrote it: a JSON value that many events share.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Reason(Arc<Value>);

impl<T: Into<Value>> From<T> for Reason {
    fn from(value: T) -> Self {
        Self(Arc::new(value.into()))
    }
}

impl Deref for Reason {
    type Target = Value;
    fn deref(&self) -> &Value {
        &self.0
    }
}

impl Borrow<Value> for Reason {
    fn borrow(&self) -> &Value {
        self
    }
}

impl PartialEq<Value> for Reason {
    fn eq(&self, other: &Value) -> bool {
        **self == *other
    }
}

impl fmt::Debug for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

impl Serialize for Reason {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        (**self).serialize(s)
    }
}

impl<'de> Deserialize<'de> for Reason {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Value::deserialize(d).map(Self::from)
    }
}

/// The limit on interned strings, at which the tables are cleared. A long run keeps moving on to new keys, and the old
/// ones must not fill the memory.
const NAMES_MAX: usize = 50_000;

/// The limit on interned reasons. Most systems have a dozen, but errors that contain a time or an address never repeat and
/// must not fill the memory.
const REASONS_MAX: usize = 1 << 12;

/// A string of up to 15 bytes packed into two words, little-endian, with the length in the top byte.
pub(crate) type Letters = (u64, u64);

/// Packs a string's bytes and length into two `u64`s, for use as a hash key. None if it is longer than 15 bytes.
#[inline]
pub(crate) fn letters(text: &str) -> Option<Letters> {
    let bytes = text.as_bytes();
    if bytes.len() > 15 {
        return None;
    }
    // Shifts are faster than a copy of unknown length that is read back at once.
    let word = |bytes: &[u8]| bytes.iter().rev().fold(0, |word, &byte| word << 8 | u64::from(byte));
    let (low, high) = bytes.split_at(bytes.len().min(8));
    Some((word(low), word(high) | (bytes.len() as u64) << 56))
}

/// Interns strings as [`Name`]s and errors as [`Reason`]s.
#[derive(Debug, Default)]
pub struct Names {
    /// Short strings, which are nearly all, keyed by their packed bytes so that a lookup follows no pointer.
    short: FxHashMap<Letters, Name>,
    long: FxHashSet<Name>,
    words: FxHashMap<Name, Reason>,
    reasons: FxHashSet<Reason>,
    pub(crate) packer: StepPacker,
    /// The memory limit for the values that are not interned.
    pub room: Room,
}

impl Names {
    /// Interns a string.
    #[inline]
    pub fn name(&mut self, text: &str) -> Name {
        match letters(text).and_then(|letters| self.short.get(&letters)) {
            Some(known) => known.clone(),
            None => self.new_or_long(text),
        }
    }

    #[inline(never)]
    fn new_or_long(&mut self, text: &str) -> Name {
        if self.short.len() + self.long.len() >= NAMES_MAX {
            self.short.clear();
            self.long.clear();
        }
        if let Some(letters) = letters(text) {
            return self.short.entry(letters).or_insert_with(|| text.into()).clone();
        }
        if let Some(known) = self.long.get(text) {
            return known.clone();
        }
        let name = Name::from(text);
        self.long.insert(name.clone());
        name
    }

    /// Interns an error that is a single string, the most common shape.
    pub(crate) fn word(&mut self, text: &str) -> Reason {
        if let Some(known) = self.words.get(text) {
            return known.clone();
        }
        let reason = Reason::from(text);
        if self.words.len() < REASONS_MAX {
            self.words.insert(text.into(), reason.clone());
        }
        reason
    }

    /// Interns an error of any shape.
    pub(crate) fn reason(&mut self, value: Value) -> Reason {
        if let Value::String(text) = &value {
            return self.word(text);
        }
        if let Some(known) = self.reasons.get(&value) {
            return known.clone();
        }
        let reason = Reason::from(value);
        if self.reasons.len() < REASONS_MAX {
            self.reasons.insert(reason.clone());
        }
        reason
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::json;

    use super::*;

    #[test]
    fn a_name_is_its_text() {
        let (a, b) = (Name::from("k1"), Name::from("k1".to_owned()));
        assert_eq!(a, b);
        assert_eq!(a, "k1");
        let sorted = BTreeSet::from(["k2", "k10", "k1"].map(Name::from));
        assert!(sorted.iter().map(Name::as_str).eq(["k1", "k10", "k2"]));
        assert_eq!(format!("{a}|{a:>4}|{a:?}"), "k1|  k1|\"k1\"");
        assert_eq!(serde_json::to_value(&a).unwrap(), json!("k1"));
        assert_eq!(serde_json::from_value::<Name>(json!("k1")).unwrap(), a);
        assert!(serde_json::from_value::<Name>(json!(1)).is_err());
    }

    #[test]
    fn equal_texts_and_errors_are_kept_once() {
        let mut names = Names::default();
        assert!(Arc::ptr_eq(&names.name("k1").0, &names.name("k1").0));
        for text in ["", "k", "k\0", "k2", "fifteen letters", "sixteen letters!", "k1 and then some more"] {
            assert_eq!(names.name(text), text);
            assert!(Arc::ptr_eq(&names.name(text).0, &names.name(text).0), "{text:?}");
            assert!(!Arc::ptr_eq(&names.name("k1").0, &names.name(text).0), "{text:?}");
        }
        assert_eq!((names.short.len(), names.long.len()), (6, 2));
        let timeout = json!(["timeout", "1 s"]);
        assert!(Arc::ptr_eq(&names.reason(timeout.clone()).0, &names.reason(timeout.clone()).0));
        assert!(Arc::ptr_eq(&names.word("throttled").0, &names.reason(json!("throttled")).0));
        assert_eq!(names.reason(timeout.clone()), timeout);
    }

    #[test]
    fn what_never_comes_again_does_not_fill_the_memory() {
        let mut names = Names::default();
        for n in 0..2 * REASONS_MAX {
            assert_eq!(names.word(&format!("after {n} ms")), json!(format!("after {n} ms")));
            assert_eq!(names.reason(json!(["timeout", n])), json!(["timeout", n]));
        }
        assert_eq!((names.words.len(), names.reasons.len()), (REASONS_MAX, REASONS_MAX));
    }
}
