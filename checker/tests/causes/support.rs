//! The assertions that all models share.

use growler_checker::finding::{Finding, Severity};
use growler_checker::history::{Event, History};
use growler_checker::{Evaluation, Options, evaluate};

/// Evaluates a history. No proof may be wrong, and every finding must have facts that survive JSON.
pub(crate) fn evaluated(model: &str, promise: &str, events: &[Event]) -> Evaluation {
    let options =
        Options { model: Some(model.to_owned()), promise: Some(promise.to_owned()), ..Options::default() };
    evaluated_with(&options, events)
}

pub(crate) fn evaluated_with(options: &Options, events: &[Event]) -> Evaluation {
    let evaluation = evaluate(&History::new(events).unwrap(), options).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    for finding in evaluation.findings() {
        assert!(!finding.facts.is_unstated(), "no facts: {finding:#?}");
        let stored: Finding = serde_json::from_str(&serde_json::to_string(finding).unwrap()).unwrap();
        assert_eq!(&stored, finding);
    }
    evaluation
}

/// Asserts that every finding lists the one planted cause, and is named after it unless a stale read fits too. Returns the
/// findings' names.
pub(crate) fn assert_cause<'e>(evaluation: &'e Evaluation, cause: &str, label: &str) -> Vec<&'e str> {
    let findings: Vec<_> = evaluation.findings().collect();
    assert!(!findings.is_empty(), "{label}: {cause} was not found");
    for finding in &findings {
        let is_listed = finding.also_fits.iter().any(|other| other == cause);
        // Only a stale read is milder than another cause. All others tie, and must not take the name. A cycle that is a
        // stale read keeps its own name.
        let is_stale = |name: &str| Severity::of(name) == Severity::Stale;
        let is_stale_cycle =
            !finding.anomaly.dependencies.is_empty() && finding.also_fits.iter().any(|other| is_stale(other));
        let is_milder = (is_stale(finding.name()) || is_stale_cycle) && !is_stale(cause);
        assert!(
            finding.name() == cause || (is_listed && is_milder),
            "{label}: planted {cause}, found {finding:#?}"
        );
    }
    findings.into_iter().map(Finding::name).collect()
}

/// Asserts that allowing the names of a first cause does not hide a second. `first` and `second` have one cause each, and
/// `both` has the two on different keys.
pub(crate) fn assert_not_hidden(first: &Evaluation, second: &Evaluation, both: &Evaluation, label: &str) {
    let allowed: Vec<&str> = first.findings().map(Finding::name).collect();
    assert!(!allowed.is_empty() && second.findings().next().is_some(), "{label}: a cause was not found");
    if !second.passes(&allowed) {
        assert!(!both.passes(&allowed), "{label}: allowing {allowed:?} hides the second cause: {both:#?}");
    }
}
