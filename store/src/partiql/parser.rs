//! The grammar of statements, and what all parts of it share.
//!
//! ```text
//! SELECT * | path, …  FROM table[.index]  [WHERE …]  [ORDER BY name [ASC | DESC]]
//! INSERT INTO table VALUE { … }
//! UPDATE table  (SET path = sum, … | REMOVE path, …)+  WHERE …  [RETURNING (ALL | MODIFIED) (OLD | NEW) *]
//! DELETE FROM table  WHERE …  [RETURNING ALL OLD *]
//! EXISTS ( SELECT … )
//! ```

use super::error::StatementError;
use super::lexer::{Token, tokens};
use super::statement::{Change, Column, Image, Select, Statement, Write};
use crate::expression::{Path, SetOperand, SetValue, Step, Update, clash};
use crate::item::AttributeValue;
use crate::item::json::ValueError;
use crate::item::value::MAX_DEPTH;

/// The deepest that values and parentheses nest: deeper than any item, and far from the end of the stack.
const MAX_LEVELS: usize = 2 * MAX_DEPTH;

/// Reserved words, which must be quoted when used as names.
const KEYWORDS: [&str; 21] = [
    "SELECT",
    "FROM",
    "WHERE",
    "ORDER",
    "BY",
    "INSERT",
    "INTO",
    "UPDATE",
    "SET",
    "REMOVE",
    "DELETE",
    "RETURNING",
    "AND",
    "OR",
    "NOT",
    "IN",
    "IS",
    "BETWEEN",
    "MISSING",
    "NULL",
    "VALUES",
];

/// A cursor over the tokens of one statement.
pub(super) struct Parser<'a> {
    tokens: Vec<Token<'a>>,
    position: usize,
    levels: usize,
    parameters: std::vec::IntoIter<AttributeValue>,
}

/// Parses a statement; each `?` stands for the next parameter.
pub fn parse_statement(source: &str, parameters: Vec<AttributeValue>) -> Result<Statement, StatementError> {
    let mut parser =
        Parser { tokens: tokens(source)?, position: 0, levels: 0, parameters: parameters.into_iter() };
    let statement = parser.statement()?;
    parser.take(";");
    if *parser.peek() != Token::End {
        return Err(parser.unexpected());
    }
    if parser.parameters.next().is_some() {
        return Err(StatementError::Parameters);
    }
    Ok(statement)
}

