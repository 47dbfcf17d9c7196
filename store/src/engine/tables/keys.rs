//! Keys of rows: group (4 bytes, big endian), table (8 bytes, big endian), then the item's own encoded key, so that the rows
//! of a group, and of a table in it, are adjacent in the order of their keys.

use std::ops::Bound;

use crate::engine::{GroupId, TableId};
use crate::item::key::after_prefix;

/// A range of encoded keys of one table.
#[derive(Clone, Copy, Debug)]
pub struct KeyRange<'a> {
    pub start: Bound<&'a [u8]>,
    pub end: Bound<&'a [u8]>,
}

impl KeyRange<'_> {
    pub const ALL: KeyRange<'static> = KeyRange { start: Bound::Unbounded, end: Bound::Unbounded };
}

/// A range of whole keys.
pub(super) type KeyBounds = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// The length of the group and table that precede the item's own key.
pub(super) const PREFIX: usize = 12;

pub(super) fn item(group: GroupId, table: TableId, key: &[u8]) -> Vec<u8> {
    [&group.to_be_bytes(), &table.to_be_bytes()[..], key].concat()
}

/// The key of the metadata `name`, which has no table.
pub(super) fn meta(group: GroupId, name: &str) -> Vec<u8> {
    [&group.to_be_bytes(), name.as_bytes()].concat()
}

/// The range that begins with `prefix`.
pub(super) fn with_prefix(prefix: &[u8]) -> KeyBounds {
    (Bound::Included(prefix.to_vec()), after_prefix(prefix))
}

/// The part of a table that `range` names.
pub(super) fn in_table(group: GroupId, table: TableId, range: &KeyRange<'_>) -> KeyBounds {
    let (first, after) = with_prefix(&item(group, table, b""));
    let whole = |bound: Bound<&[u8]>| bound.map(|key| item(group, table, key));
    let start = if range.start == Bound::Unbounded { first } else { whole(range.start) };
    let end = if range.end == Bound::Unbounded { after } else { whole(range.end) };
    (start, end)
}

/// The name in a metadata key.
pub(super) fn meta_name(key: &[u8]) -> String {
    String::from_utf8_lossy(&key[size_of::<GroupId>()..]).into_owned()
}

/// Table and own key of an item's key.
pub(super) fn split_item(key: &[u8]) -> Option<(TableId, &[u8])> {
    let (table, own) = key.get(size_of::<GroupId>()..)?.split_first_chunk()?;
    Some((TableId::from_be_bytes(*table), own))
}
