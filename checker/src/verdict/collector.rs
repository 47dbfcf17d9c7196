//! Collects what a check finds, and makes its report.
//!
//! A broken store breaks a rule a million times. The first few findings of each name are kept, and all are counted in the stats
//! under that name.
//!
//! A long history may be checked in *batches* of keys, whose reports are merged. *Summands* are the raw counts and samples that
//! this needs.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::collections::index_sort::IndexSort;
use crate::finding::{Facts, Finding, Note, NoteKind, Op};
use crate::history::Key;
use crate::verdict::interim::Interim;
use crate::verdict::naming_share::CUT_SHORT;
use crate::verdict::summands::{Counted, Evidence, Points, Summands};
use crate::verdict::{Report, Validity};

/// How many findings of one name a report lists, apart from those with a new combination of names.
pub(crate) const LISTED: u64 = 10;

/// How many findings of one name are built and kept, so that a diagnosis can tell their causes apart. The rest are only
/// counted, apart from a sample.
pub const KEPT: u64 = 1_000;

/// Whether the `nth` finding of a name is kept. Beyond `KEPT`, 32 are each time the count doubles. Each of these samples stands for
/// those that are counted before the next, so that a baseline can tell when they arose.
fn is_kept(nth: u64) -> bool {
    nth <= KEPT || nth.is_multiple_of(nth.next_power_of_two() / 64)
}

/// How many reasons for an unknown result a report lists.
pub(crate) const REASONS: usize = 10;

#[derive(Debug)]
pub(crate) struct Findings {
    report: Report,
    counts: BTreeMap<String, u64>,
    /// For each anomaly name, key and operation at fault seen so far: the position of its finding in `report.findings`,
    /// or None if that finding is not listed.
    causes: BTreeMap<(String, Option<Key>, Op), Option<usize>>,
    /// By name, the position of its latest finding in `report.unlisted`.
    latest: BTreeMap<String, usize>,
    /// The combinations of a name and its general names that the listed findings have.
    listed: BTreeSet<Vec<String>>,
    merges: bool,
    /// How many findings of one name are built: `KEPT`, or `LISTED`.
    built_max: u64,
    summands: Summands,
}

impl Findings {
    pub(crate) fn new() -> Self {
        Self {
            report: Report::valid(),
            counts: BTreeMap::new(),
            causes: BTreeMap::new(),
            latest: BTreeMap::new(),
            listed: BTreeSet::new(),
            merges: true,
            built_max: KEPT,
            summands: Summands::default(),
        }
    }

    /// An empty collector that does not merge findings. `new` merges those with the same name, key and operation at fault.
    pub(crate) fn unmerged() -> Self {
        Self { merges: false, ..Self::new() }
    }

    /// Adds a finding. One with the name, key and operation at fault (`cause`) of an earlier one is merged into that one,
    /// unless the collector is `unmerged`. The first `LISTED` of a name are listed, and so is any with a new combination of
    /// general names. Further ones are kept unlisted, or only counted.
    pub(crate) fn add(&mut self, finding: Finding) {
        let cause = finding
            .cause
            .filter(|_| self.merges)
            .map(|cause| (finding.name().to_owned(), finding.anomaly.key.clone(), cause));
        if let Some(&earlier) = cause.as_ref().and_then(|cause| self.causes.get(cause)) {
            // Reads with one cause reveal one event, but each wrong grant of an ID or a lock is an event of its own. It arose
            // after the first operation of its proof.
            let finding = Finding { cause: finding.anomaly.ops.first().copied().map(Op::Index), ..finding };
            if matches!(finding.facts, Facts::Grant(_)) {
                self.report.unlisted_origins.add(&finding);
            }
            if let Some(at) = earlier {
                self.report.findings[at].absorb(finding);
            }
            return;
        }
        let count = self.counts.entry(finding.name().to_owned()).or_insert(0);
        *count += 1;
        // `--allow` matches general names too, so each combination of names must show.
        let is_new = self.listed.insert(finding.names().map(str::to_owned).collect());
        let position = (*count <= LISTED || is_new).then_some(self.report.findings.len());
        self.causes.extend(cause.map(|cause| (cause, position)));
        if position.is_some() {
            self.report.findings.push(finding);
        } else if is_kept(*count) {
            self.latest.insert(finding.name().to_owned(), self.report.unlisted.len());
            self.report.unlisted.push(finding);
        } else {
            self.add_to_sample(finding.name());
        }
    }

    /// Lets the latest unlisted finding of this name stand for one more.
    fn add_to_sample(&mut self, name: &str) {
        if let Some(&at) = self.latest.get(name) {
            self.report.unlisted[at].stands_for += 1;
        }
    }

