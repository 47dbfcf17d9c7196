//! What growler keeps of a run and what it shows of it.
//!
//! A run leaves a folder behind ([`run`]). Into it go the history, appended while the test runs
//! ([`history`]), the description of the test ([`test_file`]), the faults ([`plan`]) and, at the end, the
//! verdict ([`verdict`]). From these four files, and from nothing else, come the figures ([`performance`],
//! [`series`], [`availability`]) and everything that is made for people and for CI: the HTML page ([`report`]), JUnit
//! ([`junit`]) and the summary in Markdown ([`summary`]). Histories come from other tools too, and go to them
//! ([`formats`]). What comes from elsewhere is shown as [`visible`] says. Many runs that are judged as one have a folder of their own ([`suite`]).
//!
//! Two rules hold throughout. What was recorded is never lost: files are appended to or replaced whole,
//! never rewritten in place. And what is derived is a pure function of the files: the same run gives the
//! same bytes.

mod advice;
pub mod audit;
pub mod availability;
pub mod comparison;
mod contents;
mod deprecated;
pub mod exchanges;
mod figures;
pub mod formats;
pub mod history;
pub mod junit;
mod leaders;
pub mod locate;
mod moment;
mod node_log;
mod numbering;
pub mod objective;
pub mod performance;
pub mod plan;
mod recheck;
mod recorded;
pub mod report;
pub mod repro;
pub mod run;
mod run_file;
pub mod runs_index;
pub mod schema;
pub mod secrets;
pub mod series;
mod shown;
mod situation;
mod story;
pub mod suite;
pub mod summary;
pub mod test_file;
pub mod verdict;
pub mod visible;
mod words;

pub use contents::ReportError;
pub use history::{Recorder, read_history};
pub use recorded::RecordedRun;
pub use run::RunFolder;
pub use shown::show;
pub use test_file::TestFile;
pub use verdict::{Judgement, Results, Verdict, judge};

#[allow(deprecated)]
pub use deprecated::operations;
