//! Completes findings with their [`Details`], so that reports only draw them.
//!
//! A finding's *facts* are its broken rule, with the operations and values concerned. A finding is *unlisted* if the report only
//! counts it.
//!
//! A check's facts say which response is wrong and which bound it breaks. These modules add what leads there from the
//! history: the earlier value, the writes since, the neighbouring elements and the other replicas.

mod accounts;
mod bank;
mod counter;
mod culprit;
mod elements;
mod finding_in_history;
mod replicas;
mod series;

use std::collections::BTreeMap;

pub use elements::{asked, returned};
pub use finding_in_history::{Setting, may_affect, precedes};
pub use replicas::{ReplicaState, is_write};
pub use series::{Observation, Series};

use crate::anomaly::DIVERGED;
use crate::finding::Finding;
use crate::finding::details::{Details, Expected};
use crate::verdict::Report;
use crate::verdict::collector::KEPT;
use finding_in_history::FindingInHistory;

/// How many findings of each name get their full details up front. Each takes a pass over the history.
const COMPLETED: usize = 3;

pub(super) fn complete_all(report: &mut Report, setting: Setting<'_, '_>) {
    complete_listed(&mut report.findings, setting);
    report.findings.iter_mut().for_each(|finding| report.unlisted_origins.take_recurrences(finding));

    let mut unlisted = std::mem::take(&mut report.unlisted);
    for finding in &mut unlisted {
        *finding.details = details_of(finding, setting, false);
    }
    note_unlisted(report, unlisted);
}

/// Records the indexes of the unlisted findings' wrong responses in the first listed finding of the same name, together with
/// those that listed findings already hold. They are sorted, and only the first `KEPT` remain.
pub(super) fn note_unlisted(report: &mut Report, unlisted: Vec<Finding>) {
    let listed = &mut report.findings;
    let mut responses: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    for mut finding in unlisted {
        report.unlisted_origins.add(&finding);
        let of_name = responses.entry(finding.name().to_owned()).or_default();
        of_name.extend(marked_response(&finding));
        of_name.append(&mut finding.details.unlisted);
    }
    for finding in listed.iter_mut() {
        responses.entry(finding.name().to_owned()).or_default().append(&mut finding.details.unlisted);
    }

    for finding in listed {
        let mut all = responses.remove(finding.name()).unwrap_or_default();
        all.sort_unstable();
        all.truncate(usize::try_from(KEPT).unwrap_or(usize::MAX));
        finding.details.unlisted = all;
    }
}

/// The index of the response that represents an unlisted finding. Of two diverged reads it is always the later one,
/// because which of them is blamed depends on whether the full details were computed.
fn marked_response(finding: &Finding) -> Option<u64> {
    let Details { wrong, contradicts, .. } = *finding.details;
    let response = if finding.name() == DIVERGED { wrong.max(contradicts) } else { wrong };
    response.or(finding.anomaly.ops.last().copied())
}

fn complete_listed(findings: &mut [Finding], setting: Setting<'_, '_>) {
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for finding in findings {
        let count = counts.entry(finding.name().to_owned()).or_default();
        *count += 1;

        *finding.details = details_of(finding, setting, *count <= COMPLETED);
        finding.details.initial_balances = None;

        let wrong = finding.details.wrong.filter(|wrong| !finding.anomaly.ops.contains(wrong));
        if let Some(wrong) = wrong
            && let Err(at) = finding.anomaly.context.binary_search(&wrong)
        {
            finding.anomaly.context.insert(at, wrong);
        }
    }
}

/// The data for the diagram of a finding: the wrong response, the operation that it contradicts, the expected result and a
/// comparison of replicas. Starts from what the finding has, and derives the rest from the history in `setting`.
///
/// Unless `is_in_full`, only the wrong response and the operation that it contradicts are derived.
#[must_use]
pub fn details_of(finding: &Finding, setting: Setting<'_, '_>, is_in_full: bool) -> Details {
    let Finding { check, anomaly, facts, diagnosis, .. } = finding;
    let mut details = Details::clone(&finding.details);
    let case = FindingInHistory { check, anomaly, facts, diagnosis, setting };

    if details.wrong.is_none() {
        (details.wrong, details.contradicts) = culprit::find(case);
    }
    if is_in_full && details.expected.is_none() && details.replicas.is_none() {
        details.expected = expected(case, &details);
        details.replicas = replicas::compare(case);
        if anomaly.kind == DIVERGED && replicas::is_more_credible(case, &details) {
            std::mem::swap(&mut details.wrong, &mut details.contradicts);
        }
    }
    if let Some(Expected::Total { totals, .. }) = &details.expected {
        details.wrong = Some(totals.first_wrong.0);
    }
    details
}

/// Clears a finding's expected result and replica comparison, so that [`details_of`] derives them again for another
/// `Setting`.
pub fn forget_expectation(finding: &mut Finding) {
    finding.details.expected = None;
    finding.details.replicas = None;
}

fn expected(case: FindingInHistory<'_, '_>, details: &Details) -> Option<Expected> {
    let wrong = case.operation(details.wrong?)?;
    match case.setting.model {
        "bank" => bank::expected(case, &wrong, details),
        "counter" => counter::expected(case, &wrong),
        "set" | "cart" => elements::compare(case, &wrong).map(Expected::Elements),
        _ => None,
    }
}
