//! The reads of a partition that backups, global tables and admission need.

use std::io;
use std::ops::ControlFlow;

use super::state::{GroupState, position_in};
use super::{changelog, participant};
use crate::engine::{self, Direction, GroupRows};
use crate::item::key::KeyRange;
use crate::leader::protocol::global_items::register::Register;
use crate::leader::protocol::operation::{Operation, Query};
use crate::leader::protocol::outcome::{LogPage, Outcome, Rows};
use crate::leader::protocol::row_format::sequence_number;
use crate::leader::protocol::table::Table;

/// The bytes of rows after which a page ends.
const PAGE: usize = 256 << 10;

/// Responds to a query.
pub(crate) fn respond(state: &GroupState, query: &Query) -> io::Result<Outcome> {
    let rows = state.rows();
    let position = position_in(&rows)?;
    let is_sealed = position.phase.is_sealed();
    let feed_of = |table, cursor| {
        position.tables.get(&table).and_then(|entry| Some((entry, entry.derived.feeds.get(&cursor)?)))
    };
    Ok(match *query {
        Query::Log { table, cursor, after } => {
            let Some((_, feed)) = feed_of(table, cursor) else { return Ok(Outcome::NoSuchTable) };
            let records = changelog::exported(&rows, table, after.unwrap_or(feed.through))?;
            let end = sequence_number(position.applied.map_or(0, |id| id.index) + 1, 0) - 1;
            Outcome::Log(LogPage { noted: feed.through, end, is_sealed, records })
        }
        Query::Drained { table, cursor } => {
            let Some((entry, feed)) = feed_of(table, cursor) else { return Ok(Outcome::NoSuchTable) };
            let is_drained = feed.is_filled
                && entry.held == 0
                && changelog::behind(&rows, table, feed.through)?.is_empty();
            Outcome::Drained { is_drained, is_sealed }
        }
        _ if is_sealed => Outcome::Sealed,
        Query::Committed { ref token, fingerprint } => {
            Outcome::Committed(participant::has_committed(&rows, token, fingerprint, position.age_ms)?)
        }
        Query::Held => {
            Outcome::Held(participant::unfinished(&rows)?.held.iter().map(|(id, _)| *id).collect())
        }
        Query::Rows { table, of, ref range } if position.tables.contains_key(&table) => {
            let (found, is_full) = page(&rows, of, range)?;
            Outcome::Rows(found, is_full)
        }
        Query::Rows { .. } => Outcome::NoSuchTable,
        Query::Register { table, id, ref key } => {
            let global = position.tables.get(&table).and_then(Table::global);
            if global.is_none_or(|global| global.own_id() != id || global.is_leaving()) {
                return Ok(Outcome::NoSuchTable);
            }
            state.heat().note(key);
            Outcome::Register(Box::new(Register::load(&rows, table, key)?))
        }
    })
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
/// stale catalogue sends one.
pub(crate) fn bypasses_consensus(state: &GroupState, read: &Operation) -> bool {
    let tables = state.entries();
    let is_strong = |table| tables.get(table).is_some_and(Table::is_strong);
    match read {
        Operation::Get { table, .. } => is_strong(table),
        Operation::Range { read, is_synchronized } => !is_synchronized && is_strong(&read.table),
        Operation::Look(look) => look.keys.iter().any(|(table, _)| is_strong(table)),
        _ => false,
    }
}
