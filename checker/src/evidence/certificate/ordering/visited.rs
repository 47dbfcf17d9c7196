//! What a search need not try again.

use std::collections::HashMap;
use std::hash::Hash;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::history::Moment;

/// The weak operations that were used, and have not ended: by number, in order.
pub(super) type Used = SmallVec<[u32; 4]>;

/// Adds one to those that were used, and forgets those that are over.
pub(super) fn using(used: &[u32], more: Option<u32>, is_over: &dyn Fn(u32) -> bool) -> Used {
    let mut used: Used = used.iter().copied().chain(more).filter(|&id| !is_over(id)).collect();
    used.sort_unstable();
    used
}

/// Where the search has been. Whoever comes to the same place later, or with more used up, can do no better.
#[derive(Debug)]
pub(super) struct Tried<P> {
    places: FxHashMap<P, Vec<([Moment; 2], Used)>>,
}

impl<P> Default for Tried<P> {
    fn default() -> Self {
        Self { places: HashMap::default() }
    }
}

impl<P: Hash + Eq> Tried<P> {
    /// Whether it is worth to go on from a place at these moments.
    pub(super) fn is_new(
        &mut self,
        place: P,
        moments: [Moment; 2],
        used: &Used,
        is_over: impl Fn(u32) -> bool,
    ) -> bool {
        let before = self.places.entry(place).or_default();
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
