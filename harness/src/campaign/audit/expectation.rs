//! `--expect-file` and `--require`: which findings an earlier audit covers, and which guarantees must be decided.
//!
//! Findings are matched here only with the `audit.json` of a release without baselines.
//!
//! `--expect-file audit.json` uses the baseline in that file. A guarantee that the earlier audit left out is tested, but
//! counts only if `--require` names it.
//!
//! With an `audit.json` that lacks the field `baseline`, an anomaly is known if the file lists it for the same guarantee or
//! workload, also under a former name. A finding of `api` also needs all the features of a listed one, and a listed
//! operation alone covers no further features. A guarantee that the earlier audit kept must still be offered and testable,
//! and fails even as a side effect of a defect that `api` found.
//!
//! An `audit.json` with a baseline matches races by name and workload.

use std::collections::BTreeSet;

use growler_checker::anomaly::admits;
use growler_checker::anomaly::dynamodb::{ATTRIBUTE_NOT_REMOVED, is_specific};
use growler_checker::api::Feature;
use growler_checker::finding::BaselineStatus;
use growler_results::audit::{Answer, Asked, Audit, FindingCount};
use growler_results::baseline::Changes;
use growler_results::verdict::Verdict;
use growler_workloads::audit::Cause;

use super::outcome::Finding;
use super::selection::Selection;
use crate::spec::API;

/// The verdict for a row that would otherwise pass. If it had to be decided and is not, its first reason says so.
pub(super) fn enforce(
    row: &mut Asked,
    selection: &Selection,
    earlier: Option<&Audit>,
    changes: Option<&Changes>,
) -> Verdict {
    let verdict = match row.answer {
        Answer::Kept | Answer::Broken => return Verdict::Pass,
        Answer::NotOffered => Verdict::Violation,
        Answer::NotShown => Verdict::Vacuous,
    };
    let demand = if selection.requires(&row.workload) {
        "required by --require"
    } else if earlier.is_some_and(|earlier| was_kept(&row.workload, earlier)) && !row.known {
        "kept in --expect-file"
    } else if changes.is_some_and(|changes| changes.recorded && !changes.update) && !row.known {
        "tested in the baseline"
    } else {
        return Verdict::Pass;
    };
    let reason = format!("{demand}, but {}: {}", row.answer.words(), row.reasons.join("; "));
    row.reasons = vec![reason];
    verdict
}

fn was_kept(workload: &str, earlier: &Audit) -> bool {
    earlier.table.promises.iter().any(|row| row.workload == workload && row.answer == Answer::Kept)
}

/// The selected guarantees that the earlier audit has no row for, and that `--require` does not cover. They cannot fail this one.
pub(super) fn unlisted(selection: &Selection, earlier: &Audit) -> Vec<&'static str> {
    let is_listed = |name: &str| earlier.table.promises.iter().any(|row| row.workload == name);
    let selected = selection.guarantees().into_iter().map(|guarantee| guarantee.workload);
    selected.filter(|name| !is_listed(name) && !selection.requires(name)).collect()
}

/// Marks the findings that the earlier audit covers.
pub(super) fn mark_known(findings: &mut [Finding<'_>], earlier: &Audit, unlisted: &[&str]) {
    // The same anomaly with the same meaning is one defect, whichever workload or check finds it this time.
    let defect = |finding: &Finding<'_>| {
        let Finding { attribution, name, features, .. } = finding;
        (attribution.cause, (*name).to_owned(), attribution.breaks.clone(), features.clone())
    };
    let known: BTreeSet<_> =
        findings.iter().filter(|finding| is_listed(finding, earlier)).map(defect).collect();
    let (mut new_causes, mut failing_causes) = (BTreeSet::new(), BTreeSet::new());
    for finding in findings.iter_mut().filter(|finding| !finding.attribution.side_effect) {
        finding.status = Some(status(known.contains(&defect(finding))));
        let mut rows = finding.attribution.breaks.iter().chain([&finding.workload]);
        let fails = !finding.is_known() && rows.any(|row| !unlisted.contains(row));
        new_causes.extend((!finding.is_known()).then_some(finding.attribution.cause));
        failing_causes.extend(fails.then_some(finding.attribution.cause));
    }
    for finding in findings.iter_mut().filter(|finding| finding.attribution.side_effect) {
        let cause = finding.attribution.cause;
        // A known defect may strike another run this time, unless it strikes whenever a request has its features.
        let may_spread = !new_causes.contains(&cause) && cause != Cause::Requests;
        let is_harmless = !(failing_causes.contains(&cause) || was_kept(finding.workload, earlier));
        finding.status = Some(status(may_spread || is_harmless));
    }
}

fn status(is_known: bool) -> BaselineStatus {
    if is_known { BaselineStatus::Known } else { BaselineStatus::New }
}

/// Whether a listed finding of `api` is this one. One name covers many defects, so its features must be among this one's. A bare
/// operation says too little to cover any other request.
fn covers(listed: &FindingCount, finding: &Finding<'_>) -> bool {
    let is_operation =
        |name: &String| Feature::ALL.iter().any(|one| *one <= Feature::Selects && one.name() == name);
    listed.anomaly == finding.name
        && listed.features.iter().all(|name| finding.features.contains(&name.as_str()))
        && (listed.features.len() == finding.features.len() || !listed.features.iter().all(is_operation))
}

fn is_listed(finding: &Finding<'_>, earlier: &Audit) -> bool {
    if !finding.features.is_empty() {
        return earlier.causes.iter().flat_map(|group| &group.findings).any(|listed| covers(listed, finding));
    }
    // An audit without `api` had no such probe, and blamed the defect on the guarantee of the run.
    let lacks_api = earlier.table.promises.iter().all(|row| row.workload != API);
    if finding.name == ATTRIBUTE_NOT_REMOVED && lacks_api && !was_kept(finding.workload, earlier) {
        return true;
    }
    // A listed name is one that was found, not a category. Only a name that replaced it matches too.
    let matches = |listed: &String| {
        listed == finding.name
            || finding.general_names.contains(listed)
            || (finding.general_names.is_empty() && is_specific(finding.name) && admits(listed, finding.name))
    };
    let row_lists = |workload: &&str| {
        let mut broken = earlier.table.promises.iter().filter(|row| row.answer == Answer::Broken);
        broken.any(|row| row.workload == *workload && row.anomalies.keys().any(matches))
    };
    let breaks = &finding.attribution.breaks;
    // Files without `causes` list an anomaly under the workload that found it.
    let in_rows = row_lists(&finding.workload) || (!breaks.is_empty() && breaks.iter().all(row_lists));
    // No row lists side effects, or anomalies that break no guarantee.
    in_rows
        || earlier.causes.iter().flat_map(|group| &group.findings).any(|listed| {
            matches(&listed.anomaly)
                && (breaks.is_empty() || (listed.side_effect && listed.workload == finding.workload))
        })
}
