//! A replica's state: the result of applying its group's log.
//!
//! Items are in the engine's tables under their storage keys. One more record, the position, has the last applied entry, and
//! the membership and tables as of that entry. A batch of entries and the position are written atomically, so a crash leaves
//! the state of one log index. Readers see the state as of the last batch; only [`super::machine`] writes.

use std::io;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use parking_lot::RwLock;
use serde::{Deserialize, Serialize};
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, watch};

use super::changelog;
use super::load::Heat;
use super::participant::{self, Unfinished};
use crate::engine::{
    Chunks, Direction, Engine, GroupId, GroupRead, GroupRows, GroupSnapshot, GroupWal, GroupWrite, KeyRange,
};
use crate::item::key::PrimaryKey;
use crate::item::size::item_size;
use crate::item::{Item, TableSchema};
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::control::{MAP, Phase};
use crate::leader::protocol::map::PartitionMap;
use crate::leader::protocol::outcome::Seen;
use crate::leader::protocol::row_format::{
    Row, decode, encode, entries_of, holds_of, item, sequence_number, sequence_of,
};
use crate::leader::protocol::table::Entries;
use crate::leader::protocol::types::{LogId, StoredMembership};
use crate::leader::protocol::wire::{Look, RangeRead};
use crate::record::{Record, ShardPart, ShardRead};

/// The name of the [`Position`] among a group's metadata.
pub(crate) const POSITION: &str = "position";

/// The page size of background scans, in bytes of items.
const PAGE: usize = 256 << 10;

/// The state as of a log entry, apart from the items.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The last applied entry.
    pub(crate) applied: Option<LogId>,
    /// The membership as of that entry.
    pub(crate) membership: StoredMembership,
    /// The tables as of that entry. Shared: readers take it with every request.
    pub(crate) tables: Arc<Entries>,
    /// The group's age: the total time that its leaders have logged, in milliseconds.
    pub(crate) age_ms: u64,
    /// Stored under a name of its own, since this encoding is frozen.
    #[serde(skip)]
    pub(crate) phase: Phase,
}

/// The group has no such table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoSuchTable;

/// One replica's state of one group.
pub struct GroupState {
    engine: Engine,
    group: GroupId,
    position: RwLock<Position>,
    /// Wakes one reader when the change log grows, or the map or the split phase changes.
    remembered: Notify,
    /// The same for any number of readers.
    logged: watch::Sender<()>,
    /// Wakes the group's compaction.
    snapshot_built: Notify,
    heat: Arc<Heat>,
}

impl GroupState {
    /// Loads a group's state from the engine.
    pub fn open(engine: Engine, group: GroupId) -> io::Result<Self> {
        let position = RwLock::new(position_in(&engine.read(group))?);
        Ok(Self {
            engine,
            group,
            position,
            remembered: Notify::new(),
            logged: watch::Sender::default(),
            snapshot_built: Notify::new(),
            heat: Arc::default(),
        })
    }

    pub(crate) fn group(&self) -> GroupId {
        self.group
    }

    pub(crate) fn heat(&self) -> &Arc<Heat> {
        &self.heat
    }

    pub(crate) fn log(&self) -> GroupWal {
        self.engine.log(self.group)
    }

    /// The size of the items and index entries.
    pub(crate) fn bytes(&self) -> usize {
        let tables = self.entries();
        let indexes =
            tables.values().flat_map(|entry| entry.derived.tallies.values().map(|tally| tally.bytes));
        tables.values().map(|entry| entry.bytes).chain(indexes).sum::<u64>() as usize
    }

    /// The rows as they are now.
    pub(crate) fn rows(&self) -> GroupRead {
        self.engine.read(self.group)
    }

    /// Whether the partition is sealed. A seal is never undone, so if not, all rows read before this call were unsealed too.
    pub(crate) fn is_sealed(&self) -> io::Result<bool> {
        Phase::of(&self.rows()).map(Phase::is_sealed)
    }

    /// The tables by number.
    pub fn entries(&self) -> Arc<Entries> {
        self.position.read().tables.clone()
    }

    /// The catalogue's map, once it has changed.
    pub(crate) fn map(&self) -> io::Result<Option<PartitionMap>> {
        self.rows().meta(MAP)?.as_deref().map(decode).transpose()
    }

    /// Reads one item.
    pub fn item(&self, table: TableId, key: &PrimaryKey) -> io::Result<Result<Option<Item>, NoSuchTable>> {
        if !self.has(table) {
            return Ok(Err(NoSuchTable));
        }
        let key = key.storage_key();
        self.heat.note(&key);
        item(&self.rows(), table, &key).map(Ok)
    }

