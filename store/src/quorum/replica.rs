//! One node's durable rows, which change only by merging.
//!
//! A change is applied in memory and queued in the write-ahead log atomically, under one lock. It *counts* once the group
//! commit has it on disk. Until then reads return the key's last durable state, so a crash never undoes what was observed. A
//! coordinator may replicate a write earlier, because no dot is minted twice: after each start a node uses epochs that it
//! cannot have used before. They come from a reserve that is already on disk; if that is exhausted, [`Updated::early`] is
//! false and the write waits. A task applies durable entries to the tables in batches, and the log is purged after a
//! checkpoint.
//!
//! The one lock makes reading a row, deciding and minting atomic for every key. Invariants: a state is replaced only by one
//! that includes it, and nothing is acknowledged before it is durable.
//!
//! Unless a method says otherwise, it fails only if the tables cannot be read or a log entry cannot be encoded.

mod acceptors;
mod index;
mod log;
mod pages;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, watch};

use self::index::Index;
pub use self::log::Durable;
use self::log::{Change, Entry};
pub use self::pages::{Limits, States};
use super::catalogue::{Catalogue, Merged, TableEntry, TableId};
use super::hints::{HINTS, HintKey, Key};
use super::options::Resolve;
use super::paxos::Acceptor;
use super::ring::Ring;
use super::version::{Actor, Context, Rules, State, Version, Write, take_batch};
use crate::bugs::Bug;
use crate::engine::{Engine, GroupId, GroupRows, GroupWal};
use crate::hash::Hasher;
use crate::item::Item;
use crate::world::World;

/// The engine group that holds all data of this mode.
const GROUP: GroupId = 1;

/// Founders count epochs from 1 and never get this far. Other nodes start at a random one above it.
const DRAWN_EPOCHS: u64 = 1 << 40;

/// What a node stores of a key.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The epoch of this node's actor for the key, once it has minted.
    own: Option<u64>,
    state: State,
}

/// Whether a write adds a version to a key.
#[derive(Debug)]
pub enum Decision<T> {
    /// It stays as it is.
    Keep(T),
    /// A new version.
    Put {
        /// The versions that it supersedes; `None` for all.
        context: Option<Context>,
        /// The item, or a deletion.
        value: Option<Item>,
        /// The reply to the writer.
        told: T,
    },
}

/// What [`Replica::update`] did.
#[derive(Debug)]
pub struct Updated<T> {
    /// The reply to the writer.
    pub told: T,
    /// The key's state now.
    pub state: State,
    /// The new version, if there is one.
    pub minted: Option<Version>,
    /// Resolves when the state is on disk.
    pub durable: Durable,
    /// Whether it may be replicated before it is durable: its dot can never be minted again.
    pub early: bool,
}

/// One node's rows, hints and catalogue. Clones share them.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Inner>,
}

struct Inner {
    me: String,
    rules: Rules,
    world: World,
    ring: Arc<Ring>,
    engine: Engine,
    log: GroupWal,
    live: Mutex<Live>,
    tables: RwLock<Catalogue>,
    /// The first epoch since this start. Earlier ones are never used again.
    born: u64,
    /// Epochs below this are reserved on disk.
    reserved: AtomicU64,
    /// The first entry of the log that is not durable yet.
    durable: AtomicU64,
    /// The same, for waiters.
    flushed: watch::Sender<u64>,
    /// Signals that durable entries await application to the tables.
    ready: Notify,
    failure: Mutex<Option<String>>,
}

/// The states that a key had since the tables were brought up to date; each with its log entry.
type Recent = VecDeque<(u64, Option<Arc<Row>>)>;

struct Live {
    /// The index of the log's next entry.
    next: u64,
    next_epoch: u64,
    /// Set while an earlier node of this name may have used the same epochs.
    epoch_seed: Option<u64>,
    /// The end of the reserved epochs, which may not be on disk yet.
    reserve: u64,
    /// What the tables do not have yet.
    recent: BTreeMap<(TableId, Key), Recent>,
    queue: VecDeque<(u64, Entry)>,
    /// The tables that rows were ever put into.
    seen: BTreeSet<TableId>,
    index: Index,
    /// By table name.
    acceptors: BTreeMap<String, Acceptor>,
    abstains: bool,
}

