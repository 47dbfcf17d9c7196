//! The notes that are shown with a verdict, and do not affect it.
//!
//! If a server is wrong in one respect, the user needs to know whether the rest is right. Allowed anomalies are counted, so
//! that an increase is noticed.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::Evaluation;
use growler_checker::accounting::final_coverage::FinalCoverage;
use growler_checker::evaluation::with_run;
use growler_checker::finding::{Finding, Note, NoteKind};
use growler_checker::verdict::stats::total_of_anomaly;
use growler_checker::verdict::stats::{Stat, Stats};
use growler_checker::verdict::{Facets, Report, Validity};

use super::Checked;
use super::run_checks::RunChecks;
use crate::files::contents::RecordedRun;
use crate::text::words::{count, counted, join_and};
use crate::verdict::{Expectations, figures};

pub(super) const OTHER_MODELS: &str =
    "the run's baseline was not applied: it holds for another data model or consistency model";

/// The notes that the run recorded. The one on unwatched nodes is shown with the check `crashes` instead.
pub(super) fn of_run(run: &RecordedRun) -> impl Iterator<Item = Note> {
    run.test.notes.iter().filter(|note| note.kind != NoteKind::NodesNotWatched).cloned()
}

/// The notes of the checks in `whole`, what an early end of the load left untested, and details of violations.
pub(super) fn of_checks(
    checked: &Checked,
    whole: &Evaluation,
    run_checks: &RunChecks,
    run: Option<&RecordedRun>,
) -> Vec<Note> {
    let ok = checked.outcomes.counts().ok;
    // Most bare histories have keys without a final read. Omit the note about them if the verdict is a violation anyway.
    let is_refuted = whole.validity() == Validity::Invalid && checked.expectations == Expectations::default();
    let bare =
        (is_refuted && run.is_none()).then(|| with_run(whole.clone(), ok, Some(FinalCoverage::default())));
    let whole = bare.as_ref().unwrap_or(whole);

    let mut notes: Vec<Note> = whole.notes().cloned().collect();
    if run_checks.permits_crashes {
        notes.extend(run_checks.service.unknown_restarts.iter().map(Note::remark));
    }
    let reports = &checked.evaluation.reports;
    let is_about_data = |name: &&String| !["recovery", "crashes", figures::CHECK].contains(&name.as_str());
    let mut about_data = whole.reports.iter().filter(|(name, _)| is_about_data(name)).peekable();
    let is_idle = about_data.peek().is_some() && about_data.all(|(_, report)| report.unchecked.is_some());
    if is_idle && ok > 0 && whole.vacuity().is_none() {
        notes.push(Note::new(NoteKind::BlindSpot, "no check had anything to examine"));
    }
    notes.extend(run.and_then(|run| run.end.coverage.untested_by_cut()).map(Note::remark));
    notes.extend(reports.values().filter_map(facets).map(|text| Note::new(NoteKind::Detail, text)));
    notes.extend(reports.values().filter_map(ignores_conditions).map(Note::remark));
    notes
}

/// A note that says whether reads, conditions and returned item images are each wrong, undecided or right when checked
/// separately. `None` unless the check is invalid and examined at least two of these kinds.
fn facets(check: &Report) -> Option<String> {
    let Facets { reads, conditions, images } = check.facets.filter(|_| check.valid == Validity::Invalid)?;
    let all = check.stats.number(Stat::KEYS).unwrap_or_default();
    let conditions_seen =
        check.stats.number(Stat::CONDITIONS_HELD).max(check.stats.number(Stat::CONDITIONS_REFUSED));
    let kinds = [
        ("reads", reads, check.stats.number(Stat::READS)),
        ("conditions", conditions, conditions_seen),
        ("images", images, check.stats.number(Stat::IMAGES)),
    ];
    // A kind of observation that the history lacks is trivially valid, and must not be reported as right.
    let examined =
        kinds.into_iter().filter(|(_, share, seen)| share.valid != Validity::Valid || *seen != Some(0));
    let named: Vec<_> = examined.map(|(name, share, _)| (name, share)).collect();
    if named.len() < 2 {
        return None;
    }

    let mut clauses = Vec::new();
    for (how, answer) in
        [("wrong", Validity::Invalid), ("undecided", Validity::Unknown), ("right", Validity::Valid)]
    {
        let such: Vec<_> = named.iter().copied().filter(|(_, share)| share.valid == answer).collect();
        if answer == Validity::Valid && !such.is_empty() {
            let names: Vec<&str> = such.iter().map(|&(name, _)| name).collect();
            let everywhere =
                if all == 1 { String::new() } else { format!(" on all {}", counted(all, "key")) };
            clauses.push(format!("{} are {how}{everywhere}", join_and(&names, "and")));
        } else {
            clauses.extend(
                such.iter()
                    .map(|(name, share)| format!("{name} are {how} on {}", counted(share.keys, "key"))),
            );
        }
    }
    Some(format!("checked separately: {}", clauses.join("; ")))
}

