//! The grammar of condition and filter expressions.
//!
//! ```text
//! or         := and (OR and)*
//! and        := not (AND not)*
//! not        := NOT not | comparison
//! comparison := atom [ comparator atom | BETWEEN atom AND atom | IN ( atom, … ) ]
//! atom       := ( or ) | function ( atom, … ) | :value | path
//! ```
//!
//! Parentheses may hold a condition or an operand, so both are parsed as a [`Node`], which its context then converts.

use super::ast::{Comparator, Condition, Operand};
use super::error::{ExpressionError, Reason};
use super::evaluate::order;
use super::lexer::TokenKind;
use super::parser::{Parsed, Parser, parse_whole};
use super::placeholders::Placeholders;
use crate::item::AttributeValue;

const MAX_IN: usize = 100;
/// The types that have an order.
const ORDERED: [&str; 3] = ["S", "N", "B"];

/// Parses a condition or filter expression; `parameter` names it in messages.
pub fn parse_condition(
    parameter: &'static str,
    source: &str,
    placeholders: &mut Placeholders,
) -> Result<Condition, ExpressionError> {
    parse_whole(parameter, source, placeholders, |parser| {
        let node = parser.or()?;
        parser.condition(node)
    })
}

/// A parsed atom.
enum Node {
    Condition(Box<Condition>),
    Operand(Box<Operand>),
    /// A function that is a condition, and so cannot be an operand.
    Function(String, Box<Condition>),
    /// Replaces a node for which an error was recorded, to avoid follow-on errors. It is never evaluated.
    Mistake,
}

impl Node {
    /// Replaces an invalid function call, which may also be misplaced.
    fn unusable(name: &str) -> Self {
        match name {
            "size" => Self::Mistake,
            _ => Self::Function(name.to_owned(), Box::new(Condition::Constant(false))),
        }
    }
}

/// The conditions parsed so far in one level of parentheses.
#[derive(Default)]
struct Group {
    /// The first token within.
    start: usize,
    /// What `OR` joins.
    any: Vec<Condition>,
    /// What `AND` joins since the last `OR`.
    all: Vec<Condition>,
    /// How many `NOT`s stand before the next condition.
    nots: usize,
}

impl Group {
    fn behind(start: usize) -> Self {
        Self { start, ..Self::default() }
    }

    /// Adds a condition under its pending `NOT`s, which cancel in pairs.
    fn add(&mut self, condition: Condition) {
        let denied = std::mem::take(&mut self.nots) % 2 == 1;
        self.all.push(match condition {
            Condition::Not(condition) if denied => *condition,
            condition if denied => Condition::Not(Box::new(condition)),
            condition => condition,
        });
    }

    fn end_of_all(&mut self) {
        self.any.push(one_or(std::mem::take(&mut self.all), Condition::And));
    }
}

/// The only condition, or what `join` makes of several.
fn one_or(mut conditions: Vec<Condition>, join: fn(Vec<Condition>) -> Condition) -> Condition {
    if conditions.len() == 1 { conditions.remove(0) } else { join(conditions) }
}

impl From<Condition> for Node {
    fn from(condition: Condition) -> Self {
        Self::Condition(Box::new(condition))
    }
}

impl From<Operand> for Node {
    fn from(operand: Operand) -> Self {
        Self::Operand(Box::new(operand))
    }
}