    /// Adds a finding that is always listed, because its check has already grouped them by cause.
    pub(crate) fn list(&mut self, finding: Finding) {
        *self.counts.entry(finding.name().to_owned()).or_insert(0) += 1;
        self.report.findings.push(finding);
    }

    /// Like `add`, but once `KEPT` findings of this `name` exist, calls `finding` only for a sample, and counts the others. Those
    /// are not merged, so the caller must know that the finding's cause is new.
    pub(crate) fn add_with(&mut self, name: &str, finding: impl FnOnce() -> Finding) {
        if !self.only_counts(name) {
            self.add(finding());
        }
    }

    /// If `built_max` findings of this name exist already, and the next is not sampled, counts it and returns true. Otherwise
    /// returns false, and the caller must add the finding.
    pub(crate) fn only_counts(&mut self, name: &str) -> bool {
        let is_built = |nth| nth <= self.built_max || (self.built_max == KEPT && is_kept(nth));
        let Some(count) = self.counts.get_mut(name).filter(|count| !is_built(**count + 1)) else {
            return false;
        };
        *count += 1;
        if *count <= KEPT && !self.report.is_cut_short() {
            self.report.unknown.push(CUT_SHORT.to_owned());
        }
        self.add_to_sample(name);
        true
    }

    /// Lowers the limit of `add_with` and `only_counts` to `LISTED` if the last listed finding fails the run, since the causes of the
    /// unlisted ones cannot change the verdict then.
    pub(crate) fn build_less_if_failed(&mut self, interim: &Interim<'_>) {
        if self.report.findings.last().is_some_and(|finding| interim.fails(finding)) {
            self.built_max = LISTED;
        }
    }

    /// Records that `count` violations are counted under this name without a diagnosis of their own, so their causes
    /// may differ from that of the listed finding.
    pub(crate) fn undiagnosed(&mut self, name: &str, count: u64) {
        if count > 0 {
            *self.report.undiagnosed.entry(name.to_owned()).or_default() += count;
        }
    }

    /// The number of findings, listed or not.
    pub(crate) fn count(&self) -> u64 {
        self.counts.values().sum()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.counts.contains_key(name)
    }

    /// Adds a note about something that users should know, but that is not a violation.
    pub(crate) fn warning(&mut self, text: String) {
        self.report.notes.push(Note::remark(text));
    }

    /// Adds a note about something that the check could not observe.
    pub(crate) fn blind_spot(&mut self, text: &str) {
        self.report.notes.push(Note::new(NoteKind::BlindSpot, text));
    }

    /// Adds a note about something that the run did not test.
    pub(crate) fn not_tested(&mut self, text: String) {
        self.report.notes.push(Note::new(NoteKind::NotTested, text));
    }

    /// Adds a note that only a part of the sweep (the fixed list of `api` cases) ran.
    pub(crate) fn partial_sweep(&mut self, text: String) {
        self.report.notes.push(Note::new(NoteKind::PartialSweep, text));
    }

    /// Records why something could not be decided, which makes the result unknown unless there is a finding. Only the first
    /// `REASONS` reasons are kept.
    pub(crate) fn undecided(&mut self, reason: String) {
        if self.report.unknown.len() < REASONS {
            self.report.unknown.push(reason);
        }
    }

    /// Like `undecided`, for a reason that contains a count of keys. The counts are added up when batches are merged.
    pub(crate) fn undecided_for(&mut self, reason: Counted) {
        let text = self.summands.count(&reason.before.clone(), reason);
        self.undecided(text);
    }

    /// Adds a warning that contains a count. When batches of keys are merged, the counts of one `subject` are added up.
    pub(crate) fn counted_warning(&mut self, subject: &str, warning: Counted) {
        let text = self.summands.count(subject, warning);
        self.warning(text);
    }

    /// Makes the result unknown, for this `reason`, unless this or another batch of keys has a response to examine.
    pub(crate) fn undecided_unless(&mut self, has_response: bool, reason: &str) {
        if has_response {
            self.has_evidence(Evidence::Response);
        } else {
            self.undecided_without(Evidence::Response, reason);
        }
    }

    pub(crate) fn has_evidence(&mut self, evidence: Evidence) {
        self.summands.evidence = self.summands.evidence.max(Some(evidence));
    }

    /// Makes the result unknown, for this `reason`, unless another batch of keys has this evidence.
    pub(crate) fn undecided_without(&mut self, evidence: Evidence, reason: &str) {
        self.summands.no_evidence = Some((evidence, reason.to_owned()));
        self.undecided(reason.to_owned());
    }

    pub(crate) fn summands(&mut self) -> &mut Summands {
        &mut self.summands
    }

