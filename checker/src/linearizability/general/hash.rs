//! An unseeded hash and a hash table for the linearizability search: deterministic, and cheap for keys of a few words.
//!
//! The tables are not exposed to adversarial input, and the budget ends a search that is slow for any reason.

/// An odd number without a pattern: 2^64 divided by the golden ratio.
const SPREAD: u64 = 0x9E37_79B9_7F4A_7C15;

/// Combines a running hash with one more word.
pub(super) fn mix(hash: u64, word: u64) -> u64 {
    (hash.rotate_left(23) ^ word).wrapping_mul(SPREAD)
}

/// Folds the high bits into the low bits, which select the table slot.
#[expect(clippy::cast_possible_truncation, reason = "a table looks at the low bits only")]
pub(super) fn finish(hash: u64) -> usize {
    (hash ^ (hash >> 32)) as usize
}

/// An open-addressing hash table of item numbers. The caller stores the items and supplies the equality test.
#[derive(Debug, Default)]
pub(super) struct Index {
    /// The slots: for each, the generation in which it was filled, and the number stored in it.
    slots: Vec<(u32, u32)>,
    generation: u32,
    taken: usize,
}

impl Index {
    /// Empties the table by starting a new generation.
    pub(super) fn clear(&mut self) {
        self.taken = 0;
        self.generation = self.generation.wrapping_add(1);
        if self.generation == 0 {
            self.slots.clear();
        }
    }

    /// Looks up the stored number for which `is` holds. Returns its slot and the number, or else the free slot where it
    /// belongs and `None`.
    pub(super) fn find(&self, hash: u64, is: impl Fn(u32) -> bool) -> (usize, Option<u32>) {
        let last = self.slots.len() - 1;
        let mut slot = finish(hash) & last;
        loop {
            let (generation, number) = self.slots[slot];
            if generation != self.generation {
                return (slot, None);
            }
            if is(number) {
                return (slot, Some(number));
            }
            slot = (slot + 1) & last;
        }
    }

    /// Stores a number in `slot`, which [`Index::find`] returned.
    pub(super) fn set(&mut self, slot: usize, number: u32) {
        self.taken += usize::from(self.slots[slot].0 != self.generation);
        self.slots[slot] = (self.generation, number);
    }

    /// Makes room for one more number, keeping a third of the slots free. Growing calls `hash_of` for every stored
    /// number.
    pub(super) fn reserve(&mut self, hash_of: impl Fn(u32) -> u64) {
        const FIRST: usize = 64;
        if self.slots.len() * 2 >= (self.taken + 1) * 3 {
            return;
        }
        let size = (self.slots.len() * 2).max(FIRST);
        let old = std::mem::replace(&mut self.slots, vec![(0, 0); size]);
        let generation = std::mem::replace(&mut self.generation, 1);
        for (_, number) in old.into_iter().filter(|&(taken, _)| taken == generation && generation != 0) {
            let (slot, _) = self.find(hash_of(number), |_| false);
            self.slots[slot] = (1, number);
        }
    }
}
