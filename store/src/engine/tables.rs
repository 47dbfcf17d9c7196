//! The state of all replica groups of a node, as ordered rows in one redb database.
//!
//! A row has a group, a table, an encoded key and an opaque value. Each group also has named metadata (catalogue entries,
//! membership) and its applied log position. A change is atomic and includes that position, so a group always equals its log
//! applied up to there.
//!
//! Changes stay in memory ([`buffer`]): the write-ahead log has them. A *checkpoint* writes them to the file in one
//! transaction; after a crash the tables are those of the last checkpoint and the log brings them up to date. The log may
//! therefore be purged only up to what a checkpoint covers ([`Tables::durable_index`]).
//!
//! There is one writer at a time, and one checkpoint, which runs as a blocking job. Neither waits for the other's I/O, and
//! readers never wait.

mod backend;
mod buffer;
mod keys;
mod read_view;
mod rows;
mod seed;
mod snapshot;
mod stage;

use std::path::Path;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock, RwLockUpgradableReadGuard};
use redb::Database;
use tokio::sync::OwnedMutexGuard;

pub use self::buffer::{Direction, Visit};
pub use self::keys::KeyRange;
pub use self::rows::{GroupRead, GroupRows, GroupWrite, OfGroup};
pub(crate) use self::seed::{Seeded, Seeder};
pub use self::snapshot::GroupSnapshot;

use self::backend::Backend;
use self::read_view::{FileTables, Moment};
use super::spool::Chunks;
use super::{EngineError, GroupId};
use crate::world::{Disk, OpenMode, Spawn};

/// The table file, inside the data directory.
const FILE: &str = "tables.redb";
/// Its name while it is being created.
const TEMPORARY: &str = "tables.unborn";

/// The tables of a node. Clones share them.
#[derive(Clone)]
pub(super) struct Tables {
    inner: Arc<Inner>,
}

struct Inner {
    /// As of the last change.
    latest: RwLock<Arc<Moment>>,
    /// As of the last checkpoint.
    durable: Mutex<Moment>,
    /// Serialises checkpoints.
    turn: Arc<tokio::sync::Mutex<()>>,
    spawn: Arc<dyn Spawn>,
    /// Last, so that it outlives its readers.
    database: Database,
}

/// What a checkpoint is going to save. No other one begins while this is held.
pub(super) struct Frozen {
    moment: Arc<Moment>,
    _turn: OwnedMutexGuard<()>,
}

