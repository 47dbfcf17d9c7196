//! A node's durable state: one write-ahead log and one set of tables for all its replica groups.
//!
//! Nothing is acknowledged before it is synced to the log. The tables hold the result of applying the log. They become
//! durable only at checkpoints, and the caller replays the rest after a crash. Two rules connect them: a checkpoint first
//! syncs the log, so that the tables on disk are never ahead of it; and the log is purged only up to what a checkpoint
//! covers ([`Engine::purge`]).
//!
//! Rows and entries are opaque bytes to the engine. It never opens a directory that another process uses, and never starts
//! from data that a crash cannot explain.

mod error;
mod folder;
mod migration;
mod spool;
mod staging;
mod tables;
#[cfg(test)]
mod tests;
mod wal;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;

pub use error::EngineError;
pub(crate) use migration::{Upgrade, migrate};
pub(crate) use spool::{Chunks, Spool};
pub(crate) use staging::{Converter, Value};
pub use tables::{Direction, GroupRead, GroupRows, GroupSnapshot, GroupWrite, KeyRange, OfGroup, Visit};
pub(crate) use tables::{Seeded, Seeder};
pub use wal::{Flushed, GroupWal, LogBounds, Wal, WalOptions};

use self::spool::Spools;
use self::tables::{Replacement, Tables};
use crate::compile_time::erased::Erased;
use crate::world::{Disk, DiskLock, Spawn};

/// The number of a replica group; the same on all nodes of a cluster.
pub type GroupId = u32;

/// The number of a table within a group.
pub type TableId = u64;

/// How many checkpoints' worth of changes may be in memory.
const BACKLOG: usize = 4;

#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// The log's own options, among them the planted bug `no-fsync`.
    pub wal: WalOptions,
    /// A checkpoint follows when this many bytes of rows were changed; at [`BACKLOG`] times as many, writers wait for it.
    pub checkpoint_bytes: usize,
    /// How much memory the tables may use for pages, in bytes.
    pub cache_bytes: usize,
}

impl Default for EngineOptions {
    fn default() -> Self {
        EngineOptions { wal: WalOptions::default(), checkpoint_bytes: 8 << 20, cache_bytes: 64 << 20 }
    }
}

/// A node's durable state. Clones share it; the directory is free again when the last one is gone.
#[derive(Clone)]
pub struct Engine {
    inner: Erased<Inner>,
}

struct Inner {
    options: EngineOptions,
    spawn: Arc<dyn Spawn>,
    wal: Wal,
    tables: Tables,
    spools: Spools,
    checkpointing: AtomicBool,
    /// Last, so that it outlives the files.
    _lock: Box<dyn DiskLock>,
}

impl std::fmt::Debug for Engine {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Engine").field("options", &self.inner.options).finish_non_exhaustive()
    }
}

/// The log is made before the tables, so tables without a log have lost it.
fn require_log(disk: &dyn Disk) -> Result<(), EngineError> {
    if Tables::exist(disk)? && !Wal::exists(disk)? {
        let what = "the log's segments are missing".to_owned();
        return Err(EngineError::Damaged { file: "wal".into(), offset: 0, what });
    }
    Ok(())
}

impl Engine {
    /// Opens the data directory of `node`, or begins a new one in an empty directory. An older format needs
    /// [`migrate`](crate::migration::migrate) first.
    pub fn open(
        disk: Arc<dyn Disk>,
        spawn: Arc<dyn Spawn>,
        node: &str,
        options: EngineOptions,
    ) -> Result<Self, EngineError> {
        let (lock, format) = folder::take(&*disk, node)?;
        format.require_current()?;
        require_log(&*disk)?;
        let wal = Wal::open(Arc::clone(&disk), Arc::clone(&spawn), options.wal.clone())?;
        let tables = Tables::open(&*disk, Arc::clone(&spawn), options.cache_bytes)?;
        let spools = Spools::open(disk, Arc::clone(&spawn))?;
        let checkpointing = AtomicBool::new(false);
        Ok(Engine {
            inner: Erased::new(Inner { options, spawn, wal, tables, spools, checkpointing, _lock: lock }),
        })
    }

    /// Whether an engine has been opened on `disk` before.
    pub(crate) fn exists(disk: &dyn Disk) -> Result<bool, EngineError> {
        Tables::exist(disk)
    }

    /// The log of `group`.
    pub fn log(&self, group: GroupId) -> GroupWal {
        self.inner.wal.group(group)
    }

    /// A consistent view of the rows of `group`, as of the last finished [`write`](Engine::write).
    pub fn read(&self, group: GroupId) -> GroupRead {
        self.inner.tables.read(group)
    }

