//! An index from each value to its first write, in which the check `provenance` looks up the values that responses observed.
//!
//! An *object* is a key, or one register of a key that has several.
//!
//! A hash table of a million values is dominated by cache misses. Most histories write consecutive integers, each to one
//! object only. So an integer is first looked up in a vector that it indexes, and only other values are hashed.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::collections::ids::ids;
use crate::history::OpId;

ids! {
    /// The number of an object that holds values: of a key, or of a part of one.
    pub(super) ObjectId;
}

/// A value in an object, cheap to copy. Non-negative integers, which nearly all values are, are stored inline.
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

/// The position of the first operation that writes each value.
#[derive(Debug)]
pub(super) struct Sources<'h> {
    /// For each small integer, the first object that it was written to, and the write.
    numbers: Vec<Option<(ObjectId, OpId)>>,
    /// All other values of writes that did not definitely fail.
    others: FxHashMap<Item<'h>, OpId>,
    /// The values of writes that definitely failed.
    failed: FxHashMap<Item<'h>, OpId>,
}

impl<'h> Sources<'h> {
    /// An empty index, sized for this many operations.
    pub(super) fn new(operations: usize) -> Self {
        let numbers = vec![None; operations];
        Self { numbers, others: HashMap::default(), failed: HashMap::default() }
    }

    /// Records that the operation at `position` writes `item`. Writes must be added in invocation order.
    pub(super) fn add(&mut self, item: Item<'h>, position: OpId, has_failed: bool) {
        if has_failed {
            self.failed.entry(item).or_insert(position);
            return;
        }
        if let Item::Number(object, number) = item
            && let Some(first) = usize::try_from(number).ok().and_then(|slot| self.numbers.get_mut(slot))
            && first.get_or_insert((object, position)).0 == object
        {
            return;
        }
        self.others.entry(item).or_insert(position);
    }

    /// The position of the first operation that writes `item` and did not definitely fail.
    pub(super) fn of(&self, item: Item<'h>) -> Option<OpId> {
        if let Item::Number(object, number) = item
            && let Some(first) = usize::try_from(number).ok().and_then(|slot| self.numbers.get(slot))
        {
            match *first {
                None => return None,
                Some((first, position)) if first == object => return Some(position),
                Some(_) => {}
            }
        }
        self.others.get(&item).copied()
    }

    /// The position of the first operation that writes `item` and definitely failed.
    pub(super) fn failed(&self, item: Item<'h>) -> Option<OpId> {
        self.failed.get(&item).copied()
    }
}
