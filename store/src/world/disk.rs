//! A node's data directory.
//!
//! Paths are relative to the directory, and calls block. The guarantees are POSIX's: written bytes are durable once
//! [`DiskFile::sync`] returns, and a created, renamed or removed name once [`Disk::sync_dir`] of its directory does. Before
//! that, a power loss may keep all, part or none of a change.

use std::fmt::Debug;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// What opening a file may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// The file must exist.
    Existing,
    /// The file must not exist and is made.
    New,
    /// The file is made when it does not exist.
    Create,
}

/// The data directory of one node.
pub trait Disk: Debug + Send + Sync + 'static {
    /// Opens a file for reading and writing. An existing file that is read-only may open too, and then writes to it fail.
    ///
    /// # Errors
    /// As `mode` says (`NotFound`, `AlreadyExists`), or I/O failed.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// Makes a directory and its parents; it may exist. Durable when it returns.
    fn create_dir(&self, path: &Path) -> io::Result<()>;

    /// The names of the files in a directory, sorted.
    fn list(&self, path: &Path) -> io::Result<Vec<String>>;

    /// Renames a file within its directory, over an existing one if there is one.
    ///
    /// # Errors
    /// There is no such file, the directories differ, or I/O failed.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Open handles remain usable.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// I/O failed: nothing is known about the names then.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// Takes the lock of the file `path`, which is made if needed. It is released when the guard is
    /// dropped or the process ends in any way.
    ///
    /// # Errors
    /// `WouldBlock` when another process, or another guard of this one, holds it.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn DiskLock>>;
}

/// A held lock; dropping it releases it.
pub trait DiskLock: Debug + Send + Sync {}

/// An open file.
#[allow(clippy::len_without_is_empty, reason = "a file's length, not a collection's")]
pub trait DiskFile: Debug + Send + Sync + 'static {
    /// The length in bytes.
    fn len(&self) -> io::Result<u64>;

    /// Fills `out` from `offset`.
    ///
    /// # Errors
    /// `UnexpectedEof` when the file ends before, or I/O failed.
    fn read_at(&self, offset: u64, out: &mut [u8]) -> io::Result<()>;

    /// Writes all of `data` at `offset`, growing the file as needed.
    ///
    /// # Errors
    /// I/O failed (a full disk); a part may have been written.
    fn write_at(&self, offset: u64, data: &[u8]) -> io::Result<()>;

    /// Cuts the file or extends it by zeros.
    fn set_len(&self, len: u64) -> io::Result<()>;

    /// Makes everything written so far durable.
    ///
    /// # Errors
    /// I/O failed. What was written since the last success is then in an unknown state, and a later success says nothing
    /// about it.
    fn sync(&self) -> io::Result<()>;
}

impl dyn DiskFile {
    pub(crate) fn read_all(&self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(self.len()?).map_err(io::Error::other)?];
        self.read_at(0, &mut bytes).map(|()| bytes)
    }
}
