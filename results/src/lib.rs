//! Stores growler's runs, decides their verdicts, and draws their reports.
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
//! The crate has three jobs:
//!
//! - [`history`] and [`files`] store. [`files::stored`] converts between the forms in files and the types in memory.
//! - [`judge`] decides, from the records in [`verdict`], the figures of [`analysis`] and a [`baseline`].
//! - [`views`] draws.
//!
//! Files are appended to or replaced atomically, so recorded data is not lost. Only a provisional line of the history is
//! overwritten. Derived output depends only on the files: the same run gives the same bytes.

pub mod analysis;
pub mod baseline;
pub mod files;
pub mod history;
pub mod judge;
pub mod series;
pub mod text;
pub mod verdict;
pub mod views;

pub use files::contents::{RecordedRun, ReportError};
pub use files::run::RunFolder;
pub use files::test_file::TestFile;
pub use verdict::{Results, Verdict};
