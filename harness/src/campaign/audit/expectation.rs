//! Which guarantees an audit must decide: those of `--require`, and those that its baseline has tested.

use growler_results::baseline::Changes;
use growler_results::files::audit::{Answer, Asked};
use growler_results::verdict::Verdict;

use super::selection::Selection;

/// The verdict for a row that would otherwise pass. If it had to be decided and is not, its first reason says so.
pub(super) fn enforce(row: &mut Asked, selection: &Selection, changes: Option<&Changes>) -> Verdict {
    let verdict = match row.answer {
        Answer::Kept | Answer::Broken => return Verdict::Pass,
        Answer::NotOffered => Verdict::Violation,
        Answer::NotShown => Verdict::Vacuous,
    };
    let demand = if selection.requires(&row.workload) {
        "required by --require"
    } else if changes.is_some_and(|changes| changes.recorded && !changes.update) && !row.known {
        "tested in the baseline"
    } else {
        return Verdict::Pass;
    };
    let reason = format!("{demand}, but {}: {}", row.answer.words(), row.reasons.join("; "));
    row.reasons = vec![reason];
    verdict
}
