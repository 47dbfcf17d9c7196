//! Independent verifiers for the evidence behind a verdict.
//!
//! A valid linearizability result comes with an [`order`] of the operations, an invalid one with a [`certificate`] (a
//! minimal counterexample). These modules verify both directly from `docs/reference/interface.md` (`#functions-and-values` and
//! `#certificates`). They interpret histories themselves and share no search code with the engines, so a bug would have to
//! be made twice, in two different ways, to go unnoticed.
//!
//! Code here must not repeat an engine's search or trust an engine's output.

pub mod certificate;
pub mod dependencies;
mod error;
mod exclusion;
pub mod order;
pub mod provenance;
mod register_semantics;

use serde_json::Value;

use crate::history::{Operation, Outcome};

/// The result of a successful operation.
fn ok_result<'h>(operation: &Operation<'h>) -> Option<&'h Value> {
    operation.result().filter(|_| operation.outcome() == Outcome::Ok)
}

fn integer(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from))
}

fn greatest_common_divisor(a: i128, b: i128) -> i128 {
    if b == 0 { a } else { greatest_common_divisor(b, a % b) }
}