    /// Sets the stat `name` to the percentiles of `values`, and records them in the summands, so that batches can be merged.
    pub(crate) fn distribution(&mut self, name: &str, values: &[u64]) {
        let points = self.summands.distribution(&[name], Points::Jepsen, values, 0);
        self.stat(name, points);
    }

    pub(crate) fn stat(&mut self, name: &str, value: impl Into<Value>) {
        self.report.stats.insert(name.to_owned(), value.into());
    }

    /// Like [`Self::report`], and also stores the summands in `interim`, the running check's side channel to its caller, unless
    /// it has some already. The report can then be merged with those of other batches.
    pub(crate) fn report_to(mut self, interim: &Interim<'_>) -> Report {
        interim.summands.get_or_init(|| std::mem::take(&mut self.summands));
        self.report()
    }

    /// Finishes the report: invalid if there is a finding, else unknown if something is undecided, else valid. Adds each name's
    /// count to the stats, and sorts the findings by their last operation, then by name.
    pub(crate) fn report(self) -> Report {
        let mut report = self.report;
        report.stats.extend(self.counts.into_iter().map(|(name, count)| (name, count.into())));
        report.valid = match (report.findings.is_empty(), report.unknown.is_empty()) {
            (false, _) => Validity::Invalid,
            (true, false) => Validity::Unknown,
            (true, true) => Validity::Valid,
        };
        report
            .findings
            .index_sort_by(|a, b| (a.anomaly.ops.last(), a.name()).cmp(&(b.anomaly.ops.last(), b.name())));
        report
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn distribution(values: &[u64]) -> Value {
        let mut findings = Findings::new();
        findings.distribution("lag", values);
        findings.report().stats["lag"].clone()
    }

    #[test]
    fn a_distribution_is_taken_where_jepsen_takes_it() {
        assert_eq!(distribution(&[]), Value::Null);
        let one = json!({"count": 1, "p0": 7, "p50": 7, "p95": 7, "p99": 7, "p100": 7});
        assert_eq!(distribution(&[7]), one);
        let many = json!({"count": 200, "p0": 0, "p50": 100, "p95": 190, "p99": 198, "p100": 199});
        assert_eq!(distribution(&Vec::from_iter((0..200).rev())), many);
    }

    fn diverged(ops: Vec<u64>) -> Finding {
        Finding::new("diverged", None, ops, Facts::Unstated)
    }

    #[test]
    fn a_finding_outweighs_a_doubt_and_many_are_counted_but_not_listed() {
        let mut findings = Findings::new();
        findings.undecided("out of budget".to_owned());
        (0..25_u64).for_each(|at| findings.add(diverged(vec![30 - at, 1]).with_context([1, 2])));
        let report = findings.report();
        assert_eq!(report.valid, Validity::Invalid);
        assert_eq!((report.findings.len(), &report.stats["diverged"]), (10, &json!(25)));
        let first = &report.findings[0].anomaly;
        assert_eq!((&first.ops, &first.context), (&vec![1, 21], &vec![2]));
        let mut doubt = Findings::new();
        doubt.undecided("out of budget".to_owned());
        assert_eq!(doubt.report().valid, Validity::Unknown);
        assert_eq!(Findings::new().report().valid, Validity::Valid);
    }

    #[test]
    fn a_small_sample_tells_when_the_counted_findings_arose() {
        const EACH: u64 = 500;
        let (mut findings, mut built) = (Findings::new(), 0);
        for nth in 0..10 * EACH {
            findings.add_with("diverged", || {
                built += 1;
                diverged(vec![nth / EACH])
            });
        }
        let report = findings.report();
        assert_eq!(report.stats["diverged"], 10 * EACH);
        assert!(built < KEPT + 100, "{built}");

        let origins =
            Vec::from_iter(report.findings.iter().chain(&report.unlisted).flat_map(Finding::origins));
        assert_eq!(origins.iter().map(|origin| origin.findings).sum::<u64>(), 10 * EACH);
        for incident in 0..10 {
            let count = origins
                .iter()
                .filter(|origin| origin.cause == incident)
                .map(|origin| origin.findings)
                .sum::<u64>();
            assert!(count.abs_diff(EACH) <= 128, "{count} findings in incident {incident}");
        }
    }

    #[test]
    fn findings_of_one_cause_are_one_with_a_count() {
        let mut findings = Findings::new();
        (0..24).for_each(|at| findings.add(diverged(vec![at]).caused_by(at % 2)));
        let report = findings.report();
        assert_eq!(report.findings.iter().map(|finding| finding.count).collect::<Vec<_>>(), [12, 12]);
        assert_eq!(report.stats["diverged"], 2);
    }
}
