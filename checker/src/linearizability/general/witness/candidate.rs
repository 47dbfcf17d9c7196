//! A *candidate*: a prefix of a linearization (here called a partial order) that the witness search may extend.
//!
//! The witness search looks for one linearization. A *job* is an operation with the interval in which it may take effect, and
//! is *open* from its call to its return. An open job's *slot* is the index of its bit in a candidate. A *class* is a set of
//! equal indeterminate jobs.

use std::rc::Rc;

use smallvec::SmallVec;

use super::super::configuration::Link;
use super::super::hash::mix;
use super::super::{JobId, Moment};

/// Where a job is inserted into a candidate's order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    /// At its end.
    End,
    /// At its end, where it becomes the [`Overwrite`].
    Overwrite,
    /// Just before the [`Overwrite`].
    Hidden,
}

/// The latest write that may hide other jobs.
///
/// A job can still be inserted just before it, if the job had been called by then and the write leads to the same state
/// anyway. Nothing after the write changes. So the search need not guess early which writes were overwritten unseen.
///
/// For example, writes of 1 and 2 overlap, and the write of 2 returns first and is applied. When the write of 1 returns,
/// it can be *hidden* before the write of 2, so that the state stays 2.
#[derive(Debug, Clone, Copy)]
pub(super) struct Overwrite {
    pub(super) job: JobId,
    /// The moment at which it took effect.
    pub(super) at: Moment,
    pub(super) before: u32,
    pub(super) after: u32,
    /// Whether the write's result seems independent of the previous state. If so, only another such write replaces it
    /// as the overwrite.
    pub(super) seems_blind: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Candidate {
    pub(super) state: u32,
    pub(super) path: Link,
    pub(super) overwrite: Option<Overwrite>,
    /// A bit for the slot of each open job that has taken effect.
    applied: SmallVec<[u64; 2]>,
    /// Lower is more promising.
    pub(super) penalty: i64,
    pub(super) spent: Spent,
}

impl Candidate {
    pub(super) fn new(state: u32, path: Link) -> Self {
        Self { state, path, overwrite: None, applied: SmallVec::new(), penalty: 0, spent: Spent::default() }
    }

    pub(super) fn has(&self, slot: u32) -> bool {
        self.applied.get(slot as usize / 64).is_some_and(|word| word >> (slot % 64) & 1 == 1)
    }

    /// Sets a slot's bit, or clears it.
    pub(super) fn toggle(&mut self, slot: u32) {
        let word = slot as usize / 64;
        if word >= self.applied.len() {
            self.applied.resize(word + 1, 0);
        }
        self.applied[word] ^= 1 << (slot % 64);
    }

    /// A hash of the state, the applied open jobs and the state before the `Overwrite`. It ignores which indeterminate jobs
    /// were used. Candidates with the same one count as duplicates.
    pub(super) fn fingerprint(&self) -> u64 {
        let before = self.overwrite.map_or(u32::MAX, |overwrite| overwrite.before);
        let words = self.applied.iter().zip(1..).filter(|&(&word, _)| word != 0);
        words
            .fold(mix(mix(1, self.state.into()), before.into()), |hash, (&word, at)| mix(mix(hash, at), word))
    }

    pub(super) fn states(&mut self) -> impl Iterator<Item = &mut u32> {
        let others = self.overwrite.iter_mut().flat_map(|write| [&mut write.before, &mut write.after]);
        std::iter::once(&mut self.state).chain(others)
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + if self.applied.spilled() { size_of_val(&self.applied[..]) } else { 0 }
    }
}

/// How many members of each class of indeterminate jobs have taken effect. The class of the latest use is kept apart,
/// in `last`, so that candidates with the same parent can share `counts`.
#[derive(Debug, Clone, Default)]
pub(super) struct Spent {
    counts: Option<Rc<Vec<u32>>>,
    last: Option<u32>,
    pub(super) total: u32,
}

impl Spent {
    /// How many members of each class have taken effect, indexed by class. Classes beyond the end have a count of zero.
    pub(super) fn counts(&self) -> Rc<Vec<u32>> {
        let mut counts = self.counts.clone().unwrap_or_default();
        if let Some(class) = self.last.map(|class| class as usize) {
            let counts = Rc::make_mut(&mut counts);
            counts.resize(counts.len().max(class + 1), 0);
            counts[class] += 1;
        }
        counts
    }

    /// Returns these uses plus one more of `class`. `counts` must be the result of `self.counts()`, which the caller
    /// computes once for all classes.
    pub(super) fn and(&self, counts: &Rc<Vec<u32>>, class: u32) -> Self {
        Self { counts: Some(Rc::clone(counts)), last: Some(class), total: self.total + 1 }
    }
}
