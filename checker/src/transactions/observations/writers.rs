//! Maps a key and a value to the write that produced it, for the isolation check. An `Atom` is an interned value.
//!
//! In most histories, values are increasing integers that are written once. Those index an array, which is accessed in
//! about the order of the history. A hash table would cost a cache miss for each of a million lookups.

use rustc_hash::FxHashMap;

use super::atom::Atom;

/// The writes of a history, by key and value.
#[derive(Debug, Clone)]
pub(crate) struct Writers {
    /// For each small integer, the first key that it was written to, and the index of that write plus one.
    near: Vec<(u32, u32)>,
    /// The writes of all other values.
    far: FxHashMap<(u32, Atom), u32>,
}

impl Writers {
    pub(crate) fn new(transactions: usize) -> Self {
        Self { near: vec![(0, 0); 2 * transactions], far: FxHashMap::default() }
    }

    /// The index of the write of this value to this key.
    pub(crate) fn get(&self, key: u32, value: Atom) -> Option<u32> {
        match self.near.get(value.index()) {
            Some((_, 0)) => None,
            Some(&(of, write)) if of == key => Some(write - 1),
            _ => self.far.get(&(key, value)).copied(),
        }
    }

    pub(crate) fn set(&mut self, key: u32, value: Atom, write: u32) {
        match self.near.get_mut(value.index()) {
            Some(near) if near.1 == 0 || near.0 == key => *near = (key, write + 1),
            _ => drop(self.far.insert((key, value), write)),
        }
    }
}
