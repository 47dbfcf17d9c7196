//! A set, initially empty. Elements are added and removed individually, and a read returns all of them.
//!
//! Elements are interned ([`Symbol`]) and a set is a sparse bitset, so a read compares machine words. Its size does not
//! depend on how many elements came and went before.

use super::Model;
use super::register::Symbol;

/// A set of numbered elements.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default)]
pub struct Elements(Vec<Word>);

/// The elements from `64 * number` on. A set holds its words in ascending order, and none that is empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Word {
    number: u32,
    bits: u64,
}

impl Elements {
    /// The position of the word with this number, or where it belongs.
    fn position(&self, number: u32) -> Result<usize, usize> {
        // A set that only grows has no gaps.
        if self.0.get(number as usize).is_some_and(|word| word.number == number) {
            return Ok(number as usize);
        }
        self.0.binary_search_by_key(&number, |word| word.number)
    }

    fn bits(&self, number: u32) -> u64 {
        self.position(number).map_or(0, |at| self.0[at].bits)
    }

    /// Inserts the elements of `word`, and returns whether any was new.
    fn insert_word(&mut self, word: Word) -> bool {
        match self.position(word.number) {
            Ok(at) => {
                let new = word.bits & !self.0[at].bits;
                self.0[at].bits |= new;
                new != 0
            }
            Err(at) => {
                self.0.insert(at, word);
                true
            }
        }
    }

    /// Whether the set contains `element`.
    #[must_use]
    pub fn has(&self, element: Symbol) -> bool {
        self.bits(element / 64) >> (element % 64) & 1 == 1
    }

    /// Inserts the element and returns whether it was new.
    pub fn insert(&mut self, element: Symbol) -> bool {
        self.insert_word(Word { number: element / 64, bits: 1 << (element % 64) })
    }

    /// Inserts every element of `other`.
    pub(crate) fn insert_all(&mut self, other: &Self) {
        other.0.iter().for_each(|&word| _ = self.insert_word(word));
    }

    /// Removes `element`, if the set contains it.
    pub fn remove(&mut self, element: Symbol) {
        let Ok(at) = self.position(element / 64) else { return };
        self.0[at].bits &= !(1 << (element % 64));
        if self.0[at].bits == 0 {
            self.0.remove(at);
        }
    }

    /// Its heap size in bytes.
    pub(crate) fn bytes_owned(&self) -> usize {
        self.0.capacity() * size_of::<Word>()
    }

    /// The elements that are in none of `others`, in ascending order.
    pub(crate) fn without<const N: usize>(&self, others: [&Self; N]) -> impl Iterator<Item = Symbol> {
        self.0.iter().flat_map(move |&Word { number, bits }| {
            let mut left = others.iter().fold(bits, |left, other| left & !other.bits(number));
            std::iter::from_fn(move || {
                let bit = (left != 0).then(|| left.trailing_zeros())?;
                left &= left - 1;
                Some(64 * number + bit)
            })
        })
    }

    /// Whether `self` equals `set`, ignoring every element that is in one of `others`.
    pub(crate) fn is_but_for(&self, others: &[&Self], set: &Self) -> bool {
        let is_within = |one: &Self, other: &Self| {
            one.0.iter().all(|&Word { number, bits }| {
                let extra = bits & !other.bits(number);
                extra == 0 || others.iter().fold(extra, |left, ignored| left & !ignored.bits(number)) == 0
            })
        };
        is_within(self, set) && is_within(set, self)
    }

    /// The elements, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = Symbol> {
        self.without([])
    }
}

impl FromIterator<Symbol> for Elements {
    fn from_iter<I: IntoIterator<Item = Symbol>>(elements: I) -> Self {
        // In ascending order, each word is appended.
        let mut sorted = Vec::from_iter(elements);
        sorted.sort_unstable();
        let mut set = Self::default();
        sorted.into_iter().for_each(|element| _ = set.insert(element));
        set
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
