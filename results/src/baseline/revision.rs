//! Shows a failing case as the rules that wrote a baseline would have judged it.
//!
//! So a new release keeps the gate of an unchanged server green, and still compares every result that the baseline has.

use std::borrow::Cow;

use growler_checker::internal::api::{
    CaseFailure, CaseOutcome, CaseStatus, FailureSignature, RuleChange, StepResult,
};

use super::record::{Record, failure_of};

/// The first wrong step of a recorded case that only a rule newer than the baseline finds.
pub(super) fn newer_step<'c>(record: &Record, case: &'c CaseOutcome) -> Option<&'c StepResult> {
    let failure = failure_of(case).filter(|_| record.recorded.contains(&case.id))?;
    failure.signature.steps().find(|step| recorded_form(record, case, failure, step).is_none())
}

/// A case without the results of newer rules, and with the others as the baseline words them.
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

/// None if the baseline's rules accept the response.
fn recorded_form(
    record: &Record,
    case: &CaseOutcome,
    failure: &CaseFailure,
    step: &StepResult,
) -> Option<StepResult> {
    let mut before = record.failures.get(&case.id).into_iter().flat_map(|known| known.signature.steps());
    let change = failure.revised.iter().find(|(revised, _)| revised == step).map(|(_, change)| *change);

    match change {
        // An update of a part of the cases leaves the revision as it was.
        Some(RuleChange::Added(revision)) if revision > record.rules_revision() => {
            before.find(|known| *known == step).cloned()
        }
        Some(RuleChange::Reworded(revision)) if revision > record.rules_revision() => Some(
            before.find(|known| known.step == step.step && known.name == step.name).unwrap_or(step).clone(),
        ),
        _ => Some(step.clone()),
    }
}
