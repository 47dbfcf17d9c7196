//! Shortens a list that proves a violation, by removing runs of its members.

/// The runs that [`remove_runs`] tries for each length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Runs {
    FromStart,
    FromEnd,
    LastOnly,
}

/// Removes ever shorter runs of a proof's members while the rest is a proof. Returns false at the first undecided attempt.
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
