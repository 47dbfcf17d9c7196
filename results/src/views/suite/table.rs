//! The table of a suite's summary, with a line for each *row*: one test with its options, run once per seed.

use growler_checker::verdict::Validity;

use crate::files::suite::{Row, Run, SuiteFile};
use crate::text::words::grouped;
use crate::verdict::Verdict;
use crate::views::summary::data::{Table, TableRow};

/// A short summary leaves out the rows that simply passed if there are more rows than this, or if all runs passed.
const ALL_SHOWN_MAX: usize = 6;

pub(super) fn of(suite: &SuiteFile) -> Table {
    let promises = promises(suite);
    let figures = suite.whole_map().map_or(&[][..], |map| map.figures.as_slice());
    let mut columns = vec!["row".to_owned(), "result".to_owned(), "runs".to_owned()];
    columns.extend(promises.iter().cloned());
    columns.extend(figures.iter().map(|figure| figure.label.clone()));

    let is_long = suite.own_rows().count() > ALL_SHOWN_MAX;
    let is_green = suite.runs().all(|run| run.verdict == Some(Verdict::Pass) && !run.fails());
    let has_measurements = !promises.is_empty() || !figures.is_empty();
    let mut rows = Vec::new();
    for row in suite.own_rows() {
        let mut cells = vec![row.name.clone(), counts_as(row), row.verdicts()];
        cells.extend(promises.iter().map(|promise| measured(row, promise)));
        for figure in figures {
            let values = row.runs.iter().filter_map(|run| run.figures.get(&figure.label));
            cells.push(figure.words(&figure.aggregate(values)));
        }

        let has_passed = row.runs.iter().all(|run| run.counts_as == Some(Verdict::Pass));
        let is_routine = (is_long || is_green) && has_passed && row.judge && !has_measurements;
        rows.push(TableRow { cells, is_routine, has_passed });
    }
    Table { columns, rows }
}

/// The names of the additional consistency models that any row is checked against for information only, each once.
pub(super) fn promises(suite: &SuiteFile) -> Vec<String> {
    let all = suite.rows.iter().flat_map(|row| &row.measure).map(|promise| (promise.clone(), ()));
    grouped(all).into_iter().map(|(promise, _)| promise).collect()
}

/// The label for a row's result: its verdict, or `not started`, `unfinished`, `measured` or `skipped`.
pub(super) fn counts_as(row: &Row) -> String {
    match row.verdict {
        None => "not started".to_owned(),
        Some(Verdict::Pass) if row.runs.iter().any(|run| run.verdict.is_none()) => "unfinished".to_owned(),
        Some(Verdict::Pass) if !row.judge => "measured".to_owned(),
        Some(Verdict::Pass) if row.runs.iter().any(Run::is_skipped) => "skipped".to_owned(),
        Some(verdict) => verdict.to_string(),
    }
}

/// The table cell for the measured consistency model `promise` in a row: `held`, `broken (2 of 3)`, `unknown (1 of 3)`, or a dash
/// if no run measured it.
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
