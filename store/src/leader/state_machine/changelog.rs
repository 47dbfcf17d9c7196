//! A table's change log in one partition: one record for each change, written atomically with it.
//!
//! Streams, indexes, other regions and the archive read the records. A record is trimmed once all cursors have passed it
//! and, if it is in a stream, once it is older than [`RETENTION`]. Age is not read from a clock: it is the time that the
//! group's leaders have observed and logged ([`Command::Age`](crate::leader::protocol::command::Command::Age)). So replicas
//! agree on it. Restarts, failovers and clock jumps can only make it too low, which keeps records longer.

use std::io;
use std::ops::{Bound, ControlFlow};
use std::time::Duration;

use serde::de::DeserializeOwned;

use crate::engine::{Direction, GroupRows, GroupWrite, KeyRange};
use crate::item::extras::StreamId;
use crate::item::size::item_size;
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::global_items::update::Trailer;
use crate::leader::protocol::row_format::{decode, encode, records_of};
use crate::leader::protocol::table::Table;
use crate::record::{Record, ShardPart, ShardRead};

/// How long a stream shows a record: 24 hours by a clock that runs 5 % fast.
pub(crate) const RETENTION: Duration = Duration::from_secs(24 * 3600 * 105 / 100);

/// The most records that one entry of the log removes. Stored entries are replayed with it, so it must not change.
const MAX_TRIMMED: usize = 10_000;

/// The most records, and bytes of items, that an index is given at once.
const FED_AT_ONCE: (usize, usize) = (1000, 1 << 20);

/// A record's header: its stream, 0 for none, and the group's age at which the stream no longer needs it.
type Head = [u8; 16];

/// Appends the record of a change at a [`sequence_number`](crate::leader::protocol::row_format::sequence_number), when
/// the group's age is `age_ms`.
pub(crate) fn remember(
    rows: &mut GroupWrite<'_>,
    entry: &Table,
    at: u64,
    age_ms: u64,
    (record, trailer): (&Record, Option<&Trailer>),
) -> io::Result<()> {
    // Other regions and the archive need even some writes that change nothing; a stream does not show them.
    let stream =
        entry.schema.extras.stream().filter(|_| record.old != record.new).map_or(0, |stream| stream.id);
    let until = if stream == 0 { 0 } else { age_ms + RETENTION.as_millis() as u64 };
    let mut value = [stream.to_be_bytes(), until.to_be_bytes()].concat();
    value.extend_from_slice(&encode(record)?);
    if let Some(trailer) = trailer {
        value.extend_from_slice(&encode(trailer)?);
    }
    Ok(rows.put(records_of(entry.id), &at.to_be_bytes(), &value)?)
}

/// Of up to `limit` records that no cursor or stream needs any more, the sequence number of the last, and of the last in
/// a stream.
fn unneeded(
    rows: &impl GroupRows,
    entry: &Table,
    age_ms: u64,
    limit: usize,
) -> io::Result<(Option<u64>, Option<u64>)> {
    let fed = entry.derived.feeds.values().map(|feed| feed.through).min().unwrap_or(u64::MAX);
    let (mut last, mut shown, mut count) = (None, None, 0);
    let mut visit = |key: &[u8], value: &[u8]| match (sequence_in(key), split(value)) {
        (Some(at), Some((_, until, _))) if at <= fed && until <= age_ms && count < limit => {
            (last, count) = (Some(at), count + 1);
            shown = last.filter(|_| until > 0).or(shown);
            ControlFlow::Continue(())
        }
        _ => ControlFlow::Break(()),
    };
    rows.scan(records_of(entry.id), KeyRange::ALL, Direction::Forward, &mut visit)?;
    Ok((last, shown))
}

/// Whether [`trim`] would delete anything.
pub(crate) fn can_trim(rows: &impl GroupRows, entry: &Table, age_ms: u64) -> io::Result<bool> {
    unneeded(rows, entry, age_ms, 1).map(|(last, _)| last.is_some())
}

