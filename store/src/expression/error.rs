//! The errors of expressions, with DynamoDB's messages.

use super::ast::Path;
use crate::item::AttributeValue;

/// An expression that DynamoDB would reject.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("Invalid {parameter}: {reason}")]
pub struct ExpressionError {
    /// The request parameter that carried it, such as `ConditionExpression`.
    pub parameter: &'static str,
    pub reason: Box<Reason>,
}

/// Why an expression is invalid. Of several errors, the one with the lowest rank is reported.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Reason {
    #[error("The expression can not be empty;")]
    Empty,
    #[error("Expression size has exceeded the maximum allowed size; expression size: {0}")]
    TooLong(usize),
    #[error("Syntax error; token: \"{token}\", near: \"{near}\"")]
    Syntax {
        token: String,
        /// It and its neighbours.
        near: String,
    },
    #[error("The expression contains too many operators; operator count: {0}")]
    TooManyOperators(usize),
    #[error("The IN operator is provided with too many operands; number of operands: {0}")]
    TooManyOperands(usize),
    /// `((…))`.
    #[error("The expression has redundant parentheses;")]
    RedundantParentheses,
    #[error("Invalid function name; function: {0}")]
    UnknownFunction(String),
    #[error("The function is not allowed to be used this way in an expression; function: {0}")]
    MisusedFunction(String),
    #[error("The function is not allowed in a condition expression; function: {0}")]
    NotInCondition(String),
    #[error("The function is not allowed in an update expression; function: {0}")]
    NotInUpdate(String),
    #[error("Attribute name is a reserved keyword; reserved keyword: {0}")]
    Reserved(String),
    #[error("List index is not within the allowable range; index: [{0}]")]
    IndexTooLarge(String),
    #[error("The document path has too many nesting levels; nesting levels: {0}")]
    PathTooDeep(usize),
    #[error("The \"{0}\" section can only be used once in an update expression;")]
    RepeatedSection(&'static str),
    #[error("An expression attribute name used in the document path is not defined; attribute name: {0}")]
    UndefinedName(String),
    #[error("An expression attribute value used in expression is not defined; attribute value: {0}")]
    UndefinedValue(String),
    #[error(
        "Incorrect number of operands for operator or function; operator or function: {name}, number of operands: {count}"
    )]
    OperandCount { name: String, count: usize },
    /// One of two paths leads through or to the other.
    #[error(
        "Two document paths overlap with each other; must remove or rewrite one of these paths; path one: {0}, path two: {1}"
    )]
    Overlap(Path, Path),
    /// Two paths take the same value for a map and for a list.
    #[error(
        "Two document paths conflict with each other; must remove or rewrite one of these paths; path one: {0}, path two: {1}"
    )]
    Conflict(Path, Path),
    #[error(
        "The first operand must be distinct from the remaining operands for this operator or function; operator: {name}, first operand: {path}"
    )]
    NotDistinct { name: String, path: Path },
    #[error("Operator or function requires a document path; operator or function: {0}")]
    NeedsPath(String),
    #[error(
        "Incorrect operand type for operator or function; operator or function: {name}, operand type: {found}"
    )]
    OperandType { name: String, found: &'static str },
    #[error(
        "Incorrect operand type for operator or function; operator: {name}, operand type: {found}, typeSet: ALLOWED_FOR_{name}_OPERAND"
    )]
    SectionOperandType {
        /// `ADD` or `DELETE`.
        name: &'static str,
        /// The actual type, spelt out.
        found: &'static str,
    },
    #[error("Invalid attribute type name found; type: {0}, valid types: {{B,NULL,SS,BOOL,L,BS,N,NS,S,M}}")]
    UnknownType(String),
    #[error("The BETWEEN operator requires same data type for lower and upper bounds; lower bound operand: AttributeValue: {}, upper bound operand: AttributeValue: {}", shown(.0), shown(.1))]
    BoundTypes(AttributeValue, AttributeValue),
    #[error("The BETWEEN operator requires upper bound to be greater than or equal to lower bound; lower bound operand: AttributeValue: {}, upper bound operand: AttributeValue: {}", shown(.0), shown(.1))]
    BoundOrder(AttributeValue, AttributeValue),
}

impl Reason {
    /// The precedence among errors: the lowest is reported.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Self::Empty | Self::TooLong(_) | Self::Syntax { .. } => 0,
            Self::TooManyOperators(_) | Self::TooManyOperands(_) | Self::IndexTooLarge(_) => 1,
            Self::RedundantParentheses => 2,
            Self::UnknownFunction(_) => 3,
            Self::MisusedFunction(_) | Self::NotInCondition(_) | Self::NotInUpdate(_) => 4,
            Self::Reserved(_) => 5,
            Self::RepeatedSection(_) => 6,
            Self::UndefinedName(_) | Self::UndefinedValue(_) | Self::PathTooDeep(_) => 7,
            Self::Overlap(..) => 8,
            Self::Conflict(..) => 9,
            Self::OperandCount { .. } => 10,
            Self::NotDistinct { .. } => 11,
            Self::NeedsPath(_)
            | Self::OperandType { .. }
            | Self::SectionOperandType { .. }
            | Self::UnknownType(_)
            | Self::BoundTypes(..)
            | Self::BoundOrder(..) => 12,
        }
    }

    /// Whether it is about a single condition, rather than about how the expression is written.
    pub(super) fn is_of_one_condition(&self) -> bool {
        self.rank() >= 7
    }
}

/// A constant as DynamoDB's messages show it: `{N:5}`.
pub(crate) fn shown(value: &AttributeValue) -> String {
    let text = match value {
        AttributeValue::S(text) => text.clone(),
        AttributeValue::N(number) => number.to_string(),
        other => format!("{other:?}"),
    };
    format!("{{{}:{text}}}", value.type_name())
}