    /// Reads several items from one snapshot.
    pub fn look(&self, look: &Look) -> io::Result<Result<Vec<Seen>, NoSuchTable>> {
        let rows = self.rows();
        let (mut seen, mut tables) = (Vec::with_capacity(look.keys.len()), None);
        for (table, key) in &look.keys {
            if !self.has(*table) {
                return Ok(Err(NoSuchTable));
            }
            let key = key.storage_key();
            if look.shows_items {
                self.heat.note(&key);
            }
            let is_held = rows.get(holds_of(*table), &key)?.is_some();
            seen.push(match rows.get(*table, &key)? {
                Some(row) if look.shows_items => {
                    let (sequence, item): Row = decode(&row)?;
                    Seen { item: Some(item), place: sequence, is_held }
                }
                Some(row) => Seen { item: None, place: sequence_of(&row)?, is_held },
                None => {
                    // From the same snapshot as the rows, or a later deletion would be missed.
                    let tables = match &mut tables {
                        Some(tables) => tables,
                        none => none.insert(position_in(&rows)?.tables),
                    };
                    let sequence = tables.get(table).map_or(0, |entry| entry.last_deletion);
                    Seen { item: None, place: sequence, is_held }
                }
            });
        }
        Ok(Ok(seen))
    }

    pub(crate) fn unfinished(&self) -> io::Result<Unfinished> {
        participant::unfinished(&self.rows())
    }

    /// Whether any stream or token here expires by the group's age.
    pub(crate) fn grows_old(&self) -> io::Result<bool> {
        let has_streams = self.position.read().tables.values().any(|entry| !entry.derived.shards.is_empty());
        Ok(has_streams || participant::has_tokens(&self.rows())?)
    }

    /// Whether [`Control::Collect`](crate::leader::protocol::control::Control::Collect) would delete anything.
    pub(crate) fn has_garbage(&self) -> io::Result<bool> {
        let Position { tables, age_ms, phase, .. } = self.position();
        let rows = self.rows();
        for entry in tables.values() {
            if changelog::can_trim(&rows, entry, age_ms)? {
                return Ok(true);
            }
        }
        Ok(!phase.is_sealed() && !participant::expired_tokens(&rows, age_ms, 1)?.is_empty())
    }

    /// Reads a page of items or index entries, and returns whether it is full.
    pub fn page(&self, read: &RangeRead) -> io::Result<Result<(Vec<Item>, bool), NoSuchTable>> {
        let Some(schema) = self.position.read().tables.get(&read.table).map(|entry| entry.schema.clone())
        else {
            return Ok(Err(NoSuchTable));
        };
        if read.index.is_some_and(|id| schema.extras.indexes().all(|index| index.id != id)) {
            return Ok(Err(NoSuchTable));
        }
        if read.max_items == 0 {
            return Ok(Ok((Vec::new(), true)));
        }
        // Scans have no position in the hash space, and a split would not spread them.
        if let (Bound::Included(low) | Bound::Excluded(low), false) =
            (&read.low, read.high == Bound::Unbounded)
        {
            self.heat.note(low);
        }
        let rows = self.rows();
        let (mut items, mut bytes, mut full, mut outcome) = (Vec::new(), 0, false, Ok(()));
        let mut visit = |_: &[u8], value: &[u8]| match shown(&rows, &schema, read, value) {
            Err(error) => {
                outcome = Err(error);
                ControlFlow::Break(())
            }
            Ok(item) => {
                bytes += item_size(&item);
                if !items.is_empty() && bytes > read.max_bytes {
                    full = true;
                } else {
                    items.push(item);
                    full = items.len() >= read.max_items;
                }
                if full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            }
        };
        let direction = if read.forward { Direction::Forward } else { Direction::Backward };
        let range = KeyRange { start: slice(&read.low), end: slice(&read.high) };
        rows.scan(read.index.map_or(read.table, entries_of), range, direction, &mut visit)?;
        outcome.map(|()| Ok((items, full)))
    }

    /// Reads the page of a table after a key, for a background scan, and returns whether there may be more.
    pub(crate) fn items_behind(&self, table: TableId, key: Option<Vec<u8>>) -> io::Result<(Vec<Item>, bool)> {
        let read = RangeRead {
            table,
            index: None,
            whole: false,
            low: key.map_or(Bound::Unbounded, Bound::Excluded),
            high: Bound::Unbounded,
            forward: true,
            max_items: usize::MAX,
            max_bytes: PAGE,
        };
        Ok(self.page(&read)?.unwrap_or_default())
    }

