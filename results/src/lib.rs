//! Reads and writes the files of growler's runs: histories, verdicts and reports.
//!
//! ```
//! use growler_results::{Results, RunFolder};
//!
//! # let directory = tempfile::tempdir()?;
//! # let out = directory.path();
//! # let run = RunFolder::create(out, "register", jiff::Timestamp::UNIX_EPOCH)?;
//! # run.write_json(&run.test_json(), &growler_results::TestFile::default())?;
//! # run.write_json(&run.results_json(), &growler_results::judge::judge_findings(&Default::default(), None).results(None))?;
//! // `out` is the directory that was given to `growler test --out`.
//! let run = RunFolder::open(&out.join("latest"))?;
//! let results: Results = run.read_json(&run.results_json())?.ok_or("the run has not finished")?;
//! println!("{}: {}", results.verdict, results.reason_texts().join("; "));
//! for finding in &results.findings {
//!     println!("{} found {}: {}", finding.check, finding.name(), finding.anomaly.explanation);
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A run directory ([`run`]) holds the [`history`], the test's description ([`test_file`]), its faults ([`growler_plan`]) and its
//! [`verdict`]. The figures ([`performance`], [`objective`]) and the reports (HTML: [`report`], [`junit`], Markdown:
//! [`summary`]) are derived from its files. [`formats`] converts other tools' histories, and [`suite`], [`audit`] and
//! [`comparison`] cover several runs.
//!
//! Files are appended to or replaced atomically, so recorded data is not lost. Only a provisional line of the history is
//! overwritten. Derived output depends only on the files: the same run gives the same bytes.

pub mod analysis;
pub mod app;
pub mod audit;
pub mod baseline;
pub mod comparison;
pub mod files;
pub mod formats;
pub mod history;
pub mod judge;
pub mod locate;
mod narrative;
mod render;
pub mod report;
pub mod repro;
pub mod runs_index;
pub mod series;
pub mod suite;
pub mod summary;
pub mod text;
pub mod verdict;

pub use analysis::{availability, objective, performance};
pub use files::contents::{RecordedRun, ReportError};
pub use files::run::RunFolder;
pub use files::test_file::TestFile;
pub use files::{exchanges, run, schema, test_file};
pub use history::{Recorder, read_history};
pub use render::{junit, show};
pub use text::{secrets, visible};
pub use verdict::{Results, Verdict};
