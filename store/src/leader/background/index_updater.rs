//! Keeps global indexes up to date, asynchronously.
//!
//! A partition's leader sends its items' index entries to the partitions that hold them. It first backfills the existing
//! items, page by page. Then it sends the change log ([`crate::leader::state_machine::changelog`]) in order, from the
//! sequence number at which the index was created. An item that changes during the backfill is sent as it was read and then
//! again for each change, so the last change leaves exactly the right entry. Each batch is acknowledged before the next is
//! sent.
//!
//! The leader logs its progress periodically, and its successor resumes there. So updates may arrive twice, or late from a
//! deposed leader. That is harmless: an index keeps a high-water mark for each source partition, and ignores older updates
//! ([`crate::leader::state_machine::index_entries`]). Once writes stop, each index is the projection of its table.
//!
//! Marks do not order what different partitions send. So the children of a split wait until their parent has sent everything.
//!
//! Until an index has converged, every entry was true at some time, and an item whose index key changes may appear twice or
//! not at all. A backfill skips items with invalid index keys; later writes with such keys are rejected.
//!
//! On a partition's leader, `GET /growler/status` reports the lag under `indexes`: `behind_ms` is the age of the oldest
//! pending change, or 0, and `last_took_ms` is the last change's latency. `unindexed_since_ms` is the Unix time of the
//! oldest change that any index lacks, or null.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::api::backend::BackendError;
use crate::bugs::Bug;
use crate::compile_time::collect_tree::CollectTree;
use crate::item::definition::TableDefinition;
use crate::item::index::IndexId;
use crate::item::{EntryChange, Index, Item};
use crate::leader::protocol::command::{Command, Reply};
use crate::leader::protocol::control::Phase;
use crate::leader::protocol::derived::{FINISHED, Feed, IndexUpdate};
use crate::leader::protocol::group::Role;
use crate::leader::protocol::operation::Operation;
use crate::leader::protocol::outcome::Outcome;
use crate::leader::protocol::row_format::{entry_at, hash_of, sequence_number};
use crate::leader::protocol::table::Table;
use crate::leader::protocol::wire::{CATALOGUE, GroupId, partition_name};
use crate::leader::raft::raft_group::RaftGroup;
use crate::leader::route::{Router, odd, partitions, unavailable, unreadable};
use crate::leader::state_machine::state::GroupState;
use crate::leader::tables::Tables;
use crate::record::Record;
use crate::world::Mono;

/// How often an idle leader checks for changes without being notified.
const IDLE: Duration = Duration::from_millis(500);
/// The pause after a failed send.
const PAUSE: Duration = Duration::from_millis(50);
/// How often progress is logged. A new leader resends the changes since.
const NOTES: Duration = Duration::from_secs(1);
/// How often new indexes are checked for the end of their backfill.
const POLL: Duration = Duration::from_millis(200);
/// Planted bug `index-overtaken`: the delay of a repeated message.
const LATE: Duration = Duration::from_secs(1);

/// Feeds the global indexes from the partitions that this node leads.
pub(crate) struct Feeder {
    router: Arc<Router>,
    tables: Arc<Tables>,
    lags: Mutex<BTreeMap<(GroupId, IndexId), Lag>>,
}

/// How far behind its table an index is, as one partition sees it.
#[derive(Clone, Copy, Debug, Default)]
struct Lag {
    /// The wall-clock time of the oldest change that the index lacks, in milliseconds.
    oldest: Option<u64>,
    /// The propagation delay of the last change, in milliseconds.
    last: u64,
    /// The sequence number of the last change that was sent.
    through: u64,
}

/// The leader's progress with one index.
struct Cursor {
    feed: Feed,
    /// The last key that the backfill has sent.
    filled: Option<Vec<u8>>,
    noted: (Feed, Mono),
    /// Whether the partition's parent may still have something to send.
    awaits_parent: bool,
    /// Planted bug `index-overtaken`: what is sent again, and when.
    stray: Option<(Mono, Changes)>,
}

impl Feeder {
    pub(crate) fn new(router: Arc<Router>, tables: Arc<Tables>) -> Self {
        Self { router, tables, lags: Mutex::default() }
    }

