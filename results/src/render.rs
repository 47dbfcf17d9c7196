//! Writes the reports of a finished run: JUnit, Markdown and HTML.

use std::path::Path;

use growler_checker::history::History;

use crate::files::contents::{Abridged, Contents, ReportError, with_shown};
use crate::files::recording::Recording;
use crate::files::run::RunFolder;
use crate::report;
use crate::verdict::Results;

pub mod junit;
pub mod summary;

/// Writes a run's `junit.xml`, `summary.md` and `index.html`, and appends the summary to `step_summary`, the file that
/// `GITHUB_STEP_SUMMARY` names. If one report fails, the others are still written.
#[must_use]
pub fn show(run: &RunFolder, history: &History<'_>, step_summary: Option<&Path>) -> Vec<ReportError> {
    write_all(run, history, None, step_summary)
}

impl Recording {
    /// [`show`] for a history of any length, whose run has these results.
    #[must_use]
    pub fn show(&self, run: &RunFolder, results: &Results, step_summary: Option<&Path>) -> Vec<ReportError> {
        with_shown(self, run.path(), Some(results), |history, abridged, _| {
            Ok(write_all(run, history, abridged, step_summary))
        })
        .unwrap_or_else(|error| vec![error])
    }
}

fn write_all(
    run: &RunFolder,
    history: &History<'_>,
    abridged: Option<Abridged<'_>>,
    step_summary: Option<&Path>,
) -> Vec<ReportError> {
    let mut failures: Vec<_> = junit::write(run).err().into_iter().collect();
    match Contents::read(run, history, Vec::new()) {
        Ok(contents) => {
            let contents = Contents { abridged, ..contents };
            failures.extend(summary::write_from(&contents, run, step_summary).err());
            failures.extend(report::build_from(&contents, run).err());
        }
        Err(e) => failures.push(e),
    }
    failures
}
