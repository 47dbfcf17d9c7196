//! Who may have brought a value: what of that can be looked up at once.
//!
//! A table of a million values costs what it takes to fetch it from memory, piece by piece. But most histories number
//! their values: then each number is brought into one object only, and the next operations bring the next numbers. So
//! a number is first looked for in a list, at the place that is the number itself, where its neighbours are at hand;
//! only what is not found there is hashed.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::collections::ids::ids;
use crate::history::Place;

ids! {
    /// The number of an object that holds values: of a key, or of a part of one.
    pub(super) ObjectId;
}

/// A value in an object, small enough to be copied. Whole numbers, which nearly all values are, are kept themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Item<'h> {
    Number(ObjectId, u64),
    Other(ObjectId, &'h Value),
}

impl<'h> Item<'h> {
    pub(super) fn new(object: ObjectId, value: &'h Value) -> Self {
        value.as_u64().map_or(Self::Other(object, value), |number| Self::Number(object, number))
    }

    pub(super) fn object(self) -> ObjectId {
        let (Self::Number(object, _) | Self::Other(object, _)) = self;
        object
    }

    pub(super) fn is_null(self) -> bool {
        matches!(self, Self::Other(_, Value::Null))
    }
}

/// The first operations that bring each value, by their places.
#[derive(Debug)]
pub(super) struct Sources<'h> {
    /// Of each small number, the first object that it was brought into, and who did that.
    numbers: Vec<Option<(ObjectId, Place)>>,
    /// Everything else that was brought by operations that did not certainly fail.
    others: FxHashMap<Item<'h>, Place>,
    /// What those would have brought that did.
    failed: FxHashMap<Item<'h>, Place>,
}

impl<'h> Sources<'h> {
    /// The sources of the values of so many operations.
    pub(super) fn new(operations: usize) -> Self {
        let numbers = vec![None; operations];
        Self { numbers, others: HashMap::default(), failed: HashMap::default() }
    }

    /// Takes in an operation that brings a value. They come in the order of their invocations.
    pub(super) fn add(&mut self, item: Item<'h>, place: Place, has_failed: bool) {
        if has_failed {
            self.failed.entry(item).or_insert(place);
            return;
        }
        if let Item::Number(object, number) = item
            && let Some(first) = slot(number).and_then(|slot| self.numbers.get_mut(slot))
            && first.get_or_insert((object, place)).0 == object
        {
            return;
        }
        self.others.entry(item).or_insert(place);
    }

    /// The first operation that brings a value, and did not certainly fail.
    pub(super) fn of(&self, item: Item<'h>) -> Option<Place> {
        if let Item::Number(object, number) = item
            && let Some(first) = slot(number).and_then(|slot| self.numbers.get(slot))
        {
            match *first {
                None => return None,
                Some((first, place)) if first == object => return Some(place),
                Some(_) => {}
            }
        }
        self.others.get(&item).copied()
    }

    /// The first operation that would have brought a value, and certainly failed.
    pub(super) fn failed(&self, item: Item<'h>) -> Option<Place> {
        self.failed.get(&item).copied()
    }
}

/// Where a number is looked for first: at the place that it is itself.
fn slot(number: u64) -> Option<usize> {
    usize::try_from(number).ok()
}
