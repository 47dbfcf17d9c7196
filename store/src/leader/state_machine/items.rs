//! Applies changes to a partition's items, and atomically with them to local indexes, the change log and the counts.

use std::borrow::Cow;
use std::io;
use std::sync::Arc;

use super::load::Heat;
use super::{changelog, index_entries};
use crate::bugs::{Bug, Bugs};
use crate::compile_time::collect_tree::CollectTree;
use crate::engine::{GroupRows, GroupWrite, TableId as EngineTable};
use crate::expression::Condition;
use crate::item::global::Mode;
use crate::item::index::IndexId;
use crate::item::{AttributeValue, EntryChange, Item};
use crate::leader::protocol::command::{Reply, TableId};
use crate::leader::protocol::derived::Tally;
use crate::leader::protocol::global_items::update::{Trailer, Update};
use crate::leader::protocol::global_items::versions::Versions;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::row_format::{encode, is_held, item, sequence_number};
use crate::leader::protocol::table::Table;
use crate::leader::protocol::transaction::AttemptId;
use crate::mutation::{Action, Applied, Change, Mutation, MutationRefused, Semantics, apply_as};
use crate::record::Record;

/// Changes a partition's items. It also holds the state of the planted bugs.
pub(crate) struct Items {
    pub(crate) bugs: Bugs,
    pub(crate) heat: Arc<Heat>,
    /// Planted bug `no-replay`: writes below this index are not made again.
    forgotten: u64,
    /// Planted bug `sets-replayed-as-lists`: entries below this index are replayed.
    replayed: u64,
    graveyard: Vec<Buried>,
    /// Planted bug `local-index-apart`: entries that are not written yet.
    put_off: Vec<(TableId, IndexId, EntryChange)>,
    /// Whether readers of the change log have yet to be notified.
    pub(crate) has_news: bool,
}

/// The log entry and the request behind a change.
#[derive(Clone, Copy)]
pub(crate) struct Cause {
    /// The log index.
    pub(crate) entry: u64,
    /// The change's number within the entry.
    pub(crate) number: usize,
    /// The entry's term.
    pub(crate) term: u64,
    /// As in [`Command::Write`](crate::leader::protocol::command::Command::Write).
    pub(crate) at_ms: u64,
    /// The age of the group.
    pub(crate) age_ms: u64,
    pub(crate) has_expired: bool,
    /// The transaction that it belongs to.
    pub(crate) attempt: Option<AttemptId>,
}

impl Cause {
    fn sequence_number(&self) -> u64 {
        sequence_number(self.entry, self.number)
    }
}

/// A deleted item that the planted bug `deleted-comes-back` will dig up.
struct Buried {
    due: u64,
    table: EngineTable,
    key: Vec<u8>,
    value: Vec<u8>,
}

impl Items {
    /// `forgotten` is the end of what was applied before the restart.
    pub(crate) fn new(bugs: Bugs, forgotten: u64, heat: Arc<Heat>) -> Self {
        let replayed = if bugs.has(Bug::SetsReplayedAsLists) { forgotten } else { 0 };
        let forgotten = if bugs.has(Bug::NoReplay) { forgotten } else { 0 };
        Self { bugs, heat, forgotten, replayed, graveyard: Vec::new(), put_off: Vec::new(), has_news: false }
    }

    /// Called when a snapshot has replaced the state.
    pub(crate) fn replaced(&mut self) {
        self.graveyard.clear();
    }

