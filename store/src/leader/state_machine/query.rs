//! Reads of a partition that the released [`Operation`] has no variant for. They travel as a read of a reserved table.

use std::io;
use std::ops::ControlFlow;

use serde::{Deserialize, Serialize};

use super::changelog;
use super::participant;
use super::state::{GroupState, position_in};
use crate::engine::{self, Direction, GroupRows};
use crate::item::global::ReplicaId;
use crate::item::key::KeyRange;
use crate::item::{KeyValue, PrimaryKey};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::control::{CONTROL_TABLE, SEALED, wrap};
use crate::leader::protocol::global_items::register::Register;
use crate::leader::protocol::global_items::update::Trailer;
use crate::leader::protocol::row_format::{decode, encode, place};
use crate::leader::protocol::wire::{Operation, Outcome};
use crate::record::Record;

/// The bytes of rows after which a page ends.
const PAGE: usize = 256 << 10;

/// A read. Its response is [`wrap`]ped, and each variant names its type.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Query {
    /// A page of an engine table that belongs to `table` and is keyed by hash: [`Rows`], and whether it is full.
    Rows { table: TableId, of: engine::TableId, range: KeyRange },
    /// An item of a strongly consistent global table: [`Register`].
    Register { table: TableId, id: ReplicaId, key: Vec<u8> },
    /// The transactions that hold items: `Vec<AttemptId>`.
    Held,
    /// A page of the change log after a place, or after what the cursor has noted: [`LogPage`]. A sealed partition serves it too.
    Log { table: TableId, cursor: u64, after: Option<u64> },
    /// Whether a cursor has noted everything and no transaction holds an item; and whether the partition is sealed.
    Drained { table: TableId, cursor: u64 },
}

/// Keys and encoded values.
pub(crate) type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// A part of a partition's change log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LogPage {
    /// How far the cursor has been noted.
    pub(crate) noted: u64,
    /// No record has a later place.
    pub(crate) end: u64,
    pub(crate) is_sealed: bool,
    pub(crate) records: Vec<(u64, (Record, Trailer))>,
}

impl Query {
    pub(crate) fn to_operation(&self) -> io::Result<Operation> {
        let key = PrimaryKey { hash: KeyValue::B(encode(self)?.into()), range: None };
        Ok(Operation::Get { table: CONTROL_TABLE, key })
    }
}

/// Responds to a read of [`CONTROL_TABLE`].
pub(crate) fn respond(state: &GroupState, key: &PrimaryKey) -> io::Result<Outcome> {
    let KeyValue::B(bytes) = &key.hash else { return Ok(Outcome::NoSuchTable) };
    let rows = state.rows();
    let position = position_in(&rows)?;
    let feed_of = |table, cursor| {
        position.tables.get(&table).and_then(|entry| Some((entry, entry.derived.feeds.get(&cursor)?)))
    };
    let response = match decode(bytes)? {
        Query::Log { table, cursor, after } => {
            let Some((_, feed)) = feed_of(table, cursor) else {
                return Ok(Outcome::NoSuchTable);
            };
            let records = changelog::exported(&rows, table, after.unwrap_or(feed.through))?;
            let end = place(position.applied.map_or(0, |id| id.index) + 1, 0) - 1;
            wrap(&LogPage { noted: feed.through, end, is_sealed: position.phase.is_sealed(), records })
        }
        Query::Drained { table, cursor } => {
            let Some((entry, feed)) = feed_of(table, cursor) else { return Ok(Outcome::NoSuchTable) };
            let is_drained = feed.is_filled
                && entry.held == 0
                && changelog::behind(&rows, table, feed.through)?.is_empty();
            wrap(&(is_drained, position.phase.is_sealed()))
        }
        _ if position.phase.is_sealed() => return Ok(Outcome::Applied(SEALED)),
        Query::Held => {
            wrap(&participant::unfinished(&rows)?.held.iter().map(|(id, _)| *id).collect::<Vec<_>>())
        }
        Query::Rows { table, of, range } if position.tables.contains_key(&table) => {
            wrap(&page(&rows, of, &range)?)
        }
        Query::Rows { .. } => return Ok(Outcome::NoSuchTable),
        Query::Register { table, id, key } => {
            let global = position.tables.get(&table).and_then(|entry| entry.schema.extras.global_table());
            if global.is_none_or(|global| global.own_id() != id || global.is_leaving()) {
                return Ok(Outcome::NoSuchTable);
            }
            state.heat().note(&key);
            wrap(&Register::load(&rows, table, &key)?)
        }
    };
    Ok(Outcome::Item(Some(response?)))
}

/// The first rows of a range, and whether there may be more.
pub(crate) fn page(
    rows: &impl GroupRows,
    table: engine::TableId,
    range: &KeyRange,
) -> io::Result<(Rows, bool)> {
    let (mut found, mut bytes) = (Vec::new(), 0);
    let range = engine::KeyRange {
        start: range.0.as_ref().map(Vec::as_slice),
        end: range.1.as_ref().map(Vec::as_slice),
    };
    rows.scan(table, range, Direction::Forward, &mut |key, value| {
        found.push((key.to_vec(), value.to_vec()));
        bytes += key.len() + value.len();
        if bytes < PAGE { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    Ok((found, bytes >= PAGE))
}

/// Whether a strong read would return this region's copy of a strongly consistent global table unchecked. Only a node with a
/// stale catalogue sends one. Such a table has no local index, so `whole` marks a range that has been brought up to date.
pub(crate) fn bypasses_consensus(state: &GroupState, read: &Operation) -> bool {
    let tables = state.tables();
    let is_strong = |table| tables.get(table).is_some_and(|entry| entry.schema.extras.is_strong());
    match read {
        Operation::Get { table, .. } => is_strong(table),
        Operation::Range(range) => !range.whole && is_strong(&range.table),
        Operation::Look(look) => look.keys.iter().any(|(table, _)| is_strong(table)),
        _ => false,
    }
}
