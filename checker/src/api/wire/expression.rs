//! Writes DynamoDB's conditions, operands and updates as text, for expressions and for PartiQL.
//!
//! A *style* is a way to spell a request that does not change its meaning.

use std::fmt::Write as _;

use crate::api::expression::{Action, Comparator, Condition, Operand, Path, Segment};
use crate::api::request::Style;
use crate::api::value::{AttributeValue, Text};

/// A writer of conditions, operands and updates as text, implemented for expressions and for PartiQL. The required methods
/// cover what differs between the two, and the provided methods write the structure that they share.
pub(super) trait Language {
    fn style(&self) -> Style;
    fn name(&mut self, name: &Text) -> String;
    fn literal(&mut self, value: &AttributeValue) -> String;
    fn exists(&mut self, path: &Path, exists: bool) -> String;
    /// The brackets around the list of IN.
    const BRACKETS: [char; 2];

    fn keyword(&self, word: &str) -> String {
        match self.style() {
            Style::Compact => word.to_lowercase(),
            Style::Multiline => word.split_inclusive(' ').map(capitalised).collect(),
            _ => word.to_owned(),
        }
    }

    fn function(&self, name: &str) -> String {
        name.to_owned()
    }

    /// The whitespace before a clause, an AND or an OR.
    fn gap(&self) -> &'static str {
        if self.style() == Style::Multiline { "\n    " } else { " " }
    }

    fn space(&self) -> &'static str {
        if self.style() == Style::Compact { "" } else { " " }
    }

    fn list(&self, parts: &[String]) -> String {
        parts.join(match self.style() {
            Style::Compact => ",",
            Style::Multiline => ",\n        ",
            _ => ", ",
        })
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
        let arguments = self.list(&parts);

        match self.style() {
            Style::Go if !matches!(function, "list_append" | "if_not_exists") => {
                format!("{function} ({arguments})")
            }
            Style::Java if function == "begins_with" => format!("{function} ( {arguments} )"),
            _ => format!("{}({arguments})", self.function(function)),
        }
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

    /// Writes the text of an update. Its clauses come in the order of their first actions, except in the styles `Go` and `Java`,
    /// which have fixed orders.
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

        let order = match self.style() {
            Style::Go => vec!["ADD", "DELETE", "REMOVE", "SET"],
            Style::Java => vec!["SET", "REMOVE", "DELETE", "ADD"],
            _ => clauses.iter().map(|(word, _)| *word).collect(),
        };
        let ordered = order.into_iter().filter_map(|word| clauses.iter().find(|(known, _)| *known == word));
        let texts: Vec<_> =
            ordered.map(|(word, texts)| format!("{} {}", self.keyword(word), self.list(texts))).collect();

        match self.style() {
            Style::Go => texts.join("\n") + "\n",
            Style::Multiline => format!("{0}{1}{0}", self.gap(), texts.join(self.gap())),
            _ => texts.join(" "),
        }
    }

    /// Writes an operand of AND, OR or NOT. `parent` is that operator's precedence, which in most styles decides on
    /// parentheses.
    fn part(&mut self, part: &Condition, parent: u8) -> String {
        let text = self.condition(part);
        let has_parentheses = match self.style() {
            Style::Parenthesized | Style::Go => true,
            // boto3 already wraps each AND, OR and NOT in parentheses, and DynamoDB rejects a redundant pair.
            Style::Boto3 => false,
            _ => precedence(part) <= parent,
        };

        if has_parentheses { format!("({text})") } else { text }
    }

    fn joined(&mut self, parts: &[Condition], word: &str, precedence: u8) -> String {
        let parts: Vec<_> = parts.iter().map(|part| self.part(part, precedence)).collect();

        if self.style() == Style::Boto3 {
            return parts
                .into_iter()
                .reduce(|left, right| format!("({left} {word} {right})"))
                .unwrap_or_default();
        }

        parts.join(&format!("{}{} ", self.gap(), self.keyword(word)))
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
            Condition::Not(inner) if self.style() == Style::Boto3 => {
                format!("(NOT {})", self.condition(inner))
            }
            Condition::Not(inner) => {
                format!("{} {}", self.keyword("NOT"), self.part(inner, precedence(condition)))
            }
            Condition::And(parts) => self.joined(parts, "AND", precedence(condition)),
            Condition::Or(parts) => self.joined(parts, "OR", precedence(condition)),
        }
    }
}

/// The precedence of AND. Higher numbers bind tighter: OR is 0, NOT is 2.
pub(super) const AND: u8 = 1;

fn precedence(condition: &Condition) -> u8 {
    match condition {
        Condition::Or(_) => 0,
        Condition::And(_) => AND,
        Condition::Not(_) => 2,
        _ => 3,
    }
}

/// Lowercases all but the first letter of `word`: `SET` becomes `Set`.
fn capitalised(word: &str) -> String {
    let (first, rest) = word.split_at(1);

    first.to_owned() + &rest.to_lowercase()
}

fn symbol(comparator: Comparator) -> &'static str {
    ["=", "<>", "<", "<=", ">", ">="][comparator as usize]
}

/// Whether an attribute name is certainly not a reserved word, and so needs no placeholder or quotes. True only for `pk`, `sk`,
/// and one lowercase letter with an optional digit.
pub(super) fn is_plain(name: &str) -> bool {
    matches!(name.as_bytes(), [b'a'..=b'z'] | [b'a'..=b'z', b'0'..=b'9'] | b"pk" | b"sk")
}
