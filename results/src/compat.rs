//! Decides a verdict from results whose findings and notes are only sentences.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::Evaluation;
use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::finding::{Note, Verification};
use growler_checker::verdict::{CheckResult, Report};

use crate::analysis::objective::Assessment;
use crate::verdict::service::ServiceVerdict;
use crate::verdict::{Expectations, FailureReason, OpCounts, Results, RunEnd, Verdict, VerdictInput};

/// Everything that affects a verdict, with findings and notes only as sentences.
#[derive(Debug, Clone, Default)]
pub struct Judgement {
    /// The result of each check, by name.
    pub checks: BTreeMap<String, CheckResult>,
    /// The counts of operations.
    pub stats: OpCounts,
    /// Why operations failed.
    pub failures: Vec<FailureReason>,
    /// `--allow` and `--expect`.
    pub expectations: Expectations,
    /// How the run ended. `None` for a bare history.
    pub run: Option<RunEnd>,
    /// Notes about the checks that do not affect the verdict.
    pub notes: Vec<String>,
    /// Defects of growler in the checks, as sentences.
    pub internal: Vec<String>,
    /// The positions of anomalies whose counterexample a verifier rejected, by check. Each is a defect, not a violation.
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
            run_notes: judgement.run.iter().flat_map(RunEnd::inferred_notes).collect(),
            ..Self::default()
        }
    }
}

impl Judgement {
    /// The checks' results together with those about recovery and crashes, as `results.json` holds them.
    #[must_use]
    pub fn all_checks(&self) -> BTreeMap<String, CheckResult> {
        VerdictInput::from(self)
            .reports()
            .into_iter()
            .map(|(name, report)| (name, report.view()))
            .collect_tree()
    }

    /// All notes, which do not affect the verdict.
    #[must_use]
    pub fn all_notes(&self) -> Vec<String> {
        VerdictInput::from(self).notes().iter().map(Note::to_string).collect()
    }
}

impl Results {
    /// Decides the verdict of `input`, and returns it with the checks' results. `admits(parent, child)` says whether allowing the
    /// anomaly `parent` also allows `child`.
    #[must_use]
    pub fn new(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Self {
        Self::decide(&input.into(), admits)
    }
}

/// Decides the verdict, and returns it with its reasons, which are empty for `pass`. `admits(parent, child)` says whether
/// allowing the anomaly `parent` also allows `child`.
#[must_use]
pub fn judge(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> (Verdict, Vec<String>) {
    let results = Results::new(input, admits);
    (results.verdict, results.reason_texts())
}

/// The verdicts that also apply, but that the one from [`judge`] outranks. A caller that expects or only measures a violation
/// must still see a defect of growler. `admits(parent, child)` says whether allowing the anomaly `parent` also allows `child`.
#[must_use]
pub fn outranked(input: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Vec<Verdict> {
    Results::new(input, admits).also
}

impl Assessment {
    /// Decides the verdict as [`Results::new`] does, and also checks the performance objectives and whether goodput recovered
    /// after load surges. `admits(parent, child)` says whether allowing the anomaly `parent` also allows `child`.
    #[must_use]
    pub fn results(&self, judgement: &Judgement, admits: &dyn Fn(&str, &str) -> bool) -> Results {
        let service =
            self.test.as_ref().zip(judgement.run.as_ref()).map(|(test, end)| ServiceVerdict::of(test, end));
        self.decide(VerdictInput { service, ..judgement.into() }, admits)
    }
}
