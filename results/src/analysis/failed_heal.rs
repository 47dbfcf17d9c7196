//! The findings in a history that a fault explains if growler could not heal it.

use growler_checker::anomaly::{DIVERGED, UNAVAILABLE};
use growler_checker::finding::{Finding, Note};
use growler_checker::verdict::Validity;

use crate::verdict::VerdictInput;

const EXCUSED: [&str; 2] = [UNAVAILABLE, DIVERGED];

/// Removes the findings about availability and convergence.
pub(crate) fn excuse(input: &mut VerdictInput) {
    for report in input.evaluation.reports.values_mut() {
        let Some(first) = report.findings.iter().find(|finding| is_excused(finding)) else { continue };
        let why = format!("a fault that was not healed may explain {}", first.anomaly.kind);

        report.findings.retain(|finding| !is_excused(finding));
        report.unlisted.retain(|finding| !is_excused(finding));
        report.stats.retain(|name, _| !EXCUSED.contains(&name.as_str()));

        if report.findings.is_empty() {
            report.valid = Validity::Unknown;
            report.unknown.push(why);
        } else {
            report.notes.push(Note::remark(why));
        }
    }
}

fn is_excused(finding: &Finding) -> bool {
    EXCUSED.contains(&finding.anomaly.kind.as_str())
}
