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

#[cfg(test)]
mod tests {
    use growler_checker::anomaly::STALE_READ;
    use growler_checker::internal::facts::run::RunFacts;

    use super::*;
    use crate::verdict::{run_finding, run_report};

    #[test]
    fn wrong_data_is_not_excused() {
        let facts = RunFacts::Crash { node: String::new(), at_ns: 0, reason: String::new() };
        for (other, validity) in [(DIVERGED, Validity::Unknown), (STALE_READ, Validity::Invalid)] {
            let findings = [UNAVAILABLE, other].map(|name| run_finding(name, facts.clone(), String::new()));
            let mut input = VerdictInput::default();
            input.add_check("check", run_report(findings));

            excuse(&mut input);
            assert_eq!(input.evaluation.validity(), validity);
            assert!(!input.evaluation.findings().any(is_excused));
        }
    }
}
