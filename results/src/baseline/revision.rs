//! Reinterprets a failing case under the revision of the rules that its baseline was recorded with.
//!
//! The *baseline* records a system's known failures. A *case* is a short sequence of requests (*steps*) of the workload `api`.
//! The *rules* decide which responses are wrong, and a release that adds or rewords one has a higher revision.
//!
//! This way, an unchanged server still passes its gate with a new release, and every recorded result is still compared.

use std::borrow::Cow;

use growler_checker::api::{FailureSignature, RuleChange, StepResult};
use growler_checker::verdict::cases::{CaseFailure, CaseOutcome, CaseStatus};

use super::record::{Record, failure_of};

/// The first wrong step of a recorded case that only a rule newer than the baseline finds.
pub(super) fn newer_step<'c>(record: &Record, case: &'c CaseOutcome) -> Option<&'c StepResult> {
    let failure = failure_of(case).filter(|_| record.recorded.contains(&case.id))?;
    failure.signature.steps().find(|step| recorded_form(record, case, failure, step).is_none())
}

/// The case as the baseline's rules would have recorded it: without the wrong steps that only newer rules detect, and with
/// reworded results in their old wording. With no wrong step left it passes, or is undecided if it did not finish. A case that
/// `record` lacks is unchanged.
pub(super) fn as_recorded<'c>(record: &Record, case: &'c CaseOutcome) -> Cow<'c, CaseOutcome> {
    let is_comparable =
        |failure: &&CaseFailure| !failure.revised.is_empty() && record.recorded.contains(&case.id);
    let Some(failure) = failure_of(case).filter(is_comparable) else { return Cow::Borrowed(case) };

    let mut steps = failure.signature.steps().filter_map(|step| recorded_form(record, case, failure, step));
    let status = match steps.next() {
        Some(primary) => {
            let steps_without_result = failure.signature.steps_without_result.clone();
            let signature = FailureSignature { primary, other_steps: steps.collect(), steps_without_result };
            CaseStatus::Failed(Box::new(CaseFailure { signature, ..failure.clone() }))
        }
        None if failure.is_partial => CaseStatus::Undecided,
        None => CaseStatus::Passed,
    };
    Cow::Owned(CaseOutcome { id: case.id.clone(), is_random: case.is_random, status })
}

/// A wrong step as the baseline's rules would have recorded it. `None` if those rules accept the response.
fn recorded_form(
    record: &Record,
    case: &CaseOutcome,
    failure: &CaseFailure,
    step: &StepResult,
) -> Option<StepResult> {
    let mut before = record.failures.get(&case.id).into_iter().flat_map(|known| known.signature.steps());
    let change = failure.revised.iter().find(|(revised, _)| revised == step).map(|(_, change)| *change);

    match change {
        // A partial update does not raise the revision, so the baseline may have this step even though its rule is newer.
        Some(RuleChange::Added(revision)) if revision > record.rules_revision() => {
            before.find(|known| *known == step).cloned()
        }
        Some(RuleChange::Reworded(revision)) if revision > record.rules_revision() => Some(
            before.find(|known| known.step == step.step && known.name == step.name).unwrap_or(step).clone(),
        ),
        _ => Some(step.clone()),
    }
}
