//! The summary of a verdict, as `summary.md` for pull requests.
//!
//! To change what the terminal shows, start at `results/src/summary/run.rs`, or `summary.rs` of `suite/`, `audit/` and
//! `app/`; `summary/text.rs` lays it out.

// One `Summary` per command is the source of the terminal's text, the Markdown, the JUnit file and the head of the page.
// Suites, audits and applications build theirs in their own modules.

mod checks;
pub(crate) mod data;
pub(crate) mod diagnostic;
pub(crate) mod diagnostics_file;
mod findings;
mod lead;
mod markdown;
mod next_steps;
mod operations;
mod requests;
pub(crate) mod run;
pub(crate) mod text;
pub(crate) mod wrapping;

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;

use self::data::Summary;
use crate::files::contents::{ReportError, open, results_of};
use crate::files::run::{RunError, RunFolder};

/// Draws the variable `summary` as the head of a page, and has the macro that draws a diagnostic.
pub(crate) const TEMPLATES: [(&str, &str); 2] = [
    ("head.html", include_str!("summary/head.html")),
    ("diagnostic.html", include_str!("summary/diagnostic.html")),
];

/// Writes `summary.md`, and appends it to `step_summary`, the file that `GITHUB_STEP_SUMMARY` names.
///
/// # Errors
/// [`ReportError`] when there is no verdict, or a file cannot be read or written.
pub fn write(run: &RunFolder, step_summary: Option<&Path>) -> Result<(), ReportError> {
    results_of(run)?;
    open(run, |contents| write_from(&Summary::of_contents(contents, run.path()), run, step_summary))
}

/// Like [`write()`], for a summary that was already built.
pub(crate) fn write_from(
    summary: &Summary,
    run: &RunFolder,
    step_summary: Option<&Path>,
) -> Result<(), ReportError> {
    let text = summary.markdown();
    run.write_bytes(&run.summary_md(), text.as_bytes())?;
    Ok(append_to(step_summary, &text)?)
}

/// Appends a summary to the file that `GITHUB_STEP_SUMMARY` names, if any.
///
/// # Errors
/// [`RunError::Io`] when it cannot be written.
#[doc(hidden)]
pub fn append_to(step_summary: Option<&Path>, text: &str) -> Result<(), RunError> {
    let Some(path) = step_summary else { return Ok(()) };
    let append = OpenOptions::new().create(true).append(true).open(path);
    let io = |source| RunError::Io { doing: "append the summary to", path: path.to_owned(), source };
    append.and_then(|mut file| file.write_all(text.as_bytes())).map_err(io)
}
