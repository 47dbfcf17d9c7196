//! Decides a verdict, in the same way for `growler test`, `check` and `watch`.
//!
//! [`judge_findings`] adds the checks of the run itself ([`run_checks`]), and applies `--allow`, `--expect` and the baseline.
//! [`Judgement::results`] then lists the [`reasons`], and the verdict is their fold. So a step that fails late only appends a
//! reason. The result depends only on the input, never on a clock, a file or the machine.

mod cases;
mod companions;
mod notes;
mod reasons;
mod run_checks;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeSet;

use growler_checker::Evaluation;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::evaluation::features_of;
use growler_checker::finding::{Finding, Note, Severity};
use growler_checker::promise::canonical;
use growler_checker::sensitivity::shows_as;

pub use self::cases::single_case;
use self::reasons::Grounds;
use self::run_checks::RunChecks;
use crate::analysis::objective::Assessment;
use crate::baseline::{Gate, Occurrences, Record};
use crate::files::contents::RecordedRun;
use crate::verdict::outcomes::Outcomes;
use crate::verdict::service::Doubt;
use crate::verdict::{Companion, Expectations, Reason, Results, Verdict, by_kind, findings};

/// What was found in a history, and which anomalies the user accepts.
#[derive(Debug, Default)]
pub struct Checked {
    /// What the checks found.
    pub evaluation: Evaluation,
    /// When they found it. Empty for a history without a run.
    pub occurrences: Occurrences,
    /// How the operations ended.
    pub outcomes: Outcomes,
    /// The figures, and the result of each objective.
    pub assessment: Assessment,
    /// `--allow` and `--expect`.
    pub expectations: Expectations,
    /// The steps that did not finish. They are not stored with the run, because another `growler check` can repeat them.
    pub unfinished: Vec<Reason>,
    /// The results of the workloads that ran beside this one.
    pub companions: Vec<Companion>,
}

/// The findings of a history and its run, each with its standing.
#[derive(Debug)]
pub struct Judgement<'c> {
    checked: &'c Checked,
    assessment: &'c Assessment,
    run_checks: RunChecks,
    grounds: Grounds,
    /// The results without the verdict, its reasons, the run's own notes and the sensitivity.
    results: Results,
    /// If the machine was busy, the judgement in which that excuses no figure.
    if_quiet: Option<Box<Self>>,
    /// Failures that came later, such as a report that could not be written. They are not stored with the run.
    pub late: Vec<Reason>,
}

/// Judges the findings of `checked`. `run` adds what the run recorded, such as crashes and its baseline, and is `None` for a
/// history without a run.
#[must_use]
pub fn judge_findings<'c>(checked: &'c Checked, run: Option<&RecordedRun>) -> Judgement<'c> {
    let if_quiet = checked.assessment.unexcused.as_deref();
    Judgement {
        if_quiet: if_quiet.map(|assessment| Box::new(Judgement::of(checked, assessment, run))),
        ..Judgement::of(checked, &checked.assessment, run)
    }
}

/// The run's baseline, unless the history was checked against other models than the run's.
fn baseline_of<'r>(checked: &Checked, run: Option<&'r RecordedRun>) -> Option<&'r Gate> {
    let (Evaluation { model, promise, .. }, test) = (&checked.evaluation, &run?.test);
    let is_same = *model == test.model && canonical(promise).ok() == canonical(&test.promise).ok();
    // An unreadable history has no model.
    test.baseline.as_ref().filter(|_| is_same || model.is_empty())
}

