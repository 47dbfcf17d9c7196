//! Diagnoses a report's findings, and keeps its list and counts true to their new names.
//!
//! To *diagnose* a finding is to rename it after the cause that its API calls show. A report *lists* only some findings, and
//! counts the rest. Findings of one *class* have the same effect on the verdict.
//!
//! Only the first 1,000 findings of one name, and a sample of the rest, are examined for a more specific name. If there are 1,500 of
//! `stale-read`, and the examined ones turn out to be `skipped-item`, then `--allow skipped-item` gives `unknown`, because the others
//! may have another cause. `--allow stale-read` accepts them all.

use std::collections::{BTreeMap, BTreeSet};

use super::part;
use crate::dynamodb::diagnosis::diagnose_findings;
use crate::dynamodb::has_calls;
use crate::finding::Finding;
use crate::finding::class::FindingClass;
use crate::history::History;
use crate::verdict::Report;
use crate::verdict::stats::Stats;

/// Renames a report's findings after their causes, and updates its counts. `refine` runs after the diagnosis of the API
/// calls, and may rename and append findings.
pub(super) fn diagnose(history: &History<'_>, report: &mut Report, refine: impl FnOnce(&mut Report)) {
    let listed = report.findings.len();
    report.findings.append(&mut report.unlisted);
    let old_names = Vec::from_iter(report.findings.iter().map(|finding| finding.name().to_owned()));
    diagnose_calls(history, &mut report.findings);
    refine(report);
    for (old_name, finding) in old_names.iter().zip(&report.findings) {
        if old_name != finding.name() {
            report.unlisted_origins.note_renamed(old_name, finding);
        }
    }
    recount(report, &counts(old_names.iter().map(String::as_str)), listed);
}

fn diagnose_calls(history: &History<'_>, findings: &mut [Finding]) {
    if findings.is_empty() || !has_calls(history) {
        return;
    }

    let events = part::showing(findings, history);
    match events.as_deref().map(History::new) {
        Some(Ok(part)) => diagnose_findings(&part, findings),
        _ => diagnose_findings(history, findings),
    }
}

fn counts<'n>(names: impl Iterator<Item = &'n str>) -> BTreeMap<String, u64> {
    let mut counts = BTreeMap::new();
    names.for_each(|name| *counts.entry(name.to_owned()).or_default() += 1);
    counts
}

/// Updates the counts in the stats after findings were renamed. `before` has the counts by their old names. Findings that were
/// only counted are added to `undiagnosed` if no examined finding kept their name.
///
/// The first `listed` findings stay listed, as does the first of each further class. The rest move to `unlisted`.
fn recount(report: &mut Report, before: &BTreeMap<String, u64>, listed: usize) {
    let mut after = counts(report.findings.iter().map(Finding::name));
    // If some finding kept a name, it also represents the undiagnosed findings of that name.
    report.undiagnosed.retain(|name, _| !after.contains_key(name));
    // A check that lists all of its findings does not count them.
    if after != *before && before.keys().any(|name| report.stats.contains_key(name)) {
        for (name, built) in before {
            let only_counted = report.stats.count_of_anomaly(name).unwrap_or(0).saturating_sub(*built);
            if only_counted > 0 && !after.contains_key(name) {
                *report.undiagnosed.entry(name.clone()).or_default() += only_counted;
            }
            *after.entry(name.clone()).or_default() += only_counted;
        }
        report.stats.extend(after.into_iter().map(|(name, count)| (name, count.into())));
    }
    let mut seen = BTreeSet::new();
    let mut visited = 0;
    let unlisted = report.findings.extract_if(.., |finding| {
        visited += 1;
        !seen.insert(FindingClass::of(finding)) && visited > listed
    });
    report.unlisted = unlisted.collect();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::finding::Facts;
    use crate::verdict::collector::Findings;

    /// A report on `counted` findings, of which 20 were built, 10 are listed, and the first `renamed` got another name.
    fn recounted(counted: u64, renamed: usize) -> Report {
        let mut report = Report::valid();
        report.findings =
            (0..20).map(|at| Finding::new("G2-item", None, vec![at], Facts::Unstated)).collect();
        report.stats.insert("G2-item".to_owned(), counted.into());
        let before = counts(report.findings.iter().map(Finding::name));
        report.findings[..renamed]
            .iter_mut()
            .for_each(|finding| finding.specialise("condition-check-ignored"));
        recount(&mut report, &before, 10);
        report
    }

    #[test]
    fn a_finding_that_keeps_its_name_is_listed_behind_many_renamed_ones() {
        let report = recounted(20, 19);
        assert_eq!((report.findings.len(), report.findings[10].name()), (11, "G2-item"));
        assert_eq!(
            (&report.stats["condition-check-ignored"], &report.stats["G2-item"]),
            (&19.into(), &1.into())
        );
        assert!(report.undiagnosed.is_empty());
    }

    #[test]
    fn findings_that_were_only_counted_are_dated_under_the_name_of_their_sample() {
        let mut findings = Findings::new();
        (1..=5_000).for_each(|nth| findings.add(Finding::new("G2-item", None, vec![nth], Facts::Unstated)));
        let mut report = findings.report();
        diagnose(&History::new(&[]).unwrap(), &mut report, |report| {
            let late = report.findings.iter_mut().filter(|finding| finding.anomaly.ops[0] >= 2_048);
            late.for_each(|finding| finding.specialise("condition-check-ignored"));
        });

        let dated = |name| {
            let all = report.findings.iter().chain(&report.unlisted);
            all.filter(|finding| finding.name() == name)
                .flat_map(Finding::origins)
                .map(|origin| origin.findings)
                .sum::<u64>()
        };
        assert_eq!((dated("G2-item"), dated("condition-check-ignored")), (2_047, 2_953));
        let counted = report.stats.count_of_anomaly("G2-item").unwrap();
        assert_eq!(counted - report.unlisted_origins.renamed("G2-item"), 2_047);
    }

    #[test]
    fn findings_that_were_only_counted_do_not_take_the_name_of_the_others() {
        assert_eq!(recounted(25, 20).undiagnosed, [("G2-item".to_owned(), 5)].into());
        assert!(recounted(20, 20).undiagnosed.is_empty());
    }
}
