//! A snapshot that is being received, kept in a file so that its size does not matter to memory.
//!
//! The file holds the chunks, each after its length (4 bytes, little endian). It is deleted with the last handle, or by the
//! next start after a crash.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;

use super::EngineError;
use crate::world::{Disk, DiskFile, OpenMode, Spawn};

const EXTENSION: &str = "spool";
/// A sync follows this many bytes, since unsynced bytes are in memory.
const SYNC_BYTES: u64 = 4 << 20;

/// The chunks of a snapshot, in order.
pub(crate) type Chunks = Box<dyn Iterator<Item = Result<Bytes, EngineError>> + Send>;

/// The spools of one data directory.
pub(super) struct Spools {
    disk: Arc<dyn Disk>,
    spawn: Arc<dyn Spawn>,
    next: AtomicU64,
}

/// One snapshot on disk. Clones share it.
#[derive(Clone)]
pub(crate) struct Spool(Arc<Shared>);

struct Shared {
    disk: Arc<dyn Disk>,
    spawn: Arc<dyn Spawn>,
    path: PathBuf,
    file: Mutex<Option<Arc<dyn DiskFile>>>,
}

impl Spools {
    /// Deletes what an earlier process left.
    pub(super) fn open(disk: Arc<dyn Disk>, spawn: Arc<dyn Spawn>) -> Result<Self, EngineError> {
        for name in disk.list(Path::new("")).map_err(EngineError::io("list", "."))? {
            if Path::new(&name).extension().is_some_and(|extension| extension == EXTENSION) {
                remove(&*disk, Path::new(&name)).map_err(EngineError::io("remove", &name))?;
            }
        }
        Ok(Self { disk, spawn, next: AtomicU64::new(0) })
    }

    pub(super) fn create(&self) -> Spool {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let (disk, spawn) = (self.disk.clone(), self.spawn.clone());
        let path = format!("{number}.{EXTENSION}").into();
        Spool(Arc::new(Shared { disk, spawn, path, file: Mutex::default() }))
    }
}

impl Spool {
    /// Adds a chunk, in a blocking job. After an error the spool is useless.
    pub(crate) async fn append(&self, chunk: Bytes) -> io::Result<()> {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let shared = self.0.clone();
        self.0.spawn.blocking(Box::new(move || drop(sender.send(shared.append(&chunk)))));
        receiver.await.unwrap_or_else(|_| Err(io::Error::other("the node is shutting down")))
    }

    /// Its chunks, which are read as they are needed.
    pub(super) fn chunks(self) -> Reader {
        Reader { spool: self, offset: 0 }
    }
}

impl Shared {
    fn append(&self, chunk: &[u8]) -> io::Result<()> {
        let mut file = self.file.lock();
        let file = match &mut *file {
            Some(file) => file,
            none => {
                let file = none.insert(self.disk.open(&self.path, OpenMode::New)?);
                // A volatile disk keeps a file in memory until its name is durable.
                self.disk.sync_dir(Path::new(""))?;
                file
            }
        };
        let (start, length) = (file.len()?, u32::try_from(chunk.len()).map_err(io::Error::other)?);
        file.write_at(start, &[&length.to_le_bytes(), chunk].concat())?;
        if file.len()? / SYNC_BYTES > start / SYNC_BYTES { file.sync() } else { Ok(()) }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let Some(file) = self.file.get_mut().take() else { return };
        let (disk, path) = (self.disk.clone(), self.path.clone());
        self.spawn.blocking(Box::new(move || {
            drop(file);
            if let Err(error) = remove(&*disk, &path) {
                tracing::warn!(%error, "cannot remove {}; the next start will", path.display());
            }
        }));
    }
}

fn remove(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    disk.remove(path)?;
    disk.sync_dir(Path::new(""))
}

/// Reads a spool's chunks, and keeps its file.
pub(super) struct Reader {
    spool: Spool,
    offset: u64,
}

impl Reader {
    fn read(&mut self) -> io::Result<Option<Bytes>> {
        let Some(file) = self.spool.0.file.lock().clone() else { return Ok(None) };
        let (end, mut length) = (file.len()?, [0; 4]);
        if self.offset == end {
            return Ok(None);
        }
        file.read_at(self.offset, &mut length)?;
        let (start, length) = (self.offset + 4, u32::from_le_bytes(length));
        if start + u64::from(length) > end {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut chunk = vec![0; length as usize];
        file.read_at(start, &mut chunk)?;
        self.offset = start + u64::from(length);
        Ok(Some(chunk.into()))
    }
}

impl Iterator for Reader {
    type Item = Result<Bytes, EngineError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().map_err(EngineError::io("read", &self.spool.0.path)).transpose()
    }
}
