//! A secondary index: its keys and its projection.
//!
//! The storage key of an entry is `the index's hash key · its sort key · the item's own storage key`, the sort key escaped
//! and ended like the hash key, so that entries of equal keys are adjacent. Like that of items it is on disk.

use std::ops::Bound;

use serde::{Deserialize, Serialize};

use super::key::{END, KeyAttribute, KeyRange, KeyValue, SortCondition, after_prefix};

/// The number of an index. It is never reused, and differs from every table's.
pub(crate) type IndexId = u64;

/// A secondary index of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    /// Its number; 0 until the table gave it one.
    pub id: IndexId,
    /// Its name.
    pub name: String,
    /// Its hash key: of a local index that of the table.
    pub hash: KeyAttribute,
    /// Its sort key, if it has one.
    pub range: Option<KeyAttribute>,
    /// What it shows of an item.
    pub projected: Projected,
    /// Read and write capacity units, of a global index that was given some. Enforced with `capacity=table`.
    pub throughput: Option<(u64, u64)>,
    /// Whether its backfill is complete.
    pub is_ready: bool,
}

/// The attributes of an item that an index shows, beside the keys of table and index.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Projected {
    /// All.
    All,
    /// No others.
    Keys,
    /// These.
    Also(Vec<String>),
}

impl Index {
    /// Its keys, hash first. A multi-attribute key appears as one virtual binary attribute.
    pub(crate) fn key_attributes(&self) -> impl Iterator<Item = &KeyAttribute> {
        std::iter::once(&self.hash).chain(self.range.as_ref())
    }

    /// The item attributes that make up its keys, hash first.
    pub(crate) fn key_parts(&self) -> Vec<KeyAttribute> {
        self.key_attributes().flat_map(|key| key.parts().into_owned()).collect()
    }

    /// Whether an item attribute is part of one of its keys.
    pub(crate) fn is_key(&self, name: &str) -> bool {
        self.key_attributes().any(|key| key.parts().iter().any(|part| part.name == name))
    }

    /// Whether one of its keys has several attributes.
    pub(crate) fn is_composite(&self) -> bool {
        self.key_attributes().any(|key| key.parts().len() > 1)
    }

    /// The storage keys of the entries under `hash` that fulfil a condition on the sort key.
    #[must_use]
    pub fn storage_range(hash: &KeyValue, sort: &SortCondition) -> KeyRange {
        let prefix = hash.storage_prefix();
        let begun = |value: &KeyValue| {
            let mut key = prefix.clone();
            value.write_escaped(&mut key);
            key
        };
        let at = |value: &KeyValue| [begun(value), END.to_vec()].concat();
        // No key ends where all that have a prefix end, so it does not matter on which side of it a range begins.
        let after = |value: &KeyValue| match after_prefix(&at(value)) {
            Bound::Excluded(key) => Bound::Included(key),
            other => other,
        };
        let (start, end) = (Bound::Included(prefix.clone()), after_prefix(&prefix));
        match sort {
            SortCondition::Any => (start, end),
            SortCondition::Equal(value) => (Bound::Included(at(value)), after_prefix(&at(value))),
            SortCondition::Less(value) => (start, Bound::Excluded(at(value))),
            SortCondition::LessOrEqual(value) => (start, after_prefix(&at(value))),
            SortCondition::Greater(value) => (after(value), end),
            SortCondition::GreaterOrEqual(value) => (Bound::Included(at(value)), end),
            SortCondition::Between(low, high) => (Bound::Included(at(low)), after_prefix(&at(high))),
            SortCondition::BeginsWith(value) => (Bound::Included(begun(value)), after_prefix(&begun(value))),
        }
    }
}
