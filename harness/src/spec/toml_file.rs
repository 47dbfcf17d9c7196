//! Parses TOML files, and reports errors with their line and a hint.

use anyhow::anyhow;
use serde::de::{self, DeserializeOwned, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use toml::Spanned;

use super::hint::{self, FileKind, Topic};

/// A type that a whole TOML file is deserialized into.
pub(crate) trait Document: DeserializeOwned {
    const KIND: FileKind;

    /// Advice on where a key belongs, if it is valid in another section than the one whose valid keys are `keys`.
    fn relocation(key: &str, keys: &[&str]) -> Option<String>;
}

pub(crate) fn read<T: Document>(name: &str, text: &str) -> anyhow::Result<T> {
    toml::from_str(text).map_err(|e| {
        if let Some(other) = FileKind::of_text(text).filter(|kind| *kind != T::KIND) {
            return anyhow!(other.advice(name));
        }
        let line = e.span().map_or(1, |span| line_at(text, span.start));
        let message = e.message().trim().replace('\n', "; ");
        anyhow!("{name}:{line}: {}", with_hint::<T>(&message).unwrap_or(message))
    })
}

/// Rewrites serde's message about an unknown key or value, which lists every known one, into a hint. It parses the text, because
/// the error has no structured form. Returns `None` for any other message.
fn with_hint<T: Document>(message: &str) -> Option<String> {
    let (unknown, expected) = message.rsplit_once("`, expected ")?;
    let names: Vec<_> = expected.split('`').skip(1).step_by(2).collect();
    if let Some(value) = unknown.strip_prefix("unknown variant `") {
        return Some(format!("unknown value `{value}`; {}", hint::proposal(value, &names)));
    }

    let key = unknown.strip_prefix("unknown field `")?;
    let relocation = T::relocation(key, &names).or_else(|| relocation_to_top::<T>(key));
    let similar = hint::question("", &hint::suggestions(Topic::Key, key, &names));
    let advice = relocation.or(similar).unwrap_or_else(|| hint::available(Topic::Key, &names));
    Some(format!("unknown field `{key}`; {advice}"))
}

/// If `key` is a top-level key of `T`, returns the advice to move it there. Such a key becomes part of a section when it follows
/// that section's header.
pub(crate) fn relocation_to_top<T: Document>(key: &str) -> Option<String> {
    keys_of::<T>()
        .contains(&key)
        .then(|| "it belongs at the top level of the file, outside any other section".to_owned())
}

/// The keys of a struct that derives `Deserialize`.
pub(crate) fn keys_of<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut keys: &'static [&'static str] = &[];
    // Deserializing always fails, after the recorder has captured the keys.
    let _ = T::deserialize(KeyRecorder(&mut keys));
    keys
}

struct KeyRecorder<'k>(&'k mut &'static [&'static str]);

impl<'de> Deserializer<'de> for KeyRecorder<'_> {
    type Error = de::value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
        Err(de::Error::custom("there is no value"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        *self.0 = keys;
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

/// The line of a value, from 1.
pub(crate) fn line_of<T>(text: &str, what: &Spanned<T>) -> usize {
    line_at(text, what.span().start)
}

fn line_at(text: &str, offset: usize) -> usize {
    let before = text.as_bytes().get(..offset).unwrap_or(text.as_bytes());
    before.iter().filter(|byte| **byte == b'\n').count() + 1
}
