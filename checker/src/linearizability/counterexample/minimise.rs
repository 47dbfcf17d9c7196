//! Reduces a *proof*, a set of operations that shows a linearizability violation, to an irreducible one, for any model.
//!
//! A proof's *members* are indexes of *entries*, the operations that constrain the order. To *weaken* an operation is to ignore
//! its response and make its effect optional. An *attempt* tests whether a set is a proof.
//!
//! `prove` checks the history with everything but a given set weakened. Weakening only allows more orders, so every superset
//! of a proof is a proof. QuickXplain (Junker 2004) therefore finds k needed operations among n by bisection, in about 2 k
//! log₂(n / k) attempts, mostly on small sets. For example, if 2 and 5 of 0 to 7 are needed, it assumes 0 to 3 and reduces 4
//! to 7 to 5. Then it assumes 5 and reduces 0 to 3 to 2.
//!
//! The budget is counted in steps, so results are deterministic. An undecided attempt is never taken for a result: its
//! members are kept, and at the end the removal of each member is tried once more.

use std::collections::BTreeMap;

use crate::linearizability::general::{Answer, Limits};

/// One attempt may use the remaining budget divided by this, since attempts are many and mostly small.
const ATTEMPT_SHARE: u64 = 8;
/// The size of the largest set of members whose result is cached.
const REMEMBERED: usize = 16;

/// A function that checks the history within the limits, with all but the given members weakened. It returns the result and its
/// cost in steps.
pub(crate) trait Prove: FnMut(&[usize], Limits) -> (Answer, u64) {}
impl<P: FnMut(&[usize], Limits) -> (Answer, u64)> Prove for P {}

/// Minimises proofs with the function `prove`, within a budget of steps.
pub(crate) struct Minimiser<P> {
    prove: P,
    limits: Limits,
    steps: u64,
    /// Caches the results for small sets of members, which are tried repeatedly. An undecided attempt is cached too,
    /// since a retry would get fewer steps.
    known: BTreeMap<Vec<usize>, Option<bool>>,
}

/// A minimised proof.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Core {
    /// The remaining operations, sorted.
    pub(crate) members: Vec<usize>,
    /// Whether each member was shown to be necessary. False if the budget ran out first.
    pub(crate) irreducible: bool,
}

impl<P: FnMut(&[usize], Limits) -> (Answer, u64)> Minimiser<P> {
    pub(crate) fn new(limits: Limits, prove: P) -> Self {
        Self { prove, limits, steps: 0, known: BTreeMap::new() }
    }

    /// Caps the remaining budget at `steps`.
    pub(crate) fn afford(&mut self, steps: u64) {
        self.limits.steps = self.limits.steps.min(steps);
    }

    pub(crate) fn steps(&self) -> u64 {
        self.steps
    }

    pub(crate) fn steps_left(&self) -> u64 {
        self.limits.steps
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.limits.steps == 0
    }

    /// Whether these entries prove a violation with all others weakened; none if undecided.
    pub(crate) fn attempt(&mut self, members: &[usize]) -> Option<bool> {
        if members.len() > REMEMBERED {
            return self.search(members);
        }

        let mut sorted = members.to_vec();
        sorted.sort_unstable();
        if let Some(&is_proof) = self.known.get(&sorted) {
            return is_proof;
        }
        let is_proof = self.search(members);
        self.known.insert(sorted, is_proof);
        is_proof
    }

    fn search(&mut self, members: &[usize]) -> Option<bool> {
        if self.is_spent() {
            return None;
        }
        let share = (self.limits.steps / ATTEMPT_SHARE).max(1);
        let (answer, steps) = (self.prove)(members, Limits { steps: share, ..self.limits });
        self.limits.steps = self.limits.steps.saturating_sub(steps.max(1));
        self.steps += steps;
        match answer {
            Answer::Not { .. } => Some(true),
            Answer::Linearizable => Some(false),
            Answer::Unknown { .. } => None,
        }
    }

    /// Whether these entries are known to prove a violation with all others weakened.
    pub(crate) fn proves(&mut self, members: &[usize]) -> bool {
        self.attempt(members) == Some(true)
    }

    /// Truncates `members` to the shortest prefix that is a proof, if any is. About log₂ n attempts.
    pub(crate) fn until_refuted(&mut self, members: &mut Vec<usize>) {
        let (mut low, mut high) = (0, members.len());
        while low + 1 < high {
            let middle = low.midpoint(high);
            if self.proves(&members[..middle]) {
                high = middle;
            } else {
                low = middle;
            }
        }
        members.truncate(high);
    }

    /// An irreducible subset of `entries`, which must be a proof. Of two interchangeable entries, the first is kept. If the
    /// budget runs out, the result may be all of `entries`, and is not marked irreducible.
    pub(crate) fn core(&mut self, entries: &[usize]) -> Core {
        let mut members = Vec::new();
        self.explain(&mut Vec::new(), false, entries, &mut members);
        members.sort_unstable();
        if self.proves(&members) {
            return self.confirmed(members);
        }
        // The budget is spent, so only the input is known to be a proof.
        let mut members = entries.to_vec();
        members.sort_unstable();
        Core { members, irreducible: false }
    }