impl<'c> Judgement<'c> {
    fn of(checked: &'c Checked, assessment: &'c Assessment, run: Option<&RecordedRun>) -> Self {
        let Checked { expectations, outcomes, .. } = checked;
        let gate = baseline_of(checked, run).map(|gate| gate.without_risen(&checked.occurrences));
        let baseline = gate.as_deref();
        let run_checks = RunChecks::of(checked, run, baseline);
        let mut evaluation = run_checks.extend(checked, assessment, run);
        let mut notes = notes::of_checks(checked, &evaluation, &run_checks, run);
        if baseline.is_none() && run.is_some_and(|run| run.test.baseline.is_some()) {
            notes.insert(0, Note::remark(notes::OTHER_MODELS));
        }

        // `observed` is taken first, because shortening drops findings.
        let mut features = run.map(|run| run.test.features.clone()).unwrap_or_default();
        features.extend(features_of(&evaluation).clone());
        let mut observed =
            run.map(|_| Record::of(&evaluation, &features).counted(&checked.occurrences)).unwrap_or_default();
        evaluation.reports.values_mut().for_each(findings::shorten);
        let permits = |name: &str| expectations.permit(name);
        let changes = baseline.map(|gate| gate.compare(&mut evaluation, &mut observed, &features, &permits));
        evaluation.reports.values_mut().for_each(findings::abridge);

        let reports = &evaluation.reports;
        let all = reports.values().flat_map(|report| &report.findings);
        let distinct = findings::distinct(all, |finding| expectations.forbid(finding));
        let is_permitted = |finding: &&Finding| expectations.permit_finding(finding);
        let found =
            findings::ranked(distinct.into_iter(), |finding| &finding.anomaly, is_permitted, Severity::of);
        let (permitted, forbidden): (Vec<&Finding>, Vec<&Finding>) =
            found.iter().copied().partition(is_permitted);
        let names =
            |found: &[&Finding]| found.iter().map(|one| one.name().to_owned()).collect_tree::<BTreeSet<_>>();
        notes.extend(notes::hidden_by_known(reports).map(Note::remark));
        notes.extend(notes::permitted(reports, &permitted).map(Note::remark));

        let grounds = Grounds::of(checked, &evaluation, &found, baseline);
        let results = Results {
            verdict: Verdict::Pass,
            baseline: changes,
            rerun: None,
            also: Vec::new(),
            valid: evaluation.validity(),
            reasons: Vec::new(),
            notes,
            limitation: run.and_then(|run| run.test.limitation),
            model: evaluation.model.clone(),
            promise: evaluation.promise.clone(),
            initial: evaluation.initial.clone(),
            run: run.map(|run| run.folder.path().display().to_string()),
            seed: run.map(|run| run.test.seed),
            allowed: names(&permitted).difference(&names(&forbidden)).cloned().collect(),
            checks: reports.clone(),
            findings: found.into_iter().cloned().collect(),
            stats: outcomes.counts(),
            failures: outcomes.failures(),
            failed_requests: assessment.failed_requests.clone(),
            exposure: run.and_then(|run| run.end.coverage.exposure.clone()),
            sensitivity: None,
            sensitivity_allowed: Vec::new(),
            sensitivity_intervals: [].into(),
            sensitivity_details: [].into(),
            performance: assessment.performance().cloned(),
            objectives: assessment.evaluations.clone(),
            observed,
            workload: None,
            companions: Vec::new(),
        };
        Self { checked, assessment, run_checks, grounds, results, if_quiet: None, late: Vec::new() }
    }

    /// The results, with the verdict. Since the findings were judged, `run` may have gained notes, and reasons that are
    /// `after_load`.
    #[must_use]
    pub fn results(&self, run: Option<&RecordedRun>) -> Results {
        let (judgement, mut reasons) = self.despite_busy_machine(run);
        reasons.extend(self.late.iter().cloned());
        let (verdict, also) = Verdict::with_outranked(&reasons);

        let has_own_reason = reasons.iter().any(|reason| reason.workload.is_none());
        let error = judgement.error_behind(run).filter(|_| has_own_reason);
        let mut notes = Vec::from_iter(error.map(|error| Note::remark(error.quotation())));
        notes.extend(run.into_iter().flat_map(notes::of_run));
        notes.extend(judgement.results.notes.iter().cloned());

        let details = run.map(|run| run.end.coverage.sensitivity.clone()).unwrap_or_default();
        let tallies = by_kind(&details);
        let shares = tallies.iter().map(|(&kind, tally)| (kind.to_owned(), tally.share())).collect_tree();
        let intervals = tallies.iter().map(|(&kind, tally)| (kind.to_owned(), tally.interval()));
        let allowed = tallies.keys().filter(|kind| self.checked.expectations.permit(shows_as(kind)));
        let results = Results {
            verdict,
            also,
            reasons,
            notes,
            sensitivity: (!details.is_empty()).then_some(shares),
            sensitivity_allowed: allowed.map(|&kind| kind.to_owned()).collect(),
            sensitivity_intervals: intervals.collect_tree(),
            sensitivity_details: details.clone(),
            ..judgement.results.clone()
        };
        companions::joined(results, &self.checked.companions, run)
    }

    /// The judgement that counts, with its reasons. A busy machine makes a missed figure undecided, and so the run vacuous. That
    /// must not spoil a pass in which the miss is allowed, or excuse errors that slowness does not explain.
    fn despite_busy_machine(&self, run: Option<&RecordedRun>) -> (&Self, Vec<Reason>) {
        let mut reasons = self.reasons(run);
        let Some(if_quiet) = self.if_quiet.as_deref().filter(|_| Verdict::of(&reasons) == Verdict::Vacuous)
        else {
            return (self, reasons);
        };

        let errors = self.checked.outcomes.unserved();
        let error = match &self.assessment.failed_requests {
            Some(failed) => errors.named(&failed.error),
            None => errors.most_frequent().filter(|_| if_quiet.assessment.has_missed_by_failures),
        };
        let lasting =
            error.filter(|error| self.run_checks.service.doubt(Some(error)) != Some(Doubt::Slowness));
        match (Verdict::of(&if_quiet.reasons(run)), lasting) {
            (Verdict::Pass, _) => return (if_quiet, Vec::new()),
            (Verdict::Violation, Some(error)) => {
                let why = format!("the busy machine may not be the cause: {}", error.quotation());
                reasons.push(Reason::new(Verdict::Unknown, why));
            }
            _ => (),
        }
        (self, reasons)
    }
}
