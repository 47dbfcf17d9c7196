//! Restores the facts of stored findings that have none, by checking the history again.
//!
//! A finding's *facts* are the structured data behind its explanation, and its *proof* is the operations that it cites.

use growler_checker::Options;
use growler_checker::anomaly::Anomaly;
use growler_checker::dynamodb::diagnosis::diagnose_findings;
use growler_checker::dynamodb::unmerged_findings;
use growler_checker::evaluation::Plan;
use growler_checker::evaluation::details::forget_expectation;
use growler_checker::finding::facts::isolation::IsolationFacts;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Event, History};

use crate::history::long::Excerpt;
use crate::verdict::Results;

/// Gives each entry of `results.findings` that has no facts those of the matching finding in `events`, with its diagnosis and
/// details. Its name, proof, explanation and position stay as stored, since the run's other files refer to them.
///
/// `options` name the run's data model and consistency model. If `events` are an `excerpt`, only findings whose keys are complete
/// in it get facts. Nothing is checked unless one needs them.
pub(in crate::files) fn restore_facts(
    results: &mut Results,
    events: &[Event],
    excerpt: Option<&Excerpt>,
    options: Options,
) {
    let needs_facts = |Finding { facts, anomaly, .. }: &Finding| {
        facts.is_unstated()
            && !anomaly.ops.is_empty()
            && excerpt.is_none_or(|excerpt| excerpt.has_all_of(anomaly.key.as_ref()))
    };
    if !results.findings.iter().any(needs_facts) {
        return;
    }

    let found = recheck(events, options, results);
    for finding in results.findings.iter_mut().filter(|finding| needs_facts(finding)) {
        let Some(again) = matching(&found, finding) else { continue };
        finding.facts = again.facts.clone();
        finding.diagnosis = again.diagnosis.clone();
        finding.details.clone_from(&again.details);
    }
}

/// Repeats the checks for which `results` has findings, and returns their findings, which have facts. Stored findings that none
/// of these matches are diagnosed again and appended. Empty if the events are not a valid history of the run's model.
fn recheck(events: &[Event], mut options: Options, results: &Results) -> Vec<Finding> {
    // A run that was checked with this option needs it. Other runs only gain a finding that matches no stored one.
    options.strict_indexes = true;
    let Ok(history) = History::new(events) else { return Vec::new() };
    let Ok(mut plan) = Plan::new(&history, &options) else { return Vec::new() };
    plan.checks
        .retain(|check| results.checks.get(check.name()).is_some_and(|stored| !stored.findings.is_empty()));
    let mut evaluation = plan.begin();
    plan.run(&history, &mut evaluation);
    let mut found: Vec<_> = evaluation.findings().cloned().chain(unmerged_findings(&history)).collect();
    // This check knew less than the run did, such as its initial state.
    found.iter_mut().for_each(forget_expectation);
    let stored = results.findings_of_all_checks();
    let mut merged: Vec<_> = stored.filter(|one| matching(&found, one).is_none()).cloned().collect();
    merged.iter_mut().for_each(|one| prepare_merged(one, &found));
    diagnose_findings(&history, &mut merged);
    found.append(&mut merged);
    found
}

/// Prepares a `stored` finding, for which the repeated checks' findings `found` have no match, to be diagnosed again. It is
/// renamed to the last of its more general names. If it is about an append that a read returned twice, it takes the facts of the
/// finding that now covers that append.
fn prepare_merged(stored: &mut Finding, found: &[Finding]) {
    let Anomaly { kind, context, .. } = &mut stored.anomaly;
    // Each read that repeated one append was a finding of its own. Its diagram needs only the facts.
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

/// The finding that has the same check, key and operations as `stored`. The same name is preferred but not required, because
/// the check may have been corrected since.
fn matching<'f>(findings: &'f [Finding], stored: &Finding) -> Option<&'f Finding> {
    let Finding { check, anomaly, .. } = stored;
    let has_proof = |finding: &&Finding| {
        // A run knew its bank's initial total. Here the total comes from the first snapshot, which is added to the proof.
        let ops = &finding.anomaly.ops;
        let is_same = *ops == anomaly.ops || (check == "bank" && ops.get(1..) == Some(&anomaly.ops[..]));
        finding.check == *check && finding.anomaly.key == anomaly.key && is_same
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