/// Rewrites a group within a checkpoint's transaction. redb spills a large one to the file, so its cache bounds the memory.
type Rewrite = Box<dyn FnOnce(&mut FileTables<'_>) -> Result<(), EngineError> + Send>;

/// The new contents of a group.
pub(super) struct Replacement {
    group: GroupId,
    rewrite: Rewrite,
}

impl Replacement {
    pub(super) fn nothing(group: GroupId) -> Self {
        Self { group, rewrite: Box::new(move |file| file.clear(group)) }
    }

    pub(super) fn snapshot(group: GroupId, chunks: Chunks) -> Self {
        Self { group, rewrite: Box::new(move |file| snapshot::install(file, group, chunks)) }
    }

    pub(super) fn seed(group: GroupId, source: GroupRead, seeder: impl Seeder) -> Self {
        Self { group, rewrite: Box::new(move |file| seed::seed(file, group, &source, seeder)) }
    }
}

/// Converts an error of redb.
fn refused(error: impl Into<redb::Error>) -> EngineError {
    EngineError::Tables { file: FILE.into(), what: error.into().to_string() }
}

impl Tables {
    /// Opens the tables in the directory of `disk`, or makes empty ones.
    pub(super) fn open(
        disk: &dyn Disk,
        spawn: Arc<dyn Spawn>,
        cache_bytes: usize,
    ) -> Result<Self, EngineError> {
        if !Self::exist(disk)? {
            Self::create(disk)?;
        }
        let file = disk.open(Path::new(FILE), OpenMode::Existing).map_err(EngineError::io("open", FILE))?;
        let mut builder = Database::builder();
        builder.set_cache_size(cache_bytes);
        let database = builder.create_with_backend(Backend::new(file)).map_err(refused)?;
        let moment = Moment::of(&database)?;
        let (latest, durable) = (RwLock::new(Arc::new(moment.clone())), Mutex::new(moment));
        let inner = Inner { latest, durable, turn: Arc::default(), spawn, database };
        Ok(Tables { inner: Arc::new(inner) })
    }

    pub(super) fn exist(disk: &dyn Disk) -> Result<bool, EngineError> {
        let names = disk.list(Path::new("")).map_err(EngineError::io("list", "."))?;
        Ok(names.iter().any(|name| name == FILE))
    }

    /// Creates an empty table file, which is durable before it gets its name.
    fn create(disk: &dyn Disk) -> Result<(), EngineError> {
        let file = disk
            .open(Path::new(TEMPORARY), OpenMode::Create)
            .map_err(EngineError::io("create", TEMPORARY))?;
        file.set_len(0).map_err(EngineError::io("empty", TEMPORARY))?;
        let database =
            Database::builder().create_with_backend(Backend::new(Arc::clone(&file))).map_err(refused)?;
        let transaction = database.begin_write().map_err(refused)?;
        FileTables::open(&transaction)?;
        transaction.commit().map_err(refused)?;
        drop(database);
        let named = || {
            file.sync()?;
            disk.rename(Path::new(TEMPORARY), Path::new(FILE))?;
            disk.sync_dir(Path::new(""))
        };
        named().map_err(EngineError::io("create", FILE))
    }

    /// A consistent view of one group.
    pub(super) fn read(&self, group: GroupId) -> GroupRead {
        GroupRead { group, moment: self.inner.latest.read().clone() }
    }

    /// Changes one group atomically, if `change` succeeds. The change survives a crash once a checkpoint has followed.
    pub(super) fn write<T, E>(
        &self,
        group: GroupId,
        change: impl FnOnce(&mut GroupWrite<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        let latest = self.inner.latest.upgradable_read();
        let mut draft = Moment::clone(&latest);
        let outcome = change(&mut GroupWrite { group, moment: &mut draft })?;
        *RwLockUpgradableReadGuard::upgrade(latest) = Arc::new(draft);
        Ok(outcome)
    }

    /// Begins a checkpoint of all changes so far, when the one before it has ended.
    pub(super) async fn freeze(&self) -> Frozen {
        let _turn = Arc::clone(&self.inner.turn).lock_owned().await;
        let mut latest = self.inner.latest.write();
        let moment = Arc::make_mut(&mut latest);
        moment.items.freeze();
        moment.meta.freeze();
        Frozen { moment: latest.clone(), _turn }
    }

    /// Ends a checkpoint: makes what was frozen durable, and in the same step replaces a group, which nobody may change
    /// meanwhile.
    pub(super) async fn save(
        &self,
        frozen: Frozen,
        replacement: Option<Replacement>,
    ) -> Result<(), EngineError> {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let inner = self.inner.clone();
        self.inner.spawn.blocking(Box::new(move || {
            let outcome = inner.save(&frozen.moment, replacement);
            drop((frozen, inner));
            // The caller may have been cancelled; the checkpoint is complete anyway.
            sender.send(outcome).ok();
        }));
        let stopped =
            |_| EngineError::Tables { file: FILE.into(), what: "the node is shutting down".to_owned() };
        receiver.await.map_err(stopped)?
    }

    /// The last log index of `group` that a checkpoint covers.
    pub(super) fn durable_index(&self, group: GroupId) -> Option<u64> {
        self.inner.durable.lock().applied.get(&group).map(|(index, _)| *index)
    }

    /// Bytes changed since the last checkpoint.
    pub(super) fn dirty_bytes(&self) -> usize {
        self.inner.latest.read().dirty
    }
}

impl Inner {
    fn save(&self, frozen: &Moment, replacement: Option<Replacement>) -> Result<(), EngineError> {
        let transaction = self.database.begin_write().map_err(refused)?;
        let mut file = FileTables::open(&transaction)?;
        frozen.save(&mut file)?;
        let replaced = replacement.as_ref().map(|replacement| replacement.group);
        if let Some(replacement) = replacement {
            (replacement.rewrite)(&mut file)?;
        }
        drop(file);
        transaction.commit().map_err(refused)?;
        let mut saved = Moment::of(&self.database)?;
        *self.durable.lock() = saved.clone();

        let mut latest = self.latest.write();
        let latest = Arc::make_mut(&mut latest);
        if let Some(group) = &replaced {
            latest.applied.remove(group);
            latest.applied.extend(saved.applied.remove_entry(group));
        }
        latest.items.rebase(saved.items);
        latest.meta.rebase(saved.meta);
        latest.dirty -= frozen.dirty;
        Ok(())
    }
}
