//! Which write brought a value to a key.
//!
//! In most histories values are integers that count up, and each is written once. So these have a row of their own, which lies in
//! memory as the history does; to look a million of them up by hash would mean a million fetches from everywhere.

use rustc_hash::FxHashMap;

use super::atom::Atom;

/// The writes of a history, by key and value.
#[derive(Debug, Clone)]
pub(crate) struct Writers {
    /// Of each small integer the first key that it was written to, and one more than the place of that write.
    near: Vec<(u32, u32)>,
    /// All others.
    far: FxHashMap<(u32, Atom), u32>,
}

impl Writers {
    /// For a history of so many transactions.
    pub(crate) fn new(transactions: usize) -> Self {
        Self { near: vec![(0, 0); 2 * transactions], far: FxHashMap::default() }
    }

    /// The place of the write that brought this value to a key.
    pub(crate) fn get(&self, key: u32, value: Atom) -> Option<u32> {
        match self.near.get(value.place()) {
            Some((_, 0)) => None,
            Some(&(of, write)) if of == key => Some(write - 1),
            _ => self.far.get(&(key, value)).copied(),
        }
    }

    /// Notes the place of a write.
    pub(crate) fn set(&mut self, key: u32, value: Atom, write: u32) {
        match self.near.get_mut(value.place()) {
            Some(near) if near.1 == 0 || near.0 == key => *near = (key, write + 1),
            _ => drop(self.far.insert((key, value), write)),
        }
    }
}
