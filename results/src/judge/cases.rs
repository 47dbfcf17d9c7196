//! Whether a run of the workload `api` finished the test cases that it had to.

use growler_checker::Evaluation;
use growler_checker::evaluation::cases_of;
use growler_checker::verdict::cases::CaseStatus;

use crate::baseline::{case_outcomes, is_pattern};
use crate::files::test_file::TestFile;
use crate::text::words::counted;

/// The id of the run's only case, if `--case` named one.
#[must_use]
pub fn single_case(test: &TestFile) -> Option<String> {
    test.values_of("case").pop().filter(|case| !is_pattern(case))
}

/// A sentence on why the run is inconclusive because cases have no result: it ended before reaching them, none that `--case`
/// selects finished, or some are undecided although `--case` or a full baseline update needs them all. Otherwise `None`.
pub(super) fn unfinished(test: &TestFile, evaluation: &Evaluation) -> Option<String> {
    if let Some(id) = single_case(test) {
        return unfinished_case(&id, evaluation);
    }

    let cases = cases_of(evaluation)?;
    if cases.unreached > 0 {
        return Some(format!("the run ended before it reached {}", counted(cases.unreached, "case")));
    }

    let has_decided =
        cases.outcomes.iter().any(|case| matches!(case.status, CaseStatus::Passed | CaseStatus::Failed(_)));
    let pattern = test.values_of("case").pop();
    if let Some(pattern) = pattern.as_ref().filter(|_| !has_decided) {
        return Some(format!("no case of `{pattern}` finished: each is skipped, not offered or undecided"));
    }

    // A run that is compared with a baseline checks this itself.
    let must_decide_all = match &test.baseline {
        Some(gate) => gate.update && cases.is_whole,
        None => pattern.is_some(),
    };
    let undecided = Vec::from_iter(cases.outcomes.iter().filter(|case| case.status.is_undecided()));
    let first = undecided.first().filter(|_| must_decide_all)?;

    let count = counted(undecided.len(), "case");
    let remedy = if test.baseline.is_some() { "; raise --timeout, or list them under `skip`" } else { "" };
    Some(format!("timeouts, errors or a cap left {count} undecided, such as {}{remedy}", first.id))
}

fn unfinished_case(id: &str, evaluation: &Evaluation) -> Option<String> {
    match case_outcomes(evaluation).find(|case| case.id == id).map(|case| &case.status) {
        Some(CaseStatus::Passed | CaseStatus::Failed(_)) => None,
        Some(CaseStatus::Unsupported) => Some(format!("the case {id} needs a feature that the server lacks")),
        _ => Some(format!("the case {id} did not finish")),
    }
}
