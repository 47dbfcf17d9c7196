//! `growler audit`: which of DynamoDB's guarantees does a system keep?
//!
//! An audit is a suite ([`crate::campaign::suite`]) with one run for each guarantee, or for each group of them. [`growler_workloads::audit`] lists the guarantees and
//! decides which of them a finding breaks. [`evaluate`] decides how each run counts and records that in the suite, so the
//! audit and its suite have one verdict.
//!
//! On nodes that growler runs, the workloads that can share a run go first, in [`groups`]. The other runs have timed faults.
//!
//! On an endpoint or a cluster, `api` runs last and alone, because a request may crash the server. Before its load, `ttl`
//! waits until the server deletes an expired item. The other runs go ahead during that wait, except on a cluster that
//! growler does not start.
//!
//! With `--require`, a guarantee that is not offered is a violation, and one that cannot be tested is vacuous. In
//! `junit.xml`, an untested guarantee that does not fail the audit is a skipped case. An internal error of growler always
//! fails the audit.

mod baseline;
mod budget;
mod expectation;
mod groups;
mod outcome;
mod plan;
mod run_options;
mod selection;
mod summary;

use std::path::Path;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::NoteKind;
use growler_results::files::audit::{Answer, Asked, Audit, workloads_of};
use growler_results::files::baseline_file::BaselineFile;
use growler_results::files::run::RunFolder;
use growler_results::files::suite::{Run, SuiteFile, SuiteFolder};
use growler_results::verdict::Verdict;
use itertools::Itertools;

use crate::terminal::warn;
pub(crate) use baseline::forget_unoffered;
use outcome::Outcome;
pub(crate) use plan::{ApiCases, Overlap, Plan};
pub(crate) use run_options::RunOptions;
pub(crate) use selection::Selection;

/// Evaluates the finished suite in `directory`, and revises its verdict. If the runs were `given` a baseline, they have decided
/// themselves which findings it covers.
pub(crate) fn evaluate(
    suite: &mut SuiteFile,
    target: String,
    directory: &Path,
    selection: &Selection,
    given: Option<&BaselineFile>,
) -> Audit {
    let outcomes = Outcome::read_all(suite, selection, directory);
    let findings = outcome::findings(&outcomes);
    for position in outcomes.iter().filter_map(|outcome| outcome.row) {
        suite.rows[position].runs.iter_mut().for_each(|run| run.counts_as = None);
    }
    let mut rows: Vec<(Asked, Verdict)> = Vec::new();
    for outcome in &outcomes {
        let (row, verdict) = decide(outcome, &findings, selection);
        record(suite, outcome, &row, verdict, given.is_some());
        // `register` runs in every group, and its worst run counts.
        match rows.iter_mut().find(|(known, _)| known.workload == row.workload) {
            Some(known) if known.1.combine(verdict) != known.1 => *known = (row, verdict),
            Some(_) => (),
            None => rows.push((row, verdict)),
        }
    }
    let (verdict, reasons) = conclude(suite, &rows);
    let rows = rows.into_iter().map(|(row, _)| row).collect();
    let (started, command) = (suite.started.clone(), suite.command.clone());
    let mut audit = Audit::new(verdict, target, started, command, rows);
    audit.causes = summary::causes(&findings, &audit.promises);
    audit.notes = suite.notes.clone();
    audit.not_tested = suite.not_tested.clone();
    for outcome in &outcomes {
        let notes = outcome.results.iter().flat_map(|results| &results.notes);
        for note in notes.filter(|note| note.kind == NoteKind::LeftBehind) {
            audit
                .left_behind
                .entry(outcome.guarantee.workload.to_owned())
                .or_default()
                .push(note.to_string());
        }
    }
    for outcome in &outcomes {
        audit.provoked.extend(outcome.provoked().map(|words| (outcome.guarantee.workload.to_owned(), words)));
    }
    audit.cases = outcomes.iter().flat_map(Outcome::cases).collect_tree();
    audit.missing_features = outcomes.iter().flat_map(Outcome::missing_features).collect();
    audit.features = outcomes.iter().flat_map(Outcome::features).collect_tree();
    let gated = outcomes.iter().filter(|one| one.limitation().is_none());
    audit.changes = gated.filter_map(Outcome::changes).cloned().collect();
    audit.rerun = outcomes.iter().find_map(|outcome| outcome.results.as_ref()?.rerun.clone());
    audit.baseline = Some(baseline::records(&outcomes, given));
    audit.reasons = reasons;
    audit.skipped = selection.skipped();
    audit
}

/// Compresses the histories of the runs that passed, which are most of an audit's size and are seldom read.
pub(crate) fn compress_passing_runs(suite: &SuiteFile, folder: &SuiteFolder) {
    let passing =
        suite.rows.iter().flat_map(|row| &row.runs).filter(|run| run.verdict == Some(Verdict::Pass));
    for directory in passing.filter_map(|run| folder.directory(run.run.as_ref()?)) {
        // The plain history is then still there, so the verdict stands.
        if let Err(error) = RunFolder::open(&directory).and_then(|run| run.compress_histories()) {
            warn(&format!("growler: warning: {error}"));
        }
    }
}

