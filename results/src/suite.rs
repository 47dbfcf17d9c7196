//! The files and reports of a suite: many runs with one verdict.
//!
//! A suite is a table. Rows are tests, columns are seeds, and each cell is a run of `growler test` with its own directory.
//! `suite.json` ([`SuiteFile`]) holds the planned runs, their verdicts and paths, and the requested figures. It is rewritten
//! after every run, so an interrupted suite shows its progress. The HTML report ([`page`]), JUnit ([`junit`]), Markdown
//! ([`summary`]) and the terminal's text depend on that file, and take the evidence of findings from the runs.
//! A suite may also draw a map of [`Figure`]s.
//!
//! One function, `count`, decides how a run counts. The suite's verdict is the most severe of those, by
//! [`Verdict::combine`](crate::Verdict::combine). This module starts no runs.

pub mod baselines;
mod count;
mod figure;
mod file;
mod folder;
pub mod junit;
pub mod map;
pub(crate) mod notes;
pub mod page;
pub mod runs;
pub mod summary;
mod table;

pub use count::{Ending, count};
pub use figure::{Better, Figure, Over, Unit};
pub use file::{Map, Measured, Merge, Row, Run, Shard, SuiteFile};
pub use folder::SuiteFolder;
