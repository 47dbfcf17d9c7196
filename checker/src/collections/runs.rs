//! Shortens a list that proves a violation, by removing runs of consecutive members, as in delta debugging.

/// Which runs of consecutive members [`remove_runs`] tries to remove for each run length, and in which order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runs {
    /// Every run, from the start of the list to its end.
    FromStart,
    /// Every run, from the end of the list to its start.
    FromEnd,
    /// Only the run at the end of the list.
    LastOnly,
}

/// Tries to remove runs of a proof's members, halving the run length down to 1. A removal is kept if `is_proof` returns
/// `Some(true)` for the rest. If `is_proof` returns `None` (undecided), this stops and returns false; otherwise
/// the result is true, even if nothing was removed. `members` gives the list inside `proof`, which is shortened in place.
///
/// The members are a proof at every step, so a search that runs out of budget keeps its progress.
pub(crate) fn remove_runs<P, T>(
    proof: &mut P,
    members: fn(&mut P) -> &mut Vec<T>,
    runs: Runs,
    mut is_proof: impl FnMut(&P) -> Option<bool>,
) -> bool {
    let mut length = members(proof).len();
    while length > 1 {
        length = length.div_ceil(2);
        let mut kept = 0;
        while kept < members(proof).len() {
            let untried = members(proof).len() - kept;
            let count = length.min(untried);
            let start = if runs == Runs::FromStart { kept } else { untried - count };

            let removed: Vec<T> = members(proof).drain(start..start + count).collect();
            let answer = is_proof(proof);
            if answer != Some(true) {
                members(proof).splice(start..start, removed);
                kept += count;
            }

            if answer.is_none() {
                return false;
            }
            if runs == Runs::LastOnly {
                break;
            }
        }
    }
    true
}
