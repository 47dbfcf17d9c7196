//! Adds up one check's reports on *batches*, the disjoint sets of keys in which a long history is checked.
//!
//! *Blind spots* are what a check could not have detected. Findings of one *class* have the same effect on the verdict.
//! *Evidence* is what some key must have for the check to decide anything, such as a response. *Cases* are the test cases of the
//! check `api`, and *features* the optional API features that the server supports.

use std::collections::{BTreeMap, BTreeSet};

use super::stats;
use crate::accounting::blind_spots;
use crate::accounting::checks::lists_every_key;
use crate::collections::collect_tree::CollectTree;
use crate::collections::index_sort::IndexSort;
use crate::evaluation::Finished;
use crate::evaluation::details::note_unlisted;
use crate::finding::Note;
use crate::finding::class::FindingClass;
use crate::history::{History, Key};
use crate::transactions::{self, composition};
use crate::verdict::collector::{LISTED, REASONS};
use crate::verdict::stats::Stats;
use crate::verdict::summands::Evidence;
use crate::verdict::{Report, Validity};

/// Beyond so many findings, only keys with a new kind of finding are listed. All findings are counted.
const KEPT: usize = 2_000;

/// One check's merged outcome on some keys. Notes on blind spots depend on the total stats, so they are left out until
/// `finish`.
#[derive(Debug, Clone)]
pub(super) struct Sum {
    pub(super) outcome: Finished,
    pub(super) operations: u64,
    /// Whether the outcome is incomplete: the check saw only part of some key's operations, or has yet to see the order
    /// between groups of keys.
    pub(super) has_gaps: bool,
    /// The number of batches that had findings. Reset to 1 once their keys have been checked together.
    pub(super) faulty_batches: usize,
    /// The keys of those findings' operations. None once findings were left out.
    pub(super) faulty_keys: Option<BTreeSet<Option<Key>>>,
    /// The number of findings by name, listed or not.
    totals: BTreeMap<String, u64>,
}

pub(super) fn add_all(sums: &mut BTreeMap<&'static str, Sum>, more: BTreeMap<&'static str, Sum>) {
    for (check, sum) in more {
        match sums.get_mut(check) {
            Some(earlier) => earlier.add(check, sum),
            None => _ = sums.insert(check, sum),
        }
    }
}

pub(super) fn add_new<T: PartialEq>(list: &mut Vec<T>, mut more: Vec<T>) {
    more.retain(|item| !list.contains(item));
    list.append(&mut more);
}

impl Sum {
    pub(super) fn of(check: &str, model: &str, history: &History<'_>, mut outcome: Finished) -> Self {
        let report = &mut outcome.report;
        let derived = blind_spots(check, model, history, report);
        report.notes.retain(|note| !derived.contains(note));

        let operations = history.operations();
        let mut totals = BTreeMap::<String, u64>::new();
        let mut keys = BTreeSet::new();
        for finding in &report.findings {
            *totals.entry(finding.name().to_owned()).or_default() += 1;
            let position = |index| operations.binary_search_by_key(index, |operation| operation.index).ok();
            let cited = finding.anomaly.ops.iter().find_map(position);
            keys.insert(cited.map_or(finding.anomaly.key.as_ref(), |at| operations[at].key()).cloned());

            let unlisted = finding.details.unlisted.iter().filter_map(position);
            keys.extend(unlisted.map(|at| operations[at].key().cloned()));
        }
        for (name, total) in &mut totals {
            *total = report.stats.count_of_anomaly(name).unwrap_or(0).max(*total);
        }

        let faulty_batches = usize::from(!keys.is_empty());
        Self { outcome, operations: 0, has_gaps: false, faulty_batches, faulty_keys: Some(keys), totals }
    }

    fn add(&mut self, check: &str, mut other: Self) {
        assert!(
            is_additive(&self.outcome) && is_additive(&other.outcome),
            "the check {check} cannot run in batches"
        );
        self.operations += other.operations;
        self.has_gaps |= other.has_gaps;
        self.faulty_batches += other.faulty_batches;
        other.totals.into_iter().for_each(|(name, count)| *self.totals.entry(name).or_default() += count);
        if check == transactions::CHECK {
            composition::add_levels(&mut self.outcome.report.stats, &mut other.outcome.report.stats);
        }
        add_summands(&mut self.outcome, &mut other.outcome);
        add_new(&mut self.outcome.remarks, other.outcome.remarks);
        add_new(&mut self.outcome.defects, other.outcome.defects);

        let report = &mut self.outcome.report;
        if report.findings.len() >= KEPT && other.faulty_batches > 0 {
            keep_new_kinds(report, &mut other.outcome.report);
            self.faulty_keys = None;
        }
        if let Some(keys) = &mut self.faulty_keys {
            keys.extend(other.faulty_keys.into_iter().flatten());
        }
        add_reports(report, other.outcome.report);
        report.unknown.truncate(if lists_every_key(check) { KEPT } else { REASONS });
    }

