//! What all expression grammars share: the token cursor, document paths, placeholders, limits and error reporting.
//!
//! A syntax error ends the parse at once. Other errors are recorded and parsing continues, since DynamoDB reports a syntax
//! error in preference to an earlier semantic one. At the end, the recorded error with the lowest rank is reported.
//!
//! No input may overflow the stack. The grammars recurse only for functions, which count as operators, and parsing stops
//! when the operator limit is exceeded. Parentheses and `NOT`s are handled in loops.

use super::ast::{Path, Step};
use super::error::{ExpressionError, Reason};
use super::lexer::{Token, TokenKind, tokens};
use super::placeholders::Placeholders;
use super::reserved::is_reserved;
use crate::item::AttributeValue;
use crate::item::value::MAX_DEPTH;

/// The longest expression, in bytes.
const MAX_LENGTH: usize = 4096;
/// The most operators and functions in an expression.
const MAX_OPERATORS: usize = 300;
/// The last position that a list can have for DynamoDB, whose positions are 32-bit integers with a sign.
const MAX_INDEX: u32 = i32::MAX.unsigned_abs();

/// Fails on a syntax error or an exceeded limit, which ends the parse. The error is boxed to keep recursive frames small.
pub(super) type Parsed<T> = Result<T, Box<Reason>>;

/// A cursor over the tokens of one expression.
pub(super) struct Parser<'a> {
    source: &'a str,
    tokens: Vec<Token<'a>>,
    position: usize,
    operators: usize,
    placeholders: &'a mut Placeholders,
    noted: Option<Reason>,
    /// Whether the recorded error belongs to a condition that has ended.
    settled: bool,
}

/// Parses one whole expression with the given grammar.
pub(super) fn parse_whole<'a, T>(
    parameter: &'static str,
    source: &'a str,
    placeholders: &'a mut Placeholders,
    grammar: impl FnOnce(&mut Parser<'a>) -> Parsed<T>,
) -> Result<T, ExpressionError> {
    let fail = |reason| ExpressionError { parameter, reason };
    if source.is_empty() {
        return Err(fail(Box::new(Reason::Empty)));
    }
    if source.len() > MAX_LENGTH {
        return Err(fail(Box::new(Reason::TooLong(source.len()))));
    }
    let tokens = tokens(source);
    let mut parser =
        Parser { source, tokens, position: 0, operators: 0, placeholders, noted: None, settled: false };
    let tree = grammar(&mut parser).map_err(fail)?;
    if parser.peek().kind != TokenKind::End {
        return Err(fail(parser.syntax_error()));
    }
    match parser.noted {
        Some(reason) => Err(fail(Box::new(reason))),
        None => Ok(tree),
    }
}