    /// Feeds all indexes from one partition whenever this node leads it, for as long as it is polled.
    pub(crate) async fn feed(&self, member: &RaftGroup) {
        let group = member.id();
        let mut cursors = BTreeMap::new();
        // Whether another node has been feeding.
        let mut takes_over = false;
        loop {
            let mut wait = IDLE;
            if member.status().role == Role::Leader {
                match self.feed_all(group, &mut cursors, std::mem::take(&mut takes_over)).await {
                    Ok(true) => continue,
                    Ok(false) => {}
                    Err(error) => {
                        tracing::debug!(group, %error, "indexes wait");
                        wait = PAUSE;
                    }
                }
            } else {
                takes_over = member.state().entries().values().any(|entry| !entry.derived.feeds.is_empty());
                cursors.clear();
                self.lags.lock().retain(|(of, _), _| *of != group);
            }
            tokio::select! {
                biased;
                () = member.state().remembered(), if wait == IDLE => {}
                () = self.router.clock.sleep(wait) => {}
            }
        }
    }

    /// Takes a step for each index, and returns whether there is more to send at once.
    async fn feed_all(
        &self,
        group: GroupId,
        cursors: &mut BTreeMap<IndexId, Cursor>,
        takes_over: bool,
    ) -> Result<bool, BackendError> {
        let tables = self.state(group)?.entries();
        let mut wanted = BTreeMap::new();
        for entry in tables.values() {
            for index in &entry.schema.extras.global {
                wanted
                    .extend(entry.derived.feeds.get(&index.id).map(|feed| (index.id, (entry, index, *feed))));
            }
        }
        cursors.retain(|index, _| wanted.contains_key(index));
        self.lags.lock().retain(|(of, index), _| *of != group || wanted.contains_key(index));
        for (id, (.., feed)) in &wanted {
            cursors.entry(*id).or_insert_with(|| self.begin(group, *feed, takes_over));
        }
        let steps = cursors.iter_mut().map(|(id, cursor)| {
            let (entry, index, _) = wanted[id];
            IndexFeed { feeder: self, router: &self.router, group, entry, index, cursor }.step()
        });
        let mut has_more = false;
        for step in join_all(steps).await {
            has_more |= step?;
        }
        Ok(has_more)
    }

    fn state(&self, group: GroupId) -> Result<Arc<GroupState>, BackendError> {
        let gone = || unavailable("the replica has moved");
        self.router.member(group).map(|member| member.state().clone()).ok_or_else(gone)
    }

    /// The cursor for an index that is new, or that this leader takes over.
    fn begin(&self, group: GroupId, mut feed: Feed, takes_over: bool) -> Cursor {
        if takes_over && self.router.bugs.has(Bug::IndexForgetsOnFailover) {
            let last = self.router.member(group).and_then(|member| member.status().last_log);
            feed.through = feed.through.max(sequence_number(last.unwrap_or(0), 0));
        }
        Cursor {
            feed,
            filled: None,
            noted: (feed, self.router.clock.now()),
            awaits_parent: true,
            stray: None,
        }
    }

    /// Marks backfilled indexes as readable while this node leads the catalogue, for as long as it is polled.
    pub(crate) async fn open_filled(&self) {
        loop {
            self.router.clock.sleep(POLL).await;
            if !self.router.leads(CATALOGUE) {
                continue;
            }
            for entry in self.tables.copy().values().filter(|entry| entry.serves()) {
                let mut filled = Vec::new();
                for index in entry.schema.extras.global.iter().filter(|index| !index.is_ready) {
                    if self.is_filled(entry, index).await {
                        filled.push(index.id);
                    }
                }
                if filled.is_empty() {
                    continue;
                }
                let open = |table: &mut TableDefinition| {
                    for index in &mut table.schema.extras.global {
                        index.is_ready |= filled.contains(&index.id);
                    }
                    Ok::<_, BackendError>(())
                };
                if let Err(error) = self.tables.alter(&entry.schema.name, &open).await {
                    tracing::debug!(table = entry.schema.name, %error, "an index has to wait until it can be read");
                }
            }
        }
    }

    /// Whether all partitions have finished an index's backfill, as far as this node knows.
    async fn is_filled(&self, entry: &Table, index: &Index) -> bool {
        for group in self.router.partitions() {
            let Ok(Outcome::Tables(tables)) = self.router.read_any(group, &Operation::Tables).await else {
                return false;
            };
            let feed = tables.get(&entry.id).and_then(|part| part.derived.feeds.get(&index.id));
            if feed.is_none_or(|feed| !feed.is_filled) {
                return false;
            }
        }
        true
    }

