//! The reads and writes that reported cycles explain. The search continues without them, so that one cycle hides no other.
//!
//! A cycle that violates a weak level violates every stronger one, where it would mask all others. So its *culprits*,
//! the reads or writes that it is blamed on, are left out for those levels, and for no others.
//!
//! This is part of the isolation check. A *strength* is an isolation level, given as the mildest class of cycle
//! (*phenomenon*) that it forbids and the order, such as real time, that it respects. A *step* is one edge of a cycle.

use rustc_hash::FxHashMap;

use super::search::{Step, culprits};
use crate::transactions::graph::Relation;
use crate::transactions::phenomena::{Phenomenon, Strength, Within};

/// For each transaction and key, a bit set of the strengths at which its reads or writes are excluded.
#[derive(Debug, Clone, Default)]
pub(crate) struct Exclusions {
    reads: FxHashMap<(u32, u32), u32>,
    writes: FxHashMap<(u32, u32), u32>,
    /// The original of each key, if some are copies. What is excluded from one copy is excluded from all.
    pub(crate) originals: Vec<u32>,
}

/// A view of the exclusions that apply to a search at one strength.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Excluded<'e> {
    all: &'e Exclusions,
    strengths: u32,
}

fn bit(Strength(phenomenon, within): Strength) -> u32 {
    1 << (4 * phenomenon as u32 + within as u32)
}

impl Exclusions {
    fn slot(&self, transaction: u32, key: u32) -> (u32, u32) {
        (transaction, self.originals.get(key as usize).copied().unwrap_or(key))
    }

    /// Excludes a transaction's reads of a key for every level at least as strong as `strength`. Returns true if they were not
    /// yet excluded at any strength.
    pub(crate) fn add_read(&mut self, strength: Strength, transaction: u32, key: u32) -> bool {
        let strengths = self.reads.entry(self.slot(transaction, key)).or_default();
        std::mem::replace(strengths, *strengths | bit(strength)) == 0
    }

    /// Excludes a transaction's writes to a key for every level at least as strong as `strength`, so that nothing is inferred
    /// from their position in the version order.
    pub(crate) fn add_write(&mut self, strength: Strength, transaction: u32, key: u32) {
        *self.writes.entry(self.slot(transaction, key)).or_default() |= bit(strength);
    }

    /// Excludes the culprits of the cycle `steps` for every level at least as strong as `strength`: the later write of a write
    /// dependency, or else the read that the edge depends on.
    pub(crate) fn add_cycle(&mut self, strength: Strength, steps: &[Step]) {
        for step in culprits(steps) {
            let key = step.label.key();
            match step.label.relation() {
                Relation::Write => self.add_write(strength, step.to, key),
                Relation::Read => _ = self.add_read(strength, step.to, key),
                _ => _ = self.add_read(strength, step.from, key),
            }
        }
    }

    /// The exclusions for violations of `strength` or of a weaker level.
    pub(crate) fn at(&self, strength: Strength) -> Excluded<'_> {
        let all = Phenomenon::ALL.into_iter().flat_map(|one| Within::ALL.map(|within| Strength(one, within)));
        Excluded { all: self, strengths: all.filter(|&weaker| strength.includes(weaker)).map(bit).sum() }
    }
}

impl Excluded<'_> {
    pub(crate) fn has_read(self, transaction: u32, key: u32) -> bool {
        self.has(&self.all.reads, transaction, key)
    }

    pub(crate) fn has_write(self, transaction: u32, key: u32) -> bool {
        self.has(&self.all.writes, transaction, key)
    }

    fn has(self, among: &FxHashMap<(u32, u32), u32>, transaction: u32, key: u32) -> bool {
        among.get(&self.all.slot(transaction, key)).is_some_and(|strengths| strengths & self.strengths != 0)
    }
}
