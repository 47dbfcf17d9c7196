//! Checks histories of concurrent operations against consistency models.
//!
//! ```
//! use growler_checker::history::{History, HistoryBuilder};
//! use growler_checker::{Options, evaluate};
//!
//! // Client 0 writes 1 and then 2. Afterwards, client 1 reads 1 and then 2.
//! let events = HistoryBuilder::new().write(0, 1).write(0, 2).read(1, 1).read(1, 2).events();
//! let evaluation = evaluate(&History::new(&events)?, &Options::default())?;
//! let names: Vec<_> = evaluation.findings().map(|finding| finding.name()).collect();
//! assert_eq!(names, ["stale-read"]);
//! assert!(!evaluation.passes(&[]) && evaluation.passes(&["stale-read"]));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`evaluate`] takes a [`history`], a data [`model`] and a [consistency model](promise); by default it infers both models. Each
//! [`finding`] names an [`anomaly`]. To check a data model of your own, see [`linearizability::modelled`].
//!
//! This crate is pure. It does no I/O, reads no clock and spawns only scoped threads whose results do not depend on
//! scheduling. The same history and budget give the same result.

// A truncated number could produce a wrong verdict.
#![warn(clippy::cast_possible_truncation)]

pub mod accounting;
pub mod anomaly;
pub mod api;
pub mod collections;
pub mod convergence;
pub mod durability;
pub mod dynamodb;
pub mod evaluation;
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
pub mod specification;
pub mod transactions;
pub mod verdict;

pub use evaluation::{Evaluation, EvaluationError, Options, Vacuity, evaluate};
pub use model::infer_model;
pub use promise::{checks_for, default_promise, validate};