    /// Reads a part of a stream's shard.
    pub fn shard(
        &self,
        table: TableId,
        read: &ShardRead,
    ) -> io::Result<Result<Option<ShardPart>, NoSuchTable>> {
        let rows = self.rows();
        // From the same snapshot as the rows: a shard that ended later may have more records.
        let position = position_in(&rows)?;
        let Some(entry) = position.tables.get(&table) else { return Ok(Err(NoSuchTable)) };
        changelog::shard(
            &rows,
            entry,
            sequence_number(position.applied.map_or(0, |last| last.index + 1), 0),
            read,
        )
        .map(Ok)
    }

    /// A table's changes after a sequence number.
    pub(crate) fn behind(&self, table: TableId, position: u64) -> io::Result<Vec<(u64, Record)>> {
        changelog::behind(&self.rows(), table, position)
    }

    /// Waits for [`Self::notify_logged`].
    pub(crate) fn remembered(&self) -> Notified<'_> {
        self.remembered.notified()
    }

    pub(crate) fn watch_log(&self) -> watch::Receiver<()> {
        self.logged.subscribe()
    }

    pub(crate) fn notify_logged(&self) {
        self.remembered.notify_one();
        let _ = self.logged.send(());
    }

    fn has(&self, table: TableId) -> bool {
        self.position.read().tables.contains_key(&table)
    }

    pub(crate) fn position(&self) -> Position {
        self.position.read().clone()
    }

    /// Changes the rows and the position atomically, and publishes both.
    pub(crate) async fn change<T>(
        &self,
        position: &mut Position,
        change: impl FnOnce(&mut GroupWrite<'_>, &mut Position) -> io::Result<T>,
    ) -> io::Result<T> {
        let outcome = self
            .engine
            .write(self.group, |rows| {
                let outcome = change(rows, position)?;
                rows.set_meta(POSITION, Some(&encode(position)?))?;
                if let Some(applied) = &position.applied {
                    rows.set_applied(applied.index, &encode(applied)?);
                }
                io::Result::Ok(outcome)
            })
            .await?;
        *self.position.write() = position.clone();
        Ok(outcome)
    }

    /// Makes everything that was changed so far durable.
    pub(crate) async fn checkpoint(&self) -> io::Result<()> {
        Ok(self.engine.checkpoint().await?)
    }

    /// Makes the state durable up to `index`, so that the log can be purged that far.
    pub(crate) async fn save_snapshot(&self, index: u64) -> io::Result<()> {
        let log = self.log();
        let _turn = log.snapshot_turn().await;
        if self.engine.checkpointed(self.group) < Some(index) {
            self.checkpoint().await?;
        }
        self.snapshot_built.notify_one();
        Ok(())
    }

    /// Waits for [`Self::save_snapshot`].
    pub(crate) fn snapshot_built(&self) -> Notified<'_> {
        self.snapshot_built.notified()
    }

    /// The state as it is now, for another replica, with the position that it has.
    pub(crate) fn snapshot(&self) -> io::Result<(GroupSnapshot, Position)> {
        let snapshot = self.engine.snapshot(self.group);
        let position = position_in(snapshot.rows())?;
        Ok((snapshot, position))
    }

    /// Replaces everything by another replica's snapshot, and returns the position that it has.
    pub(crate) async fn replace(&self, chunks: Chunks) -> io::Result<Position> {
        self.engine.install_from(self.group, chunks).await?;
        let position = position_in(&self.rows())?;
        *self.position.write() = position.clone();
        Ok(position)
    }
}

pub(crate) fn position_in(rows: &impl GroupRows) -> io::Result<Position> {
    let position = rows.meta(POSITION)?.map_or_else(|| Ok(Position::default()), |value| decode(&value))?;
    Ok(Position { phase: Phase::of(rows)?, ..position })
}

fn slice(bound: &Bound<Vec<u8>>) -> Bound<&[u8]> {
    bound.as_ref().map(Vec::as_slice)
}

/// The item or index entry in a row; for an entry, its whole item if the read asks for that.
fn shown(rows: &impl GroupRows, schema: &TableSchema, read: &RangeRead, value: &[u8]) -> io::Result<Item> {
    let (_, found): Row = decode(value)?;
    if !read.whole {
        return Ok(found);
    }
    let key = schema.key_of_item(&found).map_err(io::Error::other)?;
    Ok(item(rows, read.table, &key.storage_key())?.unwrap_or(found))
}