    /// Applies a non-transactional write, if its condition holds and the item is not locked.
    pub(crate) fn write(
        &mut self,
        rows: &mut GroupWrite<'_>,
        entry: &mut Table,
        cause: &Cause,
        mut mutation: Box<Mutation>,
        semantics: Semantics,
    ) -> io::Result<Outcome> {
        if cause.entry < self.forgotten {
            return Ok(Outcome::Applied(Reply::Done));
        }
        if let Some(outcome) = rejection(entry) {
            return Ok(outcome);
        }
        self.dig_up(rows, cause.entry)?;
        if self.bugs.has(Bug::ConditionIgnored) && cause.entry % 16 == 5 {
            mutation.condition = None;
        }
        if self.bugs.has(Bug::ParenthesesIgnored) {
            mutation.condition = mutation.condition.take().map(Condition::without_parentheses);
        }
        let key = mutation.key.storage_key();
        if self.bugs.has(Bug::UpdateReadsOwnWrites) {
            let old = item(rows, entry.id, &key)?.unwrap_or_else(|| entry.schema.key_map(&mutation.key));
            if let Action::Update(update) = &mut mutation.action {
                update.evaluate_in_order(old);
            }
        }
        self.heat.note(&key);
        if is_held(rows, entry, &key)? {
            return Ok(Outcome::Applied(Reply::Written(Err(MutationRefused::Conflict))));
        }
        let applied = decide(semantics, &mutation, entry, item(rows, entry.id, &key)?);
        if mutation.action == Action::Delete && applied.change == Change::Delete {
            self.bury(rows, entry.id, cause.entry, &key)?;
        }
        if let Ok(reply) = &applied.reply {
            self.change(rows, entry, cause, &key, reply.old.as_ref(), &applied.change)?;
        }
        Ok(Outcome::Applied(Reply::Written(applied.reply)))
    }

    /// Changes an item that is `old`, for a client of this region.
    pub(crate) fn change(
        &mut self,
        rows: &mut GroupWrite<'_>,
        entry: &mut Table,
        cause: &Cause,
        key: &[u8],
        old: Option<&Item>,
        change: &Change,
    ) -> io::Result<()> {
        let recovered;
        let new = match change {
            Change::Keep if is_archived_part(entry, cause) => {
                let trailer = Trailer { key: key.to_vec(), attempt: cause.attempt, update: None };
                return self.follow(rows, entry, cause, (old, old), Some(&trailer));
            }
            Change::Keep => return Ok(()),
            Change::Put(item) if cause.entry < self.replayed => {
                recovered = sets_as_lists(item);
                Some(&recovered)
            }
            Change::Put(item) => Some(item),
            Change::Delete => None,
        };
        let mut update = None;
        if let Some(global) = entry.global().filter(|global| global.mode != Mode::Strong) {
            let version =
                Versions::load(rows, entry.id, key, None)?.next(&global.region, cause.at_ms, new.cloned());
            Versions(vec![version.clone()]).store(rows, entry.id, key, self.bugs)?;
            update = Some(Update::Eventual(version));
        }
        self.store(rows, entry, cause, key, (old, new), update)
    }

    /// Replaces an item. Other regions are sent `update`.
    pub(crate) fn store(
        &mut self,
        rows: &mut GroupWrite<'_>,
        entry: &mut Table,
        cause: &Cause,
        key: &[u8],
        (old, new): (Option<&Item>, Option<&Item>),
        update: Option<Update>,
    ) -> io::Result<()> {
        if let Some(item) = new {
            rows.put(entry.id, key, &encode(&(cause.sequence_number(), item))?)?;
        } else {
            rows.delete(entry.id, key)?;
            entry.last_deletion = cause.sequence_number();
        }
        let mut tally = Tally { items: entry.items, bytes: entry.bytes };
        tally.change(old, new);
        (entry.items, entry.bytes) = (tally.items, tally.bytes);
        let is_followed = !entry.schema.extras.local.is_empty() || entry.logs_changes();
        if is_followed && (old != new || update.is_some() || is_archived_part(entry, cause)) {
            let trailer = entry.exports_changes().then(|| Trailer {
                key: key.to_vec(),
                attempt: cause.attempt,
                update: update.map(|update| update.with_item(None)),
            });
            self.follow(rows, entry, cause, (old, new), trailer.as_ref())?;
        }
        Ok(())
    }

    /// Updates the local indexes and the change log for a changed item.
    fn follow(
        &mut self,
        rows: &mut GroupWrite<'_>,
        entry: &mut Table,
        cause: &Cause,
        (old, new): (Option<&Item>, Option<&Item>),
        trailer: Option<&Trailer>,
    ) -> io::Result<()> {
        let mut changes = index_entries::of_local(&entry.schema, old, new);
        if self.bugs.has(Bug::LocalIndexApart) {
            changes = self.put_off(entry.id, changes);
        }
        for (index, change) in changes {
            index_entries::put(rows, entry, index, cause.sequence_number(), &change)?;
        }
        let is_lost = (self.bugs.has(Bug::StreamRecordLost) && cause.entry % 16 == 7)
            || (self.bugs.has(Bug::RestoreSkipsIndex) && entry.is_restoring() && cause.number == 0);
        if entry.logs_changes() && !is_lost {
            let (old, new) = (old.cloned(), new.cloned());
            let record = Record { at_ms: cause.at_ms, old, new, has_expired: cause.has_expired };
            changelog::remember(rows, entry, cause.sequence_number(), cause.age_ms, (&record, trailer))?;
            self.has_news = true;
        }
        Ok(())
    }

