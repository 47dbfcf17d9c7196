//! The note on power losses that discarded nothing. A pass may mean that the system syncs, or that the fault missed its writes.

use growler_checker::finding::Note;
use growler_nemesis::Plan;
use growler_nemesis::internal::discarded_anything;

/// The note for an executed plan, if it needs one.
pub(super) fn note(plan: &Plan) -> Option<Note> {
    let losses: Vec<bool> = plan.faults.iter().filter_map(discarded_anything).collect();
    let subject = match (losses.iter().filter(|discarded| !**discarded).count(), losses.len()) {
        (0, _) => return None,
        (_, 1) => "the power loss".to_owned(),
        (empty, all) => format!("{empty} of {all} power losses"),
    };
    Some(Note::remark(format!(
        "{subject} discarded nothing, and so tested no more than a kill; that is expected if the nodes sync every write"
    )))
}