    /// Changes the rows of `group` atomically: if `change` fails, nothing is applied. It should end with
    /// [`GroupWrite::set_applied`]. The change is durable through the log, and in the tables from the next checkpoint on.
    pub async fn write<T, E: From<EngineError>>(
        &self,
        group: GroupId,
        change: impl FnOnce(&mut GroupWrite<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        if self.inner.tables.dirty_bytes() / BACKLOG >= self.inner.options.checkpoint_bytes {
            self.checkpoint().await?;
        }
        let outcome = self.inner.tables.write(group, change)?;
        if self.inner.tables.dirty_bytes() >= self.inner.options.checkpoint_bytes {
            self.checkpoint_soon();
        }
        Ok(outcome)
    }

    /// Makes all rows durable as they are now.
    pub async fn checkpoint(&self) -> Result<(), EngineError> {
        self.save(None).await
    }

    async fn save(&self, replacement: Option<Replacement>) -> Result<(), EngineError> {
        let frozen = self.inner.tables.freeze().await;
        let (sender, receiver) = tokio::sync::oneshot::channel();
        self.inner.wal.sync(Box::new(move |outcome| drop(sender.send(outcome))));
        let synced =
            receiver.await.unwrap_or_else(|_| Err(std::io::Error::other("the node is shutting down")));
        synced.map_err(EngineError::io("sync", "wal"))?;
        self.inner.tables.save(frozen, replacement).await
    }

    /// Starts a checkpoint in the background, unless one is running.
    fn checkpoint_soon(&self) {
        if self.inner.checkpointing.swap(true, Ordering::AcqRel) {
            return;
        }
        let engine = self.clone();
        self.inner.spawn.task(Box::pin(async move {
            let outcome = engine.checkpoint().await;
            engine.inner.checkpointing.store(false, Ordering::Release);
            if let Err(error) = outcome {
                tracing::error!(%error, "checkpoint failed");
            }
        }));
    }

    /// The last log index of `group` that a checkpoint covers.
    pub fn checkpointed(&self, group: GroupId) -> Option<u64> {
        self.inner.tables.durable_index(group)
    }

    /// Purges the log of `group` up to and including `through`, whose encoded log id is `log_id`. Takes
    /// a checkpoint first when the tables on disk do not cover that yet.
    ///
    /// # Errors
    /// The checkpoint failed, or not all these entries are applied; nothing is purged then.
    pub async fn purge(&self, group: GroupId, through: u64, log_id: Bytes) -> Result<(), EngineError> {
        if self.checkpointed(group) < Some(through) {
            self.checkpoint().await?;
        }
        let applied = self.checkpointed(group);
        if applied < Some(through) {
            return Err(EngineError::NotApplied { group, through, applied });
        }
        self.log(group).purge(through, log_id, Box::new(|_| ()));
        Ok(())
    }

    /// Deletes the rows and log entries of `group` durably, and keeps its vote. Nobody may use the group meanwhile.
    ///
    /// The log goes first. A crash in between leaves a replica with all that it had applied and an empty log, as after a
    /// snapshot, and the call can be repeated.
    pub(crate) async fn remove_group(&self, group: GroupId) -> Result<(), EngineError> {
        self.checkpoint().await?;
        self.log(group).clear();
        // This syncs the log before it changes the tables, and fails if the log did.
        self.save(Some(Replacement::nothing(group))).await
    }

    /// Makes `group` from the rows of `source` that `seeder` keeps, durably and at once. Does nothing if the group has an
    /// applied position already, so it can be repeated after a crash. Nobody may use the group meanwhile.
    ///
    /// The group's log stays empty: openraft purges it up to the applied position as it starts.
    pub(crate) async fn seed_group(
        &self,
        group: GroupId,
        source: GroupRead,
        seeder: impl Seeder,
    ) -> Result<(), EngineError> {
        if self.read(group).applied().is_some() {
            return Ok(());
        }
        self.save(Some(Replacement::seed(group, source, seeder))).await
    }

    /// A snapshot of `group`, to be read chunk by chunk.
    pub fn snapshot(&self, group: GroupId) -> GroupSnapshot {
        GroupSnapshot::new(self.read(group))
    }

    /// An empty file for a snapshot that is being received.
    pub(crate) fn spool(&self) -> Spool {
        self.inner.spools.create()
    }

    /// Replaces all rows of `group` by those of a snapshot, given as all its chunks, durably and at once:
    /// after a crash either the old or the new state is there. Nobody may write to the group meanwhile.
    ///
    /// # Errors
    /// The chunks are not a whole snapshot, or the table file cannot be changed; nothing has changed
    /// then.
    pub async fn install(&self, group: GroupId, chunks: Vec<Bytes>) -> Result<(), EngineError> {
        self.install_from(group, Box::new(chunks.into_iter().map(Ok))).await
    }

    /// The same from chunks that are read as they are needed.
    pub(crate) async fn install_from(&self, group: GroupId, chunks: Chunks) -> Result<(), EngineError> {
        self.save(Some(Replacement::snapshot(group, chunks))).await
    }
}
