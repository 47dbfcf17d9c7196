//! The lists that reads show, kept so that most of them cost nothing.
//!
//! A list grows, and each read shows what there was by then. So nearly every list is a beginning of the longest one of its key, or goes on
//! where that ends: of these the length is enough. A list that contradicts the others is kept apart.

use super::atom::Atom;

/// The start of a list that is a beginning of its key's longest.
const ALIKE: u32 = u32::MAX;

/// All lists that were shown.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shown {
    /// Of each key, the longest list that goes on where the first one ended.
    longest: Vec<Vec<Atom>>,
    apart: Vec<Atom>,
}

impl Shown {
    /// Keeps a list of a key: where, and how long it is. See [`Shown::elements`].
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

    /// The elements of a list that was kept.
    pub(crate) fn elements(&self, key: u32, (start, length): (u32, u32)) -> &[Atom] {
        match start {
            _ if length == 0 => &[],
            ALIKE => &self.longest[key as usize][..length as usize],
            start => &self.apart[start as usize..][..length as usize],
        }
    }

    /// Whether there are more elements than can be numbered.
    pub(crate) fn is_full(&self) -> bool {
        self.apart.len() > ALIKE as usize / 2
    }
}