/// The result for the guarantee of one outcome, and the verdict that it counts as.
fn decide(outcome: &Outcome, findings: &[outcome::Finding<'_>], selection: &Selection) -> (Asked, Verdict) {
    let mut row = summary::row(outcome, findings);
    let mut verdict = outcome.verdict(findings);
    if let Some(missing) =
        outcome.missing_races().filter(|_| selection.requires_races && row.answer == Answer::Kept)
    {
        row.answer = Answer::NotShown;
        row.reasons = vec![missing];
        verdict = verdict.combine(Verdict::Vacuous);
    }
    let is_undecided =
        matches!(verdict, Verdict::Unknown | Verdict::Vacuous | Verdict::Environment | Verdict::Usage);
    // Nobody asked for an optional guarantee, so leaving it undecided is no failure.
    if verdict == Verdict::Pass || (is_undecided && selection.is_optional(&row.workload)) {
        verdict = expectation::enforce(&mut row, selection, outcome.changes());
    }
    (row, verdict)
}

/// After a violation under `--fail-fast`, removes the runs that it cut short or kept from starting. Returns their workloads.
pub(crate) fn drop_unreached(suite: &mut SuiteFile, selection: &mut Selection) -> Vec<String> {
    let mut runs = suite.rows.iter().flat_map(|row| &row.runs);
    if !runs.any(|run| run.verdict == Some(Verdict::Violation)) {
        return Vec::new();
    }

    // A run with other trouble, such as a fault that it could not heal, must still be reported.
    let is_unreached = |run: &Run| {
        let has_trouble =
            run.also.iter().any(|also| matches!(also, Verdict::Environment | Verdict::Internal));
        matches!(run.verdict, None | Some(Verdict::Interrupted)) && !has_trouble
    };
    let unreached = suite.rows.extract_if(.., |row| row.runs.iter().all(is_unreached));
    let names = Vec::from_iter(unreached.map(|row| row.name));
    let has_run =
        |workload: &&str| suite.rows.iter().any(|row| workloads_of(&row.name).any(|one| one == *workload));
    let workloads = names.iter().flat_map(|name| workloads_of(name)).filter(|workload| !has_run(workload));
    let workloads = Vec::from_iter(workloads.unique().map(str::to_owned));
    selection.skip.extend_from_slice(&workloads);
    workloads
}

/// Records in the suite how the run of a guarantee counts. That of a group counts as the worst of its guarantees.
fn record(suite: &mut SuiteFile, outcome: &Outcome, result: &Asked, verdict: Verdict, has_baseline: bool) {
    let Some(row) = outcome.row.map(|position| &mut suite.rows[position]) else { return };
    // A run that was never started counts as nothing: the suite reports the interruption.
    for run in row.runs.iter_mut().filter(|run| run.verdict.is_some()) {
        let is_group = workloads_of(&row.name).count() > 1;
        let mut later = result.reasons.clone();
        if is_group {
            later = later.iter().map(|reason| format!("{}: {reason}", result.workload)).collect();
        } else if !has_baseline || run.verdict != Some(verdict) {
            // Otherwise the run has failed its baseline, and says best why.
            std::mem::swap(&mut run.reasons, &mut later);
        }
        later.retain(|reason| !run.reasons.contains(reason));
        if !is_group || verdict != Verdict::Pass {
            run.reasons.extend(later);
        }
        run.counts_as = Some(run.counts_as.map_or(verdict, |known| known.combine(verdict)));
        row.verdict = run.counts_as;
    }
}

/// Decides the suite's verdict, and returns it with the audit's reasons. `decided` has each guarantee, and how it counts.
fn conclude(suite: &mut SuiteFile, decided: &[(Asked, Verdict)]) -> (Verdict, Vec<String>) {
    suite.conclude();
    let mut verdict = suite.verdict.unwrap_or(Verdict::Internal);
    let rows = &Vec::from_iter(decided.iter().map(|(row, _)| row.clone()));
    let counts_as = |row: &Asked| {
        let found = decided.iter().find(|(known, _)| known.workload == row.workload);
        found.map_or(Verdict::Interrupted, |(_, verdict)| *verdict)
    };
    let mut reasons = summary::reasons(rows, counts_as);
    if verdict == Verdict::Pass && !rows.iter().any(|row| matches!(row.answer, Answer::Kept | Answer::Broken))
    {
        verdict = Verdict::Vacuous;
        reasons.push("no guarantee was tested".to_owned());
        suite.verdict = Some(verdict);
        suite.reasons.clone_from(&reasons);
    }
    (verdict, reasons)
}

#[cfg(test)]
mod tests;
