//! A set, initially empty. Elements are added and removed individually, and a read returns all of them.
//!
//! Elements are interned ([`Symbol`]) and a set is a bitset, so a read compares machine words.

use super::Model;
use super::register::Symbol;

/// A set of numbered elements.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Elements(Vec<u64>);

impl Elements {
    /// Whether the set contains `element`.
    #[must_use]
    pub fn has(&self, element: Symbol) -> bool {
        self.0.get(element as usize / 64).is_some_and(|word| word >> (element % 64) & 1 == 1)
    }

    /// Inserts the element and returns whether it was new.
    pub fn insert(&mut self, element: Symbol) -> bool {
        let (word, bit) = (element as usize / 64, 1 << (element % 64));
        if self.0.len() <= word {
            self.0.resize(word + 1, 0);
        }
        let new = self.0[word] & bit == 0;
        self.0[word] |= bit;
        new
    }

    /// Removes `element`, if the set contains it.
    pub fn remove(&mut self, element: Symbol) {
        if self.has(element) {
            self.0[element as usize / 64] &= !(1 << (element % 64));
        }
        // Drop trailing zero words, so that equal sets compare and hash equal.
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }

    /// Its heap size in bytes.
    pub(crate) fn bytes_owned(&self) -> usize {
        self.0.capacity() * size_of::<u64>()
    }

    /// Whether `self` equals `set`, ignoring every element that is in one of `others`.
    pub(crate) fn is_but_for(&self, others: &[&Self], set: &Self) -> bool {
        let word = |elements: &Self, at: usize| elements.0.get(at).copied().unwrap_or(0);
        let most = self.0.len().max(set.0.len());
        (0..most).all(|at| {
            let known = others.iter().fold(!0, |known, others| known & !word(others, at));
            (word(self, at) ^ word(set, at)) & known == 0
        })
    }

    /// The elements, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Symbol> {
        let words = self.0.iter().zip((0..).step_by(64));
        words.flat_map(|(&word, first)| {
            (0..64).filter(move |bit| word >> bit & 1 == 1).map(move |bit| first + bit)
        })
    }
}

/// A call on a set with its response.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum SetOp {
    /// It put this element in, whether it was there or not.
    Add(Symbol),
    /// It added one of a group of elements that no observation distinguishes, represented by this one. Only a check that
    /// found such groups uses it; this model treats it as `Add`.
    AddLike(Symbol),
    /// It took this element out, whether it was there or not.
    Remove(Symbol),
    /// It returned elements.
    Read {
        /// The returned elements.
        shown: Elements,
        /// Elements for which it is unknown whether they were returned.
        open: Elements,
    },
    /// It returned an element twice, which no state allows.
    Never,
}

impl SetOp {
    /// A read that returned these elements.
    #[must_use]
    pub fn read(shown: Elements) -> Self {
        Self::Read { shown, open: Elements::default() }
    }
}

/// The model of one set.
#[derive(Debug, Clone, Copy, Default)]
pub struct Set;

impl Model for Set {
    type State = Elements;
    type Op = SetOp;

    fn initial(&self) -> Elements {
        Elements::default()
    }

    fn step(&self, state: &Elements, op: &SetOp) -> impl Iterator<Item = Elements> {
        let next = match op {
            SetOp::Add(element) | SetOp::AddLike(element) => {
                let mut next = state.clone();
                next.insert(*element);
                Some(next)
            }
            SetOp::Remove(element) => {
                let mut next = state.clone();
                next.remove(*element);
                Some(next)
            }
            SetOp::Read { shown, open } => state.is_but_for(&[open], shown).then(|| state.clone()),
            SetOp::Never => None,
        };
        next.into_iter()
    }

    fn is_read(&self, op: &SetOp) -> bool {
        matches!(op, SetOp::Read { .. } | SetOp::Never)
    }

    fn bytes(&self, state: &Elements) -> usize {
        size_of::<Elements>() + state.bytes_owned()
    }
}
