//! The files of a suite: many runs with one verdict.
//!
//! A suite is a table. Rows are tests, columns are seeds, and each cell is a run of `growler test` with its own directory.
//! `suite.json` ([`SuiteFile`]) holds the planned runs, their verdicts and paths, and the requested figures. It is rewritten
//! after every run, so an interrupted suite shows its progress.
//! A suite may also draw a map of [`Figure`]s.
//!
//! One function, `count`, decides how a run counts. The suite's verdict is the most severe of those, by
//! [`Verdict::combine`](crate::Verdict::combine). This module starts no runs.

pub mod baselines;
mod count;
mod figure;
mod file;
mod folder;

pub use count::{Ending, count};
pub(crate) use figure::Aggregate;
pub use figure::{Better, Figure, Over, Unit};
pub(crate) use file::reason;
pub use file::{Map, Measured, Merge, Row, Run, Shard, SuiteFile};
pub use folder::SuiteFolder;
