//! The results of `growler app`: `app.json`, its reports, and the application's own JUnit file.

mod failure;
mod file;
mod reports;
mod summary;
mod test_results;
mod text;

pub use failure::AppFailure;
pub use file::{
    AppFile, AppFinding, Baseline, CallFilter, CommandResult, Coverage, DeviationRecord, ExchangeRecord,
    FindingStatus, FixedNames, RuleScope, SetAsideTest, Tally,
};
pub use reports::AppFolder;
pub use test_results::{ReportedTest, TestOutcome, reported_tests};
