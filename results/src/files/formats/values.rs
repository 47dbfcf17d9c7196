//! Converts EDN values to the JSON values of a history.
//!
//! Two values must be equal after conversion exactly if they were equal before, or the verdict would be about another
//! history. Keywords, symbols and characters become strings, because growler spells functions, accounts and micro-operations
//! that way. That would merge `:x` and `"x"`, so [`Converter`] records each word's kind, and rejects a word that appears as
//! two kinds. A word is any value that becomes a string, and its kind is its EDN type.
//!
//! Integers beyond 64 bits, ratios and exact decimals become strings. A tagged value becomes an object with the tag as its
//! only key, and a set becomes a sorted array. Their memory is bounded by [`growler_checker::history::Room`].

use std::borrow::Borrow;
use std::collections::HashMap;

use growler_checker::finding::excerpt::is_deeper;
use growler_checker::history::Names;
use serde_json::{Map, Number, Value};

use super::edn::{Form, Node, ParseError, Position};
use crate::history::VALUE_DEPTH_MAX;

/// The EDN type of a word.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WordKind {
    Text,
    Char,
    Keyword,
    Symbol,
    Number,
}

impl WordKind {
    fn name(self) -> &'static str {
        match self {
            Self::Text => "a string",
            Self::Char => "a character",
            Self::Keyword => "a keyword",
            Self::Symbol => "a symbol",
            Self::Number => "a number",
        }
    }
}

/// Converts forms to JSON values, and records each word's kind.
#[derive(Debug, Default)]
pub(super) struct Converter {
    pub(super) seen: HashMap<Box<str>, WordKind>,
    /// Interns functions, keys and nodes.
    pub(super) names: Names,
}

impl Converter {
    /// Converts a value that checks compare, and records its words' kinds. Fails if a word was seen before as another kind.
    pub(super) fn value(&mut self, form: Form) -> Result<Value, ParseError> {
        let at = form.at;
        check_depth(self.argument(form)?, at)
    }

    /// Converts the `:value` of an operation like [`Self::value`]. Its depth is checked later, since it may be a pair of a key and
    /// the real value.
    pub(super) fn argument(&mut self, form: Form) -> Result<Value, ParseError> {
        self.convert(form, Some(0))
    }

    /// Converts a value that is only shown, never compared, so its words' kinds are neither recorded nor checked.
    pub(super) fn plain(&mut self, form: Form) -> Result<Value, ParseError> {
        let at = form.at;
        check_depth(self.convert(form, None)?, at)
    }

    /// Converts a form to JSON. `depth` is its nesting depth in a value that checks compare, or `None` in a value that is only
    /// shown, whose words are not recorded.
    fn convert(&mut self, form: Form, depth: Option<usize>) -> Result<Value, ParseError> {
        let at = form.at;
        let inner_depth = depth.map(|depth| depth + 1);
        let mut word =
            |text, kind| if depth.is_some() { self.word(text, kind, at) } else { Ok(Value::String(text)) };
        Ok(match form.node {
            Node::List(items) | Node::Vector(items) => {
                let mut values = Vec::with_capacity(items.len());
                for (index, item) in items.into_iter().enumerate() {
                    // The head of a vector within a vector is the name of a micro-operation, not a value.
                    let is_head = depth > Some(0) && index == 0 && matches!(item.node, Node::Keyword(_));
                    self.element(item.at)?;
                    values.push(self.convert(item, inner_depth.filter(|_| !is_head))?);
                }
                Value::Array(values)
            }
            Node::Set(items) => {
                let values = items.into_iter().map(|item| {
                    self.element(item.at)?;
                    self.convert(item, inner_depth)
                });
                sorted(values.collect::<Result<_, _>>()?)
            }
            Node::Map(entries) => {
                let mut object = Map::new();
                self.object(&entries)?;
                for (key, value) in entries {
                    let (key_at, key) = (key.at, self.key_text(key)?);
                    let value = self.convert(value, inner_depth)?;
                    if object.contains_key(&key) {
                        return Err(ParseError::new(
                            key_at,
                            format!("the key `{key}` appears twice in this map"),
                        ));
                    }
                    object.insert(key, value);
                }
                Value::Object(object)
            }
            Node::Tagged(tag, inner) => {
                Value::Object(Map::from_iter([(format!("#{tag}"), self.convert(*inner, inner_depth)?)]))
            }
            Node::Text(text) => word(text, WordKind::Text)?,
            Node::Keyword(text) => word(text, WordKind::Keyword)?,
            Node::Symbol(text) => word(text, WordKind::Symbol)?,
            Node::Number(text) => word(text, WordKind::Number)?,
            Node::Char(letter) => word(letter.to_string(), WordKind::Char)?,
            Node::Nil => Value::Null,
            Node::Bool(b) => Value::Bool(b),
            Node::Int(n) => Value::Number(n.into()),
            // The reader keeps infinities as strings, so every float is a valid JSON number.
            Node::Float(n) => Number::from_f64(n).map_or(Value::Null, Value::Number),
        })
    }

    /// Converts a map's key to a string, as JSON requires. A key that does not convert to a string becomes its JSON text.
    fn key_text(&mut self, key: Form) -> Result<String, ParseError> {
        Ok(match self.plain(key)? {
            Value::String(text) => text,
            other => other.to_string(),
        })
    }

    /// Counts an element of a collection against the memory limit.
    fn element(&mut self, at: Position) -> Result<(), ParseError> {
        self.names.room.element().map_err(|full| ParseError::new(at, full.to_string()))
    }

    /// Counts a map against the memory limit.
    fn object(&mut self, entries: &[(Form, Form)]) -> Result<(), ParseError> {
        let Some((first, _)) = entries.first() else { return Ok(()) };
        let room = &mut self.names.room;
        let counted = entries.iter().try_for_each(|_| room.element()).and_then(|()| room.object());
        counted.map_err(|full| ParseError::new(first.at, full.to_string()))
    }

    /// Returns the kind with which a word first appeared. A new word is recorded with `kind`.
    pub(super) fn first_kind(&mut self, word: &str, kind: WordKind) -> WordKind {
        self.seen.get(word).copied().unwrap_or_else(|| {
            self.seen.insert(word.into(), kind);
            kind
        })
    }

    fn word(&mut self, word: String, kind: WordKind, at: Position) -> Result<Value, ParseError> {
        let before = self.first_kind(&word, kind);
        if before == kind {
            return Ok(Value::String(word));
        }
        let (before, now) = (before.name(), kind.name());
        Err(ParseError::new(
            at,
            format!(
                "`{word}` is {now} here and was {before} before; the two would be treated as one value, so \
                 rename one"
            ),
        ))
    }
}

/// Fails for a value that is too deep for JSON, in which a long history is stored and any may be exported.
pub(super) fn check_depth<V: Borrow<Value>>(value: V, at: Position) -> Result<V, ParseError> {
    if is_deeper(value.borrow(), VALUE_DEPTH_MAX) {
        return Err(ParseError::new(at, format!("a value is nested more than {VALUE_DEPTH_MAX} deep")));
    }
    Ok(value)
}

/// Sorts a set, so that equal sets give equal arrays: integers by value, then the rest by their text.
fn sorted(mut values: Vec<Value>) -> Value {
    values.sort_by_cached_key(|value| (value.as_i64().is_none(), value.as_i64(), value.to_string()));
    Value::Array(values)
}
