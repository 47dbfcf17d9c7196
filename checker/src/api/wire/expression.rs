//! Writes syntax trees as DynamoDB's expressions.

use std::fmt::Write as _;

use serde_json::{Map, Value, json};

use crate::api::expression::{Action, Comparator, Condition, Operand, Path, Segment};
use crate::api::request::{Flaw, Style};
use crate::api::value::{AttributeValue, Text};

/// How expressions and PartiQL differ. They share the structure of conditions and operands.
pub(super) trait Language {
    fn style(&self) -> Style;
    fn name(&mut self, name: &Text) -> String;
    fn literal(&mut self, value: &AttributeValue) -> String;
    fn exists(&mut self, path: &Path, exists: bool) -> String;
    /// Around the list of IN.
    const BRACKETS: [char; 2];

    fn keyword(&self, word: &str) -> String {
        if self.style() == Style::Compact { word.to_lowercase() } else { word.to_owned() }
    }

    fn space(&self) -> &'static str {
        if self.style() == Style::Compact { "" } else { " " }
    }

    fn list(&self, parts: &[String]) -> String {
        parts.join(if self.style() == Style::Compact { "," } else { ", " })
    }

    fn infix(&self, left: &str, operator: &str, right: &str) -> String {
        [left, self.space(), operator, self.space(), right].concat()
    }

    fn path(&mut self, path: &Path) -> String {
        let mut text = String::new();
        for segment in &path.0 {
            _ = match segment {
                Segment::Name(name) if text.is_empty() => write!(text, "{}", self.name(name)),
                Segment::Name(name) => write!(text, ".{}", self.name(name)),
                Segment::Index(index) => write!(text, "[{index}]"),
            };
        }
        text
    }

    fn call(&mut self, function: &str, path: Option<&Path>, arguments: &[Operand]) -> String {
        let mut parts = Vec::from_iter(path.map(|path| self.path(path)));
        parts.extend(arguments.iter().map(|argument| self.operand(argument)));
        format!("{function}({})", self.list(&parts))
    }

    fn operand(&mut self, operand: &Operand) -> String {
        match operand {
            Operand::Path(path) => self.path(path),
            Operand::Value(value) => self.literal(value),
            Operand::Size(path) => self.call("size", Some(path), &[]),
            Operand::IfNotExists(path, _) => self.call("if_not_exists", Some(path), operand.arguments()),
            Operand::ListAppend(pair) => self.call("list_append", None, &**pair),
            Operand::Plus(pair) | Operand::Minus(pair) => {
                let (left, right) = (self.operand(&pair[0]), self.operand(&pair[1]));
                self.infix(&left, if matches!(operand, Operand::Plus(_)) { "+" } else { "-" }, &right)
            }
        }
    }

    /// The clauses come in the order of their first actions.
    fn update(&mut self, actions: &[Action]) -> String {
        let mut clauses: Vec<(&str, Vec<String>)> = Vec::new();
        for action in actions {
            let path = self.path(action.path());
            let (word, text) = match action {
                Action::Set(_, operand) => {
                    let operand = self.operand(operand);
                    ("SET", self.infix(&path, "=", &operand))
                }
                Action::Remove(_) => ("REMOVE", path),
                Action::Add(_, value) => ("ADD", format!("{path} {}", self.literal(value))),
                Action::Delete(_, value) => ("DELETE", format!("{path} {}", self.literal(value))),
            };
            match clauses.iter_mut().find(|(known, _)| *known == word) {
                Some((_, texts)) => texts.push(text),
                None => clauses.push((word, vec![text])),
            }
        }
        let clauses =
            clauses.iter().map(|(word, texts)| format!("{} {}", self.keyword(word), self.list(texts)));
        clauses.collect::<Vec<_>>().join(" ")
    }

    /// A part of `parent`, in parentheses if it binds less tightly.
    fn part(&mut self, part: &Condition, parent: u8) -> String {
        let text = self.condition(part);
        let is_needed = precedence(part) <= parent;
        if is_needed || self.style() == Style::Parenthesized { format!("({text})") } else { text }
    }

    fn joined(&mut self, parts: &[Condition], word: &str, precedence: u8) -> String {
        let parts: Vec<_> = parts.iter().map(|part| self.part(part, precedence)).collect();
        parts.join(&format!(" {} ", self.keyword(word)))
    }

    fn condition(&mut self, condition: &Condition) -> String {
        match condition {
            Condition::Compare(left, comparator, right) => {
                let (left, right) = (self.operand(left), self.operand(right));
                self.infix(&left, symbol(*comparator), &right)
            }
            Condition::Between(value, low, high) => {
                let [value, low, high] = [value, low, high].map(|operand| self.operand(operand));
                format!("{value} {} {low} {} {high}", self.keyword("BETWEEN"), self.keyword("AND"))
            }
            Condition::In(value, list) => {
                let (value, [open, close]) = (self.operand(value), Self::BRACKETS);
                let list: Vec<_> = list.iter().map(|operand| self.operand(operand)).collect();
                format!("{value} {} {open}{}{close}", self.keyword("IN"), self.list(&list))
            }
            Condition::Exists(path) => self.exists(path, true),
            Condition::NotExists(path) => self.exists(path, false),
            Condition::Type(path, name) => {
                self.call("attribute_type", Some(path), &[Operand::Value(AttributeValue::S(name.clone()))])
            }
            Condition::BeginsWith(path, part) => {
                self.call("begins_with", Some(path), std::slice::from_ref(part))
            }
            Condition::Contains(path, part) => self.call("contains", Some(path), std::slice::from_ref(part)),
            Condition::Not(inner) => {
                format!("{} {}", self.keyword("NOT"), self.part(inner, precedence(condition)))
            }
            Condition::And(parts) => self.joined(parts, "AND", precedence(condition)),
            Condition::Or(parts) => self.joined(parts, "OR", precedence(condition)),
        }
    }
}

