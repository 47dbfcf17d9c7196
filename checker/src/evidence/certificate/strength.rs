//! The definition of a certificate for any model, in terms of the full and weak forms of operations.
//!
//! A *certificate* is a minimal counterexample to linearizability, and its operations are its *members*. They are *strong*:
//! they count in their *full* form, as recorded. All others are *weak*: optional, and without their responses. Budgets are
//! counted in search *steps*.

use super::CertificateFault;
use super::search::Exhausted;
use crate::specification::Job;

/// The step budget of all searches for one certificate, as a multiple of the budget of one search. Most take very few steps.
const LONG_SEARCHES: u64 = 4;

/// An operation at full strength, and what weakening leaves of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Strength<O> {
    /// The operation as it was recorded.
    pub full: Job<O>,
    /// Its weak form, which is always optional; none for a read.
    pub weak: Option<Job<O>>,
}

/// Decides whether the strong operations can be ordered, with any of the weak ones between them. Decrements the step budget.
pub(super) type Decision<'d, O> = &'d dyn Fn(&[&Job<O>], &[&Job<O>], &mut u64) -> Result<bool, Exhausted>;

/// Checks that the members prove a violation and, with `all_needed`, that each is needed. `members` and the operations named
/// in an error are positions in `operations`. `steps` is the budget of one search.
pub(super) fn prove<O>(
    operations: &[Strength<O>],
    members: &[usize],
    all_needed: bool,
    can_be_ordered: Decision<'_, O>,
    steps: u64,
) -> Result<(), CertificateFault> {
    let mut is_member = vec![false; operations.len()];
    for &member in members {
        let index = member as u64;
        let seen = is_member.get_mut(member).ok_or(CertificateFault::Stranger { index })?;
        if std::mem::replace(seen, true) {
            return Err(CertificateFault::Twice { index });
        }
    }
    if members.is_empty() {
        return Err(CertificateFault::Empty);
    }
    let mut left = steps.saturating_mul(LONG_SEARCHES);
    let mut is_refuted = |weakened: Option<usize>| {
        let (mut strong, mut weak) = (Vec::with_capacity(members.len()), Vec::new());
        for (at, operation) in operations.iter().enumerate() {
            if is_member[at] && weakened != Some(at) {
                strong.push(&operation.full);
            } else {
                weak.extend(&operation.weak);
            }
        }
        let most = steps.min(left);
        let mut unspent = most;
        let answer = can_be_ordered(&strong, &weak, &mut unspent);
        left -= most - unspent;
        answer.map(|can_be_ordered| !can_be_ordered).map_err(|Exhausted| CertificateFault::SPENT)
    };
    if !is_refuted(None)? {
        return Err(CertificateFault::ProvesNothing);
    }
    for &member in members.iter().filter(|_| all_needed) {
        if is_refuted(Some(member))? {
            return Err(CertificateFault::NotNeeded { index: member as u64 });
        }
    }
    Ok(())
}
