//! Marks each finding of a check as new or known.
//!
//! A finding of `api` groups cases, of which some may be new and others known. Such a finding is split, so that the
//! counterexample of a new one shows a new case.

use std::collections::BTreeMap;

use growler_checker::finding::{BaselineStatus, Facts, Finding, Note};
use growler_checker::internal::Report;
use growler_checker::internal::api::{CaseFailure, CaseOutcome};
use growler_checker::internal::facts::api::ApiFacts;
use growler_checker::verdict::Validity;

use super::record::{failure_of, is_recordable};
use crate::text::words::grouped;

/// The failing cases of one finding.
type Members<'c> = BTreeMap<BaselineStatus, Vec<&'c CaseFailure>>;

/// `cases` are those of this check.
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

    // A warning has no finding, and needs one once it fails the gate.
    let others = groups.values().chain(&ungrouped);
    let new = others.filter_map(|members| members.get(&BaselineStatus::New)).flatten();
    for (_, failures) in grouped(new.map(|failure| (&failure.signature.primary.name, *failure))) {
        report.findings.extend(representative(BaselineStatus::New, &failures));
        report.valid = Validity::Invalid;
    }
}

/// Turns what a check of cases left undecided into notes. The gate knows which cases had to be decided.
pub(super) fn settle(report: &mut Report) {
    report.notes.extend(report.unknown.drain(..).map(Note::remark));
    if report.valid == Validity::Unknown {
        report.valid = Validity::Valid;
    }
}

fn split(mut finding: Finding, members: &Members<'_>) -> Vec<Finding> {
    // Unrecorded cases of a new or known defect are no further finding.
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

/// The shortest finding of these cases, a confirmed one if possible. It then counts all of them.
fn representative(status: BaselineStatus, failures: &[&CaseFailure]) -> Option<Finding> {
    let findings = failures.iter().filter_map(|failure| failure.finding.as_ref());
    let mut finding =
        findings.min_by_key(|finding| (!is_reproduced(finding), finding.anomaly.ops.len()))?.clone();
    finding.count = failures.len() as u64;
    finding.baseline = Some(status);
    Some(finding)
}
