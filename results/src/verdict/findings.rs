//! Merges the findings of all checks into one list, without duplicates and with the most severe first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::class::FindingClass;
use growler_checker::finding::facts::run::RunFacts;
use growler_checker::finding::{Finding, Severity};
use growler_checker::verdict::{Anomaly, Report, UnlistedOrigins, Validity};

use crate::text::redaction::known::masked_json;
use crate::text::words::grouped;

/// The approximate limit on a check's listed findings. A server whose old images are all wrong has thousands.
const LISTED: usize = 1_000;

/// The limit on the text of a check's listed findings, which keeps `results.json` far below the size that can be read.
const LISTED_BYTES: usize = 4 << 20;

/// Cuts a report's findings down to about `LISTED`, with at least one for each key.
pub(crate) fn shorten(report: &mut Report) {
    report.unlisted_origins = UnlistedOrigins::default();
    if report.findings.len() <= LISTED {
        return;
    }
    let keys: BTreeSet<_> = report.findings.iter().map(|finding| &finding.anomaly.key).collect_tree();
    let share = (LISTED / keys.len()).max(1);
    let mut by_key = BTreeMap::new();
    keep_early(report, &mut |finding| {
        let of_key = by_key.entry(finding.anomaly.key.clone()).or_insert(0);
        *of_key += 1;
        *of_key <= share
    });
}

/// Replaces the long values in a report's findings with excerpts, and cuts the findings down to about `LISTED_BYTES`. Call it
/// after the comparison with a baseline, which must see them all.
pub(crate) fn abridge(report: &mut Report) {
    let (count, mut bytes) = (report.findings.len(), 0);
    report.findings.iter_mut().for_each(|finding| finding.abridge(masked_json));
    keep_early(report, &mut |finding| {
        if bytes <= LISTED_BYTES {
            bytes += serde_json::to_vec_pretty(finding).map_or(0, |text| text.len());
        }
        bytes <= LISTED_BYTES
    });
    if report.findings.len() < count {
        let keys: BTreeSet<_> = report.findings.iter().map(|finding| &finding.anomaly.key).collect_tree();
        report.reach.retain(|reach| keys.contains(&reach.key));
    }
}

/// Keeps the findings for which `is_early` is true. If that drops any, it records the full count of each name in the stats.
///
/// A finding depends on the observations that earlier findings on its key excluded, so `is_early` must select a prefix of each
/// key's findings. That prefix is extended to the first finding of each effect on the verdict ([`FindingClass`]).
fn keep_early(report: &mut Report, is_early: &mut dyn FnMut(&Finding) -> bool) {
    let mut by_name: BTreeMap<String, u64> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    let mut last_kept = BTreeMap::new();
    for (at, finding) in report.findings.iter().enumerate() {
        *by_name.entry(finding.name().to_owned()).or_default() += 1;
        let is_first = seen.insert((FindingClass::of(finding), finding.baseline));
        if is_early(finding) || is_first {
            last_kept.insert(finding.anomaly.key.clone(), at);
        }
    }

    let count = report.findings.len();
    let mut positions = 0..;
    report.findings.retain(|finding| positions.next() <= last_kept.get(&finding.anomaly.key).copied());
    if report.findings.len() < count {
        for (name, count) in by_name {
            report.stats.entry(name).or_insert_with(|| count.into());
        }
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

#[cfg(test)]
mod tests {
    use growler_checker::finding::{BaselineStatus, Facts};

    use super::*;

    #[test]
    fn a_finding_on_each_of_many_keys_is_cut_to_the_limit_but_no_effect_on_the_verdict_is_lost() {
        let finding = |key: i64| {
            let name = if key == 2_500 { "lost-write" } else { "stale-read" };
            let anomaly = Anomaly {
                key: Some(key.into()),
                explanation: "a".repeat(4_000),
                ..Anomaly::claim(name, &[])
            };
            let status = if key == 2_700 { BaselineStatus::New } else { BaselineStatus::Known };
            let mut finding = Finding::of(anomaly, Facts::Unstated);
            finding.baseline = Some(status);
            finding
        };
        let mut report = run_report((0..3_000).map(finding));
        shorten(&mut report);
        assert_eq!(report.findings.len(), 3_000);
        abridge(&mut report);

        let (early, late) = report.findings.split_at(report.findings.len() - 2);
        assert!((900..LISTED_BYTES / 4_000).contains(&early.len()), "{}", early.len());
        assert_eq!(late, [finding(2_500), finding(2_700)]);
        assert_eq!([&report.stats["stale-read"], &report.stats["lost-write"]], [2_999, 1]);
    }
}
