//! PartiQL, DynamoDB's SQL-like language.
//!
//! ```text
//! text ─ lexer ─► tokens ─ parser ─► Statement ─ keys ─► a Mutation, or a key condition with a filter
//! ```
//!
//! A statement is translated into expression trees ([`crate::expression`]) and, once its table is known, into the mutations
//! and ranges of the ordinary operations. Nothing here reads or writes items or evaluates conditions.
//!
//! Nesting depth is limited, so that a client's statement cannot overflow the stack.

mod condition;
mod error;
mod keys;
mod lexer;
mod parser;
mod statement;
mod value;

pub use error::StatementError;
pub(crate) use lexer::table_of;
pub use parser::parse_statement;
pub use statement::{Change, Column, Image, Select, Statement, Write};
