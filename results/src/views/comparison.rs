//! The differences between two runs, suites or audits (`docs/guides/performance.md#comparing-results`).
//!
//! A is the baseline, and B the candidate. A *row* is one named test of a suite or audit, with its runs. A *figure* is a measured
//! quantity such as `read.p99`.
//!
//! `input` reads each side as rows of runs; a single run is a suite of one. `anomalies`, `figures` and `settings` compare
//! them, `interval` holds the statistics, and this module decides the verdict.
//!
//! The verdict is `vacuous`, because too little could be compared, in these cases:
//!
//! - No figure could be compared, or one that `--figure` names could not be compared in any row.
//! - B is unfinished, or has a vacuous run with many failed requests.
//! - A row has different workloads in A and B, or B has no usable result for a row or guarantee that A tested.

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

use crate::text::words::counted;
use crate::verdict::Verdict;
use file::{AnomalyStatus, GuaranteeStatus, Outcome, RowComparison, RowSide};
use input::{Input, Row};

const OTHER_PLANNERS: &str = "Where only one side ran scenarios, only anomalies and healthy figures are compared. \
                              To compare the others, give both sides the same --plan.";

/// The rows of one name in A and in B. `None` for a side that lacks it.
type Pair<'r> = (Option<&'r Row>, Option<&'r Row>);