    /// The wall-clock time, in milliseconds, of the oldest change that a readable index lacks, in the partitions that this
    /// node leads. Unlike [`Self::status`], it includes changes that have not been picked up yet.
    pub(crate) fn unindexed_since(&self) -> Option<u64> {
        let lags = self.lags.lock().clone();
        let mut times = Vec::new();
        for group in self.router.partitions().into_iter().filter(|&group| self.router.leads(group)) {
            let Ok(state) = self.state(group) else { continue };
            for entry in state.entries().values() {
                for index in entry.schema.extras.global.iter().filter(|index| index.is_ready) {
                    let Some(feed) = entry.derived.feeds.get(&index.id) else { continue };
                    let through = lags.get(&(group, index.id)).map_or(0, |lag| lag.through).max(feed.through);
                    let records =
                        (through != FINISHED).then(|| state.behind(entry.id, through).ok()).flatten();
                    times.extend(records.and_then(|records| Some(records.first()?.1.at_ms)));
                }
            }
        }
        times.into_iter().min()
    }

    /// The lag of each index in the partitions that this node leads.
    pub(crate) fn status(&self) -> Value {
        let now = self.router.wall_ms();
        let lags = self.lags.lock().clone();
        let shown = lags.iter().map(|((group, id), lag)| {
            let tables = self.state(*group).map(|state| state.entries()).unwrap_or_default();
            let named = tables.values().find_map(|entry| {
                let index = entry.schema.extras.global.iter().find(|index| index.id == *id)?;
                Some((entry.schema.name.clone(), index.name.clone()))
            });
            let (table, index) = named.unwrap_or_default();
            json!({
                "table": table,
                "index": index,
                "partition": partition_name(*group),
                "behind_ms": lag.oldest.map_or(0, |oldest| now.saturating_sub(oldest)),
                "last_took_ms": lag.last,
            })
        });
        shown.collect()
    }
}

/// Changes of index entries, each with the sequence number of its cause.
type Changes = Vec<(u64, EntryChange)>;

/// One partition's feed of one index, during a step.
struct IndexFeed<'a> {
    feeder: &'a Feeder,
    router: &'a Router,
    group: GroupId,
    entry: &'a Table,
    index: &'a Index,
    cursor: &'a mut Cursor,
}

