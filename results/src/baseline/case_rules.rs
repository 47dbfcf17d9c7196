//! Classifies each case of a run against the baseline: known, new, fixed or unrecorded.
//!
//! The *baseline* records a system's known failures. A *case* is a short sequence of requests (*steps*) of the workload `api`.
//! The *sweep* is the fixed list of cases, as opposed to random ones. A failure's *primary* step is the one in its finding.
//!
//! A failure is *unrecorded* if the baseline lacks its case or step, or predates the rule that it breaks. Such a failure passes,
//! with two exceptions. An unrecorded violation fails the gate if the baseline is *strict*: it has every step of the sweep, no
//! violation and no skipped case. And a failure at or after a step that had no result in the baseline makes the verdict
//! `unknown`.

use growler_checker::Evaluation;
use growler_checker::api::StepResult;
use growler_checker::collections::index_sort::IndexSort;
use growler_checker::finding::{BaselineStatus, Finding};
use growler_checker::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus};

use super::changes::{Change, Changes};
use super::comparison::{Comparison, is_regression};
use super::record::{Record, case_outcomes, failure_of};

/// The baseline and the options against which a run's cases are classified.
pub(super) struct CaseRules<'a> {
    /// The baseline's results.
    pub(super) record: &'a Record,
    /// Whether an update was requested.
    pub(super) update: bool,
    /// Whether the update was written.
    pub(super) written: bool,
    /// Whether `--allow` accepts this name.
    pub(super) permits: &'a dyn Fn(&str) -> bool,
}

