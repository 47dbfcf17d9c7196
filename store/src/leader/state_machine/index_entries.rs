//! Applies changes to index entries.
//!
//! A local index is in its item's partition, and changes atomically with the item. A global index gets updates from the
//! items' partitions ([`crate::leader::background::index_updater`]), from each in log order. An update may arrive twice or
//! late, so each index keeps a high-water mark for each source partition, and ignores what is not newer. Deleted entries
//! therefore need no tombstones.

use std::io;

use crate::engine::{GroupRows, GroupWrite};
use crate::item::index::IndexId;
use crate::item::size::item_size;
use crate::item::{EntryChange, Index, Item, TableSchema};
use crate::leader::protocol::derived::{FINISHED, IndexUpdate, Tally};
use crate::leader::protocol::row_format::{decode, encode, entries_of, item};
use crate::leader::protocol::table::Table;

/// The local index entries that a change of an item affects.
pub(crate) fn of_local(
    schema: &TableSchema,
    old: Option<&Item>,
    new: Option<&Item>,
) -> Vec<(IndexId, EntryChange)> {
    let changes = |index: &Index| {
        let id = index.id;
        schema.entry_changes(index, old, new).into_iter().map(move |change| (id, change))
    };
    schema.extras.local.iter().flat_map(changes).collect()
}

/// Writes or deletes one entry, for the item change with the sequence number `at`.
pub(crate) fn put(
    rows: &mut GroupWrite<'_>,
    entry: &mut Table,
    index: IndexId,
    at: u64,
    change: &EntryChange,
) -> io::Result<()> {
    let old = item(rows, entries_of(index), &change.key)?;
    match &change.item {
        Some(item) => rows.put(entries_of(index), &change.key, &encode(&(at, item))?)?,
        None => rows.delete(entries_of(index), &change.key)?,
    }
    entry.derived().tallies.entry(index).or_default().change(old.as_ref(), change.item.as_ref());
    Ok(())
}

/// Applies another partition's updates, except those at or below its high-water mark.
pub(crate) fn take(
    rows: &mut GroupWrite<'_>,
    entry: &mut Table,
    update: &IndexUpdate,
    takes_anything: bool,
) -> io::Result<()> {
    let name = format!("{}{}", marks_of(update.index), update.source);
    let mark: Option<u64> = rows.meta(&name)?.as_deref().map(decode).transpose()?;
    for (at, change) in &update.changes {
        if takes_anything || mark.is_none_or(|mark| *at > mark) {
            put(rows, entry, update.index, *at, change)?;
        }
    }
    // A late page of a sealed partition's backfill must not overwrite what its children sent.
    let last = update.changes.last().map_or(FINISHED, |(at, _)| *at);
    if last > mark.unwrap_or(0) {
        rows.set_meta(&name, Some(&encode(&last)?))?;
    }
    Ok(())
}

/// Removes all that a partition has of an index.
pub(crate) fn remove(rows: &mut GroupWrite<'_>, entry: &mut Table, index: IndexId) -> io::Result<()> {
    rows.clear_table(entries_of(index))?;
    for (name, _) in rows.metas(&marks_of(index))? {
        rows.set_meta(&name, None)?;
    }
    entry.derived().tallies.remove(&index);
    entry.derived().feeds.remove(&index);
    Ok(())
}

/// The prefix of the metadata names of an index's high-water marks.
pub(crate) fn marks_of(index: IndexId) -> String {
    format!("index {index} ")
}

impl Tally {
    /// Accounts for one changed item or entry.
    pub(crate) fn change(&mut self, old: Option<&Item>, new: Option<&Item>) {
        let size = |item: Option<&Item>| item.map_or(0, |item| item_size(item) as u64);
        self.items = (self.items + u64::from(new.is_some())).saturating_sub(u64::from(old.is_some()));
        self.bytes = (self.bytes + size(new)).saturating_sub(size(old));
    }
}
