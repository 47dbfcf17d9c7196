//! Merges the findings of all checks into one list, without duplicates and with the most severe first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::class::FindingClass;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::finding::{Finding, Severity};
use growler_checker::verdict::{Anomaly, Report, Validity};

use crate::text::words::grouped;

/// The approximate limit on a check's listed findings. A server whose old images are all wrong has thousands.
const LISTED: usize = 1_000;

/// Cuts a report's findings down to about `LISTED`, and records the full count of each name in its stats.
///
/// A finding depends on the observations that earlier findings on its key excluded, so each key keeps a prefix of its findings. A
/// key keeps all of them if the cut would drop the first finding of some kind ([`FindingClass`]).
pub(crate) fn shorten(report: &mut Report) {
    report.unlisted_origins.clear();
    if report.findings.len() <= LISTED {
        return;
    }
    let keys: BTreeSet<_> = report.findings.iter().map(|finding| &finding.anomaly.key).collect_tree();
    let share = (LISTED / keys.len()).max(1);
    let mut by_name: BTreeMap<String, u64> = BTreeMap::new();
    let mut by_key = BTreeMap::new();
    let mut seen = BTreeSet::new();
    let mut whole = BTreeSet::new();
    let mut is_early = Vec::with_capacity(report.findings.len());
    for finding in &report.findings {
        *by_name.entry(finding.name().to_owned()).or_default() += 1;
        let of_key = by_key.entry(&finding.anomaly.key).or_insert(0);
        *of_key += 1;
        is_early.push(*of_key <= share);
        if seen.insert(FindingClass::of(finding)) && *of_key > share {
            whole.insert(finding.anomaly.key.clone());
        }
    }
    let mut is_early = is_early.into_iter();
    report.findings.retain(|finding| is_early.next() == Some(true) || whole.contains(&finding.anomaly.key));
    for (name, count) in by_name {
        report.stats.entry(name).or_insert_with(|| count.into());
    }
}

/// The findings in their given order, without those that duplicate a finding of another check. For example, a value that was
/// never written also breaks linearizability. Two findings are duplicates only if `is_violation` gives the same result for both.
pub(crate) fn distinct<'f>(
    findings: impl Iterator<Item = &'f Finding>,
    is_violation: impl Fn(&Finding) -> bool,
) -> Vec<&'f Finding> {
    let mut all: Vec<_> = findings.enumerate().collect();
    // Of two duplicates, keep the one with more general names, and then the one that explains more responses.
    all.index_sort_by_key(|(_, one)| Reverse((one.general_names.len(), one.count, one.anomaly.ops.len())));
    let mut kept: BTreeMap<_, Vec<(usize, &Finding)>> = BTreeMap::new();
    for (at, finding) in all {
        // An allowed or rejected finding must not replace a violation.
        let alike = kept.entry((finding.name(), &finding.anomaly.key, is_violation(finding))).or_default();
        if !alike.iter().any(|(_, other)| is_repeat(finding, other)) {
            alike.push((at, finding));
        }
    }
    let mut kept: Vec<_> = kept.into_values().flatten().collect();
    kept.index_sort_by_key(|&(at, _)| at);
    kept.into_iter().map(|(_, finding)| finding).collect()
}

/// Whether `finding` duplicates `other`, which has the same name and key: it comes from another check, adds no general name, and
/// has the same cause. If either has no cause, its operations must all be among those of `other`.
fn is_repeat(finding: &Finding, other: &Finding) -> bool {
    let ops = &finding.anomaly.ops;
    finding.check != other.check
        && finding.general_names.iter().all(|name| other.general_names.contains(name))
        && match (finding.cause, other.cause) {
            (Some(cause), Some(other)) => cause == other,
            _ => !ops.is_empty() && ops.iter().all(|op| other.anomaly.ops.contains(op)),
        }
}

/// Sorts findings into display order: the forbidden before the allowed, and mere differences of the API last; one of each name
/// before the second of any, and then by `severity`. Within a name, the shortest counterexample comes first.
pub(crate) fn ranked<'a, T>(
    found: impl Iterator<Item = T>,
    anomaly: impl Fn(&T) -> &'a Anomaly,
    is_allowed: impl Fn(&T) -> bool,
    severity: impl Fn(&str) -> Severity,
) -> Vec<T> {
    let groups = grouped(found.map(|one| ((anomaly(&one).kind.as_str(), is_allowed(&one)), one)));
    let mut all = Vec::new();
    for ((name, allowed), mut group) in groups {
        group.index_sort_by_key(|one| (anomaly(one).ops.len(), anomaly(one).context.len()));
        let severity = severity(name);
        let class = Reverse(severity.min(Severity::Service));
        all.extend(
            group.into_iter().enumerate().map(|(nth, one)| ((allowed, class, nth, Reverse(severity)), one)),
        );
    }
    all.index_sort_by_key(|(rank, _)| *rank);
    all.into_iter().map(|(_, one)| one).collect()
}

/// Creates a finding of the anomaly `name` that cites no operations, for a check of the run itself instead of its history.
pub(crate) fn run_finding(name: &str, facts: RunFacts, explanation: String) -> Finding {
    Finding::of(Anomaly { explanation, ..Anomaly::claim(name, &[]) }, facts)
}

pub(crate) fn run_report(findings: impl IntoIterator<Item = Finding>) -> Report {
    let findings: Vec<_> = findings.into_iter().collect();
    let valid = if findings.is_empty() { Validity::Valid } else { Validity::Invalid };
    Report { valid, findings, ..Report::valid() }
}
