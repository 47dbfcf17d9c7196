//! The results of `growler app`: `app.json`, and the application's own JUnit file.

mod failure;
mod file;
mod test_results;

pub use failure::AppFailure;
pub use file::{
    AppFile, AppFinding, Baseline, CallFilter, CommandResult, Coverage, DeviationRecord, ExchangeRecord,
    FindingStatus, FixedNames, RuleScope, SetAsideTest, Tally,
};
pub use test_results::{ReportedTest, TestOutcome, reported_tests};