impl<'a> Parser<'a> {
    pub(super) fn peek(&self) -> &Token<'a> {
        &self.tokens[self.position]
    }

    pub(super) fn peek_second_is(&self, symbol: &str) -> bool {
        matches!(self.tokens.get(self.position + 1), Some(Token::Symbol(next)) if *next == symbol)
    }

    /// Goes on to the next token; the end stays.
    pub(super) fn advance(&mut self) {
        self.position = (self.position + 1).min(self.tokens.len() - 1);
    }

    /// The word that is next, if one is.
    pub(super) fn word(&self) -> Option<&'a str> {
        if let Token::Word(word) = self.peek() { Some(word) } else { None }
    }

    /// Takes this symbol if it is next.
    pub(super) fn take(&mut self, symbol: &str) -> bool {
        let found = matches!(self.peek(), Token::Symbol(next) if *next == symbol);
        if found {
            self.advance();
        }
        found
    }

    pub(super) fn expect(&mut self, symbol: &str) -> Result<(), StatementError> {
        if self.take(symbol) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// Takes this keyword if it is next, in whatever case.
    pub(super) fn take_word(&mut self, keyword: &str) -> bool {
        let found = self.word().is_some_and(|word| word.eq_ignore_ascii_case(keyword));
        if found {
            self.advance();
        }
        found
    }

    pub(super) fn expect_word(&mut self, keyword: &str) -> Result<(), StatementError> {
        if self.take_word(keyword) { Ok(()) } else { Err(self.unexpected()) }
    }

    pub(super) fn unexpected(&self) -> StatementError {
        let shown = match self.peek() {
            Token::Word(text) | Token::Digits(text) => (*text).to_owned(),
            Token::Name(text) => format!("\"{text}\""),
            Token::Text(text) => format!("'{text}'"),
            Token::Symbol(symbol) => (*symbol).to_owned(),
            Token::End => return StatementError::Syntax("Unexpected end of the statement".to_owned()),
        };
        StatementError::Syntax(format!("Unexpected term: {shown}"))
    }

    /// Parses what nests one level further down.
    pub(super) fn within<T>(
        &mut self,
        grammar: impl FnOnce(&mut Self) -> Result<T, StatementError>,
    ) -> Result<T, StatementError> {
        if self.levels == MAX_LEVELS {
            return Err(ValueError::TooDeep.into());
        }
        self.levels += 1;
        let parsed = grammar(self);
        self.levels -= 1;
        parsed
    }

    /// The value of the next `?`.
    pub(super) fn parameter(&mut self) -> Result<AttributeValue, StatementError> {
        self.parameters.next().ok_or(StatementError::Parameters)
    }

    /// One or more of something, with commas between.
    fn list<T>(
        &mut self,
        mut grammar: impl FnMut(&mut Self) -> Result<T, StatementError>,
    ) -> Result<Vec<T>, StatementError> {
        let mut list = vec![grammar(self)?];
        while self.take(",") {
            list.push(grammar(self)?);
        }
        Ok(list)
    }

    fn name(&mut self) -> Result<String, StatementError> {
        let name = match self.peek() {
            Token::Name(name) => name.clone().into_owned(),
            Token::Word(word) if !KEYWORDS.iter().any(|keyword| word.eq_ignore_ascii_case(keyword)) => {
                (*word).to_owned()
            }
            _ => return Err(self.unexpected()),
        };
        self.advance();
        Ok(name)
    }

    pub(super) fn path(&mut self) -> Result<Path, StatementError> {
        let root = self.name()?;
        let mut steps = Vec::new();
        loop {
            if self.take(".") {
                steps.push(Step::Name(self.name()?));
            } else if self.take("[") {
                let Token::Digits(digits) = self.peek() else { return Err(self.unexpected()) };
                steps.push(Step::Index(digits.parse().map_err(|_| self.unexpected())?));
                self.advance();
                self.expect("]")?;
            } else if steps.len() < MAX_DEPTH {
                return Ok(Path { root, steps });
            } else {
                return Err(ValueError::TooDeep.into());
            }
        }
    }

    fn statement(&mut self) -> Result<Statement, StatementError> {
        if self.take_word("SELECT") {
            self.select().map(Statement::Select)
        } else if self.take_word("INSERT") {
            self.insert().map(Statement::Write)
        } else if self.take_word("UPDATE") {
            self.update().map(Statement::Write)
        } else if self.take_word("DELETE") {
            self.expect_word("FROM")?;
            let table = self.name()?;
            self.rest_of_write(table, Change::Delete).map(Statement::Write)
        } else if self.take_word("EXISTS") {
            self.expect("(")?;
            self.expect_word("SELECT")?;
            let Select { table, conditions, .. } = self.select()?;
            self.expect(")")?;
            Ok(Statement::Write(Write { table, change: Change::Check, conditions, returning: None }))
        } else {
            Err(self.unexpected())
        }
    }

    fn select(&mut self) -> Result<Select, StatementError> {
        let columns = if self.take("*") { None } else { Some(self.list(Self::path)?) };
        let columns = columns.map(|paths| paths.into_iter().enumerate().map(column).collect());
        self.expect_word("FROM")?;
        let table = self.name()?;
        let index = if self.take(".") { Some(self.name()?) } else { None };
        let conditions = self.conditions()?;
        let mut order = None;
        if self.take_word("ORDER") {
            self.expect_word("BY")?;
            let name = self.name()?;
            let descending = self.take_word("DESC");
            if !descending {
                self.take_word("ASC");
            }
            order = Some((name, descending));
        }
        Ok(Select { table, index, columns, conditions, order })
    }

    fn insert(&mut self) -> Result<Write, StatementError> {
        self.expect_word("INTO")?;
        let table = self.name()?;
        self.expect_word("VALUE")?;
        let item = self.members()?;
        if item.values().any(|value| value.depth() >= MAX_DEPTH) {
            return Err(ValueError::TooDeep.into());
        }
        Ok(Write { table, change: Change::Insert(item), conditions: Vec::new(), returning: None })
    }

    fn update(&mut self) -> Result<Write, StatementError> {
        // the changes stand between the table and its condition
        let (table, mut update) = (self.name()?, Update::default());
        loop {
            if self.take_word("SET") {
                self.list(|parser| parser.assignment(&mut update))?;
            } else if self.take_word("REMOVE") {
                update.remove.extend(self.list(Self::path)?);
            } else {
                break;
            }
        }
        if update.targets().next().is_none() {
            return Err(self.unexpected());
        }
        match clash(&update.targets().collect::<Vec<_>>()) {
            Some(reason) => Err(StatementError::Overlap(Box::new(reason))),
            None => self.rest_of_write(table, Change::Update(update)),
        }
    }

    fn rest_of_write(&mut self, table: String, change: Change) -> Result<Write, StatementError> {
        let conditions = self.conditions()?;
        let returning = if self.take_word("RETURNING") { Some(self.image()?) } else { None };
        if returning.is_some_and(|image| image.is_new || image.is_partial) && change == Change::Delete {
            return Err(StatementError::Syntax("DELETE can only return ALL OLD *".to_owned()));
        }
        Ok(Write { table, change, conditions, returning })
    }

    fn image(&mut self) -> Result<Image, StatementError> {
        let is_partial = self.take_word("MODIFIED");
        if !is_partial {
            self.expect_word("ALL")?;
        }
        let is_new = self.take_word("NEW");
        if !is_new {
            self.expect_word("OLD")?;
        }
        self.expect("*")?;
        Ok(Image { is_new, is_partial })
    }

    /// `path = …`, added to the update: what `set_add` and `set_delete` do is not a `SET` of expressions.
    fn assignment(&mut self, update: &mut Update) -> Result<(), StatementError> {
        let path = self.path()?;
        self.expect("=")?;
        for (name, changes) in [("set_add", &mut update.add), ("set_delete", &mut update.delete)] {
            if self.peek_second_is("(") && self.take_word(name) {
                self.expect("(")?;
                if self.path()? != path {
                    let message = format!("{name} can only change the attribute that it is assigned to");
                    return Err(StatementError::Syntax(message));
                }
                self.expect(",")?;
                let set = self.whole_value()?;
                self.expect(")")?;
                if !matches!(set, AttributeValue::Ss(_) | AttributeValue::Ns(_) | AttributeValue::Bs(_)) {
                    return Err(StatementError::Syntax(format!("{name} takes a set")));
                }
                changes.push((path, set));
                return Ok(());
            }
        }
        let first = self.set_operand()?;
        let value = if self.take("+") {
            SetValue::Plus(first, self.set_operand()?)
        } else if self.take("-") {
            SetValue::Minus(first, self.set_operand()?)
        } else {
            SetValue::Operand(first)
        };
        update.set.push((path, value));
        Ok(())
    }

    fn set_operand(&mut self) -> Result<SetOperand, StatementError> {
        if self.peek_second_is("(") && self.take_word("list_append") {
            self.expect("(")?;
            let first = self.within(Self::set_operand)?;
            self.expect(",")?;
            let second = self.within(Self::set_operand)?;
            self.expect(")")?;
            return Ok(SetOperand::ListAppend(Box::new(first), Box::new(second)));
        }
        match self.value()? {
            Some(value) if value.depth() < MAX_DEPTH => Ok(SetOperand::Value(value)),
            Some(_) => Err(ValueError::TooDeep.into()),
            None => Ok(SetOperand::Path(self.path()?)),
        }
    }
}

/// A column under the last name of its path; one that ends with a position is named by its own.
fn column((index, path): (usize, Path)) -> Column {
    let name = match path.steps.last() {
        None => path.root.clone(),
        Some(Step::Name(name)) => name.clone(),
        Some(Step::Index(_)) => format!("_{}", index + 1),
    };
    Column { name, path }
}