/// The precedence of AND.
pub(super) const AND: u8 = 1;

fn precedence(condition: &Condition) -> u8 {
    match condition {
        Condition::Or(_) => 0,
        Condition::And(_) => AND,
        Condition::Not(_) => 2,
        _ => 3,
    }
}

fn symbol(comparator: Comparator) -> &'static str {
    ["=", "<>", "<", "<=", ">", ">="][comparator as usize]
}

/// Whether a name is certainly no reserved word, and needs no quotes.
pub(super) fn is_plain(name: &str) -> bool {
    matches!(name.as_bytes(), [b'a'..=b'z'] | [b'a'..=b'z', b'0'..=b'9'] | b"pk" | b"sk")
}

/// The names and values of one request's expressions.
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
        let at = self.names.iter().position(|known| known == name).unwrap_or(self.names.len());
        self.names.extend((at == self.names.len()).then(|| name.clone()));
        format!("#n{at}")
    }

    fn literal(&mut self, value: &AttributeValue) -> String {
        self.values.push(json!(value));
        format!(":v{}", self.values.len() - 1)
    }

    fn exists(&mut self, path: &Path, exists: bool) -> String {
        self.call(if exists { "attribute_exists" } else { "attribute_not_exists" }, Some(path), &[])
    }
}

impl Placeholders {
    pub(super) fn new(style: Style) -> Self {
        Self { style, names: Vec::new(), values: Vec::new() }
    }

    pub(super) fn all_of(&mut self, parts: &[Condition]) -> String {
        self.joined(parts, "AND", AND)
    }

    pub(super) fn projection(&mut self, paths: &[Path]) -> String {
        let paths: Vec<_> = paths.iter().map(|path| self.path(path)).collect();
        self.list(&paths)
    }

    /// A condition with the flaw. Without it, that would be true whenever the given one is.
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
        let names = self.names.iter().enumerate().map(|(at, name)| (format!("#n{at}"), name.as_str().into()));
        let values = self.values.into_iter().enumerate().map(|(at, value)| (format!(":v{at}"), value));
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