impl IndexFeed<'_> {
    /// Returns whether there is more to send at once.
    async fn step(mut self) -> Result<bool, BackendError> {
        if self.cursor.feed.through == FINISHED {
            return Ok(false);
        }
        if self.cursor.awaits_parent {
            self.check_parent().await?;
            self.cursor.awaits_parent = false;
        }
        if self.cursor.feed.is_filled { self.send_changes().await } else { self.fill().await }
    }

    /// Fails while the partition's parent has something to send. That one has waited for its own parent.
    async fn check_parent(&self) -> Result<(), BackendError> {
        let map = self.router.map();
        let waits = || Err(unavailable("the parent partition has not finished"));
        let Some(partition) = map.partitions.get(&self.group) else { return waits() };
        let Some(parent) = partition.parent else { return Ok(()) };
        let tables = match self.router.route(parent, Operation::Tables).await? {
            Outcome::Tables(tables) => tables,
            // It has left the map.
            Outcome::Sealed => return Ok(()),
            other => return Err(odd(&other)),
        };
        let feed = tables.get(&self.entry.id).and_then(|part| part.derived.feeds.get(&self.index.id));
        if feed.is_some_and(|feed| feed.through != FINISHED) { waits() } else { Ok(()) }
    }

    /// Tells every partition to take nothing more from a sealed one, and then lets its children go ahead.
    async fn finish(&mut self) -> Result<(), BackendError> {
        let parts = self.router.partitions().into_iter().map(|target| (target, Vec::new())).collect_tree();
        self.deliver(parts).await?;
        self.note(Feed { through: FINISHED, is_filled: true }).await
    }

    /// Backfills one page of items.
    async fn fill(&mut self) -> Result<bool, BackendError> {
        let page = self.feeder.state(self.group)?.items_behind(self.entry.id, self.cursor.filled.clone());
        let (items, has_more) = page.map_err(unreadable)?;
        let found = |item: &Item| self.entry.schema.entry(self.index, item);
        let found = items.iter().filter_map(found);
        let changes = found.map(|(key, item)| (0, EntryChange { key, item: Some(item) })).collect();
        self.send(changes).await?;
        if let Some(last) = items.last().and_then(|item| self.entry.schema.key_of_item(item).ok()) {
            self.cursor.filled = Some(last.storage_key());
        }
        if !has_more {
            self.note(Feed { is_filled: true, ..self.cursor.feed }).await?;
        }
        Ok(true)
    }

    /// Sends the next records of the change log.
    async fn send_changes(&mut self) -> Result<bool, BackendError> {
        if let Some((_, stray)) = self.cursor.stray.take_if(|(at, _)| *at <= self.router.clock.now()) {
            self.send(stray).await?;
        }
        let state = self.feeder.state(self.group)?;
        // Before the records are read, so that none can follow them.
        let phase = state.position().phase;
        let (is_sealed, drops) = (phase.is_sealed(), self.router.bugs.has(Bug::SplitDropsIndexUpdates));
        if drops && phase == Phase::Draining {
            return Ok(false);
        }
        let records = state.behind(self.entry.id, self.cursor.feed.through).map_err(unreadable)?;
        if is_sealed && (records.is_empty() || drops) {
            return self.finish().await.map(|()| false);
        }
        let Some((last, newest)) = records.last() else {
            let (noted, at) = self.cursor.noted;
            if noted != self.cursor.feed && self.router.clock.now() - at >= NOTES {
                self.note(self.cursor.feed).await?;
            }
            return Ok(false);
        };
        self.feeder.lags.lock().entry((self.group, self.index.id)).or_default().oldest =
            records.first().map(|(_, record)| record.at_ms);
        let changes = records.iter().flat_map(|(at, record)| self.changes(*at, record));
        let changes: Vec<_> = changes.collect();
        if self.router.bugs.has(Bug::IndexOvertaken) && self.cursor.stray.is_none() {
            self.cursor.stray = Some((self.router.clock.now() + LATE, changes.clone()));
        }
        self.send(changes).await?;
        self.cursor.feed.through = *last;
        let took = self.router.wall_ms().saturating_sub(newest.at_ms);
        self.feeder
            .lags
            .lock()
            .insert((self.group, self.index.id), Lag { oldest: None, last: took, through: *last });
        if self.router.clock.now() - self.cursor.noted.1 >= NOTES {
            self.note(self.cursor.feed).await?;
        }
        Ok(true)
    }

    /// The index entries that one record changes.
    fn changes(&self, at: u64, record: &Record) -> Changes {
        let changes = self.entry.schema.entry_changes(self.index, record.old.as_ref(), record.new.as_ref());
        let stays = |change: &EntryChange| {
            self.router.bugs.has(Bug::IndexEntryStays) && change.item.is_none() && entry_at(at) % 4 == 1
        };
        changes.into_iter().filter(|change| !stays(change)).map(|change| (at, change)).collect()
    }

    /// Sends changes to the partitions that hold the entries, and waits until all have them.
    async fn send(&self, changes: Changes) -> Result<(), BackendError> {
        let mut parts: BTreeMap<GroupId, Changes> = BTreeMap::new();
        // By one map: a child that got only the later changes would reject the earlier ones when they are sent again.
        let map = self.router.map();
        for (at, change) in changes {
            parts.entry(map.locate(hash_of(&change.key)).0).or_default().push((at, change));
        }
        self.deliver(parts).await
    }

    async fn deliver(&self, parts: BTreeMap<GroupId, Changes>) -> Result<(), BackendError> {
        let sent = parts.into_iter().map(|(group, changes)| async move {
            let update =
                IndexUpdate { table: self.entry.id, index: self.index.id, source: self.group, changes };
            let command = Command::UpdateIndex(Box::new(update));
            match self.router.propose(group, command).await? {
                Outcome::Applied(Reply::Done) => Ok(()),
                // The target will learn of the index, or this partition of its deletion.
                Outcome::Applied(Reply::NoSuchTable) => {
                    Err(unavailable(&format!("a partition does not know index {}", self.index.name)))
                }
                other => Err(odd(&other)),
            }
        });
        try_join_all(sent).await.map(drop)
    }

    /// Logs this feed's progress in its partition.
    async fn note(&mut self, feed: Feed) -> Result<(), BackendError> {
        partitions::note(self.router, self.group, self.entry.id, self.index.id, feed).await?;
        self.cursor.feed = feed;
        self.cursor.noted = (feed, self.router.clock.now());
        Ok(())
    }
}