impl CaseRules<'_> {
    /// The ids of the sweep's cases that a run began but did not decide, in order. That includes failing cases that lack a step's
    /// result which the baseline has.
    pub(super) fn unfinished(&self, evaluation: &Evaluation) -> Vec<String> {
        let sweep = case_outcomes(evaluation).filter(|case| !case.is_random);
        let unfinished = sweep.filter(|case| case.status.is_undecided() || self.has_lost_result(case));
        unfinished.map(|case| case.id.clone()).collect()
    }

    /// Whether a failing case lacks the result of a step that the baseline has.
    fn has_lost_result(&self, case: &CaseOutcome) -> bool {
        let Some(now) = failure_of(case).map(|failure| &failure.signature) else { return false };
        match self.record.failures.get(&case.id) {
            Some(before) => now.results_only_in(&before.signature).next().is_some(),
            None => self.record.recorded.contains(&case.id) && !now.steps_without_result.is_empty(),
        }
    }

    /// Adds the case to `fixed`, `new`, `added` or `unrecorded` in `changes`, or counts it in `known_cases` if it fails exactly
    /// as recorded. Does nothing if it is undecided, or passes and has no recorded failure.
    pub(super) fn compare_case(&self, case: &CaseOutcome, changes: &mut Changes) {
        let before = self.record.failures.get(&case.id);
        let (list, signature) = match (&case.status, before) {
            (CaseStatus::Passed, Some(before)) => (&mut changes.fixed, &before.signature),
            (CaseStatus::Failed(failure), _) => match self.comparison(case) {
                // `Gate::coverage` already lists it as undecided.
                Some(Comparison::Undecided) => return,
                Some(Comparison::Same) => return changes.known_cases += 1,
                _ => (self.list_of(case, failure, changes), &failure.signature),
            },
            _ => return,
        };

        let step = self.unexcused_steps(case).first().copied().unwrap_or(&signature.primary);
        let now = failure_of(case).map(CaseFailure::record);
        list.push(Change {
            name: step.name.clone(),
            warning: now.as_ref().is_some_and(|now| now.warning || *step != signature.primary),
            case: Some(case.id.clone()),
            now,
            before: before.cloned(),
            ..Change::default()
        });
    }

    /// The list in `changes` for a case that failed, but not exactly as recorded.
    fn list_of<'c>(
        &self,
        case: &CaseOutcome,
        failure: &CaseFailure,
        changes: &'c mut Changes,
    ) -> &'c mut Vec<Change> {
        match self.case_status(case) {
            // It still fails in a known way, but some of its recorded steps are now right.
            BaselineStatus::Known => &mut changes.fixed,
            BaselineStatus::Unrecorded => &mut changes.unrecorded,
            _ if self.has_regressed(case) => &mut changes.new,
            _ if self.written && !failure.is_partial => &mut changes.added,
            _ => &mut changes.unrecorded,
        }
    }

    /// The baseline status of a failed case's finding. It is known if the primary step is recorded, even if another step makes
    /// the case new. If `is_strict` is set, an unrecorded violation is new, unless the comparison is undecided.
    pub(super) fn finding_status(
        &self,
        case: &CaseOutcome,
        failure: &CaseFailure,
        is_strict: bool,
    ) -> BaselineStatus {
        if self.knows_step(case, &failure.signature.primary) {
            return BaselineStatus::Known;
        }
        let is_decided = self.comparison(case) != Some(Comparison::Undecided);
        match self.case_status(case) {
            BaselineStatus::Unrecorded if is_strict && is_decided && failure.is_violation => {
                BaselineStatus::New
            }
            status => status,
        }
    }

    fn case_status(&self, case: &CaseOutcome) -> BaselineStatus {
        if matches!(self.comparison(case), Some(Comparison::Same | Comparison::Better)) {
            BaselineStatus::Known
        } else if self.update && !case.is_random {
            BaselineStatus::Accepted
        } else if self.has_regressed(case) {
            BaselineStatus::New
        } else {
            BaselineStatus::Unrecorded
        }
    }

    /// Whether the baseline recorded this failing case as passing, or with fewer wrong steps, even if `--allow` accepts the new
    /// ones.
    fn has_regressed(&self, case: &CaseOutcome) -> bool {
        self.record.recorded.contains(&case.id)
            && matches!(self.comparison(case), None | Some(Comparison::Worse | Comparison::Permitted))
    }

    /// Compares the case's failure with the recorded one. `None` unless the case fails both now and in the baseline.
    fn comparison(&self, case: &CaseOutcome) -> Option<Comparison> {
        let before = self.record.failures.get(&case.id)?;
        Some(Comparison::of(failure_of(case)?, &before.signature, &self.unexcused_steps(case)))
    }

    fn knows_step(&self, case: &CaseOutcome, step: &StepResult) -> bool {
        self.record.failures.get(&case.id).is_some_and(|known| known.signature.contains(step))
    }

    /// Whether `--allow` accepts the case's failure. In a recorded case, a permitted step does not excuse another step that is
    /// new.
    pub(super) fn is_permitted_case(&self, case: &CaseOutcome) -> bool {
        let Some(failure) = failure_of(case) else { return false };
        let is_comparable = self.record.recorded.contains(&case.id) && !failure.is_partial;
        if is_comparable && self.case_status(case) != BaselineStatus::Known {
            self.unexcused_steps(case).is_empty()
        } else {
            self.permits_step(failure, &failure.signature.primary)
        }
    }

    /// The case's wrong steps that the baseline does not have and `--allow` does not accept, the regressions first.
    fn unexcused_steps<'c>(&self, case: &'c CaseOutcome) -> Vec<&'c StepResult> {
        let Some(failure) = failure_of(case) else { return Vec::new() };
        let unknown = failure.signature.steps().filter(|step| !self.knows_step(case, step));
        let mut steps: Vec<_> = unknown.filter(|step| !self.permits_step(failure, step)).collect();

        if let Some(before) = self.record.failures.get(&case.id) {
            steps.index_sort_by_key(|step| !is_regression(step, failure, &before.signature));
        }
        steps
    }

    fn permits_step(&self, failure: &CaseFailure, step: &StepResult) -> bool {
        let finding = failure.finding.iter().filter(|_| *step == failure.signature.primary);
        (self.permits)(&step.name) || finding.flat_map(Finding::names).any(self.permits)
    }
}
