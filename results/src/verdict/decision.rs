//! Decides a verdict, and builds the results from it.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::{Finding, Note, Severity};
use growler_checker::sensitivity::shows_as;
use growler_checker::verdict::Validity;

use super::expectations::Admits;
use super::reasons::{error_behind, reasons};
use super::{Reason, Results, Verdict, VerdictInput, by_kind, findings, violation_notes};
use crate::baseline::Record;

impl Results {
    /// Decides the verdict, and builds the results from it and from `input`. `admits(parent, child)` says whether the anomaly
    /// `parent` is `child` or a more general one. The caller adds the rest, such as `run`, `performance` and `objectives`.
    #[must_use]
    pub fn decide(input: &VerdictInput, admits: Admits<'_>) -> Self {
        // Compare the run with its baseline. `observed` is taken first, because shortening drops findings.
        let mut evaluation = input.whole_evaluation();
        let permits = |name: &str| input.expectations.permit(name, admits);
        let features = input.feature_support();
        let mut observed =
            if input.run.is_some() { Record::of(&evaluation, &features) } else { Record::default() };
        evaluation.reports.values_mut().for_each(findings::shorten);
        let changes = input
            .baseline
            .as_ref()
            .map(|gate| gate.compare(&mut evaluation, &mut observed, &features, &permits));

        // Merge the checks' findings, and derive the verdict from the reasons.
        let reports = &evaluation.reports;

        let is_permitted = |finding: &&Finding| input.expectations.permit_finding(finding, admits);
        let distinct = findings::distinct(reports.values().flat_map(|report| &report.findings), |finding| {
            input.expectations.forbid(finding, admits)
        });
        let found =
            findings::ranked(distinct.into_iter(), |finding| &finding.anomaly, is_permitted, Severity::of);
        let reasons = reasons(input, &evaluation, &found, changes.as_ref(), admits);
        let verdict = reasons.iter().fold(Verdict::Pass, |sum, reason| sum.combine(reason.verdict));
        let applies =
            |other: &Verdict| *other != verdict && reasons.iter().any(|reason| reason.verdict == *other);
        let (permitted, forbidden): (Vec<&Finding>, Vec<&Finding>) =
            found.iter().copied().partition(is_permitted);
        let names =
            |found: &[&Finding]| found.iter().map(|one| one.name().to_owned()).collect_tree::<BTreeSet<_>>();
        // Collect the notes and the sensitivity figures, which are only reported here.
        let error = error_behind(input, &found).filter(|_| verdict != Verdict::Pass);
        let mut notes = Vec::from_iter(error.map(|error| Note::remark(error.quotation())));
        notes.extend(input.notes());
        notes.extend(violation_notes::hidden_by_known(reports).map(Note::remark));
        notes.extend(violation_notes::permitted(reports, &permitted).map(Note::remark));
        let details = input.run.as_ref().map(|run| run.coverage.sensitivity.clone()).unwrap_or_default();
        let shares: BTreeMap<String, f64> = by_kind(&details)
            .into_iter()
            .map(|(kind, tally)| (kind.to_owned(), tally.share()))
            .collect_tree();
        let intervals =
            by_kind(&details).into_iter().map(|(kind, t)| (kind.to_owned(), t.interval())).collect_tree();
        let kinds = by_kind(&details).into_keys().filter(|kind| permits(shows_as(kind)));
        let sensitivity_allowed = kinds.map(str::to_owned).collect();
        Self {
            verdict,
            baseline: changes,
            rerun: None,
            also: Verdict::ALL.into_iter().filter(applies).collect(),
            valid: reports.values().map(|report| report.valid).max().unwrap_or(Validity::Valid),
            reasons,
            notes,
            limitation: None,
            model: input.evaluation.model.clone(),
            promise: input.evaluation.promise.clone(),
            initial: input.evaluation.initial.clone(),
            run: None,
            seed: None,
            allowed: names(&permitted).difference(&names(&forbidden)).cloned().collect(),
            checks: reports.clone(),
            findings: found.into_iter().cloned().collect(),
            stats: input.stats,
            failures: input.failures.clone(),
            failed_requests: None,
            exposure: input.run.as_ref().and_then(|run| run.coverage.exposure.clone()),
            sensitivity: (!details.is_empty()).then_some(shares),
            sensitivity_allowed,
            sensitivity_intervals: intervals,
            sensitivity_details: details,
            performance: None,
            objectives: Vec::new(),
            observed,
        }
    }

    /// Adds the reason `why`, which arose after the verdict was decided, unless it is already listed. `verdict` replaces the
    /// current verdict if it outranks it, and the outranked one is added to `also`.
    pub fn add(&mut self, verdict: Verdict, why: String) {
        let before = self.verdict;
        self.verdict = before.combine(verdict);
        for outranked in [before, verdict] {
            let is_listed = self.also.contains(&outranked);
            if outranked != self.verdict && outranked != Verdict::Pass && !is_listed {
                self.also.push(outranked);
            }
        }
        if self.reasons.iter().all(|reason| reason.text != why) {
            self.reasons.push(Reason::new(verdict, why));
        }
    }
}
