//! Compact storage for the lists that reads return, in the isolation check of `list-append`. An `Atom` is an interned
//! element.
//!
//! Lists only grow, so nearly every read is a prefix or an extension of the longest list of its key, and only its length
//! needs storing. A list that contradicts the longest one is stored separately.

use super::atom::Atom;

/// The start offset that marks a prefix of the key's longest list.
const ALIKE: u32 = u32::MAX;

#[derive(Debug, Clone, Default)]
pub(crate) struct ReadLists {
    /// For each key, the longest list that extends all earlier ones stored here.
    longest: Vec<Vec<Atom>>,
    apart: Vec<Atom>,
}

impl ReadLists {
    /// Stores a list, and returns its start and length for [`ReadLists::elements`].
    pub(crate) fn keep(&mut self, key: u32, list: &[Atom]) -> (u32, u32) {
        let key = key as usize;
        if key >= self.longest.len() {
            self.longest.resize_with(key + 1, Vec::new);
        }
        let longest = &mut self.longest[key];
        let common = longest.len().min(list.len());
        let start = if longest[..common] == list[..common] {
            longest.extend_from_slice(&list[common..]);
            ALIKE
        } else {
            let start = self.apart.len() as u32;
            self.apart.extend_from_slice(list);
            start
        };
        (start, list.len() as u32)
    }

    pub(crate) fn elements(&self, key: u32, (start, length): (u32, u32)) -> &[Atom] {
        match start {
            _ if length == 0 => &[],
            ALIKE => &self.longest[key as usize][..length as usize],
            start => &self.apart[start as usize..][..length as usize],
        }
    }

    /// Whether the offsets are close to overflowing.
    pub(crate) fn is_full(&self) -> bool {
        self.apart.len() > ALIKE as usize / 2
    }
}
