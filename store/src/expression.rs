//! DynamoDB's expressions: their grammars, syntax trees and evaluation.
//!
//! An expression is parsed by recursive descent with a depth limit. Placeholders (`#n`, `:v`) are substituted
//! ([`placeholders`]), and all errors that do not depend on an item are reported with DynamoDB's messages ([`error`]). The
//! tree ([`ast`]) has no placeholders, so it can be logged and evaluated on any replica: [`Condition::holds`],
//! [`Update::apply`] and [`Projection::apply`] depend only on the tree and the item.

pub(crate) mod ast;
pub(crate) mod condition;
pub(crate) mod error;
pub(crate) mod evaluate;
pub(crate) mod key_condition;
mod lexer;
mod parser;
pub(crate) mod placeholders;
mod planted_bugs;
pub(crate) mod projection;
mod reserved;
pub(crate) mod update;
pub(crate) mod update_grammar;

pub use ast::{Comparator, Condition, Operand, Path, Projection, SetOperand, SetValue, Step, Update};
pub use condition::parse_condition;
pub use error::{ExpressionError, Reason};
pub(crate) use evaluate::order;
pub use key_condition::{KeyCondition, KeyConditionError};
pub(crate) use parser::clash;
pub use placeholders::{PlaceholderError, Placeholders};
pub use projection::parse_projection;
pub use update::UpdateError;
pub use update_grammar::parse_update;
