//! The facts of findings that were stored without any, as earlier releases did. They come from checking the history again.

use growler_checker::Options;
use growler_checker::anomaly::Anomaly;
use growler_checker::dynamodb::unmerged_findings;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Event, History};
use growler_checker::internal::facts::isolation::IsolationFacts;
use growler_checker::internal::{Plan, diagnose_findings};

use crate::files::test_file::TestFile;
use crate::verdict::Results;

/// What the checks that found something then find in these events today. Nothing, if they are no history of the run's model.
pub(crate) fn findings(events: &[Event], test: Option<&TestFile>, results: &Results) -> Vec<Finding> {
    let recorded = |name: fn(&TestFile) -> &String| test.map(name).filter(|name| !name.is_empty()).cloned();
    let mut options = Options::default();
    options.model = recorded(|test| &test.model);
    options.promise = recorded(|test| &test.promise);
    // Without it, a run that was checked with it would lose a finding. The others only gain one that matches nothing.
    options.strict_indexes = true;
    let Ok(history) = History::new(events) else { return Vec::new() };
    let Ok(mut plan) = Plan::new(&history, &options) else { return Vec::new() };
    plan.checks
        .retain(|check| results.checks.get(check.name()).is_some_and(|stored| !stored.anomalies.is_empty()));
    let mut evaluation = plan.begin();
    plan.run(&history, &mut evaluation);
    let mut found: Vec<_> = evaluation.findings().cloned().chain(unmerged_findings(&history)).collect();
    let stored = results.checks.keys().flat_map(|check| results.findings_of(check));
    let mut merged: Vec<_> =
        stored.filter(|one| matching(&found, &one.check, &one.anomaly).is_none()).collect();
    merged.iter_mut().for_each(|one| prepare_merged(one, &found));
    diagnose_findings(&history, &mut merged);
    found.append(&mut merged);
    found
}

/// Prepares a stored finding that today is counted under another with the same cause, so that it can be diagnosed again.
fn prepare_merged(stored: &mut Finding, found: &[Finding]) {
    let Anomaly { kind, context, .. } = &mut stored.anomaly;
    // Reads that repeat one append were a finding each, and that diagram needs nothing but the facts.
    let is_same_append = |other: &&Finding| {
        matches!(&other.facts, Facts::Isolation(IsolationFacts::RepeatedElement { write, .. })
            if other.names().any(|name| name == kind) && write.op.index().is_some_and(|at| context.contains(&at)))
    };
    if let Some(same) = found.iter().find(is_same_append) {
        stored.facts = same.facts.clone();
    }
    if let Some(general) = stored.general_names.pop() {
        *kind = general;
    }
}

/// The finding that has an anomaly's proof. Of several, the one with its name: a later release may have corrected that.
pub(crate) fn matching<'f>(findings: &'f [Finding], check: &str, anomaly: &Anomaly) -> Option<&'f Finding> {
    let has_proof = |finding: &&Finding| {
        // A run knew its bank's initial total. Here that comes from the first snapshot, which joins the proof.
        let ops = &finding.anomaly.ops;
        let is_same = *ops == anomaly.ops || (check == "bank" && ops.get(1..) == Some(&anomaly.ops[..]));
        finding.check == check && finding.anomaly.key == anomaly.key && is_same
    };
    let rank = |finding: &&Finding| {
        (
            finding.name() != anomaly.kind,
            finding.anomaly.context != anomaly.context,
            finding.anomaly != *anomaly,
        )
    };
    findings.iter().filter(has_proof).min_by_key(rank)
}
