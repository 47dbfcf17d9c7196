//! The released form of a verdict's input, in which findings and notes are only sentences.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::Evaluation;
use growler_checker::finding::{Note, Verification};
use growler_checker::internal::Report;
use growler_checker::verdict::CheckResult;

use super::{Expectations, FailureReason, OpCounts, Results, RunEnd, Verdict, VerdictInput};

/// Everything that bears on a verdict.
#[derive(Debug, Clone, Default)]
pub struct Judgement {
    /// The checks' answers by name.
    pub checks: BTreeMap<String, CheckResult>,
    /// What the history holds.
    pub stats: OpCounts,
    /// Why operations in it failed.
    pub failures: Vec<FailureReason>,
    /// What was allowed and what had to show.
    pub expectations: Expectations,
    /// How the run ended that the history is of. `None` for a bare history.
    pub run: Option<RunEnd>,
    /// What a person should know of the checks that is no failure, as sentences.
    pub notes: Vec<String>,
    /// Defects of growler that showed in the checks, as sentences.
    pub internal: Vec<String>,
    /// Anomalies whose certificate proves nothing, by check and place: a defect each, and no violation.
    pub unproven: BTreeMap<String, BTreeSet<usize>>,
}

impl From<&Judgement> for VerdictInput {
    fn from(judgement: &Judgement) -> Self {
        let mut evaluation = Evaluation::default();
        for (name, result) in &judgement.checks {
            let mut report = Report::from(result.clone());
            for (at, finding) in report.findings.iter_mut().enumerate() {
                finding.check.clone_from(name);
                if judgement.unproven.get(name).is_some_and(|unproven| unproven.contains(&at)) {
                    finding.verification = Verification::Refuted;
                }
            }
            evaluation.reports.insert(name.clone(), report);
        }
        evaluation.remarks = judgement.notes.iter().map(Note::remark).collect();
        evaluation.defects.clone_from(&judgement.internal);
        Self {
            evaluation,
            stats: judgement.stats,
            failures: judgement.failures.clone(),
            expectations: judgement.expectations.clone(),
            run: judgement.run.clone(),
            run_notes: judgement.run.iter().flat_map(RunEnd::released_notes).collect(),
        }
    }
}

impl Judgement {
    /// The checks' results together with those about recovery and crashes, as `results.json` holds them.
    #[must_use]
    pub fn all_checks(&self) -> BTreeMap<String, CheckResult> {
        VerdictInput::from(self).reports().into_iter().map(|(name, report)| (name, report.view())).collect()
    }

    /// Everything that a person should know that is no failure.
    #[must_use]
    pub fn all_notes(&self) -> Vec<String> {
        VerdictInput::from(self).notes().iter().map(Note::to_string).collect()
    }
}

impl Results {
    /// Decides the verdict. `admits(parent, child)` is the catalogue of anomalies.
    #[must_use]
    pub fn new(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Self {
        Self::decide(&input.into(), admits)
    }
}

/// Decides. The reasons are sentences, empty for `pass`. `admits(parent, child)` is the catalogue of
/// anomalies: whether a name admits another as its child.
#[must_use]
pub fn judge(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> (Verdict, Vec<String>) {
    let results = Results::new(input, admits);
    (results.verdict, results.reasons)
}

/// The verdicts that apply as well and that the one of [`judge`] outranks. A violation does not undo a defect of growler,
/// which matters to a caller who expects or only measures the violation.
#[must_use]
pub fn outranked(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Vec<Verdict> {
    Results::new(input, admits).also
}

#[cfg(test)]
mod tests;
