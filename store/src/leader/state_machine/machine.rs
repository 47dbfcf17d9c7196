//! The state machine: applies a group's log to its state.
//!
//! An entry's effect is a pure function of the log before it, so all replicas have the same state at the same index. Entries
//! are applied in batches. A batch and its position become visible atomically, and only then do its writers get their
//! replies. A snapshot is the state itself: building one makes the tables durable so that the log can be purged, sending one
//! reads it chunk by chunk, and installing one replaces the state atomically.
//!
//! To follow an index update, read this module, `background/index_updater.rs`, `state_machine/index_entries.rs`.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use openraft::alias::SnapshotOf;
use openraft::entry::RaftEntry;
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder};

use super::imports::Importer;
use super::items::{Cause, Items};
use super::participant::{self, Participant};
use super::state::{GroupState, Position};
use super::{catalogue, changelog, definition, index_entries, seal};
use crate::bugs::{Bug, Bugs};
use crate::engine::{Chunks, GroupSnapshot, GroupWrite};
use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::control::{Control, Logged};
use crate::leader::protocol::log_encoding::logged;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::types::{Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};
use crate::leader::protocol::wire::group_name;
use crate::mutation::Semantics;

/// The most entries of one batch.
const BATCH: usize = 256;

/// A snapshot's content.
pub enum SnapshotContent {
    /// On this node's disk: its own state at some moment, or a peer's in a spool.
    Local(Box<GroupSnapshot>),
    /// All chunks of a peer's state, in memory.
    Received(Vec<Bytes>),
}

/// Applies one group's log.
pub(crate) struct Machine {
    state: Arc<GroupState>,
    position: Position,
    items: Items,
}

impl Machine {
    /// Resumes from the state's position. `replay` is the last entry that was applied before the restart, as far as the log
    /// knows.
    #[must_use]
    pub(crate) fn new(state: Arc<GroupState>, bugs: Bugs, replay: Option<LogId>) -> Self {
        let position = state.position();
        let items = Items::new(bugs, replay.map_or(0, |last| last.index + 1), state.heat().clone());
        Self { state, position, items }
    }

    /// Applies a batch, then answers its writers.
    async fn apply_batch(&mut self, batch: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        let (items, tables) = (&mut self.items, self.position.tables.len());
        let replies = self
            .state
            .change(&mut self.position, |rows, position| {
                let mut replies: Vec<(ApplyResponder<TypeConfig>, Outcome)> = Vec::with_capacity(batch.len());
                for (entry, responder) in batch {
                    let outcome = apply_entry(items, rows, position, entry)?;
                    if let Some(responder) = responder {
                        replies.push((responder, outcome));
                    }
                }
                Ok(replies)
            })
            .await?;
        if items.bugs.has(Bug::NoFsync) && self.position.tables.len() > tables {
            // The bug should lose items only. Without the table, no request could observe that.
            self.state.checkpoint().await?;
        }
        if std::mem::take(&mut items.has_news) {
            self.state.notify_logged();
        }
        for (responder, reply) in replies {
            responder.send(reply);
        }
        Ok(())
    }
}

fn apply_entry(
    items: &mut Items,
    rows: &mut GroupWrite<'_>,
    position: &mut Position,
    entry: Entry,
) -> io::Result<Outcome> {
    let log_id = entry.log_id();
    position.applied = Some(log_id);
    let command = match entry.payload {
        EntryPayload::Blank => return Ok(Outcome::Applied(Reply::Done)),
        EntryPayload::Membership(membership) => {
            position.membership = StoredMembership::new(Some(log_id), membership);
            return Ok(Outcome::Applied(Reply::Done));
        }
        EntryPayload::Normal(command) => command,
    };
    let (entry, term, age_ms) = (log_id.index, log_id.leader_id.term, position.age_ms);
    let cause = Cause { entry, number: 0, term, at_ms: 0, age_ms, has_expired: false, attempt: None };
    match logged(command) {
        Logged::Command(command, semantics) => {
            apply_command(items, rows, position, cause, command, semantics)
        }
        Logged::Control(control) => apply_control(items, rows, position, cause, *control),
    }
}

fn apply_command(
    items: &mut Items,
    rows: &mut GroupWrite<'_>,
    position: &mut Position,
    cause: Cause,
    command: Command,
    semantics: Semantics,
) -> io::Result<Outcome> {
    if let Some(outcome) = seal::rejection(rows, position, &command, items.bugs)? {
        return Ok(outcome);
    }
    let has_expired = matches!(command, Command::Expire { .. });
    let tables = Arc::make_mut(&mut position.tables);
    let reply = match command {
        Command::Write { table, mutation, at_ms } | Command::Expire { table, mutation, at_ms } => {
            let Some(entry) = tables.get_mut(&table) else { return Ok(Outcome::Applied(Reply::NoSuchTable)) };
            return items.write(rows, entry, &Cause { at_ms, has_expired, ..cause }, mutation, semantics);
        }
        Command::Prepare(part) => Participant { items, rows, tables, cause: &cause }.prepare(*part),
        Command::Decide { attempt, commits } => {
            Participant { items, rows, tables, cause: &cause }.decide(attempt, commits).map(Reply::Decided)
        }
        Command::Settle { attempt, commits } => {
            Participant { items, rows, tables, cause: &cause }.settle(attempt, commits).map(|()| Reply::Done)
        }
        Command::Forget(attempts) => participant::forget(rows, &attempts).map(|()| Reply::Done),
        Command::Claim(token) => participant::claim(rows, &cause, &token, items.bugs).map(Reply::Claimed),
        Command::OpenTable { table, version, schema } => {
            definition::open(rows, tables, (table, version), schema, cause.entry).map(|()| Reply::Done)
        }
        Command::DropTable { table } => definition::close(rows, tables, table).map(|()| Reply::Done),
        Command::UpdateIndex(update) => match tables.get_mut(&update.table) {
            Some(entry) if entry.schema.extras.global.iter().any(|index| index.id == update.index) => {
                let takes_anything = items.bugs.has(Bug::IndexOvertaken);
                index_entries::take(rows, entry, &update, takes_anything).map(|()| Reply::Done)
            }
            _ => Ok(Reply::NoSuchTable),
        },
        Command::NoteFeed { table, index, feed } => {
            if let Some(entry) = tables.get_mut(&table) {
                definition::note(entry, index, feed);
                changelog::trim(rows, entry, cause.age_ms)?;
            }
            Ok(Reply::Done)
        }
        Command::Age { by_ms } => {
            position.age_ms += by_ms;
            for entry in tables.values_mut().filter(|entry| !entry.derived.shards.is_empty()) {
                changelog::trim(rows, entry, position.age_ms)?;
            }
            forget_tokens(rows, position)?;
            Ok(Reply::Done)
        }
        other => catalogue::apply(tables, cause.entry, other, semantics),
    };
    reply.map(Outcome::Applied)
}