/// A server seems to ignore conditions if some wrongly passed, and this many passed for each one that was rejected. A
/// healthy server rejects many, and one that ignores them on only some kinds of write rejects a few.
const HELD_FOR_EACH_REFUSED: u64 = 20;

/// A note that the server seems to ignore conditions altogether. `None` unless conditions were found wrong, and at least
/// `HELD_FOR_EACH_REFUSED` passed for each one that was rejected.
fn ignores_conditions(check: &Report) -> Option<String> {
    let is_wrong = check.facets?.conditions.valid == Validity::Invalid;
    let (held, refused) =
        (check.stats.number(Stat::CONDITIONS_HELD)?, check.stats.number(Stat::CONDITIONS_REFUSED)?);
    (is_wrong && held >= HELD_FOR_EACH_REFUSED * refused.max(1)).then(|| {
        let (held, all) = (count(held), count(held + refused));
        format!("this server seems to ignore ConditionExpression: {held} of {all} conditions passed")
    })
}

/// A note that counts the `permitted` findings of each name and their keys, except those that `--baseline` accepts. `None` if
/// there are none.
pub(super) fn permitted(reports: &BTreeMap<String, Report>, permitted: &[&Finding]) -> Option<String> {
    let mut found: BTreeMap<&str, (usize, BTreeSet<_>)> = BTreeMap::new();
    for finding in permitted.iter().filter(|finding| !finding.passes_baseline()) {
        let (listed, keys) = found.entry(finding.name()).or_default();
        *listed += 1;
        keys.extend(&finding.anomaly.key);
    }
    let describe = |(name, (listed, on)): (&str, (usize, BTreeSet<_>))| {
        let total = total_of_anomaly(name, listed, reports.values().map(|report| &report.stats));
        let least = if (listed as u64) < total { "at least " } else { "" };
        let on =
            if on.is_empty() { String::new() } else { format!(" on {least}{}", counted(on.len(), "key")) };
        format!("{} {name}{on}", count(total))
    };
    let all: Vec<String> = found.into_iter().map(describe).collect();
    (!all.is_empty()).then(|| format!("allowed or expected: {}", join_and(&all, "and")))
}

/// Notes that most reads or writes were excluded from checking, for the checks that found an anomaly which `--baseline` accepts.
pub(super) fn hidden_by_known(reports: &BTreeMap<String, Report>) -> impl Iterator<Item = String> {
    reports
        .values()
        .filter(|report| report.findings.iter().any(Finding::passes_baseline))
        .flat_map(too_little_left)
}

/// One sentence for reads and one for writes, each only if allowed anomalies excluded more than half of them from the check.
pub(super) fn too_little_left(check: &Report) -> Vec<String> {
    let short = [(Stat::READS, Stat::READS_LEFT), (Stat::WRITES, Stat::WRITES_LEFT)].into_iter().filter_map(
        |(all, left)| {
            let name = all.name();
            let (all, left) = (check.stats.number(all)?, check.stats.number(left)?);
            let (all_text, left_text) = (count(all), count(left));
            (left * 2 < all).then(|| {
                format!(
                    "only {left_text} of {all_text} {name} remain to be checked beside the allowed anomalies"
                )
            })
        },
    );
    short.collect()
}
