//! Histories in, verdicts out: growler's consistency checkers.
//!
//! This crate is pure. It does no I/O, reads no clock and spawns only scoped threads whose results do not depend on
//! scheduling. The same history and budget give the same result. Only [`dynamodb`] knows the DynamoDB API.

// A truncated number could produce a wrong verdict.
#![warn(clippy::cast_possible_truncation)]

pub mod accounting;
pub mod anomaly;
mod collections;
mod compat;
pub mod convergence;
pub mod dynamodb;
mod evaluation;
pub mod evidence;
pub mod finding;
pub mod history;
pub mod initial;
pub mod invariants;
pub mod linearizability;
pub mod model;
pub mod promise;
pub mod provenance;
pub mod sensitivity;
mod specification;
pub mod transactions;
pub mod verdict;

pub use evaluation::{Evaluation, EvaluationError, Options, Vacuity, evaluate};
pub use model::infer_model;
pub use promise::{checks_for, default_promise, validate};

/// For growler's other crates. Not part of the public interface.
#[doc(hidden)]
pub mod internal {
    pub use crate::dynamodb::diagnosis::diagnose_findings;
    pub use crate::evaluation::{Finished, Plan, Progress};
    pub use crate::finding::{Op, facts};
    pub use crate::history::json_line::numbers::{as_given, unmarked};
    pub use crate::model::descriptor::instead_of_staleness;
    pub use crate::verdict::Report;
}