impl Replica {
    #[must_use]
    pub fn node(&self) -> &str {
        &self.inner.me
    }

    #[must_use]
    pub fn rules(&self) -> Rules {
        self.inner.rules
    }

    /// The storage error that stopped this replica, if any.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.inner.failure.lock().clone()
    }

    /// A key's durable state: its row, merged with the hints for it.
    pub fn look(&self, table: TableId, key: &[u8]) -> io::Result<State> {
        let mut state = self.row(table, key)?;
        let hints = self.inner.live.lock().index.hints.of_key(table, key);
        for hint in hints {
            let kept = self.row(HINTS, &hint.to_bytes())?;
            state = self.inner.rules.sync(&state, &kept);
        }
        Ok(state)
    }

    /// The durable state of a key's row, without hints.
    pub fn row(&self, table: TableId, key: &[u8]) -> io::Result<State> {
        let durable = self.inner.durable.load(Ordering::Acquire);
        let found = {
            let live = self.inner.live.lock();
            let recent = live.recent.get(&(table, key.to_vec()));
            recent
                .and_then(|recent| recent.iter().rev().find(|(at, _)| *at < durable))
                .map(|(_, row)| row.clone())
        };
        let state = match found {
            Some(row) => row.map(|row| row.state.clone()),
            None => self.inner.stored(table, key)?.map(|row| row.state),
        };
        Ok(state.unwrap_or_default())
    }

    /// Merges another node's state of a key into its row.
    pub fn merge(&self, table: TableId, key: &[u8], theirs: &State) -> io::Result<(State, Durable)> {
        self.inner.merge_into(table, key, theirs, table)
    }

    /// Merges a read repair into a key's row.
    pub fn repair(&self, table: TableId, key: &[u8], theirs: &State) -> io::Result<Durable> {
        if self.inner.rules.bugs.has(Bug::ReadRepairOverwrites) {
            return self.inner.overwrite(table, key, theirs);
        }
        self.merge(table, key, theirs).map(|(_, durable)| durable)
    }

    /// Merges a state into the hint for `node`.
    pub fn hint(&self, node: &str, table: TableId, key: &[u8], state: &State) -> io::Result<Durable> {
        let hint = HintKey { node: node.to_owned(), table, key: key.to_vec() };
        if self.inner.rules.bugs.has(Bug::HintDropped) {
            return Ok(Durable::Now);
        }
        let (_, durable) = self.inner.merge_into(HINTS, &hint.to_bytes(), state, table)?;
        Ok(durable)
    }

    /// Atomically merges `seen`, the state read from other replicas, into a key and applies the result of `decide`. A new
    /// version also becomes a hint for the nodes in `hint_for`, in the same log entry. It fails if the table has been
    /// deleted. Then, and after a failed read of the tables, nothing has changed.
    pub fn update<T>(
        &self,
        table: TableId,
        key: &[u8],
        seen: &State,
        hint_for: &[String],
        decide: impl FnOnce(&State) -> Decision<T>,
    ) -> io::Result<Updated<T>> {
        let inner = &self.inner;
        let mut live = inner.live.lock();
        if !inner.tables.read().keeps(table) {
            return Err(io::Error::other("the table has been deleted"));
        }
        let found = inner.latest(&live, table, key)?;
        let before =
            found.as_deref().cloned().unwrap_or_else(|| live.index.buried_row(inner.rules, table, key));
        let mut row = Row { own: before.own, state: inner.rules.sync(&before.state, seen) };
        let (context, value, reply) = match decide(&row.state) {
            Decision::Keep(reply) => {
                let durable = Durable::Now;
                return Ok(Updated { told: reply, state: row.state, minted: None, durable, early: false });
            }
            Decision::Put { context, value, told: reply } => (context, value, reply),
        };
        if let Some(seed) = live.epoch_seed.filter(|_| live.next_epoch < DRAWN_EPOCHS) {
            let mut hasher = Hasher::default();
            hasher.bytes(&seed.to_le_bytes());
            live.next_epoch = DRAWN_EPOCHS + (hasher.finish() >> 16);
        }
        let epoch = row.own.filter(|own| *own >= inner.born).unwrap_or(live.next_epoch);
        live.next_epoch = live.next_epoch.max(epoch + 1);
        let early = epoch < inner.reserved.load(Ordering::Acquire);
        row.own = Some(epoch);
        let actor = Actor { node: inner.me.clone(), epoch };
        let wall_ns = inner.world.clock.wall();
        let write = Write { actor: &actor, context: context.as_ref(), value, wall_ns };
        let minted = inner.rules.put(&mut row.state, write);
        let state = row.state.clone();
        let mut changes = Vec::new();
        for node in hint_for {
            let hint = HintKey { node: node.clone(), table, key: key.to_vec() }.to_bytes();
            let kept =
                inner.latest(&live, HINTS, &hint)?.map_or_else(State::default, |row| row.state.clone());
            let state = inner.rules.sync(&kept, &state);
            changes.push(Change::put(HINTS, hint, Row { own: None, state }));
        }
        changes.push(Change::put(table, key.to_vec(), row));
        let durable = inner.commit(&mut live, changes)?;
        Ok(Updated { told: reply, state, minted: Some(minted), durable, early })
    }

    /// Removes delivered or expired hints, unless their digests have changed since.
    pub fn drop_hints(&self, delivered: &[(HintKey, u64)]) -> io::Result<()> {
        let mut live = self.inner.live.lock();
        let mut changes = Vec::new();
        for (hint, digest) in delivered {
            let bytes = hint.to_bytes();
            let kept = self.inner.latest(&live, HINTS, &bytes)?;
            if kept.is_some_and(|row| row.state.digest() == *digest) {
                changes.push(Change::Remove { table: HINTS, key: bytes });
            }
        }
        if !changes.is_empty() {
            self.inner.commit(&mut live, changes)?;
        }
        Ok(())
    }

    /// The durable hints for a node, up to `limit` or a few megabytes, with their states.
    pub fn hints_for(&self, node: &str, limit: usize) -> io::Result<Vec<(HintKey, State)>> {
        let hints = self.inner.live.lock().index.hints.of_node(node, limit);
        let with_state = hints.into_iter().map(|hint| {
            let state = self.row(HINTS, &hint.to_bytes())?;
            Ok((hint, state))
        });
        let found = take_batch::<_, io::Error>(with_state)?;
        Ok(found.into_iter().filter(|(_, state)| !state.is_empty()).collect())
    }

    /// For how many keys hints are kept, by the node that they are for.
    #[must_use]
    pub fn hint_counts(&self) -> BTreeMap<String, usize> {
        self.inner.live.lock().index.hints.nodes()
    }

    /// A number that this node never uses twice, and that is greater than all before.
    pub(crate) fn draw_epoch(&self) -> io::Result<(u64, Durable)> {
        let mut live = self.inner.live.lock();
        let epoch = live.next_epoch;
        live.next_epoch += 1;
        let durable = self.inner.commit(&mut live, Vec::new())?;
        Ok((epoch, durable))
    }

    /// With a seed, the next write moves to epochs that no earlier node of this name has used.
    pub(crate) fn avoid_earlier_epochs(&self, seed: Option<u64>) {
        self.inner.live.lock().epoch_seed = seed;
    }

    /// Merges a catalogue entry, and drops the rows of a table that it deletes or replaces.
    pub(crate) fn merge_table(&self, entry: TableEntry) -> io::Result<(Merged, Durable)> {
        let mut live = self.inner.live.lock();
        let merged = self.inner.tables.write().merge(entry);
        let mut changes = Vec::new();
        changes.extend(merged.changed.clone().map(Change::Table));
        // An entry may both replace a table and be deleted itself.
        let deleted = merged.changed.as_ref().filter(|entry| entry.deleted).map(|entry| entry.id);
        for dropped in merged.dropped.into_iter().chain(deleted.filter(|id| merged.dropped != Some(*id))) {
            let hints = live.index.hints.of_table(dropped);
            changes.extend(hints.iter().map(|hint| Change::Remove { table: HINTS, key: hint.to_bytes() }));
            changes.push(Change::Drop { table: dropped });
        }
        let durable =
            if changes.is_empty() { Durable::Now } else { self.inner.commit(&mut live, changes)? };
        Ok((merged, durable))
    }

    pub fn tables<T>(&self, look: impl FnOnce(&Catalogue) -> T) -> T {
        look(&self.inner.tables.read())
    }
}

