//! The differences between two runs, suites or audits (`docs/checks/performance.md#comparing-results`).
//!
//! `input` reads each side as rows of runs; a single run is a suite of one. `anomalies`, `figures` and `settings` compare
//! them, `interval` holds the statistics, and this module decides the verdict.

mod anomalies;
mod figures;
mod file;
mod input;
mod interval;
mod report;
mod settings;

use std::path::Path;

pub use file::{Comparison, Options};
pub use input::InputError;

use crate::verdict::Verdict;
use file::{AnomalyStatus, GuaranteeStatus, Outcome, RowComparison, RowSide};
use input::{Input, Row};

/// Compares the baseline `a` with the candidate `b`.
///
/// # Errors
/// [`InputError`] when a side cannot be read, or the two are of different kinds.
pub fn compare(a: &Path, b: &Path, options: &Options) -> Result<Comparison, InputError> {
    let (a, b) = (Input::read(a)?, Input::read(b)?);
    if a.kind != b.kind {
        return Err(InputError::Kinds(a.kind.with_article(), b.kind.with_article()));
    }
    let find = |input: &'_ Input, name: &str| input.rows.iter().position(|row| row.name == name);
    let kept = a.rows.iter().map(|row| (Some(row), find(&b, &row.name).map(|at| &b.rows[at])));
    let added = b.rows.iter().filter(|row| find(&a, &row.name).is_none()).map(|row| (None, Some(row)));
    let pairs: Vec<(Option<&Row>, Option<&Row>)> = kept.chain(added).collect();
    let (figures, compared) = figures::compare(&pairs, options);
    let rows = pairs.iter().zip(figures).map(|(&(a, b), figures)| RowComparison {
        name: a.or(b).map(|row| row.name.clone()).unwrap_or_default(),
        a: a.map(row_side),
        b: b.map(row_side),
        anomalies: anomalies::compare(a, b),
        figures,
    });
    let mut comparison = Comparison {
        verdict: Verdict::Pass,
        reasons: Vec::new(),
        kind: a.kind,
        a: a.side.clone(),
        b: b.side.clone(),
        options: options.clone(),
        confidence: interval::CONFIDENCE,
        compared,
        settings: settings::compare(&a, &b),
        guarantees: anomalies::guarantees(&a.guarantees, &b.guarantees),
        rows: rows.collect(),
        notes: Vec::new(),
    };
    comparison.notes = comparison.method();
    let (regressions, gaps) = (regressions(&comparison), gaps(&comparison, &pairs));
    if !regressions.is_empty() {
        comparison.verdict = Verdict::Violation;
    } else if !gaps.is_empty() {
        comparison.verdict = Verdict::Vacuous;
    }
    comparison.reasons = [regressions, gaps].concat();
    Ok(comparison)
}

fn row_side(row: &Row) -> RowSide {
    RowSide {
        verdict: row.verdict,
        runs: row.runs.len(),
        notes: row.runs.iter().flat_map(input::Run::notes).collect(),
    }
}

/// Why B is worse than A.
fn regressions(comparison: &Comparison) -> Vec<String> {
    let broken = comparison.guarantees.iter().filter(|change| change.status == GuaranteeStatus::Regression);
    let mut reasons: Vec<String> = broken.map(|change| format!("guarantee {}", change.describe())).collect();
    for row in &comparison.rows {
        let new = row.anomalies.iter().filter(|found| found.status == AnomalyStatus::New && !found.allowed);
        let mut found: Vec<String> = new.map(|anomaly| format!("new anomaly {}", anomaly.name)).collect();
        let violates =
            |side: &Option<RowSide>| side.as_ref().and_then(|side| side.verdict) == Some(Verdict::Violation);
        if found.is_empty() && violates(&row.b) && !violates(&row.a) {
            found.push(format!("verdict {}", row.verdicts()));
        }
        let mut slower: Vec<_> =
            row.figures.iter().filter(|figure| figure.outcome == Outcome::Regression).collect();
        slower.sort_by_key(|figure| !figure.is_headline);
        found.extend(slower.first().map(|first| match slower.len() - 1 {
            0 => first.describe(),
            more => format!("{}, and {more} more", first.describe()),
        }));
        reasons.extend(found.iter().map(|reason| comparison.in_row(row, reason)));
    }
    reasons
}

/// Why B's lack of regressions is inconclusive: it lacks evidence that A has.
fn gaps(comparison: &Comparison, pairs: &[(Option<&Row>, Option<&Row>)]) -> Vec<String> {
    let undecided = comparison.guarantees.iter().filter(|change| change.status == GuaranteeStatus::Undecided);
    let mut reasons: Vec<String> =
        undecided.map(|change| format!("guarantee {}", change.describe())).collect();
    for (row, pair) in comparison.rows.iter().zip(pairs) {
        let (a, Some(b)) = pair else { continue };
        let missing = b.runs.iter().filter(|run| run.is_missing).count();
        let is_uncompared = row.figures.iter().all(|figure| figure.change.is_none());
        let reason = if missing > 0 {
            format!("{missing} of {} runs of B are unfinished or unreadable", b.runs.len())
        } else if a.is_some_and(Row::is_conclusive) && !b.is_conclusive() {
            "no run of B was checked conclusively".to_owned()
        } else if is_uncompared && row.figures.iter().any(|figure| figure.a.is_some()) {
            "none of A's figures could be compared".to_owned()
        } else {
            continue;
        };
        reasons.push(comparison.in_row(row, &reason));
    }
    if comparison.compared == 0 && reasons.is_empty() {
        reasons.push("no figure could be compared".to_owned());
    }
    reasons
}
