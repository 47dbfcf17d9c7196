//! The entries that an item has in the indexes of its table.
//!
//! An index entry, both its key and its attributes, depends only on the item. A backend that maintains an index applies
//! [`TableSchema::entry_changes`]; others compute the entries when they are read.

use serde::{Deserialize, Serialize};

use super::index::{Index, Projected};
use super::key::{END, KeyAttribute, KeyValue, MAX_HASH_KEY, MAX_SORT_KEY};
use super::schema::{SchemaMismatch, TableSchema};
use super::value::Item;
use crate::compile_time::collect_tree::CollectTree;

/// A change of one index entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EntryChange {
    /// Its storage key.
    pub key: Vec<u8>,
    /// Its new attributes; `None` removes it.
    pub item: Option<Item>,
}

impl TableSchema {
    /// The entry of an item: its storage key, and what it shows. None when the item lacks a valid key of the index.
    #[must_use]
    pub fn entry(&self, index: &Index, item: &Item) -> Option<(Vec<u8>, Item)> {
        let fits = |(key, most): (&KeyAttribute, usize)| key.size_in(item) <= most;
        if !index.key_attributes().zip([MAX_HASH_KEY, MAX_SORT_KEY]).all(fits) {
            return None;
        }
        self.entry_of_any_size(index, item)
    }

    /// The same without the limits on key sizes. A stored index may have oversized keys, and those entries must
    /// remain usable as cursors and leave with their items.
    pub(crate) fn entry_of_any_size(&self, index: &Index, item: &Item) -> Option<(Vec<u8>, Item)> {
        let mut key = index.hash.value_in(item)?.storage_prefix();
        if let Some(range) = &index.range {
            range.value_in(item)?.write_escaped(&mut key);
            key.extend_from_slice(&END);
        }
        key.extend_from_slice(&self.key_of_item(item).ok()?.storage_key());
        Some((key, self.projected(index, item)))
    }

    /// What an index shows of an item.
    fn projected(&self, index: &Index, item: &Item) -> Item {
        let also = match &index.projected {
            Projected::All => return item.clone(),
            Projected::Keys => &[][..],
            Projected::Also(names) => names,
        };
        let parts = index.key_parts();
        let keys = self.key_attributes().chain(&parts).map(|key| &key.name);
        let shown = |name: &String| Some((name.clone(), item.get(name)?.clone()));
        keys.chain(also).filter_map(shown).collect_tree()
    }

    /// What a change of an item changes in an index: nothing, an entry, or two when it moves.
    #[must_use]
    pub fn entry_changes(&self, index: &Index, old: Option<&Item>, new: Option<&Item>) -> Vec<EntryChange> {
        let old = old.and_then(|item| self.entry_of_any_size(index, item));
        let new = new.and_then(|item| self.entry(index, item));
        if old == new {
            return Vec::new();
        }
        let stays = old.as_ref().map(|old| &old.0) == new.as_ref().map(|new| &new.0);
        let gone = old.filter(|_| !stays).map(|(key, _)| EntryChange { key, item: None });
        let put = new.map(|(key, item)| EntryChange { key, item: Some(item) });
        gone.into_iter().chain(put).collect()
    }

    /// Checks that the item's index key attributes, which may be absent, are valid keys.
    pub(crate) fn check_indexed(&self, item: &Item) -> Result<(), SchemaMismatch> {
        for index in self.extras.indexes() {
            let limits =
                [(MAX_HASH_KEY, SchemaMismatch::HashTooLong), (MAX_SORT_KEY, SchemaMismatch::RangeTooLong)];
            for (key, (most, too_long)) in index.key_attributes().zip(limits) {
                key.parts().iter().try_for_each(|part| check_part(index, part, item))?;
                if key.size_in(item) > most {
                    return Err(too_long);
                }
            }
        }
        Ok(())
    }
}

/// Checks the type of one key attribute of an index, and that it is not empty.
fn check_part(index: &Index, part: &KeyAttribute, item: &Item) -> Result<(), SchemaMismatch> {
    let Some(value) = item.get(&part.name) else { return Ok(()) };
    let key = KeyValue::from_attribute(value).filter(|key| key.kind() == part.kind);
    if key.as_ref().is_some_and(|key| !key.is_empty()) {
        return Ok(());
    }
    let (name, index) = (part.name.clone(), index.name.clone());
    Err(match key {
        None => SchemaMismatch::WrongIndexType {
            name,
            index,
            expected: part.kind.name(),
            actual: value.type_name(),
        },
        Some(KeyValue::S(_)) => SchemaMismatch::EmptyIndexKey { name, index, what: "string" },
        Some(_) => SchemaMismatch::EmptyIndexKey { name, index, what: "binary" },
    })
}
