//! Compares the failure of a case with the one that its baseline records.
//!
//! A *case* is a short sequence of requests (*steps*) of the workload `api`. A failure's *signature* lists its wrong steps and
//! its steps without a result. The *baseline* records the known failures.
//!
//! A step without a result may hide a failure, and changes what the later steps can show. So a slower or faster machine can
//! give another failure on an unchanged server.
//!
//! If only the run lacks the result, the case is undecided. Earlier steps are compared as usual. A later violation is
//! new, unless the baseline has one at its step or before it.
//!
//! If only the baseline lacks the result, a new wrong result from that step on is unrecorded, and the verdict is
//! `unknown` until the baseline is updated. A crash is always new. Without a new wrong result, the case counts as fixed.

use growler_checker::anomaly::dynamodb::SERVER_CRASH;
use growler_checker::api::{FailureSignature, StepResult};
use growler_checker::verdict::cases::CaseFailure;

/// How a case's failure in this run compares with its failure in the baseline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Comparison {
    Same,
    /// Only some of its wrong steps are left, or a step has gained a result.
    Better,
    Worse,
    /// It is worse only in ways that `--allow` accepts.
    Permitted,
    /// The run left a step undecided.
    Undecided,
    /// It is worse only where the baseline lacks a result.
    Unrecorded,
}

impl Comparison {
    /// Compares `failure` with the recorded signature `before`. `unexcused` are the wrong steps of `failure` that are neither
    /// recorded nor permitted.
    pub(super) fn of(failure: &CaseFailure, before: &FailureSignature, unexcused: &[&StepResult]) -> Self {
        let now = &failure.signature;
        if unexcused.iter().any(|step| is_regression(step, failure, before)) {
            Self::Worse
        } else if failure.is_partial || now.results_only_in(before).next().is_some() {
            Self::Undecided
        } else if now == before {
            Self::Same
        } else if before.covers(now) {
            Self::Better
        } else if unexcused.is_empty() {
            Self::Permitted
        } else {
            Self::Unrecorded
        }
    }
}

/// Whether `wrong`, a wrong step that the baseline lacks, is a regression. It is not if a step without a result, in either run,
/// can explain it. A crash is always a regression.
pub(super) fn is_regression(wrong: &StepResult, failure: &CaseFailure, before: &FailureSignature) -> bool {
    let now = &failure.signature;
    let is_unrecorded = before.results_only_in(now).any(|step| *step <= wrong.step);
    let is_undecided = failure.is_partial || now.results_only_in(before).any(|step| *step <= wrong.step);

    // An undecided step may alter the recorded violation, or let the case run past it, but it excuses no earlier violation.
    let is_earlier_violation =
        *wrong == now.primary && before.violation_step().is_none_or(|step| wrong.step < step);
    let is_explained = is_unrecorded || (is_undecided && !is_earlier_violation);

    !is_explained || wrong.name == SERVER_CRASH
}
