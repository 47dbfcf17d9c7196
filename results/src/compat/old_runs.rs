//! Recovers what earlier releases did not store: the facts of findings, the kinds of notes, and how a run ended.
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
use growler_checker::verdict::Validity;

use crate::files::test_file::TestFile;
use crate::verdict::{Coverage, Reason, Results, RunEnd, Verdict};

/// Repeats the checks for which `results` has anomalies, and returns their findings, which have facts. Stored findings that none
/// of these matches are diagnosed again and appended. Empty if the events are not a valid history of the run's model.
pub(crate) fn recheck(events: &[Event], test: Option<&TestFile>, results: &Results) -> Vec<Finding> {
    let recorded = |name: fn(&TestFile) -> &String| test.map(name).filter(|name| !name.is_empty()).cloned();
    let mut options = Options::default();
    options.model = recorded(|test| &test.model);
    options.promise = recorded(|test| &test.promise);
    // A run that was checked with this option needs it. Other runs only gain a finding that matches no stored one.
    options.strict_indexes = true;
    let Ok(history) = History::new(events) else { return Vec::new() };
    let Ok(mut plan) = Plan::new(&history, &options) else { return Vec::new() };
    plan.checks
        .retain(|check| results.checks.get(check.name()).is_some_and(|stored| !stored.anomalies.is_empty()));
    let mut evaluation = plan.begin();
    plan.run(&history, &mut evaluation);
    let mut found: Vec<_> = evaluation.findings().cloned().chain(unmerged_findings(&history)).collect();
    // This check knew less than the run did, such as its initial state.
    found.iter_mut().for_each(forget_expectation);
    let stored = results.checks.keys().flat_map(|check| results.findings_of(check));
    let mut merged: Vec<_> =
        stored.filter(|one| matching(&found, &one.check, &one.anomaly).is_none()).collect();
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

/// The finding of `check` that has the same key and operations as `anomaly`. The same name is preferred but not required, because
/// a later release may have corrected it.
pub(crate) fn matching<'f>(findings: &'f [Finding], check: &str, anomaly: &Anomaly) -> Option<&'f Finding> {
    let has_proof = |finding: &&Finding| {
        // A run knew its bank's initial total. Here the total comes from the first snapshot, which is added to the proof.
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

impl Results {
    /// Reconstructs how the run ended, for an older release whose `test.json` does not record that. It carries over the
    /// sensitivity, and with their reasons the verdicts that checking the history cannot reproduce: all but `pass`, `unknown`,
    /// and a violation that is not about recovery or crashes.
    #[must_use]
    pub fn end(&self) -> RunEnd {
        let befell = |name: &str| self.checks.get(name).is_some_and(|c| c.valid == Validity::Invalid);
        let stays = |verdict: &Verdict| match verdict {
            Verdict::Pass | Verdict::Unknown => false,
            Verdict::Violation => befell("recovery") || befell("crashes"),
            _ => true,
        };
        let before = [self.verdict].into_iter().chain(self.also.iter().copied()).filter(stays);
        let sentence = |verdict| {
            format!("the verdict recorded at the end of the run was {verdict}: {}", self.reasons.join("; "))
        };
        let verdicts = before.map(|verdict| Reason::after_load(verdict, sentence(verdict))).collect();
        let coverage = Coverage { sensitivity: self.sensitivity_details.clone(), ..Coverage::default() };
        RunEnd { coverage, reasons: verdicts, ..RunEnd::default() }
    }
}
