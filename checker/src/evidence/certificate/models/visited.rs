//! Remembers the states that a search has visited, so that it can prune those that are no better.
//!
//! This is part of the verifier of linearizability counterexamples. A *weak* operation is one outside the counterexample, which
//! the search may apply at most once. One visit *dominates* another if it can continue in every way that the other can.

use std::collections::HashMap;
use std::hash::Hash;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::history::Moment;

/// The sorted ids of the weak operations that were used and have not ended.
pub(super) type Used = SmallVec<[u32; 4]>;

/// The ids of weak operations in `used` plus `more`, sorted, without those that have ended according to `is_over`.
pub(super) fn using(used: &[u32], more: Option<u32>, is_over: &dyn Fn(u32) -> bool) -> Used {
    let mut used: Used = used.iter().copied().chain(more).filter(|&id| !is_over(id)).collect();
    used.sort_unstable();
    used
}

/// Visited states. Reaching the same state later, or with more operations used, cannot do better and is pruned.
#[derive(Debug)]
pub(super) struct Visited<P> {
    by_state: FxHashMap<P, Vec<([Moment; 2], Used)>>,
}

impl<P> Default for Visited<P> {
    fn default() -> Self {
        Self { by_state: HashMap::default() }
    }
}

impl<P: Hash + Eq> Visited<P> {
    /// Records a visit to `state` and returns true, unless an earlier visit dominates it. That visit must be no later
    /// in either of the `moments`, and have used no operation outside `used`, except those that have ended (`is_over`).
    pub(super) fn is_new(
        &mut self,
        state: P,
        moments: [Moment; 2],
        used: &Used,
        is_over: impl Fn(u32) -> bool,
    ) -> bool {
        let before = self.by_state.entry(state).or_default();
        let is_better = |(then, spent): &([Moment; 2], Used)| {
            then[0] <= moments[0]
                && then[1] <= moments[1]
                && spent.iter().all(|id| is_over(*id) || used.binary_search(id).is_ok())
        };
        let is_new = !before.iter().any(is_better);
        if is_new {
            before.push((moments, used.clone()));
        }
        is_new
    }
}
