//! Reads and writes the files of growler's runs: histories, verdicts and reports.
//!
//! ```
//! use growler_results::{Results, RunFolder};
//!
//! # let directory = tempfile::tempdir()?;
//! # let out = directory.path();
//! # let run = RunFolder::create(out, "register", jiff::Timestamp::UNIX_EPOCH)?;
//! # run.write_json(&run.test_json(), &growler_results::TestFile::default())?;
//! # run.write_json(&run.results_json(), &Results::new(&Default::default(), &|_, _| false))?;
//! // `out` is the directory that was given to `growler test --out`.
//! let run = RunFolder::open(&out.join("latest"))?;
//! let results: Results = run.read_json(&run.results_json())?.ok_or("the run has not finished")?;
//! println!("{}: {}", results.verdict, results.reasons.join("; "));
//! for (check, anomaly) in results.all_worth_telling() {
//!     println!("{check} found {}: {}", anomaly.kind, anomaly.explanation);
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A run directory ([`run`]) holds the [`history`], the test's description ([`test_file`]), its faults ([`plan`]) and its
//! [`verdict`]. The figures ([`performance`], [`objective`]) and the reports (HTML: [`report`], [`junit`], Markdown:
//! [`summary`]) are derived from its files. [`formats`] converts other tools' histories, and [`suite`], [`audit`] and
//! [`comparison`] cover several runs.
//!
//! Files are appended to or replaced atomically, so recorded data is not lost. Only a provisional line of the history is
//! overwritten. Derived output depends only on the files: the same run gives the same bytes.

mod analysis;
mod app;
pub mod audit;
mod baseline;
pub mod comparison;
mod compat;
mod files;
pub mod formats;
pub mod history;
#[doc(hidden)]
pub mod locate;
mod narrative;
pub mod plan;
mod render;
pub mod report;
pub mod repro;
pub mod runs_index;
#[doc(hidden)]
pub mod series;
pub mod suite;
pub mod summary;
mod text;
pub mod verdict;

#[doc(hidden)]
pub use analysis::availability;
pub use analysis::{objective, performance};
pub use files::contents::{RecordedRun, ReportError};
#[doc(hidden)]
pub use files::exchanges;
pub use files::run::RunFolder;
pub use files::test_file::TestFile;
pub use files::{run, schema, test_file};
pub use history::{Recorder, read_history};
pub use render::{junit, show};
#[doc(hidden)]
pub use text::{secrets, visible};
pub use verdict::{Judgement, Results, Verdict, judge};

#[doc(hidden)]
#[allow(deprecated)]
pub use compat::operations;

/// For growler's other crates. Not part of the public interface.
#[doc(hidden)]
pub mod internal {
    pub use crate::analysis::finding_context::undone_before_outage;
    pub use crate::analysis::objective::sequential::{Decision, SequentialTest};
    pub use crate::app::{
        AppFailure, AppFile, AppFinding, AppFolder, Baseline, CallFilter, CommandResult, Coverage,
        DeviationRecord, ExchangeRecord, FindingStatus, FixedNames, ReportedTest, RuleScope, SetAsideTest,
        Tally, TestOutcome, reported_tests,
    };
    pub use crate::baseline::{
        Change, Changes, Digest, Gate, Planner, Record, case_outcomes, expand_case_pattern,
    };
    pub use crate::files::baseline_file::{BaselineFile, KnownFinding};
    pub use crate::files::directory::ResultDirectory;
    pub use crate::files::node_log::{capture_time, last_log_lines};
    pub use crate::files::phase_kind::PhaseKind;
    pub use crate::files::recording::{Reading, Recording, RecordingError};
    pub use crate::files::write_permit::WritePermit;
    pub use crate::formats::bounded::{Imported, Interpretation};
    pub use crate::formats::broadcast::broadcast_as_set;
    pub use crate::history::expected_rejections::ExpectedRejections;
    pub use crate::history::limits::Limits;
    pub use crate::history::long::{LongHistory, Operations};
    pub use crate::history::writer::hold_for_session;
    pub use crate::repro::suite::SuiteRepro;
    pub use crate::suite::baselines::SuiteBaselines;
    pub use crate::suite::runs::SuiteRuns;
    pub use crate::summary::data::Summary;
    pub use crate::summary::run::minor_notes;
    pub use crate::summary::text::Layout;
    pub use crate::text::encoding::decode_text;
    pub use crate::text::escape::{json_file, json_line};
    pub use crate::text::redaction::known::{
        SecretSet, masked, masked_command, masked_field, masked_json, masked_output,
    };
    pub use crate::text::redaction::names::holds_secret;
    pub use crate::text::redaction::stream::OutputRedactor;
    pub use crate::text::redaction::supplied::redacted_arguments;
    pub use crate::text::values;
    pub use crate::verdict::input::VerdictInput;
    pub use crate::verdict::load_coverage::LoadCoverage;
    pub use crate::verdict::outcomes::Outcomes;

    /// The events of a run's nodes, and the check that derives a verdict from them.
    pub mod nodes {
        pub use crate::files::node_records::recoveries;
        pub use crate::verdict::errors::{ErrorCounts, RequestError};
        pub use crate::verdict::node_events::{
            Action, Controller, EndCause, Exit, ExitKind, Intervention, NodeEvent, Occasion, Period, Probe,
            ProbeRequest, ProcessEnd, Reach, Round, Setting, Time,
        };
        pub use crate::verdict::nodes::failovers::FailoverCount;
        pub use crate::verdict::nodes::{NodeVerdict, Readability, judge_nodes};
        pub use crate::verdict::service::ServiceVerdict;
    }
}
