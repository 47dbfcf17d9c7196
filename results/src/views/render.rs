//! Writes the reports of a finished run: JUnit, Markdown and HTML.

use std::path::Path;

use growler_checker::history::History;

use crate::files::contents::{Abridged, Contents, ReportError, with_shown};
use crate::files::recording::Recording;
use crate::files::run::RunFolder;
use crate::verdict::Results;
use crate::views::summary::data::Summary;
use crate::views::summary::diagnostics_file::DiagnosticsFile;
use crate::views::{report, summary};

pub mod junit;

/// Writes a run's `junit.xml`, `summary.md`, `index.html` and, if it has findings, `diagnostics.json`. Appends the summary to
/// `step_summary`, the file that `GITHUB_STEP_SUMMARY` names. If one report fails, the others are still written. Returns the
/// errors.
#[must_use]
pub fn show(run: &RunFolder, history: &History<'_>, step_summary: Option<&Path>) -> Vec<ReportError> {
    write_all(run, history, None, step_summary)
}

impl Recording {
    /// Writes the run's reports like [`show`], for a recorded history of any length, and returns the errors. `results` are those
    /// of the same run.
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
    let contents = match Contents::read(run, history, Vec::new()) {
        Ok(contents) => Contents { abridged, ..contents }.completed(),
        Err(error) => return junit::write(run).err().into_iter().chain([error]).collect(),
    };

    let summary = Summary::of_contents(&contents, run.path());
    let junit = match (&contents.results, &contents.test) {
        (Some(results), Some(test)) => junit::write_from(run, results, test, &summary),
        // `junit::write` reads the files again, and so returns the error for the one that is missing or damaged.
        _ => junit::write(run),
    };
    let written = [
        junit,
        summary::write_from(&summary, run, step_summary),
        DiagnosticsFile::write(run, &summary.findings).map_err(ReportError::from),
        report::build_from(&contents, &summary, run).map(drop),
    ];
    written.into_iter().filter_map(Result::err).collect()
}