    /// The outcome, as if the check had seen all these keys at once: orders the findings of several batches, adds totals if some
    /// were left out, and notes the blind spots of a valid result. `sample` is an excerpt of the history for those notes.
    pub(super) fn finish(mut self, check: &str, model: &str, sample: &History<'_>) -> Finished {
        let report = &mut self.outcome.report;
        if self.faulty_keys.is_none() {
            report.notes.push(Note::remark(format!(
                "the check {check} counts all findings, but lists only those of some keys"
            )));
            report.stats.extend(self.totals.into_iter().map(|(name, count)| (name, count.into())));
        }
        if self.faulty_batches > 1 {
            order_findings(check, report);
        }
        if report.valid == Validity::Valid && report.unchecked.is_none() {
            report.notes.extend(blind_spots(check, model, sample, report));
        }
        self.outcome
    }
}

/// Whether an outcome can be merged with those of other batches: it has no cases and no features. Those are decided on the
/// whole history, because a feature may be rejected too rarely in each batch to count as missing.
fn is_additive(outcome: &Finished) -> bool {
    outcome.cases.is_none() && outcome.features.is_empty()
}

/// Keeps in `report` only the keys with a kind of finding that `earlier` lacks. A key keeps all of its findings or
/// none, because one may rely on the earlier ones.
fn keep_new_kinds(earlier: &Report, report: &mut Report) {
    let mut kinds: BTreeSet<_> = earlier.findings.iter().map(FindingClass::of).collect_tree();
    let new = report.findings.iter().filter(|finding| kinds.insert(FindingClass::of(finding)));
    let keys: BTreeSet<_> = new.map(|finding| finding.anomaly.key.clone()).collect_tree();
    for omitted in report.findings.extract_if(.., |finding| !keys.contains(&finding.anomaly.key)) {
        report.unlisted_origins.add(&omitted);
    }
    report.reach.retain(|reach| keys.contains(&reach.key));
}

/// Sorts the findings of several batches: by key if the check lists every key, and otherwise by their last operation. In the
/// latter case it also lists at most `LISTED` of each name, besides the first of each class.
fn order_findings(check: &str, report: &mut Report) {
    if lists_every_key(check) {
        report.findings.index_sort_by(|a, b| a.anomaly.key.cmp(&b.anomaly.key));
        report.reach.index_sort_by(|a, b| a.key.cmp(&b.key));
        return;
    }

    report
        .findings
        .index_sort_by(|a, b| (a.anomaly.ops.last(), a.name()).cmp(&(b.anomaly.ops.last(), b.name())));
    let mut kinds = BTreeSet::new();
    let mut counts = BTreeMap::<String, u64>::new();
    let unlisted = report.findings.extract_if(.., |finding| {
        let count = counts.entry(finding.name().to_owned()).or_default();
        *count += 1;
        !kinds.insert(FindingClass::of(finding)) && *count > LISTED
    });
    let unlisted = unlisted.collect();
    note_unlisted(report, unlisted);
}

fn add_summands(sum: &mut Finished, other: &mut Finished) {
    add_counted_sentences(sum, other);
    if let Some(evidence) = sum.summands.evidence.max(other.summands.evidence) {
        accept_evidence(sum, evidence);
        accept_evidence(other, evidence);
    }
    sum.summands.no_evidence = sum.summands.no_evidence.take().or(other.summands.no_evidence.take());
    stats::add(sum, other);
}

fn add_reports(report: &mut Report, other: Report) {
    report.valid = report.valid.max(other.valid);
    report.unchecked = other.unchecked.and(report.unchecked.take());
    report.findings.extend(other.findings);
    report.reach.extend(other.reach);
    report.unlisted_origins.merge(other.unlisted_origins);
    add_new(&mut report.unknown, other.unknown);
    add_new(&mut report.notes, other.notes);
    other
        .undiagnosed
        .into_iter()
        .for_each(|(name, count)| *report.undiagnosed.entry(name).or_default() += count);
    match (&mut report.facets, other.facets) {
        (Some(facets), Some(more)) => facets.merge(more),
        (facets, more) => *facets = facets.or(more),
    }
}

/// Records in an outcome that some key has this evidence. If that is at least the evidence that the report lacked, drops that
/// reason, and a report that was undecided for no other reason becomes valid.
fn accept_evidence(Finished { report, summands, .. }: &mut Finished, evidence: Evidence) {
    summands.evidence = Some(evidence);
    let Some((_, reason)) = summands.no_evidence.take_if(|(needed, _)| *needed <= evidence) else { return };
    report.unknown.retain(|other| *other != reason);
    if report.valid == Validity::Unknown && report.unknown.is_empty() {
        report.valid = Validity::Valid;
    }
}

/// Merges the notes and reasons that contain a count. If one report says "3 keys" and the other "2 keys" about the same
/// subject, both are reworded to "5 keys", and `add_reports` then drops the duplicate.
fn add_counted_sentences(Finished { report, summands, .. }: &mut Finished, other: &mut Finished) {
    for (subject, theirs) in std::mem::take(&mut other.summands.counted) {
        let Some(ours) = summands.counted.get_mut(&subject) else {
            summands.counted.insert(subject, theirs);
            continue;
        };
        let before = ours.text();
        ours.count += theirs.count;
        let after = ours.text();
        reword(report, &before, &after);
        reword(&mut other.report, &theirs.text(), &after);
    }
}

fn reword(report: &mut Report, before: &str, after: &str) {
    let sentences = report.unknown.iter_mut().chain(report.notes.iter_mut().map(|note| &mut note.text));
    sentences.filter(|text| *text == before).for_each(|text| after.clone_into(text));
}