impl<'a> Parser<'a> {
    pub(super) fn peek(&self) -> Token<'a> {
        self.tokens[self.position]
    }

    pub(super) fn peek_second(&self) -> Token<'a> {
        self.tokens[(self.position + 1).min(self.tokens.len() - 1)]
    }

    pub(super) fn position(&self) -> usize {
        self.position
    }

    /// Takes the next token; the end stays.
    pub(super) fn advance(&mut self) -> Token<'a> {
        let token = self.peek();
        if token.kind != TokenKind::End {
            self.position += 1;
        }
        token
    }

    /// Takes this symbol if it is next.
    pub(super) fn take_symbol(&mut self, symbol: &str) -> bool {
        let found = self.peek().is_symbol(symbol);
        if found {
            self.position += 1;
        }
        found
    }

    /// Takes this keyword if it is next.
    pub(super) fn take_word(&mut self, keyword: &str) -> bool {
        let found = self.peek().is_word(keyword);
        if found {
            self.position += 1;
        }
        found
    }

    pub(super) fn expect_symbol(&mut self, symbol: &str) -> Parsed<()> {
        if self.take_symbol(symbol) { Ok(()) } else { Err(self.syntax_error()) }
    }

    pub(super) fn expect_word(&mut self, keyword: &str) -> Parsed<()> {
        if self.take_word(keyword) { Ok(()) } else { Err(self.syntax_error()) }
    }

    pub(super) fn syntax_error(&self) -> Box<Reason> {
        let token = self.peek();
        let from = self.tokens[self.position.saturating_sub(1)].start;
        let to = self.tokens[(self.position + 1).min(self.tokens.len() - 1)].end();
        let shown = if token.kind == TokenKind::End { "<EOF>" } else { token.text };
        let near = self.source[from..to].trim_end().to_owned();
        Box::new(Reason::Syntax { token: shown.to_owned(), near })
    }

    /// Records an error that does not end the parse. The one with the lowest rank is kept.
    pub(super) fn note(&mut self, reason: Reason) {
        if self.settled && reason.is_of_one_condition() {
            return;
        }
        if self.noted.as_ref().is_none_or(|noted| reason.rank() < noted.rank()) {
            self.noted = Some(reason);
        }
    }

    /// Ends a condition. Of errors within conditions, only those of the first invalid condition are reported.
    pub(super) fn settle(&mut self) {
        self.settled = self.noted.as_ref().is_some_and(Reason::is_of_one_condition);
    }

    /// Counts an operator or function; one too many ends the parse.
    pub(super) fn count_operator(&mut self) -> Parsed<()> {
        self.operators += 1;
        if self.operators > MAX_OPERATORS {
            return Err(Box::new(Reason::TooManyOperators(self.operators)));
        }
        Ok(())
    }

    /// Takes the parentheses that open here, and says how many.
    pub(super) fn take_opening(&mut self) -> usize {
        let first = self.position;
        while self.take_symbol("(") {}
        self.position - first
    }

    /// One or more of something, with commas between.
    pub(super) fn list<T>(&mut self, mut grammar: impl FnMut(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut list = vec![grammar(self)?];
        while self.take_symbol(",") {
            list.push(grammar(self)?);
        }
        Ok(list)
    }

    pub(super) fn path(&mut self) -> Parsed<Path> {
        let root = self.attribute_name()?;
        let mut steps = Vec::new();
        loop {
            if self.take_symbol(".") {
                steps.push(Step::Name(self.attribute_name()?));
            } else if self.take_symbol("[") {
                steps.push(Step::Index(self.index()?));
                self.expect_symbol("]")?;
            } else {
                break;
            }
        }
        let levels = 1 + steps.len();
        if levels > MAX_DEPTH {
            self.note(Reason::PathTooDeep(levels));
        }
        Ok(Path { root, steps })
    }

    fn index(&mut self) -> Parsed<u32> {
        if self.peek().kind != TokenKind::Digits {
            return Err(self.syntax_error());
        }
        let digits = self.advance().text;
        let index = digits.parse().ok().filter(|index| *index <= MAX_INDEX);
        if index.is_none() {
            self.note(Reason::IndexTooLarge(digits.to_owned()));
        }
        Ok(index.unwrap_or(MAX_INDEX))
    }

    fn attribute_name(&mut self) -> Parsed<String> {
        let token = self.peek();
        let name = match token.kind {
            TokenKind::Word => {
                if is_reserved(token.text) {
                    self.note(Reason::Reserved(token.text.to_owned()));
                }
                token.text.to_owned()
            }
            TokenKind::Name => match self.placeholders.name(token.text) {
                Some(name) => name,
                None => {
                    self.note(Reason::UndefinedName(token.text.to_owned()));
                    token.text.to_owned()
                }
            },
            _ => return Err(self.syntax_error()),
        };
        self.advance();
        Ok(name)
    }

    /// The value of a `:` placeholder, if one is next.
    pub(super) fn value(&mut self) -> Option<AttributeValue> {
        let token = self.peek();
        if token.kind != TokenKind::Value {
            return None;
        }
        self.advance();
        let value = self.placeholders.value(token.text);
        if value.is_none() {
            self.note(Reason::UndefinedValue(token.text.to_owned()));
        }
        Some(value.unwrap_or(AttributeValue::Null))
    }

    /// Notes what [`clash`] finds.
    pub(super) fn check_overlap(&mut self, paths: &[&Path]) {
        if let Some(reason) = clash(paths) {
            self.note(reason);
        }
    }
}

/// The first two paths of which one is a prefix of the other, or else the first two that use a value as both a map and a
/// list.
pub(crate) fn clash(paths: &[&Path]) -> Option<Reason> {
    let mut conflict = None;
    for (index, second) in paths.iter().enumerate() {
        for first in &paths[..index] {
            match relation(first, second) {
                Relation::None => {}
                Relation::Conflict => conflict = conflict.or(Some((first, second))),
                Relation::Overlap => return Some(Reason::Overlap((*first).clone(), (*second).clone())),
            }
        }
    }
    conflict.map(|(first, second)| Reason::Conflict((*first).clone(), (*second).clone()))
}

enum Relation {
    None,
    Conflict,
    Overlap,
}

fn relation(first: &Path, second: &Path) -> Relation {
    if first.root != second.root {
        return Relation::None;
    }
    for (left, right) in first.steps.iter().zip(&second.steps) {
        if std::mem::discriminant(left) != std::mem::discriminant(right) {
            return Relation::Conflict;
        }
        if left != right {
            return Relation::None;
        }
    }
    Relation::Overlap
}
