//! Extensible data notation (EDN), as Clojure's tools write it.
//!
//! [`Reader`] returns one form at a time from a stream, so memory is bounded by the longest form. Each form has its
//! position, for error messages. Beyond the specification, it reads what Clojure's printer writes: `#:ns{…}` for maps of
//! qualified keywords, hexadecimal and octal numbers, and `##Inf`.
//!
//! It never panics or recurses without limit, whatever the input. It never guesses: invalid EDN is rejected with the line,
//! the column and what was expected.

mod reader;
mod token;

use std::fmt;

pub(super) use reader::Reader;

use crate::history::VALUE_DEPTH_MAX;

/// The deepest nesting that is accepted, which prevents a stack overflow. It has room for the deepest value in a pair
/// `[key value]`, in an operation, in a vector of all operations.
pub(super) const DEPTH_MAX: usize = VALUE_DEPTH_MAX + 3;

/// The most forms inside one top-level form. It has room for the longest list of a history and the fields of its operation.
pub(super) const FORMS_MAX: usize = (1 << 20) + 1_000;

/// A line and a column, both from 1. Columns count characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Position {
    pub(super) line: u64,
    pub(super) column: u64,
}

impl Position {
    pub(super) const START: Self = Self { line: 1, column: 1 };
}

/// A form, which is one parsed EDN value, and where it began.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Form {
    pub(super) at: Position,
    pub(super) node: Node,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Node {
    Nil,
    Bool(bool),
    /// An integer of 64 bits.
    Int(i64),
    Float(f64),
    /// Any other number, as Clojure prints it: a larger integer, a ratio, an exact decimal or an infinity.
    Number(String),
    Text(String),
    Char(char),
    /// Without its colon.
    Keyword(String),
    Symbol(String),
    List(Vec<Form>),
    Vector(Vec<Form>),
    Set(Vec<Form>),
    /// Its keyword keys are distinct, as far as the reader checks them.
    Map(Vec<(Form, Form)>),
    /// The tag without its `#`, and the tagged form.
    Tagged(String, Box<Form>),
}

impl Form {
    /// An error that says what was expected, and what this form is instead.
    pub(super) fn unexpected(&self, expected: &str) -> ParseError {
        ParseError::new(self.at, format!("{expected}, not {}", self.node.describe()))
    }
}

impl Node {
    /// Describes this value for error messages: `the string "a"`, `a map`.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Nil => "nil".to_owned(),
            Self::Bool(b) => b.to_string(),
            Self::Int(n) => n.to_string(),
            Self::Float(n) => n.to_string(),
            Self::Number(n) => n.clone(),
            Self::Text(s) => format!("the string {s:?}"),
            Self::Char(c) => format!("the character {c:?}"),
            Self::Keyword(k) => format!(":{k}"),
            Self::Symbol(s) => format!("the symbol {s}"),
            Self::List(_) => "a list".to_owned(),
            Self::Vector(_) => "a vector".to_owned(),
            Self::Set(_) => "a set".to_owned(),
            Self::Map(_) => "a map".to_owned(),
            Self::Tagged(tag, _) => format!("a value tagged #{tag}"),
        }
    }
}

/// What is wrong with the input, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ParseError {
    pub(super) at: Position,
    pub(super) reason: String,
    /// Whether the only problem is that the input ends here, as when its writer was killed.
    pub(super) cut: bool,
}

impl ParseError {
    pub(super) fn new(at: Position, reason: impl Into<String>) -> Self {
        Self { at, reason: reason.into(), cut: false }
    }
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (column {})", self.reason, self.at.column)
    }
}
