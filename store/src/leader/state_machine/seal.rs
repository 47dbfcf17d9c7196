//! What a partition's log does in a split: it drains, is sealed, and releases its rows.
//!
//! Each replica seeds the children from its own copy, at a time of its own. So between the seal and the release nothing changes
//! that they inherit: the rows stay as they are, and the position as of the seal is kept in the [`Seal`].

use std::io;
use std::ops::ControlFlow;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::state::Position;
use super::{changelog, participant};
use crate::bugs::{Bug, Bugs};
use crate::engine::{Direction, GroupRows, GroupWrite, KeyRange, TableId as EngineTable};
use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::control::{PHASE, Phase, SplitStep};
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::row_format::{
    TOKENS, TOKENS_BY_END, decode, encode, entries_of, item, records_of, sequence_number, side_tables,
};
use crate::leader::protocol::table::Table;
use crate::mutation::apply;

/// The name of the [`Seal`] among a partition's metadata.
const SEAL: &str = "seal";

/// The most rows that one log entry releases.
const MAX_RELEASED: usize = 10_000;

/// Where and when a partition was sealed.
#[derive(Serialize, Deserialize)]
pub(crate) struct Seal {
    /// The first hash of the upper child.
    pub(crate) at: u64,
    pub(crate) position: Position,
}

impl Seal {
    pub(crate) fn of(rows: &impl GroupRows) -> io::Result<Option<Self>> {
        rows.meta(SEAL)?.as_deref().map(decode).transpose()
    }
}

/// The engine tables that are keyed by hash: a table's items and the entries of its indexes.
pub(crate) fn hashed_tables(entry: &Table) -> impl Iterator<Item = EngineTable> + '_ {
    entry.schema.extras.indexes().map(|index| entries_of(index.id)).chain([entry.id])
}

/// Whether an index or a region still needs the items that were there before it.
pub(crate) fn is_backfilling(position: &Position) -> bool {
    position.tables.values().any(|entry| entry.derived.feeds.values().any(|feed| !feed.is_filled))
}

/// The outcome of a command that the partition's phase rules out.
pub(crate) fn rejection(
    rows: &GroupWrite<'_>,
    position: &Position,
    command: &Command,
    bugs: Bugs,
) -> io::Result<Option<Outcome>> {
    let is_allowed = match (position.phase, command) {
        (Phase::Open, _) => true,
        (Phase::Draining, Command::Prepare(part)) => {
            part.is_question || (part.home.is_none() && part.guests.is_empty())
        }
        (Phase::Draining, _) | (_, Command::NoteFeed { .. } | Command::Age { .. }) => true,
        // The ledger is empty, so these change nothing.
        (_, Command::Decide { .. } | Command::Settle { .. } | Command::Forget(_)) => true,
        (Phase::Sealed, Command::Write { table, mutation, .. }) if bugs.has(Bug::SplitLosesWrites) => {
            let Some(entry) = position.tables.get(table) else { return Ok(Some(Outcome::Sealed)) };
            let old = item(rows, *table, &mutation.key.storage_key())?;
            let reply = Reply::Written(apply(mutation, &entry.schema, old.as_ref()).reply);
            return Ok(Some(Outcome::Applied(reply)));
        }
        _ => false,
    };
    Ok((!is_allowed).then_some(Outcome::Sealed))
}

/// Applies a step, and says whether its aim is reached. Any step may be repeated, or come late.
pub(crate) fn step(rows: &mut GroupWrite<'_>, position: &mut Position, step: SplitStep) -> io::Result<bool> {
    let (phase, is_done) = match (step, position.phase) {
        (SplitStep::Drain, Phase::Open | Phase::Draining) => (Phase::Draining, true),
        (SplitStep::Resume, Phase::Open | Phase::Draining) => (Phase::Open, true),
        (SplitStep::Seal { at }, Phase::Draining) => {
            if !participant::unfinished(rows)?.is_empty() || is_backfilling(position) {
                return Ok(false);
            }
            seal(rows, position, at)?;
            (Phase::Sealed, true)
        }
        (SplitStep::Seal { .. }, phase) => return Ok(phase.is_sealed()),
        (SplitStep::Release, Phase::Sealed | Phase::Releasing) => {
            let is_done = release(rows, position)?;
            (if is_done { Phase::Released } else { Phase::Releasing }, is_done)
        }
        (SplitStep::Release, phase) => return Ok(phase == Phase::Released),
        (SplitStep::Prune { table, keep }, phase) if phase.is_sealed() => {
            if let Some(entry) = Arc::make_mut(&mut position.tables).get_mut(&table) {
                prune(rows, entry, &keep, position.age_ms)?;
            }
            return Ok(true);
        }
        _ => return Ok(false),
    };
    position.phase = phase;
    rows.set_meta(PHASE, Some(&encode(&phase)?))?;
    Ok(is_done)
}

/// Records the seal, and ends the open shards.
fn seal(rows: &mut GroupWrite<'_>, position: &mut Position, at: u64) -> io::Result<()> {
    rows.set_meta(SEAL, Some(&encode(&Seal { at, position: position.clone() })?))?;
    let end = sequence_number(position.applied.map_or(0, |id| id.index), 0);
    for entry in Arc::make_mut(&mut position.tables).values_mut() {
        for shard in entry.derived().shards.values_mut() {
            shard.last.get_or_insert(end);
        }
    }
    Ok(())
}

/// Deletes some of the rows that the children have taken over, and says whether those were the last.
fn release(rows: &mut GroupWrite<'_>, position: &Position) -> io::Result<bool> {
    let mut room = MAX_RELEASED;
    let inherited =
        position.tables.values().flat_map(|entry| hashed_tables(entry).chain(side_tables(entry.id)));
    for table in inherited.chain([TOKENS, TOKENS_BY_END]) {
        let mut keys = Vec::new();
        rows.scan(table, KeyRange::ALL, Direction::Forward, &mut |key, _| {
            keys.push(key.to_vec());
            if keys.len() < room { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        keys.iter().try_for_each(|key| rows.delete(table, key))?;
        room -= keys.len();
        if room == 0 {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Forgets the feeds and shards of deleted indexes and streams, and the records that only they needed.
fn prune(rows: &mut GroupWrite<'_>, entry: &mut Table, keep: &[u64], age_ms: u64) -> io::Result<()> {
    let derived = entry.derived();
    derived.feeds.retain(|index, _| keep.contains(index));
    derived.shards.retain(|stream, _| keep.contains(stream));
    if derived.feeds.is_empty() && derived.shards.is_empty() {
        return Ok(rows.clear_table(records_of(entry.id))?);
    }
    changelog::trim(rows, entry, age_ms)
}
