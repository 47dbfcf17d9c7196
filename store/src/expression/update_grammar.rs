//! The grammar of update expressions.
//!
//! ```text
//! update   := section+                       each section at most once
//! section  := SET set, … | REMOVE path, … | ADD path :value, … | DELETE path :value, …
//! set      := path = sum
//! sum      := operand [ (+ | -) operand ]
//! operand  := ( sum ) | if_not_exists(path, operand) | list_append(operand, operand) | :value | path
//! ```

use super::ast::{Path, SetOperand, SetValue, Update};
use super::error::{ExpressionError, Reason};
use super::lexer::TokenKind;
use super::parser::{Parsed, Parser, parse_whole};
use super::placeholders::Placeholders;
use crate::item::AttributeValue;

/// Parses an update expression.
pub fn parse_update(source: &str, placeholders: &mut Placeholders) -> Result<Update, ExpressionError> {
    parse_whole("UpdateExpression", source, placeholders, |parser| {
        let update = parser.update()?;
        parser.check_overlap(&update.targets().collect::<Vec<_>>());
        Ok(update)
    })
}

impl Parser<'_> {
    fn update(&mut self) -> Parsed<Update> {
        let mut update = Update::default();
        loop {
            if self.take_word("SET") {
                self.check_section("SET", update.set.is_empty());
                update.set = self.list(Self::assignment)?;
            } else if self.take_word("REMOVE") {
                self.check_section("REMOVE", update.remove.is_empty());
                update.remove = self.list(Self::path)?;
            } else if self.take_word("ADD") {
                self.check_section("ADD", update.add.is_empty());
                update.add = self.list(|parser| parser.path_and_value("ADD"))?;
            } else if self.take_word("DELETE") {
                self.check_section("DELETE", update.delete.is_empty());
                update.delete = self.list(|parser| parser.path_and_value("DELETE"))?;
            } else {
                return Err(self.syntax_error());
            }
            if self.peek().kind == TokenKind::End {
                return Ok(update);
            }
        }
    }

    fn check_section(&mut self, name: &'static str, first: bool) {
        if !first {
            self.note(Reason::RepeatedSection(name));
        }
    }

    fn path_and_value(&mut self, section: &'static str) -> Parsed<(Path, AttributeValue)> {
        use AttributeValue::{B, Bool, Bs, L, M, N, Ns, Null, S, Ss};
        self.count_operator()?;
        let path = self.path()?;
        let value = self.value().ok_or_else(|| self.syntax_error())?;
        let found = match &value {
            N(_) if section == "ADD" => None,
            Ss(_) | Ns(_) | Bs(_) => None,
            S(_) => Some("STRING"),
            N(_) => Some("NUMBER"),
            B(_) => Some("BINARY"),
            Bool(_) => Some("BOOLEAN"),
            Null => Some("NULL"),
            L(_) => Some("LIST"),
            M(_) => Some("MAP"),
        };
        if let Some(found) = found {
            self.note(Reason::SectionOperandType { name: section, found });
        }
        Ok((path, value))
    }

    fn assignment(&mut self) -> Parsed<(Path, SetValue)> {
        let path = self.path()?;
        self.count_operator()?;
        self.expect_symbol("=")?;
        Ok((path, self.sum()?))
    }

    /// A sum; parentheses may stand around the whole, as in `SET a = (b + :c)`, or around its first operand.
    fn sum(&mut self) -> Parsed<SetValue> {
        let parentheses = self.take_opening();
        let first = self.bare_operand()?;
        let mut sum = self.rest_of_sum(first)?;
        for _ in 0..parentheses {
            self.expect_symbol(")")?;
            if let SetValue::Operand(first) = sum {
                sum = self.rest_of_sum(first)?;
            }
        }
        Ok(sum)
    }

    fn rest_of_sum(&mut self, first: SetOperand) -> Parsed<SetValue> {
        let plus = self.peek().is_symbol("+");
        if !plus && !self.peek().is_symbol("-") {
            return Ok(SetValue::Operand(first));
        }
        let symbol = self.advance().text;
        self.count_operator()?;
        let second = self.set_operand()?;
        for operand in [&first, &second] {
            if let Some(found) = constant_type(operand).filter(|found| *found != "N") {
                self.note(Reason::OperandType { name: symbol.to_owned(), found });
            }
        }
        Ok(if plus { SetValue::Plus(first, second) } else { SetValue::Minus(first, second) })
    }

    fn set_operand(&mut self) -> Parsed<SetOperand> {
        let parentheses = self.take_opening();
        let operand = self.bare_operand()?;
        for _ in 0..parentheses {
            self.expect_symbol(")")?;
        }
        Ok(operand)
    }

    fn bare_operand(&mut self) -> Parsed<SetOperand> {
        if let Some(value) = self.value() {
            return Ok(SetOperand::Value(value));
        }
        if self.peek().kind == TokenKind::Word && self.peek_second().is_symbol("(") {
            return self.set_function();
        }
        if ["SET", "REMOVE", "ADD", "DELETE"].iter().any(|section| self.peek().is_word(section)) {
            return Err(self.syntax_error());
        }
        Ok(SetOperand::Path(self.path()?))
    }

    fn set_function(&mut self) -> Parsed<SetOperand> {
        self.count_operator()?;
        let name = self.advance().text;
        self.expect_symbol("(")?;
        let operands = self.list(Self::set_operand)?;
        self.expect_symbol(")")?;
        // `unusable` replaces a call for which an error was recorded, and is never evaluated.
        let unusable = SetOperand::Value(AttributeValue::Null);
        Ok(self.applied_in_set(name, operands).unwrap_or(unusable))
    }

    /// Builds a function's operand, or records an error. This is separate from [`Self::set_function`] to keep that recursive
    /// frame small.
    fn applied_in_set(&mut self, name: &str, mut operands: Vec<SetOperand>) -> Option<SetOperand> {
        match name {
            "if_not_exists" | "list_append" => {}
            "attribute_exists"
            | "attribute_not_exists"
            | "attribute_type"
            | "begins_with"
            | "contains"
            | "size" => {
                self.note(Reason::NotInUpdate(name.to_owned()));
                return None;
            }
            _ => {
                self.note(Reason::UnknownFunction(name.to_owned()));
                return None;
            }
        }
        let count = operands.len();
        let (Some(second), Some(first), 2) = (operands.pop(), operands.pop(), count) else {
            self.note(Reason::OperandCount { name: name.to_owned(), count });
            return None;
        };
        if name == "list_append" {
            self.check_lists(&[&first, &second]);
            return Some(SetOperand::ListAppend(Box::new(first), Box::new(second)));
        }
        let SetOperand::Path(path) = first else {
            self.note(Reason::NeedsPath(name.to_owned()));
            return None;
        };
        Some(SetOperand::IfNotExists(path, Box::new(second)))
    }

    /// Notes what `list_append` does not take: a constant that is no list, and another `list_append`.
    fn check_lists(&mut self, operands: &[&SetOperand]) {
        let name = || "list_append".to_owned();
        for operand in operands {
            match operand {
                SetOperand::ListAppend(..) => self.note(Reason::MisusedFunction(name())),
                SetOperand::Value(value) if value.type_name() != "L" => {
                    self.note(Reason::OperandType { name: name(), found: value.type_name() });
                }
                _ => {}
            }
        }
    }
}

/// The type of an operand as far as it is known without an item.
fn constant_type(operand: &SetOperand) -> Option<&'static str> {
    match operand {
        SetOperand::Value(value) => Some(value.type_name()),
        SetOperand::ListAppend(..) => Some("L"),
        SetOperand::Path(_) | SetOperand::IfNotExists(..) => None,
    }
}
