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
//! [`evaluate`] takes a [`history`], a data [`model`] and a [`consistency_model`]; by default it infers both models. Each
//! [`finding`] names an [`anomaly`]. To check a data model of your own, see [`linearizability::modelled`].
//!
//! This crate is pure. It does no I/O, reads no clock and spawns only scoped threads whose results do not depend on
//! scheduling. The same history and budget give the same result.

// A truncated number could produce a wrong verdict.
#![warn(clippy::cast_possible_truncation)]

#[doc(hidden)]
pub mod accounting;
pub mod anomaly;
mod api;
mod collections;
mod compat;
pub mod convergence;
pub mod durability;
#[doc(hidden)]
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
pub use promise as consistency_model;
pub use promise::{checks_for, default_promise, validate};

/// For growler's other crates. Not part of the public interface.
#[doc(hidden)]
pub mod internal {
    /// The reference model of DynamoDB.
    pub mod api {
        pub use crate::api::*;
        pub use crate::evaluation::cases_of;
        pub use crate::finding::api_parts::{remarks, request_summaries};
        pub use crate::model::api::{FINAL_READS, outcome};
        pub use crate::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus, Cases};
    }
    /// Checks of histories that are not in memory.
    pub mod batches {
        pub use crate::evaluation::batches::growing::{Growing, Subject};
        pub use crate::evaluation::batches::{
            Batch, Divisibility, Extent, Observer, Sample, Standing, Storage, evaluate_stored,
        };
        pub use crate::history::binary::{decode, encode, footprint};
        pub use crate::history::key_groups::{KeyGroups, first_key, hash_of};
    }
    /// The optional features of a server.
    pub mod features {
        pub use crate::dynamodb::indexes::backfill::{ADDED_INDEX, REJECTED, REQUESTED};
        pub use crate::evaluation::features_of;
        pub use crate::verdict::features::{EXPIRY, FeatureStatus, FeatureSupport, TRIES};
    }
    pub use crate::accounting::checks::RuleSource;
    pub use crate::accounting::final_coverage::{FinalCoverage, RunCoverage};
    pub use crate::accounting::impossible_values::without_impossible_values;
    pub use crate::collections::histogram::{Histogram, Ranks};
    pub use crate::verdict::collector::KEPT as FINDINGS_KEPT;
    pub use crate::verdict::stats::{Stat, Stats};
    /// What reports draw of a finding.
    pub mod details {
        pub use crate::evaluation::details::*;
        pub use crate::finding::details::*;
    }
    pub use crate::collections::collect_tree::CollectTree;
    pub use crate::collections::index_sort::IndexSort;
    pub use crate::convergence::faults::{Fault, faults};
    pub use crate::dynamodb::diagnosis::diagnose_findings;
    pub use crate::dynamodb::error_class::{
        ClientFailure, ErrorClass, concerns_access, is_cancelled_as_invalid, says_unsupported,
    };
    pub use crate::evaluation::{
        DISCARDED_RESULT, Finished, Obstacle, Plan, Progress, is_violation, obstacles,
        obstacles_with_baseline, with_run,
    };
    pub use crate::finding::citations::cited_operations;
    pub use crate::finding::class::FindingClass;
    pub use crate::finding::register_parts::repeated_write;
    pub use crate::finding::wording::who;
    pub use crate::finding::{Op, facts};
    pub use crate::history::json_line::numbers::{as_given, unmarked};
    pub use crate::history::paired::with_write_only_periods;
    pub use crate::history::payload::{CustomCall, is_request};
    pub use crate::history::unsent::was_never_sent;
    pub use crate::invariants::transfers::serial::{BANK_PROMISES, orders_only_sessions};
    pub use crate::model::bank::bank_checks;
    pub use crate::model::descriptor::{ModelKind, instead_of_staleness};
    pub use crate::sensitivity::ending::{keep_blind_ends, without_end};
    pub use crate::specification::NextSteps;
    pub use crate::verdict::Report;
    pub use crate::verdict::interim::Interim;
    pub use crate::verdict::status::CheckStatus;
}
