//! Writes the reports of a finished run: JUnit, Markdown and HTML.

use std::path::Path;

use growler_checker::history::History;

use crate::files::contents::{Contents, ReportError};
use crate::files::run::RunFolder;
use crate::report;

pub mod junit;
pub mod summary;

/// Writes a run's `junit.xml`, `summary.md` and `index.html`, and appends the summary to `step_summary`, the file that
/// `GITHUB_STEP_SUMMARY` names. If one report fails, the others are still written.
#[must_use]
pub fn show(run: &RunFolder, history: &History<'_>, step_summary: Option<&Path>) -> Vec<ReportError> {
    let mut failures: Vec<_> = junit::write(run).err().into_iter().collect();
    match Contents::read(run, history, Vec::new()) {
        Ok(contents) => {
            failures.extend(summary::write_from(&contents, run, step_summary).err());
            failures.extend(report::build_from(&contents, run).err());
        }
        Err(e) => failures.push(e),
    }
    failures
}
