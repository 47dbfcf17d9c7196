//! The configurations of the linearizability sweep, stored as rows of 64-bit words.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. A
//! *configuration* is a state of the model with the open jobs that have taken effect. Its *path* is the linked list of the jobs
//! applied so far. A *free* job is never worse applied than open.
//!
//! The first word holds the state's number and the last link of the path. Then comes a bit for each open job that has
//! taken effect, and a half-word count for each class. A job holds its bit from call to return, so the row width depends
//! on concurrency rather than history length. When the bits run out, all rows are widened.
//!
//! A *slot* is the index of a job's bit. A *class* is a set of equal indeterminate jobs, and its *lane* is the index of
//! its count.
//!
//! Rows are contiguous in flat vectors, so a step copies a few words and allocates nothing.

/// The number of a link of a path ([`super::paths`]).
pub(super) type Link = u32;

/// How many words the parts of a row have.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Layout {
    /// Words of bits.
    pub(super) mask: usize,
    /// Words of counts.
    pub(super) counts: usize,
}

impl Layout {
    /// The number of words in a row.
    pub(super) fn stride(self) -> usize {
        1 + self.mask + self.counts
    }

    pub(super) fn mask(self, row: &[u64]) -> &[u64] {
        &row[1..=self.mask]
    }

    /// The counts of a row, two a word.
    pub(super) fn counts(self, row: &[u64]) -> &[u64] {
        &row[1 + self.mask..]
    }

    /// How many jobs of the class with this lane have taken effect in `row`.
    pub(super) fn count(self, row: &[u64], lane: usize) -> u32 {
        halves(self.counts(row)[lane / 2])[lane % 2]
    }

    /// Sets the count of the class with this lane.
    pub(super) fn set_count(self, row: &mut [u64], lane: usize, count: u32) {
        let word = &mut row[1 + self.mask + lane / 2];
        let mut pair = halves(*word);
        pair[lane % 2] = count;
        *word = u64::from(pair[0]) | u64::from(pair[1]) << 32;
    }

    /// A copy of `rows`, which have this layout, in the layout `wider`. The added words are zero.
    pub(super) fn widen(self, rows: &[u64], wider: Self) -> Vec<u64> {
        let mut wide = Vec::with_capacity(rows.len() / self.stride() * wider.stride());
        for row in rows.chunks_exact(self.stride()) {
            wide.extend_from_slice(&row[..=self.mask]);
            wide.resize(wide.len() + wider.mask - self.mask, 0);
            wide.extend_from_slice(self.counts(row));
            wide.resize(wide.len() + wider.counts - self.counts, 0);
        }
        wide
    }
}

/// The low and the high 32 bits of `word`, in that order.
#[expect(clippy::cast_possible_truncation, reason = "halves are what is wanted")]
pub(super) fn halves(word: u64) -> [u32; 2] {
    [word as u32, (word >> 32) as u32]
}

pub(super) fn state(row: &[u64]) -> u32 {
    halves(row[0])[0]
}

/// The last link of the path.
pub(super) fn path(row: &[u64]) -> Link {
    halves(row[0])[1]
}

/// Packs a state's number and a path into the first word of a row.
pub(super) fn head(state: u32, path: Link) -> u64 {
    u64::from(state) | u64::from(path) << 32
}

/// Whether the job with this slot has taken effect.
pub(super) fn has(row: &[u64], slot: u32) -> bool {
    row[1 + slot as usize / 64] >> (slot % 64) & 1 == 1
}

/// Marks the job with this slot as applied.
pub(super) fn insert(row: &mut [u64], slot: u32) {
    row[1 + slot as usize / 64] |= 1 << (slot % 64);
}

/// Clears a slot's bit for reuse.
pub(super) fn remove(row: &mut [u64], slot: u32) {
    row[1 + slot as usize / 64] &= !(1 << (slot % 64));
}

/// Masks over the slots that say how each open job counts for dominance. One configuration *dominates* another if it
/// can continue in every way that the other can, so that the other may be dropped.
#[derive(Debug, Clone, Default)]
pub(super) struct Roles {
    /// Applying these dominates leaving them open: reads and free jobs.
    pub(super) free: Vec<u64>,
    /// Leaving these open dominates applying them: optional jobs.
    pub(super) optional: Vec<u64>,
    /// All other jobs. Configurations that differ in one are incomparable.
    pub(super) contested: Vec<u64>,
}

impl Roles {
    pub(super) fn widen(&mut self, words: usize) {
        for mask in [&mut self.free, &mut self.optional, &mut self.contested] {
            mask.resize(words, 0);
        }
    }

    pub(super) fn remove(&mut self, slot: u32) {
        for mask in [&mut self.free, &mut self.optional, &mut self.contested] {
            mask[slot as usize / 64] &= !(1 << (slot % 64));
        }
    }

    /// Whether `row` can continue in every way that `other` can: it has applied all the free jobs that `other` has, and no more
    /// optional jobs or members of a class. The rows must agree on the state and on all other jobs.
    pub(super) fn dominates(&self, layout: Layout, row: &[u64], other: &[u64]) -> bool {
        let (mine, theirs) = (layout.mask(row), layout.mask(other));
        let bits =
            |i: usize| (theirs[i] & !mine[i] & self.free[i]) | (mine[i] & !theirs[i] & self.optional[i]);
        let mut counts = layout.counts(row).iter().zip(layout.counts(other));
        let no_more = |(&mine, &theirs): (&u64, &u64)| {
            let (mine, theirs) = (halves(mine), halves(theirs));
            mine[0] <= theirs[0] && mine[1] <= theirs[1]
        };
        (0..layout.mask).all(|i| bits(i) == 0) && counts.all(no_more)
    }
}