impl Parser<'_> {
    fn condition(&mut self, node: Node) -> Parsed<Condition> {
        match node {
            Node::Condition(condition) | Node::Function(_, condition) => Ok(*condition),
            Node::Operand(operand) => match *operand {
                Operand::Size(path) => {
                    self.note(Reason::MisusedFunction("size".to_owned()));
                    Ok(Condition::AttributeExists(path))
                }
                Operand::Path(_) | Operand::Value(_) => Err(self.syntax_error()),
            },
            Node::Mistake => Ok(Condition::And(Vec::new())),
        }
    }

    fn operand(&mut self, node: Node) -> Parsed<Operand> {
        match node {
            Node::Operand(operand) => Ok(*operand),
            Node::Function(name, _) => {
                self.note(Reason::MisusedFunction(name));
                Ok(Operand::Value(AttributeValue::Null))
            }
            Node::Mistake => Ok(Operand::Value(AttributeValue::Null)),
            Node::Condition(_) => Err(self.syntax_error()),
        }
    }

    /// A condition, or an operand, up to the first token that does not belong to it. The parentheses that are
    /// open are kept in a list: they may nest as deep as the limit on operators allows.
    fn or(&mut self) -> Parsed<Node> {
        let (mut outer, mut group, mut closed) = (Vec::new(), Group::default(), None);
        loop {
            if self.take_word("NOT") {
                self.count_operator()?;
                group.nots += 1;
                continue;
            }
            if self.take_symbol("(") {
                outer.push(std::mem::replace(&mut group, Group::behind(self.position())));
                continue;
            }
            let mut node = self.atom()?;
            loop {
                node = self.rest_of_comparison(node)?;
                self.settle();
                if self.peek().is_word("AND") || self.peek().is_word("OR") {
                    self.join(&mut group, node)?;
                    break;
                }
                let start = group.start;
                node = self.whole(group, node)?;
                match outer.pop() {
                    None => return Ok(node),
                    Some(around) => group = around,
                }
                // this pair holds nothing but the pair that was closed last
                if closed == Some((start + 1, self.position())) {
                    self.note(Reason::RedundantParentheses);
                }
                self.expect_symbol(")")?;
                closed = Some((start, self.position()));
            }
        }
    }

    /// Adds a condition to its group, with the `AND` or `OR` that follows it.
    fn join(&mut self, group: &mut Group, node: Node) -> Parsed<()> {
        group.add(self.condition(node)?);
        if self.advance().is_word("OR") {
            group.end_of_all();
        }
        self.count_operator()
    }

    /// Completes a group with its last node.
    fn whole(&mut self, mut group: Group, last: Node) -> Parsed<Node> {
        if group.nots == 0 && group.all.is_empty() && group.any.is_empty() {
            return Ok(last);
        }
        group.add(self.condition(last)?);
        group.end_of_all();
        Ok(one_or(group.any, Condition::Or).into())
    }

    fn rest_of_comparison(&mut self, left: Node) -> Parsed<Node> {
        let token = self.peek();
        let comparator = comparator(token.text);
        if comparator.is_none() && !token.is_word("BETWEEN") && !token.is_word("IN") {
            return Ok(left);
        }
        self.count_operator()?;
        let left = self.operand(left)?;
        self.advance();
        let condition = match comparator {
            Some(comparator) => {
                let right = self.next_operand()?;
                self.check_distinct(token.text, &left, [&right]);
                if !matches!(comparator, Comparator::Equal | Comparator::NotEqual) {
                    self.check_types(token.text, &[&left, &right], &ORDERED);
                }
                Condition::Compare(comparator, left, right)
            }
            None if token.is_word("BETWEEN") => {
                let low = self.next_operand()?;
                self.expect_word("AND")?;
                let high = self.next_operand()?;
                self.check_distinct("BETWEEN", &left, [&low, &high]);
                self.check_types("BETWEEN", &[&left, &low, &high], &ORDERED);
                self.check_bounds(&low, &high);
                Condition::Between(left, low, high)
            }
            None => {
                self.expect_symbol("(")?;
                let among = self.list(Self::next_operand)?;
                self.expect_symbol(")")?;
                self.check_distinct("IN", &left, &among);
                if among.len() > MAX_IN {
                    self.note(Reason::TooManyOperands(among.len()));
                }
                Condition::In(left, among)
            }
        };
        Ok(condition.into())
    }

    /// An operand, which may stand in parentheses.
    fn next_operand(&mut self) -> Parsed<Operand> {
        let parentheses = self.take_opening();
        let node = self.atom()?;
        let operand = self.operand(node)?;
        for _ in 0..parentheses {
            self.expect_symbol(")")?;
        }
        if parentheses > 1 {
            self.note(Reason::RedundantParentheses);
        }
        Ok(operand)
    }

    fn atom(&mut self) -> Parsed<Node> {
        let token = self.peek();
        if let Some(value) = self.value() {
            return Ok(Operand::Value(value).into());
        }
        if token.kind == TokenKind::Word {
            if self.peek_second().is_symbol("(") {
                return self.function();
            }
            if ["AND", "OR", "NOT", "BETWEEN", "IN"].iter().any(|word| token.is_word(word)) {
                return Err(self.syntax_error());
            }
        }
        Ok(Operand::Path(self.path()?).into())
    }

    fn function(&mut self) -> Parsed<Node> {
        self.count_operator()?;
        let name = self.advance().text;
        self.expect_symbol("(")?;
        let operands = self.list(Self::next_operand)?;
        self.expect_symbol(")")?;
        Ok(self.applied(name, operands))
    }

    /// Builds a function's node. This is separate from [`Self::function`] to keep that recursive frame small.
    fn applied(&mut self, name: &str, operands: Vec<Operand>) -> Node {
        let wanted = match name {
            "attribute_exists" | "attribute_not_exists" | "size" => 1,
            "attribute_type" | "begins_with" | "contains" => 2,
            "if_not_exists" | "list_append" => {
                self.note(Reason::NotInCondition(name.to_owned()));
                return Node::Mistake;
            }
            _ => {
                self.note(Reason::UnknownFunction(name.to_owned()));
                return Node::Mistake;
            }
        };
        let count = operands.len();
        let mut operands = operands.into_iter();
        match (operands.next(), operands.next()) {
            (Some(only), None) if wanted == 1 => self.unary(name, only),
            (Some(first), Some(second)) if wanted == 2 && count == 2 => self.binary(name, first, second),
            _ => {
                self.note(Reason::OperandCount { name: name.to_owned(), count });
                Node::unusable(name)
            }
        }
    }

    fn unary(&mut self, name: &str, operand: Operand) -> Node {
        let path = match operand {
            Operand::Path(path) => path,
            Operand::Value(value) if name == "size" => return self.size_of_constant(&value),
            Operand::Size(_) if name == "size" => {
                self.note(Reason::OperandType { name: name.to_owned(), found: "N" });
                return Node::Mistake;
            }
            _ => {
                self.note(Reason::NeedsPath(name.to_owned()));
                return Node::unusable(name);
            }
        };
        match name {
            "size" => Operand::Size(path).into(),
            "attribute_exists" => Node::Function(name.to_owned(), Box::new(Condition::AttributeExists(path))),
            _ => Node::Function(name.to_owned(), Box::new(Condition::AttributeNotExists(path))),
        }
    }

    /// `size(:v)`: DynamoDB takes it for types that have a size; it is a constant.
    fn size_of_constant(&mut self, value: &AttributeValue) -> Node {
        match super::evaluate::size_of(value) {
            Some(size) => Operand::Value(AttributeValue::N((size as u64).into())).into(),
            None => {
                self.note(Reason::OperandType { name: "size".to_owned(), found: value.type_name() });
                Node::Mistake
            }
        }
    }

    fn binary(&mut self, name: &str, first: Operand, second: Operand) -> Node {
        self.check_distinct(name, &first, [&second]);
        let condition = match name {
            "attribute_type" => match (first, self.type_operand(&second)) {
                (Operand::Path(path), Some(kind)) => Condition::AttributeType(path, kind),
                (Operand::Value(value), Some(kind)) => Condition::Constant(value.type_name() == kind),
                (Operand::Size(_), Some(_)) => {
                    self.note(Reason::NeedsPath(name.to_owned()));
                    return Node::unusable(name);
                }
                (_, None) => return Node::unusable(name),
            },
            "begins_with" => {
                self.check_types(name, &[&first, &second], &["S", "B"]);
                Condition::BeginsWith(first, second)
            }
            _ => Condition::Contains(first, second),
        };
        Node::Function(name.to_owned(), Box::new(condition))
    }

    fn type_operand(&mut self, operand: &Operand) -> Option<String> {
        const TYPES: [&str; 10] = ["S", "N", "B", "BOOL", "NULL", "L", "M", "SS", "NS", "BS"];
        match operand {
            Operand::Value(AttributeValue::S(name)) if TYPES.contains(&name.as_str()) => Some(name.clone()),
            Operand::Value(AttributeValue::S(name)) => {
                self.note(Reason::UnknownType(name.clone()));
                None
            }
            other => {
                let found = static_type(other).unwrap_or("{NS,SS,L,BS,N,M,B,BOOL,NULL,S}");
                self.note(Reason::OperandType { name: "attribute_type".to_owned(), found });
                None
            }
        }
    }

    /// Records an error if a path is compared with itself.
    fn check_distinct<'a>(
        &mut self,
        name: &str,
        first: &Operand,
        others: impl IntoIterator<Item = &'a Operand>,
    ) {
        if let (Operand::Path(path), true) = (first, others.into_iter().any(|other| other == first)) {
            self.note(Reason::NotDistinct { name: name.to_owned(), path: path.clone() });
        }
    }

    /// Records an error for the first operand whose static type the operator does not take. A path has no static type: a
    /// mismatch there makes the comparison false.
    fn check_types(&mut self, name: &str, operands: &[&Operand], taken: &[&str]) {
        let mut types = operands.iter().filter_map(|operand| static_type(operand));
        if let Some(found) = types.find(|found| !taken.contains(found)) {
            self.note(Reason::OperandType { name: name.to_owned(), found });
        }
    }

    fn check_bounds(&mut self, low: &Operand, high: &Operand) {
        let (Operand::Value(low), Operand::Value(high)) = (low, high) else { return };
        if low.type_name() != high.type_name() {
            self.note(Reason::BoundTypes(low.clone(), high.clone()));
        } else if order(low, high).is_some_and(std::cmp::Ordering::is_gt) {
            self.note(Reason::BoundOrder(low.clone(), high.clone()));
        }
    }
}

fn comparator(symbol: &str) -> Option<Comparator> {
    match symbol {
        "=" => Some(Comparator::Equal),
        "<>" => Some(Comparator::NotEqual),
        "<" => Some(Comparator::Less),
        "<=" => Some(Comparator::LessOrEqual),
        ">" => Some(Comparator::Greater),
        ">=" => Some(Comparator::GreaterOrEqual),
        _ => None,
    }
}

/// The type of an operand as far as it is known without an item.
fn static_type(operand: &Operand) -> Option<&'static str> {
    match operand {
        Operand::Path(_) => None,
        Operand::Value(value) => Some(value.type_name()),
        Operand::Size(_) => Some("N"),
    }
}
