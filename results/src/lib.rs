//! What growler keeps of a run and what it shows of it.
//!
//! A run leaves a directory behind ([`run`]). Into it go the history, appended while the test runs
//! ([`history`]), the description of the test ([`test_file`]), the faults ([`plan`]) and, at the end, the
//! verdict ([`verdict`]). From these four files, and from nothing else, come the figures ([`performance`],
//! [`series`], [`availability`]) and everything that is made for people and for CI: the HTML page ([`report`]), JUnit
//! ([`junit`]) and the summary in Markdown ([`summary`]). Histories come from other tools too, and go to them
//! ([`formats`]). What comes from elsewhere is shown as [`visible`] says. Many runs that are judged as one have a directory of their own ([`suite`]).
//!
//! Two rules hold throughout. What was recorded is never lost: files are appended to or replaced whole,
//! never rewritten in place. And what is derived is a pure function of the files: the same run gives the
//! same bytes.

mod analysis;
pub mod audit;
pub mod comparison;
mod deprecated;
mod files;
pub mod formats;
pub mod history;
pub mod locate;
mod narrative;
pub mod plan;
mod render;
pub mod report;
pub mod repro;
pub mod runs_index;
pub mod series;
pub mod suite;
mod text;
pub mod verdict;

pub use analysis::availability;
pub use analysis::objective;
pub use analysis::performance;
pub use files::contents::ReportError;
pub use files::exchanges;
pub use files::recorded::RecordedRun;
pub use files::run;
pub use files::run::RunFolder;
pub use files::schema;
pub use files::test_file;
pub use files::test_file::TestFile;
pub use history::{Recorder, read_history};
pub use render::all_reports::show;
pub use render::junit;
pub use render::summary;
pub use text::secrets;
pub use text::visible;
pub use verdict::{Judgement, Results, Verdict, judge};

#[allow(deprecated)]
pub use deprecated::operations;
