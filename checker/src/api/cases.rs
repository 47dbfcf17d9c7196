//! Judges the cases of the workload `api`, each on its own items.
//!
//! A [`Ledger`] follows all requests of a run, and gives each attempt at a case a model of its own. The workload keeps one to
//! choose its next request. The check fills another from the history, and decides.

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
pub use grouping::{Group, group_by_features, group_cases};
pub use ledger::Ledger;
pub use record::{CaseRecord, Standing};
pub use replay::Ending;
pub use revision::{RULES_REVISION, RuleChange};
pub use signature::{FailureRecord, FailureSignature, StepResult, step_list};
pub use source::{OriginalStep, Source};
