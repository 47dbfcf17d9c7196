//! A suite in plain text, for standard output: the reasons of its verdict, and a line for each row.

use growler_checker::verdict::Validity;

use super::file::{Row, Run, SuiteFile};
use crate::text::visible::visible;
use crate::text::words::grouped;
use crate::verdict::Verdict;

#[allow(deprecated)]
pub use crate::compat::text;

/// The lines that follow the verdict.
#[must_use]
pub fn lines(suite: &SuiteFile) -> Vec<String> {
    let mut lines: Vec<_> = suite.reasons.iter().map(|reason| format!("  {reason}")).collect();
    lines.extend(suite.note_lines().map(|note| format!("  note: {note}")));
    lines.push(String::new());
    let (names, mut rows) = cells(suite);
    // Escaping changes the width, so it comes before measuring.
    rows.iter_mut().flatten().for_each(|cell| *cell = visible(cell).into_owned());
    let widths: Vec<usize> = (0..names.len())
        .map(|column| rows.iter().chain([&names]).map(|row| row[column].chars().count()).max().unwrap_or(0))
        .collect();
    for row in [&names].into_iter().chain(&rows) {
        let padded = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}"));
        lines.push(padded.collect::<Vec<_>>().join("  ").trim_end().to_owned());
    }
    lines
}

/// The column names, and the cells of each row.
pub(super) fn cells(suite: &SuiteFile) -> (Vec<String>, Vec<Vec<String>>) {
    let promises = promises(suite);
    let figures = suite.whole_map().map_or(&[][..], |map| map.figures.as_slice());
    let mut names = vec!["row".to_owned(), "counts as".to_owned(), "runs".to_owned()];
    names.extend(promises.iter().cloned());
    names.extend(figures.iter().map(|figure| figure.label.clone()));
    let row = |row: &Row| {
        let mut cells = vec![row.name.clone(), counts_as(row), row.verdicts()];
        cells.extend(promises.iter().map(|promise| measured(row, promise)));
        cells.extend(figures.iter().map(|figure| {
            let values = row.runs.iter().filter_map(|run| run.figures.get(&figure.label));
            figure.words(&figure.aggregate(values))
        }));
        cells
    };
    (names, suite.own_rows().map(row).collect())
}

/// The consistency models that any row measures.
pub(super) fn promises(suite: &SuiteFile) -> Vec<String> {
    let all = suite.rows.iter().flat_map(|row| &row.measure).map(|promise| (promise.clone(), ()));
    grouped(all).into_iter().map(|(promise, _)| promise).collect()
}

/// What a row counts as, in a word.
pub(super) fn counts_as(row: &Row) -> String {
    match row.verdict {
        None => "not started".to_owned(),
        Some(Verdict::Pass) if row.runs.iter().any(|run| run.verdict.is_none()) => "unfinished".to_owned(),
        Some(Verdict::Pass) if !row.judge => "measured".to_owned(),
        Some(Verdict::Pass) if row.runs.iter().any(Run::is_skipped) => "skipped".to_owned(),
        Some(verdict) => verdict.to_string(),
    }
}

/// How often a measured consistency model held in a row.
pub(super) fn measured(row: &Row, promise: &str) -> String {
    let answers: Vec<Validity> =
        row.runs.iter().filter_map(|run| run.measured.get(promise)).map(|measured| measured.valid).collect();
    let count = |validity| answers.iter().filter(|answer| **answer == validity).count();
    let all = answers.len();
    match (count(Validity::Invalid), count(Validity::Unknown)) {
        _ if all == 0 => "–".to_owned(),
        (0, 0) => "held".to_owned(),
        (0, unknown) => format!("unknown ({unknown} of {all})"),
        (broken, _) => format!("broken ({broken} of {all})"),
    }
}
