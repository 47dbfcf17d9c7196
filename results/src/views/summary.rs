//! The summary of a verdict, as `summary.md` for pull requests.
//!
//! To change what the terminal shows, start at `results/src/views/summary/run.rs`, or `summary.rs` of `suite/`, `audit/` and
//! `app/`; `summary/text.rs` lays it out.
//!
//! | part | contents |
//! |---|---|
//! | `verdict:` | the verdict, and below it the reasons that are not findings |
//! | `target:`, `tested:` | the system; the workload, the consistency model, and the kinds of fault that took effect |
//! | findings | one of each kind that fails the command, the most severe first. Those that a baseline knows, or that are allowed, are only counted |
//! | results | a line for each check and for each objective; the rows of a suite; the guarantees of an audit |
//! | `note:` | what limits the verdict, such as a blind spot or a feature that was not tested |
//! | `next, to …:` | a command that follows from the verdict |
//!
//! The terminal shows up to three findings in full, and the others by their headings. It only counts those that share their
//! incidents with a more severe one. `-v` shows all of them. It adds why
//! operations failed, latency, contention, sensitivity, the notes that do not limit the verdict, the checks that do not
//! apply, and a suite's rows that passed. `summary.md` has ten findings and all these details.
//!
//! A run's findings are ranked in `verdict/findings.rs`. An audit orders causes instead, by what must be fixed first.
//!
//! Text wraps at the width of the terminal, or at `COLUMNS` if that is set. In a pipe, findings wrap at 100 columns, and
//! other lines stay whole so that you can search them. A command is never wrapped.

// One `Summary` per command is the source of the terminal's text, the Markdown, the JUnit file and the head of the page.
// Suites, audits and applications build theirs in their own modules.

mod checks;
pub mod data;
pub(crate) mod diagnostic;
pub(crate) mod diagnostics_file;
mod findings;
mod incidents;
mod lead;
mod markdown;
mod next_steps;
mod operations;
mod requests;
pub mod run;
pub mod text;
pub(crate) mod workloads;
pub(crate) mod wrapping;

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;

use self::data::Summary;
use crate::files::contents::{ReportError, open, results_of};
use crate::files::run::{RunError, RunFolder};

/// The templates that all HTML reports share: the head of a page, which shows the variable `summary`, and the macro
/// that draws a diagnostic.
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
pub fn append_to(step_summary: Option<&Path>, text: &str) -> Result<(), RunError> {
    let Some(path) = step_summary else { return Ok(()) };
    let append = OpenOptions::new().create(true).append(true).open(path);
    let io = |source| RunError::Io { doing: "append the summary to", path: path.to_owned(), source };
    append.and_then(|mut file| file.write_all(text.as_bytes())).map_err(io)
}