    /// One step of the bisection: adds to `needed` the `entries` that a proof needs if it also has `others`. `grown` is
    /// false if `others` is unchanged since the last attempt, and so need not be tried alone.
    fn explain(&mut self, others: &mut Vec<usize>, grown: bool, entries: &[usize], needed: &mut Vec<usize>) {
        if entries.is_empty() || (grown && self.proves(others)) {
            return;
        }
        if let &[entry] = entries {
            needed.push(entry);
            return;
        }
        let (first, second) = entries.split_at(entries.len() / 2);
        let (before, found) = (others.len(), needed.len());
        others.extend(first);
        self.explain(others, true, second, needed);
        others.truncate(before);
        others.extend(&needed[found..]);
        self.explain(others, others.len() > before, first, needed);
        others.truncate(before);
    }

    /// Tries once more to remove each member, and returns those that remain. The result is marked irreducible only if
    /// every attempt was decided.
    fn confirmed(&mut self, mut members: Vec<usize>) -> Core {
        let mut irreducible = true;
        for at in (0..members.len()).rev() {
            let mut rest = members.clone();
            rest.remove(at);
            match self.attempt(&rest) {
                // The member is not needed. It was kept only because an earlier attempt was undecided.
                Some(true) => members = rest,
                Some(false) => {}
                None => irreducible = false,
            }
        }
        Core { members, irreducible }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::Moment;

    const PLENTY: Limits = Limits { steps: 1 << 20, bytes: 1 << 20 };

    /// A proof function that needs `all` among its members, and counts the attempts.
    fn needing<'a>(
        all: &'a [usize],
        attempts: &'a mut u64,
    ) -> impl FnMut(&[usize], Limits) -> (Answer, u64) + 'a {
        |members, _| {
            *attempts += 1;
            let refuted = all.iter().all(|needed| members.contains(needed));
            (if refuted { Answer::Not { at: Moment::START } } else { Answer::Linearizable }, 1)
        }
    }

    #[test]
    fn finds_what_is_needed_in_a_number_of_attempts_that_grows_with_the_logarithm() {
        let entries: Vec<usize> = (0..100_000).collect();
        for needed in [&[7][..], &[0, 99_999], &[3, 4, 5, 50_000]] {
            let mut attempts = 0;
            let core = Minimiser::new(PLENTY, needing(needed, &mut attempts)).core(&entries);
            assert_eq!(core, Core { members: needed.to_vec(), irreducible: true });
            let k = needed.len() as u64;
            assert!(attempts <= 2 * k * 17 + 3 * k, "{attempts} attempts for {k} members");
        }
    }

    #[test]
    fn keeps_what_comes_first_of_two_that_can_stand_in_for_each_other() {
        let either = |members: &[usize], _: Limits| {
            let refuted = members.contains(&5) || members.contains(&9);
            (if refuted { Answer::Not { at: Moment::START } } else { Answer::Linearizable }, 1)
        };
        assert_eq!(Minimiser::new(PLENTY, either).core(&[9, 1, 5, 3]).members, [9]);
        assert_eq!(Minimiser::new(PLENTY, either).core(&[5, 3, 9, 1]).members, [5]);
    }

    #[test]
    fn never_takes_an_undecided_attempt_for_an_answer() {
        let unknown = Answer::Unknown {
            from: Moment::START,
            to: Moment::START,
            why: crate::linearizability::general::Exhausted::Steps,
        };
        // Small sets cannot be decided.
        let hard = |members: &[usize], _: Limits| {
            (if members.len() < 4 { unknown } else { Answer::Not { at: Moment::START } }, 1)
        };
        let core = Minimiser::new(PLENTY, hard).core(&[0, 1, 2, 3, 4, 5, 6, 7]);
        assert_eq!((core.members.len(), core.irreducible), (4, false));
    }

    #[test]
    fn does_not_repeat_an_undecided_attempt() {
        let why = crate::linearizability::general::Exhausted::Steps;
        let unknown = Answer::Unknown { from: Moment::START, to: Moment::START, why };
        let mut search = Minimiser::new(PLENTY, |_: &[usize], _: Limits| (unknown, 7));
        assert_eq!((search.attempt(&[1, 2]), search.attempt(&[2, 1]), search.steps()), (None, None, 7));
    }

    #[test]
    fn says_so_when_the_budget_ends_first() {
        let mut attempts = 0;
        let few = Limits { steps: 10, ..PLENTY };
        let core = Minimiser::new(few, needing(&[3, 50], &mut attempts)).core(&(0..100).collect::<Vec<_>>());
        assert!(!core.irreducible && core.members.contains(&3) && core.members.contains(&50), "{core:?}");
        assert!(attempts <= 10);
    }
}
