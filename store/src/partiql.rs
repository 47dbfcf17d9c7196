//! PartiQL, the way to DynamoDB that looks like SQL.
//!
//! ```text
//! text ─ lexer ─► tokens ─ parser ─► Statement ─ keys ─► a Mutation, or a key condition with a filter
//! ```
//!
//! A statement is translated into the trees that expressions are parsed into ([`crate::expression`]) and, once the table
//! is known, into the mutations and ranges of the ordinary calls. Nothing here reads or writes items, and nothing
//! evaluates a condition a second way: what a statement does is what PutItem, UpdateItem, DeleteItem, Query and Scan do.
//!
//! Text comes from clients. How deep it nests is counted, and refused before the stack could overflow.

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
