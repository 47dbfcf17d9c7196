//! The set of *members* (operations of a counterexample) that a partial linearization contains, for the verifier's searches. A
//! member is identified by its *position* among the members in call order.

use smallvec::SmallVec;

/// The positions of the members in a partial linearization: all below `first_open`, and the later ones in `further`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Placed {
    first_open: usize,
    further: SmallVec<[usize; 4]>,
}

impl Placed {
    /// A copy with `position` added.
    pub(super) fn and(&self, position: usize) -> Self {
        let mut all = self.clone();
        all.further.push(position);
        all.further.sort_unstable();
        while all.further.first() == Some(&all.first_open) {
            all.further.remove(0);
            all.first_open += 1;
        }
        all
    }

    /// The positions below `all` that are not in the set, in ascending order.
    pub(super) fn open(&self, all: usize) -> impl Iterator<Item = usize> {
        (self.first_open..all).filter(|position| !self.further.contains(position))
    }
}
