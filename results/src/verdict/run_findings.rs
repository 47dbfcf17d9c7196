//! Findings of the checks that look at the run instead of its history: recovery, crashes, placement and objectives.

use growler_checker::finding::Finding;
use growler_checker::internal::Report;
use growler_checker::internal::facts::run::RunFacts;
use growler_checker::verdict::{Anomaly, Validity};

pub(crate) fn run_finding(name: &str, facts: RunFacts, explanation: String) -> Finding {
    Finding::of(Anomaly { explanation, ..Anomaly::claim(name, &[]) }, facts)
}

pub(crate) fn run_report(findings: impl IntoIterator<Item = Finding>) -> Report {
    let findings: Vec<_> = findings.into_iter().collect();
    let valid = if findings.is_empty() { Validity::Valid } else { Validity::Invalid };
    Report { valid, findings, ..Report::valid() }
}