fn apply_control(
    items: &mut Items,
    rows: &mut GroupWrite<'_>,
    position: &mut Position,
    cause: Cause,
    control: Control,
) -> io::Result<Outcome> {
    match control {
        Control::SwapMap(map) => {
            items.has_news = true;
            catalogue::swap_map(rows, &map).map(Outcome::TookEffect)
        }
        Control::DeleteTable { table, version } => {
            Ok(Outcome::Applied(catalogue::delete(Arc::make_mut(&mut position.tables), table, version)))
        }
        Control::Split(step) => {
            items.has_news = true;
            seal::step(rows, position, step).map(Outcome::TookEffect)
        }
        Control::Collect => {
            for entry in Arc::make_mut(&mut position.tables).values_mut() {
                changelog::trim(rows, entry, position.age_ms)?;
            }
            forget_tokens(rows, position)?;
            Ok(Outcome::TookEffect(true))
        }
        Control::Import { .. } if position.phase.is_sealed() => Ok(Outcome::Sealed),
        Control::Import { table, at_ms, import } => match Arc::make_mut(&mut position.tables).get_mut(&table)
        {
            Some(entry) => Importer { items, rows, entry, cause: Cause { at_ms, ..cause } }.apply(import),
            None => Ok(Outcome::NoSuchTable),
        },
    }
}

/// A sealed partition keeps its tokens, since the children inherit them as of the seal.
fn forget_tokens(rows: &mut GroupWrite<'_>, position: &Position) -> io::Result<()> {
    if position.phase.is_sealed() { Ok(()) } else { participant::forget_tokens(rows, position.age_ms) }
}

fn meta_of(position: &Position) -> SnapshotMeta {
    SnapshotMeta { last_log_id: position.applied, last_membership: position.membership.clone() }
}

fn snapshot_of(state: &GroupState) -> io::Result<SnapshotOf<TypeConfig, SnapshotContent>> {
    let (snapshot, position) = state.snapshot()?;
    Ok(SnapshotOf::<TypeConfig, _> {
        meta: meta_of(&position),
        snapshot: SnapshotContent::Local(Box::new(snapshot)),
    })
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = SnapshotContent;
    type SnapshotBuilder = Checkpoint;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.position.applied, self.position.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
    {
        let mut batch = Vec::new();
        while let Some(entry) = entries.try_next().await? {
            batch.push(entry);
            if batch.len() >= BATCH {
                self.apply_batch(std::mem::take(&mut batch)).await?;
            }
        }
        if batch.is_empty() { Ok(()) } else { self.apply_batch(batch).await }
    }

    async fn get_snapshot_builder(&mut self) -> Checkpoint {
        Checkpoint { state: self.state.clone() }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotContent,
    ) -> Result<(), io::Error> {
        let invalid = |what: &str| io::Error::new(io::ErrorKind::InvalidData, what.to_owned());
        let chunks: Chunks = match snapshot {
            SnapshotContent::Received(chunks) => Box::new(chunks.into_iter().map(Ok)),
            SnapshotContent::Local(stored) => stored
                .into_received()
                .ok_or_else(|| invalid("a node's own snapshot cannot be installed on it"))?,
        };
        self.position = self.state.replace(chunks).await?;
        self.items.replaced();
        if self.position.applied != meta.last_log_id {
            return Err(invalid("the snapshot is not the one that its sender announced"));
        }
        let (group, index) = (group_name(self.state.group()), meta.last_log_id.map_or(0, |id| id.index));
        tracing::info!("{group}: installed the leader's snapshot at index {index}");
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<TypeConfig, SnapshotContent>>, io::Error> {
        if self.state.position().applied.is_none() {
            return Ok(None);
        }
        snapshot_of(&self.state).map(Some)
    }
}

/// Builds a snapshot: makes the tables durable, so that the log may be purged up to it.
pub(crate) struct Checkpoint {
    state: Arc<GroupState>,
}

impl RaftSnapshotBuilder<TypeConfig> for Checkpoint {
    type SnapshotData = SnapshotContent;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, SnapshotContent>, io::Error> {
        let snapshot = snapshot_of(&self.state)?;
        if let Some(last) = snapshot.meta.last_log_id {
            self.state.save_snapshot(last.index).await?;
        }
        Ok(snapshot)
    }
}