/// Compares the results at `b`, the candidate, with those at `a`, the baseline. The verdict is `violation` if B regressed,
/// `unknown` if a figure is inconclusive, `vacuous` if too little could be compared, and otherwise `pass`.
///
/// # Errors
/// [`InputError`] when a side cannot be read, or the two are of different kinds.
pub fn compare(a: &Path, b: &Path, options: &Options) -> Result<Comparison, InputError> {
    let (a, b) = (Input::read(a, true)?, Input::read(b, false)?);
    if a.kind != b.kind {
        return Err(InputError::Kinds(a.kind.with_article(), b.kind.with_article()));
    }
    let find = |input: &'_ Input, name: &str| input.rows.iter().position(|row| row.name == name);
    let kept = a.rows.iter().map(|row| (Some(row), find(&b, &row.name).map(|at| &b.rows[at])));
    let added = b.rows.iter().filter(|row| find(&a, &row.name).is_none()).map(|row| (None, Some(row)));
    let pairs: Vec<Pair<'_>> = kept.chain(added).collect();
    let (figures, compared) = figures::compare(&pairs, options);
    let rows = pairs.iter().zip(figures).map(|(&(a, b), figures)| RowComparison {
        name: a.or(b).map(|row| row.name.clone()).unwrap_or_default(),
        a: a.map(row_side),
        b: b.map(row_side),
        workloads: a.zip(b).and_then(|(a, b)| a.other_workload(b)),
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
        builds: settings::builds(&a, &b),
        settings: settings::compare(&a, &b),
        guarantees: anomalies::guarantees(&a.guarantees, &b.guarantees),
        rows: rows.collect(),
        notes: Vec::new(),
    };
    comparison.notes = comparison.method();
    if pairs.iter().any(|(a, b)| a.zip(*b).is_some_and(|(a, b)| figures::have_other_planners(a, b))) {
        comparison.notes.push(OTHER_PLANNERS.to_owned());
    }
    let [regressions, doubts, gaps] = [regressions, doubts, gaps].map(|reasons| reasons(&comparison, &pairs));
    if !regressions.is_empty() {
        comparison.verdict = Verdict::Violation;
    } else if !doubts.is_empty() {
        comparison.verdict = Verdict::Unknown;
    } else if !gaps.is_empty() {
        comparison.verdict = Verdict::Vacuous;
    }
    comparison.reasons = [regressions, doubts, gaps].concat();
    Ok(comparison)
}

fn row_side(row: &Row) -> RowSide {
    RowSide {
        verdict: row.verdict,
        runs: row.runs.len(),
        notes: row.runs.iter().flat_map(input::Run::notes).collect(),
    }
}

/// The reasons why B is worse than A: broken guarantees, new anomalies that are not allowed, newly missed objectives or
/// violations, and regressed figures. Rows whose workloads differ are skipped.
fn regressions(comparison: &Comparison, pairs: &[Pair<'_>]) -> Vec<String> {
    let broken = comparison.guarantees.iter().filter(|change| change.status == GuaranteeStatus::Regression);
    let mut reasons: Vec<String> = broken.map(|change| format!("guarantee {}", change.describe())).collect();
    for (row, pair) in comparison.rows.iter().zip(pairs).filter(|(row, _)| row.workloads.is_none()) {
        let new = row.anomalies.iter().filter(|found| found.status == AnomalyStatus::New && !found.allowed);
        let doubt = if pair.0.is_some_and(Row::may_hide_anomalies) {
            ", unless the incomplete check of A missed it"
        } else {
            ""
        };
        let mut found: Vec<String> =
            new.map(|anomaly| format!("new anomaly {}{doubt}", anomaly.name)).collect();
        let missed = anomalies::newly_missed(pair.0, pair.1);
        found.extend(missed.iter().map(|objective| format!("newly missed objective {objective}")));
        let violates =
            |side: &Option<RowSide>| side.as_ref().and_then(|side| side.verdict) == Some(Verdict::Violation);
        if found.is_empty() && violates(&row.b) && !violates(&row.a) {
            found.push(format!("verdict {}", row.verdicts()));
        }
        found.extend(summary(row, Outcome::Regression).map(|figures| figures + &competition(*pair)));
        reasons.extend(found.iter().map(|reason| comparison.in_row(row, reason)));
    }
    reasons
}

/// Describes one of the row's figures with this outcome, preferably a headline figure, and counts the others. `None` if no figure
/// has the outcome.
fn summary(row: &RowComparison, outcome: Outcome) -> Option<String> {
    let figures = row.figures.iter().filter(|figure| figure.outcome == outcome);
    let first = figures.clone().min_by_key(|figure| !figure.is_headline)?.describe();
    Some(match figures.count() - 1 {
        0 => first,
        more => format!("{first}, and {more} more"),
    })
}

/// A clause that counts each side's runs on a busy machine, if B has more of them than A. Otherwise an empty string.
fn competition((a, b): Pair<'_>) -> String {
    let runs = |row: &Row| row.runs.iter().filter(|run| run.competition().is_some()).count();
    match [a, b].map(|row| row.map_or(0, runs)) {
        [a, b] if b > a => format!("; the machine was busy in {} of B and {a} of A", counted(b, "run")),
        _ => String::new(),
    }
}

/// The reasons why the comparison is undecided: one for each row that has an inconclusive figure and no regressed one, with
/// advice on what could decide it.
fn doubts(comparison: &Comparison, pairs: &[Pair<'_>]) -> Vec<String> {
    let doubt = |(row, pair): (&RowComparison, &Pair<'_>)| {
        let has_regressed = row.figures.iter().any(|figure| figure.outcome == Outcome::Regression);
        let figures = summary(row, Outcome::Inconclusive).filter(|_| !has_regressed)?;
        let remedy = if row.figures.iter().any(|figure| figure.more_runs_could_decide == Some(true)) {
            "more runs could decide it"
        } else {
            "more runs cannot decide it, but a lower --noise or fewer figures (--figure) might"
        };
        Some(comparison.in_row(row, &format!("inconclusive: {figures}; {remedy}{}", competition(*pair))))
    };
    comparison.rows.iter().zip(pairs).filter_map(doubt).collect()
}

/// The reasons why the comparison is vacuous: B lacks evidence that A has, so its lack of regressions proves too little.
fn gaps(comparison: &Comparison, pairs: &[Pair<'_>]) -> Vec<String> {
    let undecided = comparison.guarantees.iter().filter(|change| change.status == GuaranteeStatus::Undecided);
    let mut reasons: Vec<String> =
        undecided.map(|change| format!("guarantee {}", change.describe())).collect();
    for (row, pair) in comparison.rows.iter().zip(pairs) {
        let (a, Some(b)) = pair else { continue };
        let missing = b.runs.iter().filter(|run| run.is_missing).count();
        let failing = b.runs.iter().filter(|run| run.failing.is_some()).count();
        let is_uncompared = row.figures.iter().all(|figure| figure.outcome == Outcome::NotComparable);
        let reason = if let Some([a, b]) = &row.workloads {
            format!("different workloads are not comparable: {a} in A, {b} in B")
        } else if missing > 0 {
            format!("{missing} of {} runs of B are unfinished or unreadable", b.runs.len())
        } else if failing > 0 {
            format!("many requests failed without a fault in {failing} of {} runs of B", b.runs.len())
        } else if a.is_some_and(Row::is_conclusive) && !b.is_conclusive() {
            format!("no run of B was checked conclusively{}", exclusion(&[*pair]))
        } else if b.may_hide_anomalies() {
            "B was not checked to its end, so it may have further anomalies; run it with --allow for the known ones"
                .to_owned()
        } else if is_uncompared && row.figures.iter().any(|figure| figure.a.is_some()) {
            format!("none of A's figures could be compared{}", exclusion(&[*pair]))
        } else {
            continue;
        };
        reasons.push(comparison.in_row(row, &reason));
    }
    let figures = || comparison.rows.iter().flat_map(|row| &row.figures);
    let compared = || figures().filter(|figure| figure.outcome != Outcome::NotComparable);
    for name in comparison.options.figures.iter().map(ToString::to_string) {
        let why = figures().filter(|figure| figure.name == name).find_map(|figure| figure.reason.as_ref());
        if let Some(why) = why.filter(|_| compared().all(|figure| figure.name != name)) {
            reasons.push(format!("--figure {name} could not be compared: {why}"));
        }
    }
    if compared().next().is_none() && reasons.is_empty() {
        reasons.push(format!("no figure could be compared{}", exclusion(pairs)));
    }
    reasons
}

/// A clause that names the first run whose figures were excluded from the comparison, and says why. Runs of B are preferred.
/// Empty if none was excluded.
fn exclusion(pairs: &[Pair<'_>]) -> String {
    let of = |letter: &str, row: Option<&Row>| {
        row?.runs
            .iter()
            .find_map(|run| Some(format!("; {letter}, seed {}: {}", run.seed, run.excluded.as_ref()?)))
    };
    let of_b = pairs.iter().find_map(|(_, b)| of("B", *b));
    of_b.or_else(|| pairs.iter().find_map(|(a, _)| of("A", *a))).unwrap_or_default()
}
