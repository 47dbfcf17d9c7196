//! The errors of PartiQL statements.

use crate::expression::{KeyConditionError, Reason};
use crate::item::json::ValueError;
use crate::item::{NumberError, SchemaMismatch};

/// A statement that DynamoDB would reject. The messages are DynamoDB's where those are publicly known.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum StatementError {
    #[error("Statement wasn't well formed, can't be processed: {0}")]
    Syntax(String),
    #[error("Number of parameters in request and statement don't match.")]
    Parameters,
    #[error("Where clause does not contain a mandatory equality on all key attributes")]
    NoKey,
    #[error(
        "Must have at least one non-optional hash key condition in WHERE clause when using ORDER BY clause."
    )]
    OrderWithoutKey,
    #[error("Variable reference {0} in ORDER BY clause must be part of the primary key")]
    OrderByOther(String),
    #[error(
        "One or more parameter values were invalid: Cannot update attribute {0}. This attribute is part of the key"
    )]
    KeyChanged(String),
    /// Two changes of one place in the item.
    #[error("{0}")]
    Overlap(Box<Reason>),
    #[error(transparent)]
    Value(#[from] ValueError),
    #[error(transparent)]
    Number(#[from] NumberError),
    #[error(transparent)]
    KeyCondition(#[from] KeyConditionError),
    #[error(transparent)]
    Key(#[from] SchemaMismatch),
}
