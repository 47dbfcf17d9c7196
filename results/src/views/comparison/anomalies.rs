//! Compares anomalies and guarantees. An anomaly is a proof, so one instance makes it new, and no statistics apply.
//!
//! A is the baseline, and B the candidate. A *row* is one named test, with its runs. A *guarantee* is a documented behaviour of
//! DynamoDB that an audit tests.

use std::collections::BTreeSet;

use growler_checker::anomaly::SLO_MISSED;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;

use super::file::{AnomalyChange, AnomalyStatus, GuaranteeChange, GuaranteeStatus};
use super::input::{AnomalySummary, Row, Run};
use crate::files::audit::{Answer, Asked};

/// For each anomaly name in a row of A or B, whether it is new, fixed, not retested or persists, in that order. A side that lacks
/// the row is `None`.
pub(super) fn compare(a: Option<&Row>, b: Option<&Row>) -> Vec<AnomalyChange> {
    let runs = a.into_iter().chain(b).flat_map(|row| &row.runs);
    let names: BTreeSet<&String> = runs.flat_map(|run| run.anomalies.keys()).collect_tree();
    let is_same_test = a.zip(b).is_none_or(|(a, b)| a.other_workload(b).is_none());
    let change = |name: &String| {
        let (in_a, in_b) = (instances(a, name), instances(b, name));
        let status = match (in_a.is_empty(), in_b.is_empty()) {
            (true, _) => AnomalyStatus::New,
            (false, false) => AnomalyStatus::Persists,
            (false, true) if is_same_test && b.is_some_and(Row::is_conclusive) => AnomalyStatus::Fixed,
            (false, true) => AnomalyStatus::NotRetested,
        };
        let latest = if in_b.is_empty() { &in_a } else { &in_b };
        AnomalyChange {
            name: name.clone(),
            status,
            allowed: latest.iter().all(|(_, found)| found.allowed),
            runs_a: in_a.len(),
            runs_b: in_b.len(),
            example: latest.first().and_then(|(_, found)| found.example.clone()),
            run: latest.first().and_then(|(run, _)| Some(run.directory.as_ref()?.display().to_string())),
        }
    };
    let mut changes: Vec<_> = names.into_iter().map(change).collect();
    changes.index_sort_by_key(|change| (change.status, change.allowed));
    changes
}

fn instances<'r>(row: Option<&'r Row>, name: &str) -> Vec<(&'r Run, &'r AnomalySummary)> {
    let runs = row.into_iter().flat_map(|row| &row.runs);
    runs.filter_map(|run| Some((run, run.anomalies.get(name)?))).collect()
}

/// The objectives that B misses and A does not, unless the miss is allowed. Empty if A misses none, since the miss is then a new
/// anomaly. All missed objectives share one anomaly name, so these would otherwise go unnoticed.
pub(super) fn newly_missed<'r>(a: Option<&Row>, b: Option<&'r Row>) -> BTreeSet<&'r String> {
    let known = instances(a, SLO_MISSED);
    let failed =
        instances(b, SLO_MISSED).into_iter().filter(|(_, found)| !known.is_empty() && !found.allowed);
    let missed = failed.flat_map(|(run, _)| &run.missed);
    missed.filter(|objective| known.iter().all(|(run, _)| !run.missed.contains(objective))).collect_tree()
}

/// The guarantees whose results differ between the audits `a` and `b`, including those that only one tested, each with the kind
/// of change.
pub(super) fn guarantees(a: &[Asked], b: &[Asked]) -> Vec<GuaranteeChange> {
    let answer = |audit: &[Asked], of: &Asked| {
        audit.iter().find(|other| other.workload == of.workload).map(|other| other.answer)
    };
    let all = a.iter().chain(b.iter().filter(|added| answer(a, added).is_none()));
    let change = |guarantee: &Asked| {
        let (a, b) = (answer(a, guarantee), answer(b, guarantee));
        let status = match (a, b) {
            _ if a == b => return None,
            (_, Some(Answer::Broken)) | (Some(Answer::Kept), Some(Answer::NotOffered)) => {
                GuaranteeStatus::Regression
            }
            (Some(Answer::Kept), Some(Answer::NotShown)) => GuaranteeStatus::Undecided,
            (Some(Answer::Broken), Some(Answer::Kept)) => GuaranteeStatus::Fixed,
            _ => GuaranteeStatus::Changed,
        };
        let (workload, guarantee) = (guarantee.workload.clone(), guarantee.promise.clone());
        Some(GuaranteeChange { workload, guarantee, a, b, status })
    };
    all.filter_map(change).collect()
}
