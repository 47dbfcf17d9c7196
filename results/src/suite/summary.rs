//! A suite in Markdown, for pull requests.
//!
//! It has the verdict and its reasons, the rows, and the command that repeats the suite. Untrusted text is escaped. A CI
//! shows at most 1 MiB, so a large suite lists only some rows, failures first.

use std::fmt::Write as _;

use super::file::SuiteFile;
use super::table;
use crate::files::test_file::rerun_line;
use crate::render::summary::{code_block, escaped};
use crate::verdict::Verdict;

const ROWS_MAX: usize = 300;

const NOTES_MAX: usize = 100;

/// Renders the file.
#[must_use]
pub fn render(suite: &SuiteFile) -> String {
    let (names, rows) = table::cells(suite);
    with_table(suite, "", &suite.reasons, &names, &rows)
}

/// The summary with this `lead` in Markdown, these reasons and this table, which has one row for each of the suite's.
pub(crate) fn with_table(
    suite: &SuiteFile,
    lead: &str,
    reasons: &[String],
    names: &[String],
    rows: &[Vec<String>],
) -> String {
    let mut text = String::new();
    let sign = if suite.verdict == Some(Verdict::Pass) { "✅" } else { "❌" };
    let verdict = suite.verdict.map_or("no verdict", Verdict::name);
    // Formatting into a string cannot fail.
    let _ = writeln!(text, "## {sign} {verdict} — {}\n", escaped(&suite.title()));
    text.push_str(lead);
    for reason in reasons {
        let _ = writeln!(text, "- {}", escaped(reason));
    }
    line(&mut text, names);
    text.push_str(&"|---".repeat(names.len()));
    text.push_str("|\n");
    let own: Vec<_> = suite.own_rows().collect();
    let is_red = |at: usize| own.get(at).is_none_or(|row| row.verdict != Some(Verdict::Pass));
    let (red, green): (Vec<usize>, Vec<usize>) = (0..rows.len()).partition(|at| is_red(*at));
    let told = red.into_iter().chain(green).take(ROWS_MAX);
    told.for_each(|at| line(&mut text, &rows[at]));
    if let Some(untold @ 1..) = rows.len().checked_sub(ROWS_MAX) {
        let _ = writeln!(text, "\nand {untold} more rows in the suite's index.html");
    }
    let notes: Vec<String> = suite.note_lines().collect();
    if !notes.is_empty() {
        text.push_str("\n### Notes\n\n");
    }
    for note in notes.iter().take(NOTES_MAX) {
        let _ = writeln!(text, "- {}", escaped(note));
    }
    if let Some(more @ 1..) = notes.len().checked_sub(NOTES_MAX) {
        let _ = writeln!(text, "- and {more} more in the suite's index.html");
    }
    text.push_str("\n### Run it again\n\n");
    text + &code_block("sh", &rerun_line(&suite.command))
}

fn line(text: &mut String, cells: &[String]) {
    if !text.ends_with("|\n") {
        text.push('\n');
    }
    text.push('|');
    for cell in cells {
        let _ = write!(text, " {} |", escaped(cell));
    }
    text.push('\n');
}
