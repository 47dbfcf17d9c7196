//! The grammar of `WHERE`.
//!
//! ```text
//! any       := all (OR all)*
//! all       := one (AND one)*
//! one       := NOT one | ( any ) | function ( … ) | operand test
//! test      := comparator operand | BETWEEN operand AND operand | IN list | IS [NOT] (MISSING | NULL)
//! operand   := path | size ( path ) | value
//! ```

use super::error::StatementError;
use super::parser::Parser;
use crate::expression::{Comparator, Condition, Operand, Path, Reason};
use crate::item::AttributeValue;

const MAX_IN: usize = 100;

const COMPARATORS: [(&str, Comparator); 7] = [
    ("=", Comparator::Equal),
    ("<>", Comparator::NotEqual),
    ("!=", Comparator::NotEqual),
    ("<=", Comparator::LessOrEqual),
    (">=", Comparator::GreaterOrEqual),
    ("<", Comparator::Less),
    (">", Comparator::Greater),
];

/// Rejects a value whose type has no order.
fn check_ordered(operator: &str, operands: &[&Operand]) -> Result<(), StatementError> {
    for operand in operands {
        if let Operand::Value(value) = operand
            && !matches!(value, AttributeValue::S(_) | AttributeValue::N(_) | AttributeValue::B(_))
        {
            let reason = Reason::OperandType { name: operator.to_owned(), found: value.type_name() };

            return Err(StatementError::Syntax(reason.to_string()));
        }
    }

    Ok(())
}

impl Parser<'_> {
    /// `WHERE …`, if it is next, as conditions that must all hold.
    pub(super) fn conditions(&mut self) -> Result<Vec<Condition>, StatementError> {
        if !self.take_word("WHERE") {
            return Ok(Vec::new());
        }
        Ok(match self.any()? {
            Condition::And(all) => all,
            condition => vec![condition],
        })
    }

    fn any(&mut self) -> Result<Condition, StatementError> {
        let mut any = vec![self.all()?];
        while self.take_word("OR") {
            any.push(self.all()?);
        }
        Ok(if any.len() == 1 { any.remove(0) } else { Condition::Or(any) })
    }

    fn all(&mut self) -> Result<Condition, StatementError> {
        let mut all = Vec::new();
        loop {
            match self.one()? {
                Condition::And(inner) => all.extend(inner),
                condition => all.push(condition),
            }
            if !self.take_word("AND") {
                return Ok(if all.len() == 1 { all.remove(0) } else { Condition::And(all) });
            }
        }
    }

    fn one(&mut self) -> Result<Condition, StatementError> {
        if self.take_word("NOT") {
            return Ok(Condition::Not(Box::new(self.within(Self::one)?)));
        }
        if self.take("(") {
            let condition = self.within(Self::any)?;
            self.expect(")")?;
            return Ok(condition);
        }
        if self.peek_second_is("(")
            && let Some(name) = self.word().map(str::to_ascii_lowercase)
            && name != "size"
        {
            return self.function(&name);
        }
        let left = self.operand()?;
        self.test(left)
    }

    fn function(&mut self, name: &str) -> Result<Condition, StatementError> {
        match name {
            "attribute_exists" => return self.path_argument().map(Condition::AttributeExists),
            "attribute_not_exists" => return self.path_argument().map(Condition::AttributeNotExists),
            _ => {}
        }

        let known = ["begins_with", "contains", "attribute_type"].contains(&name);
        if !known {
            return Err(StatementError::Syntax(format!("No such function here: {name}")));
        }
        self.advance();
        self.expect("(")?;
        let first = self.operand()?;
        self.expect(",")?;
        let second = self.operand()?;
        self.expect(")")?;
        match (name, first, second) {
            ("begins_with", first, second) => Ok(Condition::BeginsWith(first, second)),
            ("contains", first, second) => Ok(Condition::Contains(first, second)),
            (_, Operand::Path(path), Operand::Value(AttributeValue::S(kind))) => {
                Ok(Condition::AttributeType(path, kind))
            }
            _ => {
                Err(StatementError::Syntax("attribute_type takes an attribute and a type's name".to_owned()))
            }
        }
    }

    /// The path in a call of a function that takes nothing else.
    fn path_argument(&mut self) -> Result<Path, StatementError> {
        self.advance();
        self.expect("(")?;
        let path = self.path()?;
        self.expect(")")?;

        Ok(path)
    }

    fn test(&mut self, left: Operand) -> Result<Condition, StatementError> {
        for (symbol, comparator) in COMPARATORS {
            if self.take(symbol) {
                let right = self.operand()?;

                if !matches!(comparator, Comparator::Equal | Comparator::NotEqual) {
                    check_ordered(symbol, &[&left, &right])?;
                }

                return Ok(Condition::Compare(comparator, left, right));
            }
        }
        if self.take_word("IS") {
            return self.is(left);
        }
        let denied = self.take_word("NOT");
        let condition = if self.take_word("BETWEEN") {
            let low = self.operand()?;
            self.expect_word("AND")?;
            let high = self.operand()?;

            check_ordered("BETWEEN", &[&left, &low, &high])?;
            Condition::Between(left, low, high)
        } else if self.take_word("IN") {
            Condition::In(left, self.among()?)
        } else {
            return Err(self.unexpected());
        };
        Ok(if denied { Condition::Not(Box::new(condition)) } else { condition })
    }

    /// What follows `IS`.
    fn is(&mut self, left: Operand) -> Result<Condition, StatementError> {
        let Operand::Path(path) = left else { return Err(self.unexpected()) };
        let denied = self.take_word("NOT");
        if self.take_word("MISSING") {
            return Ok(if denied {
                Condition::AttributeExists(path)
            } else {
                Condition::AttributeNotExists(path)
            });
        }
        self.expect_word("NULL")?;
        let is_null = Condition::AttributeType(path, "NULL".to_owned());
        Ok(if denied { Condition::Not(Box::new(is_null)) } else { is_null })
    }

    /// The operands of `IN`, in brackets or in parentheses.
    fn among(&mut self) -> Result<Vec<Operand>, StatementError> {
        let end = if self.take("[") {
            "]"
        } else {
            self.expect("(")?;
            ")"
        };
        let mut among = vec![self.operand()?];
        while !self.take(end) {
            self.expect(",")?;
            among.push(self.operand()?);
        }
        if among.len() > MAX_IN {
            return Err(StatementError::Syntax(format!(
                "IN takes at most {MAX_IN} values, not {}",
                among.len()
            )));
        }
        Ok(among)
    }

    fn operand(&mut self) -> Result<Operand, StatementError> {
        if self.peek_second_is("(") && self.take_word("SIZE") {
            self.expect("(")?;
            let path = self.path()?;
            self.expect(")")?;
            return Ok(Operand::Size(path));
        }
        match self.value()? {
            Some(value) => Ok(Operand::Value(value)),
            None => Ok(Operand::Path(self.path()?)),
        }
    }
}
