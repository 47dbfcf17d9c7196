//! Marks each finding of a check as new or known, according to the baseline of known failures.
//!
//! A finding of `api` groups test *cases*, of which some may be new and others known. Such a finding is split, so that the
//! counterexample of a new one shows a new case.

use std::collections::BTreeMap;

use growler_checker::finding::facts::api::ApiFacts;
use growler_checker::finding::{BaselineStatus, Facts, Finding, Note};
use growler_checker::verdict::cases::{CaseFailure, CaseOutcome};
use growler_checker::verdict::{Report, Validity};

use super::record::{failure_of, is_recordable};
use crate::text::words::grouped;

/// The failing cases of one finding, by their status.
type Members<'c> = BTreeMap<BaselineStatus, Vec<&'c CaseFailure>>;

/// Sets the baseline status of each finding in `report`, and splits those whose cases differ in status. `cases` are the cases of
/// this check. `of_case` gives the status of a failing case, and `of_anomaly` that of a finding without cases, by name. A new
/// case that had only a warning gets a finding, which makes the report invalid. The findings with the most new cases move to the
/// front.
pub(super) fn mark(
    report: &mut Report,
    cases: &[CaseOutcome],
    of_anomaly: &dyn Fn(&str) -> BaselineStatus,
    of_case: &dyn Fn(&CaseOutcome, &CaseFailure) -> BaselineStatus,
) {
    let mut groups: BTreeMap<&[u64], Members<'_>> = BTreeMap::new();
    for case in cases {
        let Some(failure) = failure_of(case) else { continue };
        groups.entry(&failure.group).or_default().entry(of_case(case, failure)).or_default().push(failure);
    }
    let ungrouped = groups.remove(&[][..]);

    for mut finding in std::mem::take(&mut report.findings) {
        match groups.remove(finding.anomaly.ops.as_slice()) {
            Some(members) => report.findings.extend(split(finding, &members)),
            None => {
                finding.baseline = is_recordable(&finding).then(|| of_anomaly(finding.name()));
                report.findings.push(finding);
            }
        }
    }

    // A case with only a warning has no finding, so add one if the case fails the gate.
    let others = groups.values().chain(&ungrouped);
    let new = others.filter_map(|members| members.get(&BaselineStatus::New)).flatten();
    for (_, failures) in grouped(new.map(|failure| (&failure.signature.primary.name, *failure))) {
        report.findings.extend(representative(BaselineStatus::New, &failures));
        report.valid = Validity::Invalid;
    }

    // Among findings of one rank, the new one with the most cases comes first.
    let new_cases =
        |finding: &Finding| if finding.baseline == Some(BaselineStatus::New) { finding.count } else { 0 };
    if !cases.is_empty() {
        report.findings.sort_by_key(|finding| std::cmp::Reverse(new_cases(finding)));
    }
}

/// Turns the report's reasons for `unknown` into notes, and an unknown result into a valid one. It is for the check of cases,
/// because the comparison with the baseline itself reports the cases that had to be decided.
pub(super) fn settle(report: &mut Report) {
    report.notes.extend(report.unknown.drain(..).map(Note::remark));
    if report.valid == Validity::Unknown {
        report.valid = Validity::Valid;
    }
}

/// Splits a finding into one finding for each baseline status of its cases, `members`, except that unrecorded cases get none. If
/// they have only one status, or a part has no counterexample, it marks the finding as a whole instead.
fn split(mut finding: Finding, members: &Members<'_>) -> Vec<Finding> {
    // Unrecorded cases get no finding of their own if the defect also has recorded cases.
    let recorded = members.iter().filter(|(status, _)| **status != BaselineStatus::Unrecorded);
    let statuses: Vec<_> = recorded.clone().map(|(status, _)| *status).collect();
    if let [status @ (BaselineStatus::Known | BaselineStatus::Accepted)] = statuses[..] {
        finding.baseline = Some(status);
        return vec![finding];
    }

    let parts = recorded.map(|(status, failures)| representative(*status, failures));
    if members.len() > 1
        && let Some(parts) = parts.collect()
    {
        return parts;
    }

    finding.baseline = members.keys().min().copied();
    vec![finding]
}

fn is_reproduced(finding: &Finding) -> bool {
    matches!(finding.facts, Facts::Api(ApiFacts::Mismatch { reproduced: true, .. }))
}

/// The shortest of the findings of these cases, preferring one that was reproduced.
pub(super) fn clearest<'c>(failures: &[&'c CaseFailure]) -> Option<&'c Finding> {
    let findings = failures.iter().filter_map(|failure| failure.finding.as_ref());
    findings.min_by_key(|finding| (!is_reproduced(finding), finding.anomaly.ops.len()))
}

/// One finding with `status` that represents all these cases and counts them. `None` if none of them has a finding.
fn representative(status: BaselineStatus, failures: &[&CaseFailure]) -> Option<Finding> {
    let mut finding = clearest(failures)?.clone();
    finding.count = failures.len() as u64;
    finding.baseline = Some(status);
    Some(finding)
}
