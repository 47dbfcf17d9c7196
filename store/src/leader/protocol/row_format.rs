//! The layout and encoding of a partition's rows in the engine.
//!
//! A table's items are in the engine table with its id. Auxiliary rows use ids that no table can have.

use std::io;

use serde::{Deserialize, Serialize};

use super::command::{TableEntry, TableId};
use super::encoding::encode_after;
use crate::engine::{GroupRows, TableId as EngineTable};
use crate::item::Item;
use crate::item::index::IndexId;

/// Above all numbers of tables, and of indexes too.
const RECORDS: EngineTable = 0xffff << 48;
const HOLDS: EngineTable = 0xfffe << 48;
const VERSIONS: EngineTable = 0xfffc << 48;
const CONFLICTS: EngineTable = 0xfffb << 48;

/// The prepared parts of undecided attempts, by attempt.
pub(crate) const PARTS: EngineTable = 0xfffd << 48;
/// The committed attempts that some guest may not have settled, by attempt.
pub(crate) const COMMITTED: EngineTable = PARTS + 1;
/// The state of each idempotency token, by token.
pub(crate) const TOKENS: EngineTable = PARTS + 2;
/// The same tokens by the age at which they are forgotten.
pub(crate) const TOKENS_BY_END: EngineTable = PARTS + 3;

/// How many changes one entry of the log may make, in bits: more than a transaction has.
const CHANGES_BITS: u32 = 7;

/// A stored item or index entry, with the [`sequence_number`] of the change that wrote it.
pub(crate) type Row = (u64, Item);

/// A change's position in a partition's history: its log index, then its number within that entry. The third change of entry
/// 5 has sequence number 5 × 128 + 2.
pub(crate) fn sequence_number(entry: u64, number: usize) -> u64 {
    (entry << CHANGES_BITS) + number as u64
}

/// The entry of the log that made the change with this sequence number.
pub(crate) fn entry_at(sequence: u64) -> u64 {
    sequence >> CHANGES_BITS
}

/// The sequence number of the change that wrote a row.
pub(crate) fn sequence_of(row: &[u8]) -> io::Result<u64> {
    let decoded = postcard::take_from_bytes(row);
    decoded.map(|(sequence, _)| sequence).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// The hash with which the storage key of an item or an index entry begins.
pub(crate) fn hash_of(key: &[u8]) -> u64 {
    key.first_chunk().map_or(0, |hash| u64::from_be_bytes(*hash))
}

/// The item, or the entry, under a key.
pub(crate) fn item(rows: &impl GroupRows, table: EngineTable, key: &[u8]) -> io::Result<Option<Item>> {
    let row: Option<Row> = rows.get(table, key)?.as_deref().map(decode).transpose()?;
    Ok(row.map(|(_, item)| item))
}

/// Whether a transaction has locked the item under a key.
pub(crate) fn is_held(rows: &impl GroupRows, entry: &TableEntry, key: &[u8]) -> io::Result<bool> {
    Ok(entry.held > 0 && rows.get(holds_of(entry.id), key)?.is_some())
}

/// The engine table of an index's entries.
pub(crate) fn entries_of(index: IndexId) -> EngineTable {
    index
}

/// The engine table of a table's change log.
pub(crate) fn records_of(table: TableId) -> EngineTable {
    RECORDS | table
}

/// The engine table of a table's locks: the attempt that holds each item.
pub(crate) fn holds_of(table: TableId) -> EngineTable {
    HOLDS | table
}

/// Where a global table keeps what it knows of an item's versions, under the item's key. A deleted item keeps its row here.
pub(crate) fn versions_of(table: TableId) -> EngineTable {
    VERSIONS | table
}

/// Where a global table logs an item's conflicts, under the item's key.
pub(crate) fn conflicts_of(table: TableId) -> EngineTable {
    CONFLICTS | table
}

/// The engine tables of a global table that are keyed like its items.
pub(crate) fn side_tables(table: TableId) -> [EngineTable; 2] {
    [versions_of(table), conflicts_of(table)]
}

pub(crate) fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    encode_after(&[], value).map_err(io::Error::other)
}

pub(crate) fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> io::Result<T> {
    postcard::from_bytes(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Record;

    /// Format 4 reserves these bytes.
    #[test]
    fn a_trailer_after_a_change_record_is_ignored() {
        let record = Record { at_ms: 1, old: None, new: Some(Item::default()), has_expired: false };
        let trailer = (1_u8, 5_u64, 6_u32, "eu-west-1", Some([9_u8; 16]));
        assert_eq!(decode::<Record>(&encode(&(&record, trailer)).unwrap()).unwrap(), record);
    }
}
