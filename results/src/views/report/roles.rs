//! Which responses of a finding are wrong, and which operations belong to its counterexample.
//!
//! The heading, the pictures and the timeline all take them from here, so that they agree.

use growler_checker::evaluation::details::returned;
use growler_checker::finding::citations::cited_operations;
use growler_checker::finding::details::Details;
use growler_checker::finding::facts::eventual::EventualFacts;
use growler_checker::finding::facts::register::RegisterFacts;
use growler_checker::finding::{Facts, Finding};
use growler_checker::history::{Operation, Outcome};
use rustc_hash::FxHashSet;

use crate::files::contents::Contents;
use crate::text::narrative::STEPS_MAX;
use crate::text::proof::shown_proof;

/// The details of a finding, and all its wrong responses in the order of [`Details::wrong`] and then the others.
pub(super) fn details(contents: &Contents<'_>, finding: &Finding, is_in_full: bool) -> (Details, Vec<u64>) {
    let mut details = contents.details(finding, is_in_full);
    let mut wrong = Vec::from_iter(details.wrong);
    if let Facts::Register(RegisterFacts::RolledBack { again, .. }) = &finding.facts {
        // Two responses prove a rollback. The first dates the finding, and so selects its faults and log lines.
        wrong.extend(again.index());
        wrong.sort_unstable();
        details.wrong = wrong.first().copied();
    }
    wrong.extend(equally_wrong(contents, finding, &details).into_iter().flatten());
    (details, wrong)
}

/// The other final reads that are as wrong as the one that the finding names.
fn equally_wrong(contents: &Contents<'_>, finding: &Finding, details: &Details) -> Option<Vec<u64>> {
    use EventualFacts::{ElementNotInFinalReads, ElementResurrected, LostWrite};

    let wrong = contents.operation(details.wrong?)?;
    let are_all_wrong = matches!(
        finding.facts,
        Facts::Eventual(LostWrite { .. } | ElementNotInFinalReads { .. } | ElementResurrected { .. })
    );
    let reads = details.replicas.as_ref()?.reads.iter().filter_map(|&index| contents.operation(index));
    let alike = reads.filter(|read| read.outcome() == Outcome::Ok && (are_all_wrong || agree(read, wrong)));
    let others: Vec<u64> = alike.map(|read| read.index).filter(|&index| index != wrong.index).collect();
    // If the contradicted read is among them, the two differ in something that `agree` does not compare.
    details.contradicts.is_none_or(|index| !others.contains(&index)).then_some(others)
}

/// Whether two reads returned the same value and version. Lists are compared as sets, as in the check.
fn agree(one: &Operation<'_>, other: &Operation<'_>) -> bool {
    let [own, others] = [one, other].map(|read| {
        let elements = returned(read).map(|all| all.iter().collect::<FxHashSet<_>>());
        let value = read.result().filter(|_| elements.is_none());
        (elements, value, read.completion.map(|event| &event.extra().version))
    });
    own == others
}

/// The indexes of the finding's proof, of its `wrong` responses, and of the operations that its explanation names. Sorted.
pub(super) fn counterexample(finding: &Finding, wrong: &[u64]) -> Vec<u64> {
    let mut indexes = [shown_proof(&finding.anomaly), wrong].concat();
    indexes.extend(cited_operations(finding).into_iter().take(STEPS_MAX));
    indexes.sort_unstable();
    indexes.dedup();
    indexes
}
