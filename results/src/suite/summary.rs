//! A suite in Markdown, for pull requests.
//!
//! It has the verdict and its reasons, the rows, and the command that repeats the suite. Untrusted text is escaped. A CI
//! shows at most 1 MiB, so a large suite lists only some rows, failures first.

use std::fmt::Write as _;

use super::file::SuiteFile;
use super::table;
use crate::baseline::RERUN;
use crate::files::test_file::rerun_line;
use crate::text::escape::{code_block, escaped};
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

    write_table(&mut text, suite, names, rows);
    write_notes(&mut text, suite);

    text.push_str("\n### Run it again\n\n");
    text + &code_block("sh", &rerun_line(&suite.command))
}

fn write_table(text: &mut String, suite: &SuiteFile, names: &[String], rows: &[Vec<String>]) {
    line(text, names);
    text.push_str(&"|---".repeat(names.len()));
    text.push_str("|\n");

    let verdicts: Vec<_> = suite.own_rows().map(|row| row.verdict).collect();
    let (passed, failed): (Vec<usize>, Vec<usize>) =
        (0..rows.len()).partition(|&at| verdicts.get(at) == Some(&Some(Verdict::Pass)));
    for at in failed.into_iter().chain(passed).take(ROWS_MAX) {
        line(text, &rows[at]);
    }
    if let Some(more @ 1..) = rows.len().checked_sub(ROWS_MAX) {
        let _ = writeln!(text, "\nand {more} more rows in the suite's index.html");
    }
}

fn write_notes(text: &mut String, suite: &SuiteFile) {
    let mut items = Vec::from_iter(suite.partial_note().map(|note| format!("- {}\n", escaped(&note))));
    for row in &suite.rows {
        let notes = suite.notes.get(&row.name).into_iter().flatten();
        items.extend(notes.map(|note| format!("- {}: {}\n", escaped(&row.name), escaped(note))));

        let reruns = suite.reruns.get(&row.name).into_iter().flatten();
        items.extend(reruns.map(|command| rerun_item(&row.name, command)));
    }
    if items.is_empty() {
        return;
    }

    text.push_str("\n### Notes\n\n");
    text.extend(items.iter().take(NOTES_MAX).map(String::as_str));
    if let Some(more @ 1..) = items.len().checked_sub(NOTES_MAX) {
        let _ = writeln!(text, "- and {more} more in the suite's index.html");
    }
}

/// A list item with a code block, so that the command can be copied.
fn rerun_item(row: &str, command: &str) -> String {
    format!("- {}: {}\n\n{}\n", escaped(row), RERUN.trim_end(), code_block("sh", command))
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
