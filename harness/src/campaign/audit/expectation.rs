//! `--expect-file` and `--require`: which findings an earlier audit covers, and which guarantees must be decided.

use std::collections::BTreeSet;

use growler_checker::anomaly::admits;
use growler_checker::anomaly::dynamodb::is_specific;
use growler_results::audit::{Answer, Asked, Audit};
use growler_results::verdict::Verdict;

use super::outcome::Finding;
use super::selection::Selection;

/// The verdict for a row that would otherwise pass. If it had to be decided and is not, its first reason says so.
pub(super) fn enforce(row: &mut Asked, selection: &Selection, earlier: Option<&Audit>) -> Verdict {
    let verdict = match row.answer {
        Answer::Kept | Answer::Broken => return Verdict::Pass,
        Answer::NotOffered => Verdict::Violation,
        Answer::NotShown => Verdict::Vacuous,
    };
    let mut before = earlier.iter().flat_map(|earlier| &earlier.table.promises);
    let was_kept = before.any(|before| before.workload == row.workload && before.answer == Answer::Kept);
    let demand = if selection.requires(&row.workload) {
        "required by --require"
    } else if was_kept && !row.known {
        "kept in --expect-file"
    } else {
        return Verdict::Pass;
    };
    let reason = format!("{demand}, but {}: {}", row.answer.words(), row.reasons.join("; "));
    row.reasons = vec![reason];
    verdict
}

/// Marks the findings that the earlier audit covers.
pub(super) fn mark_known(findings: &mut [Finding<'_>], earlier: &Audit) {
    // The same anomaly with the same meaning is one defect, whichever workload or check finds it this time.
    let defect = |finding: &Finding<'_>| {
        (finding.attribution.cause, finding.name.to_owned(), finding.attribution.breaks.clone())
    };
    let known: BTreeSet<_> =
        findings.iter().filter(|finding| is_listed(finding, earlier)).map(defect).collect();
    let proofs = findings.iter().filter(|finding| !finding.attribution.side_effect);
    let new_causes: BTreeSet<_> =
        proofs.map(defect).filter(|defect| !known.contains(defect)).map(|(cause, ..)| cause).collect();
    for finding in findings {
        finding.known = if finding.attribution.side_effect {
            !new_causes.contains(&finding.attribution.cause)
        } else {
            known.contains(&defect(finding))
        };
    }
}

fn is_listed(finding: &Finding<'_>, earlier: &Audit) -> bool {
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