impl Inner {
    /// A key's row in the tables.
    fn stored(&self, table: TableId, key: &[u8]) -> io::Result<Option<Row>> {
        let bytes = self.engine.read(GROUP).get(table, key)?;
        bytes.map(|bytes| log::decode(&bytes)).transpose()
    }

    /// The newest row of a key, durable or not.
    fn latest(&self, live: &Live, table: TableId, key: &[u8]) -> io::Result<Option<Arc<Row>>> {
        match live.recent.get(&(table, key.to_vec())).and_then(VecDeque::back) {
            Some((_, row)) => Ok(row.clone()),
            None => Ok(self.stored(table, key)?.map(Arc::new)),
        }
    }

    /// The planted bug `read-repair-overwrites`.
    fn overwrite(self: &Arc<Self>, table: TableId, key: &[u8], theirs: &State) -> io::Result<Durable> {
        let mut live = self.live.lock();
        let own = self.latest(&live, table, key)?.and_then(|row| row.own);
        self.commit(&mut live, vec![Change::put(table, key.to_vec(), Row { own, state: theirs.clone() })])
    }

    /// Does nothing if `item_table`, which differs from `table` for a hint, has been deleted.
    fn merge_into(
        self: &Arc<Self>,
        table: TableId,
        key: &[u8],
        theirs: &State,
        item_table: TableId,
    ) -> io::Result<(State, Durable)> {
        // A table is dropped under this lock, so no row can follow the drop.
        let mut live = self.live.lock();
        if theirs.is_empty() || !self.tables.read().keeps(item_table) {
            return Ok((State::default(), Durable::Now));
        }
        let found = self.latest(&live, table, key)?;
        let known = found.is_some();
        let before =
            found.as_deref().cloned().unwrap_or_else(|| live.index.buried_row(self.rules, table, key));
        let state = self.rules.sync(&before.state, theirs);
        if is_same(&state, &before.state) || (!known && adds_nothing(self.rules, &state, &before.state)) {
            let pending = live.recent.get(&(table, key.to_vec())).and_then(VecDeque::back).map(|(at, _)| *at);
            let durable = pending.map_or(Durable::Now, |at| self.durable_when(at));
            return Ok((state, durable));
        }
        let row = Row { own: before.own, state: state.clone() };
        let durable = self.commit(&mut live, vec![Change::put(table, key.to_vec(), row)])?;
        Ok((state, durable))
    }
}

/// Whether two states have the same events: then they have the same values.
fn is_same(one: &State, other: &State) -> bool {
    let dots = |state: &State| state.versions.iter().map(|version| version.dot.clone()).collect::<Vec<_>>();
    one.clock == other.clock && dots(one) == dots(other)
}

/// Whether a state adds nothing to the remembered state of a buried key.
fn adds_nothing(rules: Rules, state: &State, buried: &State) -> bool {
    !buried.is_empty()
        && match rules.resolve {
            Resolve::Siblings => state.versions.is_empty(),
            Resolve::Lww => state.is_grave() && state.versions == buried.versions,
        }
}
