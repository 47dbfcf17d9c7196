//! Queries and imports that address keys or all partitions, and follow splits.

use std::ops::Bound;

use futures_util::future::try_join_all;
use serde::de::DeserializeOwned;

use super::{Router, is_sealed, odd, unreadable};
use crate::api::BackendError;
use crate::engine::TableId as EngineTable;
use crate::item::Item;
use crate::item::key::{KeyRange, hashes};
use crate::item::size::item_size;
use crate::leader::protocol::command::{Command, Reply, TableEntry, TableId};
use crate::leader::protocol::control::{Control, Import, MAX_IMPORTED, unwrap};
use crate::leader::protocol::derived::Feed;
use crate::leader::protocol::map::PartitionState;
use crate::leader::protocol::row_format::hash_of;
use crate::leader::protocol::wire::{GroupId, Operation, Outcome};
use crate::leader::state_machine::query::{Query, Rows};
use crate::mutation::MutationReply;

/// The bytes of items after which a log entry takes no more.
const ENTRY_BYTES: usize = 1 << 20;

pub(crate) fn unavailable(why: &str) -> BackendError {
    BackendError::Unavailable(why.to_owned())
}

/// The response to a [`Query`] or an [`Import`]; none if the partition is sealed.
pub(crate) fn response<T: DeserializeOwned>(outcome: &Outcome) -> Result<Option<T>, BackendError> {
    match outcome {
        Outcome::Item(Some(item))
        | Outcome::Applied(Reply::Written(Ok(MutationReply { new: Some(item), .. }))) => unwrap(item)
            .map(Some)
            .ok_or_else(|| BackendError::Unknown(String::from("a response cannot be decoded"))),
        Outcome::NoSuchTable | Outcome::Applied(Reply::NoSuchTable) => {
            Err(unavailable("a partition has another version of the table"))
        }
        other if is_sealed(other) => Ok(None),
        other => Err(odd(other)),
    }
}

pub(crate) fn querying(query: &Query) -> Result<Operation, BackendError> {
    query.to_operation().map_err(|error| unreadable(&error))
}

pub(crate) fn importing(router: &Router, table: TableId, import: Import) -> Result<Operation, BackendError> {
    let control = Control::Import { table, at_ms: router.wall_ms(), import };
    control.to_command().map(Operation::Propose).map_err(|error| unreadable(&error))
}

/// The response of the partition that serves a hash, and the last hash of its range.
pub(crate) async fn at_hash<T: DeserializeOwned>(
    router: &Router,
    hash: u64,
    operation: &Operation,
) -> Result<(T, u64), BackendError> {
    let deadline = router.deadline();
    loop {
        let (group, (_, last)) = router.map().locate(hash);
        if let Some(response) = response(&router.route(group, operation.clone()).await?)? {
            return Ok((response, last));
        }
        router.await_map(deadline).await?;
    }
}

/// The responses of all open partitions.
pub(crate) async fn in_all<T: DeserializeOwned>(
    router: &Router,
    query: &Query,
) -> Result<Vec<T>, BackendError> {
    let (operation, deadline) = (querying(query)?, router.deadline());
    loop {
        let asked = router.partitions().into_iter().map(|group| router.route(group, operation.clone()));
        let responses: Result<Option<Vec<T>>, _> = try_join_all(asked).await?.iter().map(response).collect();
        if let Some(responses) = responses? {
            return Ok(responses);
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
    let ((rows, is_full), end): ((Rows, bool), _) = at_hash(router, first, &querying(&query)?).await?;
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
                let operation = importing(router, table, import(chunk.to_vec()))?;
                let Some(has_chunk) = response::<bool>(&router.route(group, operation).await?)? else {
                    break;
                };
                (rest, has_all) = (later, has_all && has_chunk);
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
    router.route(group, Operation::Propose(Command::NoteFeed { table, index: cursor, feed })).await.map(drop)
}

/// Whether every partition, closed ones included, has noted that all cursors of a table have read everything.
pub(crate) async fn is_drained(
    router: &Router,
    entry: &TableEntry,
    cursors: &[u64],
) -> Result<bool, BackendError> {
    let map = router.map();
    let asked =
        map.partitions.iter().flat_map(|partition| cursors.iter().map(move |cursor| (partition, *cursor)));
    let asked: Vec<_> = asked
        .map(|((group, partition), cursor)| (*group, partition.state == PartitionState::Closed, cursor))
        .collect();
    let drained = asked.into_iter().map(|(group, is_closed, cursor)| async move {
        match router.route(group, querying(&Query::Drained { table: entry.id, cursor })?).await? {
            Outcome::NoSuchTable if is_closed => Ok(true),
            outcome => Ok::<_, BackendError>(response(&outcome)? == Some((true, is_closed))),
        }
    });
    Ok(try_join_all(drained).await?.into_iter().all(|is_drained| is_drained))
}