/// Deletes some of the records that no cursor or stream needs any more.
pub(crate) fn trim(rows: &mut GroupWrite<'_>, entry: &mut Table, age_ms: u64) -> io::Result<()> {
    let (last, shown) = unneeded(rows, entry, age_ms, MAX_TRIMMED)?;
    if let Some(last) = last {
        let end = last.to_be_bytes();
        rows.clear_range(
            records_of(entry.id),
            KeyRange { start: Bound::Unbounded, end: Bound::Included(&end) },
        )?;
        if let Some(shown) = shown {
            entry.derived().trimmed = shown;
        }
    }
    Ok(())
}

/// Reads a table's changes after a sequence number, for indexes.
pub(crate) fn behind(rows: &impl GroupRows, table: TableId, after: u64) -> io::Result<Vec<(u64, Record)>> {
    read(rows, table, after.saturating_add(1), FED_AT_ONCE, |_| true, |record: &Record| record)
}

/// The same with their trailers, for a cursor of a region or of the archive.
pub(crate) fn exported(
    rows: &impl GroupRows,
    table: TableId,
    after: u64,
) -> io::Result<Vec<(u64, (Record, Trailer))>> {
    read(rows, table, after.saturating_add(1), FED_AT_ONCE, |_| true, |both: &(Record, Trailer)| &both.0)
}

/// Reads a part of a stream's shard; none when there is no such stream.
pub(crate) fn shard(
    rows: &impl GroupRows,
    entry: &Table,
    end: u64,
    asked: &ShardRead,
) -> io::Result<Option<ShardPart>> {
    let Some(shard) = entry.derived.shards.get(&asked.stream) else { return Ok(None) };
    let limits = (asked.max_records, asked.max_bytes);
    let records =
        read(rows, entry.id, asked.from, limits, |stream| stream == asked.stream, |record: &Record| record)?;
    let trimmed = entry.derived.trimmed;
    Ok(Some(ShardPart { first: shard.first, last: shard.last, trimmed, end, records }))
}

fn read<T: DeserializeOwned>(
    rows: &impl GroupRows,
    table: TableId,
    from: u64,
    (max_records, max_bytes): (usize, usize),
    wanted: impl Fn(StreamId) -> bool,
    record_of: impl Fn(&T) -> &Record,
) -> io::Result<Vec<(u64, T)>> {
    let (mut found, mut bytes, mut outcome) = (Vec::new(), 0, Ok(()));
    if max_records == 0 {
        return Ok(found);
    }
    let mut visit = |key: &[u8], value: &[u8]| {
        let (Some(at), Some((stream, _, record))) = (sequence_in(key), split(value)) else {
            return ControlFlow::Continue(());
        };
        if !wanted(stream) {
            return ControlFlow::Continue(());
        }
        match decode::<T>(record) {
            Err(error) => {
                outcome = Err(error);
                ControlFlow::Break(())
            }
            Ok(record) => {
                let Record { old, new, .. } = record_of(&record);
                bytes += old.iter().chain(new).map(item_size).sum::<usize>();
                if !found.is_empty() && bytes > max_bytes {
                    return ControlFlow::Break(());
                }
                found.push((at, record));
                if found.len() < max_records { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            }
        }
    };
    let start = from.to_be_bytes();
    let range = KeyRange { start: Bound::Included(&start), end: Bound::Unbounded };
    rows.scan(records_of(table), range, Direction::Forward, &mut visit)?;
    outcome.map(|()| found)
}

fn sequence_in(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(key.try_into().ok()?))
}

/// Splits a stored value into the two fields of its [`Head`] and the encoded record.
fn split(value: &[u8]) -> Option<(StreamId, u64, &[u8])> {
    let (head, record): (&Head, _) = value.split_first_chunk()?;
    let (stream, until) = head.split_first_chunk()?;
    Some((u64::from_be_bytes(*stream), u64::from_be_bytes(until.try_into().ok()?), record))
}
