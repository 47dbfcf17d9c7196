//! Creates, alters and drops a table in one partition.
//!
//! Versions may arrive out of order or twice; only a newer one has an effect, from its entry in the partition's log onwards.
//! A global index that is added to an existing table starts with a feed that needs a backfill.

use std::collections::btree_map::Entry;
use std::io;

use super::{changelog, index_entries};
use crate::engine::GroupWrite;
use crate::item::index::IndexId;
use crate::item::{Index, TableSchema};
use crate::leader::protocol::command::{TableEntry, TableId, TableState};
use crate::leader::protocol::derived::{Feed, Shard};
use crate::leader::protocol::row_format::{holds_of, records_of, sequence_number, side_tables};
use crate::leader::protocol::table::{Entries, Table};

/// Creates a table at a log entry, or updates it to a newer version.
pub(crate) fn open(
    rows: &mut GroupWrite<'_>,
    tables: &mut Entries,
    (table, version): (TableId, u64),
    schema: TableSchema,
    log_entry: u64,
) -> io::Result<()> {
    let at = sequence_number(log_entry, 0);
    let is_new = !tables.contains_key(&table);
    let entry = match tables.entry(table) {
        // A table is altered only after every partition has it, so this one has dropped it since.
        Entry::Vacant(_) if version != table => return Ok(()),
        Entry::Vacant(slot) => {
            slot.insert(Table::new(TableEntry::new(table, schema.clone(), TableState::Active, 0))?)
        }
        Entry::Occupied(known) if version <= known.get().version => return Ok(()),
        Entry::Occupied(known) => known.into_mut(),
    };
    let was = entry.clone();
    entry.redefine(version, schema)?;
    let schema = entry.schema.clone();
    let is_gone = |index: &&Index| schema.extras.indexes().all(|other| other.id != index.id);
    for index in was.schema.extras.indexes().filter(is_gone) {
        index_entries::remove(rows, entry, index.id)?;
    }
    let cursors = entry.cursors();
    entry.derived().feeds.retain(|id, _| cursors.iter().any(|cursor| cursor.id == *id));
    for cursor in cursors {
        let is_filled = is_new || !cursor.needs_backfill;
        entry.derived().feeds.entry(cursor.id).or_insert(Feed { through: at, is_filled });
    }
    let global = |table: &Table| table.global().map(|global| global.id);
    if global(&was) != global(entry) {
        side_tables(table).into_iter().try_for_each(|side| rows.clear_table(side))?;
    }
    let on = schema.extras.stream().map(|stream| stream.id);
    for (id, shard) in &mut entry.derived().shards {
        if Some(*id) != on && shard.last.is_none() {
            shard.last = Some(at);
        }
    }
    if let Some(id) = on {
        entry.derived().shards.entry(id).or_insert(Shard { first: at, last: None });
    }
    entry.derived().shards.retain(|id, _| schema.extras.streams.iter().any(|stream| stream.id == *id));
    changelog::trim(rows, entry, 0)
}

/// Removes all that the partition has of a table.
pub(crate) fn close(rows: &mut GroupWrite<'_>, tables: &mut Entries, table: TableId) -> io::Result<()> {
    rows.clear_table(table)?;
    let Some(mut entry) = tables.remove(&table) else { return Ok(()) };
    for index in entry.schema.clone().extras.indexes() {
        index_entries::remove(rows, &mut entry, index.id)?;
    }
    rows.clear_table(holds_of(table))?;
    side_tables(table).into_iter().try_for_each(|side| rows.clear_table(side))?;
    Ok(rows.clear_table(records_of(table))?)
}

/// Advances a cursor's feed.
pub(crate) fn note(entry: &mut Table, index: IndexId, feed: Feed) {
    if let Some(known) = entry.derived().feeds.get_mut(&index) {
        known.through = known.through.max(feed.through);
        known.is_filled |= feed.is_filled;
    }
}
