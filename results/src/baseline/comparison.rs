//! Compares the failure of a case with the one that its baseline records.
//!
//! A step without a result may hide a failure, and changes what the later steps can show. So a slower or faster machine can
//! give another failure on an unchanged server.

use growler_checker::internal::api::{CaseFailure, FailureSignature, StepResult};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Same,
    /// Only some of its wrong steps are left.
    Better,
    Worse,
    /// The run left a step undecided.
    Undecided,
    /// It is worse only where the baseline lacks a result.
    Unrecorded,
}

impl Comparison {
    pub(super) fn of(failure: &CaseFailure, before: &FailureSignature) -> Self {
        let now = &failure.signature;
        if failure.is_partial || lacks_recorded_result(now, before) {
            return if has_earlier_violation(now, before) { Self::Worse } else { Self::Undecided };
        }

        if now.steps().any(|step| is_regression(step, now, before)) {
            Self::Worse
        } else if !before.covers(now) {
            Self::Unrecorded
        } else if now.covers(before) {
            Self::Same
        } else {
            Self::Better
        }
    }
}

/// Whether a step has no result now, unlike in the baseline.
pub(super) fn lacks_recorded_result(now: &FailureSignature, before: &FailureSignature) -> bool {
    !now.steps_without_result.is_subset(&before.steps_without_result)
}

/// The baseline says nothing from the first step on that has a result only now.
pub(super) fn is_regression(wrong: &StepResult, now: &FailureSignature, before: &FailureSignature) -> bool {
    let mut gained = before.steps_without_result.difference(&now.steps_without_result);
    !before.contains(wrong) && gained.all(|step| wrong.step < *step)
}

/// An undecided step may change the recorded violation, or let the attempt go past it. It cannot cause an earlier one.
fn has_earlier_violation(now: &FailureSignature, before: &FailureSignature) -> bool {
    let is_earlier = before.violation_step().is_none_or(|step| now.primary.step < step);
    is_earlier && is_regression(&now.primary, now, before)
}
