//! Checks the cases of the workload `api`, each on its own items.
//!
//! A [`Ledger`] follows all requests of a run, and gives each attempt at a case its own model of the database. The
//! workload keeps one ledger to choose its next request. The check builds another from the history, and that one
//! decides the verdict.
//!
//! Terms:
//!
//! - A *case* is a short sequence of requests, its *steps*. Its id is a path whose first part is its *area*.
//! - The *sweep* is the fixed list of cases. Random cases follow it.
//! - An *attempt* is one execution of a case, or of a simplified form of it.
//! - A *violation* is a failure with wrong data. A *warning* is a difference only in what is valid, in the type of an
//!   error, or in the shape of a response.
//! - A *baseline* stores the outcomes of the cases, so that a later run can be compared with it.

mod exchange;
mod failure;
mod grouping;
mod ledger;
mod outage;
mod past;
mod record;
mod replay;
mod revision;
mod rules;
mod signature;
mod source;
mod traits;

pub use exchange::Exchange;
pub use failure::{Failure, Irregularity};
pub(crate) use grouping::group_by_features;
pub use grouping::{Group, group_cases};
pub use ledger::Ledger;
pub use record::{CaseRecord, Standing};
pub use replay::Ending;
pub use revision::{RULES_REVISION, RuleChange, is_newer_case};
pub use signature::{FailureRecord, FailureSignature, StepResult, step_list};
pub use source::{OriginalStep, Source};
