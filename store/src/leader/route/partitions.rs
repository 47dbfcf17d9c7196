//! Queries and imports that address keys or all partitions, and follow splits.

use std::ops::Bound;

use futures_util::future::try_join_all;

use super::{Router, odd, unavailable};
use crate::api::backend::BackendError;
use crate::engine::TableId as EngineTable;
use crate::item::Item;
use crate::item::key::{KeyRange, hashes};
use crate::item::size::item_size;
use crate::leader::protocol::command::{Command, TableId};
use crate::leader::protocol::control::{Control, Import, MAX_IMPORTED};
use crate::leader::protocol::derived::Feed;
use crate::leader::protocol::map::PartitionState;
use crate::leader::protocol::operation::{Operation, Query};
use crate::leader::protocol::outcome::{Outcome, Rows};
use crate::leader::protocol::row_format::hash_of;
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::GroupId;

/// The bytes of items after which a log entry takes no more.
const ENTRY_BYTES: usize = 1 << 20;

/// The error for an outcome that is not the response to a [`Query`] or an [`Import`].
pub(crate) fn unexpected(outcome: &Outcome) -> BackendError {
    match outcome {
        Outcome::NoSuchTable => unavailable("a partition has another version of the table"),
        other => odd(other),
    }
}

pub(crate) fn importing(router: &Router, table: TableId, import: Import) -> Operation {
    Operation::Control(Box::new(Control::Import { table, at_ms: router.wall_ms(), import }))
}

/// The outcome in the partition that serves a hash, and the last hash of its range.
pub(crate) async fn at_hash(
    router: &Router,
    hash: u64,
    operation: Operation,
) -> Result<(Outcome, u64), BackendError> {
    let deadline = router.deadline();
    loop {
        let (group, (_, last)) = router.map().locate(hash);
        match router.route(group, operation.clone()).await? {
            Outcome::Sealed => router.await_map(deadline).await?,
            outcome => return Ok((outcome, last)),
        }
    }
}

/// The outcomes in all open partitions. A partition that is sealed first leaves the operation to its children; one that is
/// sealed later passes its effect on to them.
pub(crate) async fn in_all(router: &Router, operation: Operation) -> Result<Vec<Outcome>, BackendError> {
    let deadline = router.deadline();
    loop {
        let asked = router.partitions().into_iter().map(|group| router.route(group, operation.clone()));
        let outcomes = try_join_all(asked).await?;
        if !outcomes.iter().any(Outcome::is_sealed) {
            return Ok(outcomes);
        }
        router.await_map(deadline).await?;
    }
}

/// The first rows of a range, and the key at which the rest begins if there is any.
pub(crate) async fn rows(
    router: &Router,
    (table, of): (TableId, EngineTable),
    range: &KeyRange,
) -> Result<(Rows, Option<Vec<u8>>), BackendError> {
    let (query, (first, last)) = (Query::Rows { table, of, range: range.clone() }, hashes(range));
    let (outcome, end) = at_hash(router, first, Operation::Query(query)).await?;
    let Outcome::Rows(rows, is_full) = outcome else { return Err(unexpected(&outcome)) };
    let next = match rows.last() {
        Some((key, _)) if is_full => Some([key.as_slice(), &[0]].concat()),
        _ => (end < last).then(|| (end + 1).to_be_bytes().to_vec()),
    };
    let is_within = |next: &Vec<u8>| match &range.1 {
        Bound::Included(high) => next <= high,
        Bound::Excluded(high) => next < high,
        Bound::Unbounded => true,
    };
    Ok((rows, next.filter(is_within)))
}

/// Imports changes into their partitions, in order for each key. False if a partition wants some again.
pub(crate) async fn import_all<T: Clone + Send + Sync>(
    router: &Router,
    table: TableId,
    mut changes: Vec<(Vec<u8>, T)>,
    item_of: fn(&T) -> Option<&Item>,
    import: impl Fn(Vec<(Vec<u8>, T)>) -> Import + Sync,
) -> Result<bool, BackendError> {
    let (mut has_all, import) = (true, &import);
    loop {
        let parts = router.split(changes.into_iter().map(|change| (hash_of(&change.0), change)).collect());
        let sent = parts.into_iter().map(|(group, (_, part))| async move {
            let (mut rest, mut has_all) = (part.as_slice(), true);
            while !rest.is_empty() {
                let mut bytes = 0;
                let fits = |(_, change): &&(Vec<u8>, T)| {
                    let before = bytes;
                    bytes += item_of(change).map_or(0, item_size);
                    before < ENTRY_BYTES
                };
                let (chunk, later) = rest.split_at(rest.iter().take(MAX_IMPORTED).take_while(fits).count());
                match router.route(group, importing(router, table, import(chunk.to_vec()))).await? {
                    Outcome::TookEffect(has_chunk) => has_all &= has_chunk,
                    Outcome::Sealed => break,
                    other => return Err(unexpected(&other)),
                }
                rest = later;
            }
            Ok::<_, BackendError>((rest.to_vec(), has_all))
        });
        changes = Vec::new();
        for (rest, has_part) in try_join_all(sent).await? {
            changes.extend(rest);
            has_all &= has_part;
        }
        if changes.is_empty() {
            return Ok(has_all);
        }
        router.await_map(router.deadline()).await?;
    }
}

/// Notes in a partition's log how far a cursor has read.
pub(crate) async fn note(
    router: &Router,
    group: GroupId,
    table: TableId,
    cursor: u64,
    feed: Feed,
) -> Result<(), BackendError> {
    router.propose(group, Command::NoteFeed { table, index: cursor, feed }).await.map(drop)
}

/// Whether every partition, closed ones included, has noted that all cursors of a table have read everything.
pub(crate) async fn is_drained(
    router: &Router,
    entry: &Table,
    cursors: &[u64],
) -> Result<bool, BackendError> {
    let map = router.map();
    let asked =
        map.partitions.iter().flat_map(|partition| cursors.iter().map(move |cursor| (partition, *cursor)));
    let asked: Vec<_> = asked
        .map(|((group, partition), cursor)| (*group, partition.state == PartitionState::Closed, cursor))
        .collect();
    let drained = asked.into_iter().map(|(group, is_closed, cursor)| async move {
        match router.route(group, Operation::Query(Query::Drained { table: entry.id, cursor })).await? {
            Outcome::NoSuchTable if is_closed => Ok(true),
            Outcome::Drained { is_drained, is_sealed } => Ok(is_drained && is_sealed == is_closed),
            Outcome::Sealed => Ok(false),
            other => Err(unexpected(&other)),
        }
    });
    Ok(try_join_all(drained).await?.into_iter().all(|is_drained| is_drained))
}