    /// Planted bug `local-index-apart`: the entries of an item are written with the table's next change.
    fn put_off(
        &mut self,
        table: TableId,
        changes: Vec<(IndexId, EntryChange)>,
    ) -> Vec<(IndexId, EntryChange)> {
        let is_due = |late: &mut (TableId, IndexId, EntryChange)| late.0 == table;
        let due = self.put_off.extract_if(.., is_due).map(|(_, index, change)| (index, change)).collect();
        self.put_off.extend(changes.into_iter().map(|(index, change)| (table, index, change)));
        due
    }

    /// Planted bug `deleted-comes-back`: keeps a copy of some deleted items.
    fn bury(&mut self, rows: &GroupWrite<'_>, table: TableId, entry: u64, key: &[u8]) -> io::Result<()> {
        if self.bugs.has(Bug::DeletedComesBack) && entry % 8 == 3 {
            let (due, key, value) = (entry + 24, key.to_vec(), rows.get(table, key)?);
            self.graveyard.extend(value.map(|value| Buried { due, table, key, value }));
        }
        Ok(())
    }

    /// Planted bug `deleted-comes-back`: restores an item deleted a few entries ago, unless its key exists again.
    fn dig_up(&mut self, rows: &mut GroupWrite<'_>, entry: u64) -> io::Result<()> {
        let due = self.graveyard.iter().take_while(|buried| buried.due <= entry).count();
        for Buried { table, key, value, .. } in self.graveyard.drain(..due) {
            if rows.get(table, &key)?.is_none() {
                rows.put(table, &key, &value)?;
            }
        }
        Ok(())
    }
}

/// Whether a change is part of a transaction on an archived table. Such a part is logged even if it changes nothing: a restore
/// that leaves out an earlier write of its item must leave out the transaction too.
fn is_archived_part(entry: &Table, cause: &Cause) -> bool {
    cause.attempt.is_some() && entry.settings().archiving.series().next().is_some()
}

/// Planted bug `sets-replayed-as-lists`: the item after a round trip through a format without sets.
fn sets_as_lists(item: &Item) -> Item {
    fn convert(value: &AttributeValue) -> AttributeValue {
        use AttributeValue::{B, Bs, L, M, N, Ns, S, Ss};
        match value {
            Ss(set) => L(set.iter().cloned().map(S).collect()),
            Ns(set) => L(set.iter().copied().map(N).collect()),
            Bs(set) => L(set.iter().cloned().map(B).collect()),
            L(list) => L(list.iter().map(convert).collect()),
            M(map) => M(sets_as_lists(map)),
            scalar => scalar.clone(),
        }
    }
    item.iter().map(|(name, value)| (name.clone(), convert(value))).collect_tree()
}

/// The outcome of a write that the table's state rules out. The node that sent it may have a stale catalogue.
pub(crate) fn rejection(entry: &Table) -> Option<Outcome> {
    match entry.global() {
        Some(global) if global.is_leaving() => Some(Outcome::Applied(Reply::NoSuchTable)),
        Some(global) if global.mode == Mode::Strong => Some(Outcome::NeedsConsensus),
        _ => (entry.is_restoring() || entry.is_closing()).then_some(Outcome::Applied(Reply::NoSuchTable)),
    }
}

/// Applies a mutation. In a global table, deleting an absent item is a change too: another region may have it.
pub(crate) fn decide(semantics: Semantics, mutation: &Mutation, entry: &Table, old: Option<Item>) -> Applied {
    let mut applied = apply_as(semantics, mutation, &entry.schema, old.map(Cow::Owned));
    if mutation.action == Action::Delete && applied.reply.is_ok() && entry.global().is_some() {
        applied.change = Change::Delete;
    }
    applied
}
