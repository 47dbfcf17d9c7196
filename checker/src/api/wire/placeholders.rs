//! Writes syntax trees as DynamoDB's expressions, with placeholders for names and values.
//!
//! A *style* is a way to spell a request that does not change its meaning. A *flaw* is a deliberate mistake that makes the
//! request invalid, such as an unused placeholder.

use serde_json::{Map, Value, json};

use super::expression::{AND, Language, is_plain};
use crate::api::expression::{Condition, Path};
use crate::api::request::{Flaw, Style};
use crate::api::value::{AttributeValue, Text};

/// The placeholder names for [`Style::Keywords`], which look like keywords. Some are prefixes of others.
const KEYWORDS: [&str; 10] =
    ["set", "SET", "settings", "AND", "remove", "OR", "add", "size", "between", "in"];

/// A writer of one request's expressions. It collects the attribute names and values that it replaces with placeholders.
pub(super) struct Placeholders {
    style: Style,
    names: Vec<Text>,
    values: Vec<Value>,
}

impl Language for Placeholders {
    const BRACKETS: [char; 2] = ['(', ')'];

    fn style(&self) -> Style {
        self.style
    }

    fn name(&mut self, name: &Text) -> String {
        if self.style == Style::Inline && is_plain(name) {
            return name.to_string();
        }

        // boto3 has a placeholder for each use of a name.
        let known = self.names.iter().position(|known| known == name && self.style != Style::Boto3);
        let at = known.unwrap_or(self.names.len());
        self.names.extend((at == self.names.len()).then(|| name.clone()));
        self.name_placeholder(at)
    }

    fn literal(&mut self, value: &AttributeValue) -> String {
        let value = json!(value);
        let known = self.values.iter().position(|known| self.style == Style::Keywords && *known == value);
        let at = known.unwrap_or(self.values.len());

        self.values.extend(known.is_none().then_some(value));
        self.value_placeholder(at)
    }

    fn exists(&mut self, path: &Path, exists: bool) -> String {
        self.call(if exists { "attribute_exists" } else { "attribute_not_exists" }, Some(path), &[])
    }
}

impl Placeholders {
    pub(super) fn new(style: Style) -> Self {
        Self { style, names: Vec::new(), values: Vec::new() }
    }

    fn name_placeholder(&self, number: usize) -> String {
        format!("#{}", self.label('n', number))
    }

    fn value_placeholder(&self, number: usize) -> String {
        format!(":{}", self.label('v', number))
    }

    fn label(&self, letter: char, number: usize) -> String {
        match (self.style, KEYWORDS.get(number)) {
            (Style::Go, _) => number.to_string(),
            (Style::Java, _) => format!("AMZN_MAPPED_a{number}"),
            (Style::Keywords, Some(keyword)) => (*keyword).to_owned(),
            _ => format!("{letter}{number}"),
        }
    }

    pub(super) fn all_of(&mut self, parts: &[Condition]) -> String {
        self.joined(parts, "AND", AND)
    }

    pub(super) fn projection(&mut self, paths: &[Path]) -> String {
        let paths: Vec<_> = paths.iter().map(|path| self.path(path)).collect();
        self.list(&paths)
    }

    /// Adds `flaw` to a write, and returns its condition: `condition`, if any, AND an added clause. That clause is meant to be
    /// true, so a server that overlooks the flaw gets the same result. Some flaws are not in the clause: they register an unused
    /// placeholder, or add the legacy `Expected` to `body`.
    pub(super) fn spoil(
        &mut self,
        condition: Option<String>,
        flaw: Flaw,
        body: &mut Map<String, Value>,
    ) -> String {
        let addition = match flaw {
            Flaw::UndefinedName => "attribute_not_exists(#undefined)",
            Flaw::UndefinedValue => "z9 <> :undefined",
            Flaw::ReservedWord => "attribute_not_exists(comment)",
            Flaw::Syntax => "attribute_not_exists(z9",
            Flaw::UnusedName | Flaw::UnusedValue | Flaw::MixedWithLegacy => "attribute_not_exists(z9)",
        };
        match flaw {
            Flaw::UnusedName => self.names.push("unused".into()),
            Flaw::UnusedValue => self.values.push(json!({"S": "unused"})),
            Flaw::MixedWithLegacy => _ = body.insert("Expected".to_owned(), json!({"z9": {"Exists": false}})),
            _ => {}
        }
        condition.map_or_else(|| addition.to_owned(), |condition| format!("{condition} AND {addition}"))
    }

    pub(super) fn add_to(self, body: &mut Map<String, Value>) {
        let names =
            self.names.iter().enumerate().map(|(at, name)| (self.name_placeholder(at), name.as_str().into()));
        let values =
            self.values.iter().enumerate().map(|(at, value)| (self.value_placeholder(at), value.clone()));
        let parts: [(_, Map<_, _>); 2] =
            [("ExpressionAttributeNames", names.collect()), ("ExpressionAttributeValues", values.collect())];
        body.extend(
            parts
                .into_iter()
                .filter(|(_, all)| !all.is_empty())
                .map(|(name, all)| (name.to_owned(), all.into())),
        );
    }
}
