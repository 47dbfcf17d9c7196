//! A volume as the kernel sees it: node IDs, injected errors and counters.
//!
//! After a power loss the kernel's caches must not show what was lost. Invalidating them would make growler wait for its own file
//! system. Instead, every file gets a new node ID, and so a new inode with an empty cache; names are never cached, so the next lookup
//! finds it. Requests for the old ID fail. Directories have no cached contents, and keep their IDs.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use fuser::{FileAttr, FileHandle, FileType, INodeNo};
use growler_plan::site::DiskCall;
use growler_plan::undone::Undone;
use nix::errno::Errno;
use nix::libc::{
    FALLOC_FL_KEEP_SIZE, FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE, O_ACCMODE, O_RDWR, S_IFDIR, S_IFIFO,
    S_IFLNK, S_IFMT, S_IFSOCK,
};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};

use super::backing::BLOCK;
use super::corruption::corrupt;
use super::journal::SyncScope;
use super::volume::Volume;
use crate::cluster::file_patterns::FilePatterns;
use crate::cluster::trap::Trap;
use crate::cluster::{Corruption, DiskErrors};

/// A node ID has the inode's number in this many bits, and the epoch above them.
const NUMBER_BITS: u32 = 40;

const COUNTERS: [&str; 9] = [
    "bytes_written",
    "syncs",
    "bytes_lost",
    "writes_torn",
    "entries_lost",
    "resizes_lost",
    "enospc",
    "eio",
    "syncs_delayed",
];

/// A sync that has begun. Nothing is durable through it until it is finished.
#[derive(Debug, Clone, Copy)]
pub(super) struct OpenSync {
    node: INodeNo,
    /// None for a directory.
    handle: Option<FileHandle>,
    scope: SyncScope,
    /// How long it takes.
    pub(super) delay: Duration,
}

/// A file description.
#[derive(Debug, Clone, Copy)]
struct OpenFile {
    id: u64,
    /// Whether it is open for reading and writing, as a writable shared mapping requires. Only such files can have changed
    /// pages in the kernel's cache.
    is_mappable: bool,
    /// How many of the file's failed syncs it need not report.
    known_failures: u64,
}

/// One node's disk.
#[derive(Debug)]
pub(super) struct Device {
    pub(super) volume: Volume,
    pub(super) errors: DiskErrors,
    pub(super) counters: BTreeMap<&'static str, u64>,
    /// The files that may be corrupted.
    pub(super) corruptible: FilePatterns,
    pub(super) trap: Option<Arc<Trap>>,
    /// Its node is being killed.
    pub(super) is_dying: bool,
    /// Whether the kernel may cache bytes of a failed write or sync. A restarted node must not take them for stored data.
    pub(super) is_cache_stale: bool,
    /// Selects the file system that the next power loss imitates.
    pub(super) turn: usize,
    /// The latest loss, until a fault takes it.
    pub(super) undone: Option<Undone>,
    /// How often files were changed without the kernel.
    epoch: u64,
    open_files: BTreeMap<u64, OpenFile>,
    last_handle: u64,
    /// During a sync of the whole disk, the mappable files that have not been synced yet.
    awaited: BTreeSet<u64>,
    /// Chooses what fails. A fixed period could always hit the same step of a write-and-sync loop.
    rng: ChaCha8Rng,
}

impl Device {
    pub(super) fn new(volume: Volume, seed: u64) -> Self {
        let counters = COUNTERS.into_iter().map(|name| (name, 0)).collect();
        Self {
            volume,
            errors: DiskErrors::default(),
            counters,
            corruptible: FilePatterns::default(),
            trap: None,
            is_dying: false,
            is_cache_stale: false,
            turn: 0,
            undone: None,
            epoch: 0,
            open_files: BTreeMap::new(),
            last_handle: 0,
            awaited: BTreeSet::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
        }
    }

    fn count(&mut self, counter: &'static str, amount: u64) {
        *self.counters.entry(counter).or_default() += amount;
    }

    /// The number of the inode that the kernel means.
    pub(super) fn resolve(&self, node: INodeNo) -> io::Result<u64> {
        let id = node.0 & ((1 << NUMBER_BITS) - 1);
        if self.attributes(id)?.ino == node { Ok(id) } else { Err(Errno::ESTALE.into()) }
    }

    pub(super) fn attributes(&self, id: u64) -> io::Result<FileAttr> {
        let inode = self.volume.tree.get(id)?;
        Ok(FileAttr {
            ino: INodeNo(if inode.is_directory() { id } else { (self.epoch << NUMBER_BITS) | id }),
            size: if inode.is_directory() { BLOCK } else { inode.len },
            blocks: inode.len.max(inode.reserved).div_ceil(512),
            atime: inode.modified,
            mtime: inode.modified,
            ctime: inode.modified,
            crtime: inode.modified,
            kind: match inode.mode & S_IFMT {
                S_IFDIR => FileType::Directory,
                S_IFLNK => FileType::Symlink,
                S_IFIFO => FileType::NamedPipe,
                S_IFSOCK => FileType::Socket,
                _ => FileType::RegularFile,
            },
            perm: (inode.mode & 0o7777) as u16,
            nlink: inode.links,
            uid: inode.uid,
            gid: inode.gid,
            rdev: 0,
            blksize: BLOCK as u32,
            flags: 0,
        })
    }

    /// The attributes, for a reply that gives the kernel a reference.
    pub(super) fn reference(&mut self, id: u64) -> io::Result<FileAttr> {
        self.volume.tree.get_mut(id)?.references += 1;
        self.attributes(id)
    }

    /// Fails if the disk is full.
    pub(super) fn claim_space(&mut self) -> io::Result<()> {
        if self.errors.full {
            self.count("enospc", 1);
            return Err(Errno::ENOSPC.into());
        }
        Ok(())
    }

    fn claim_range(&mut self, id: u64, start: u64, end: u64) -> io::Result<()> {
        if self.errors.full && self.volume.needs_space(id, start, end)? { self.claim_space() } else { Ok(()) }
    }

    /// May fail a call, or without one a read.
    fn inject_eio(&mut self, call: Option<DiskCall>) -> io::Result<()> {
        let is_affected = self.errors.eio_call.is_none() || self.errors.eio_call == call;
        if is_affected && self.errors.eio_every > 0 && self.rng.random_range(0..self.errors.eio_every) == 0 {
            self.count("eio", 1);
            return Err(Errno::EIO.into());
        }
        Ok(())
    }

    pub(super) fn read(&mut self, node: INodeNo, offset: u64, size: u32) -> io::Result<Vec<u8>> {
        let id = self.resolve(node)?;
        self.inject_eio(None)?;
        self.volume.read(id, offset, size.into())
    }

    /// A write by a program or, if `mapped`, the writeback of pages that it changed in memory.
    pub(super) fn write(&mut self, node: INodeNo, offset: u64, bytes: &[u8], mapped: bool) -> io::Result<()> {
        let id = match self.resolve(node) {
            // Dirty pages from before a power loss. An error would be reported to whoever calls `syncfs` next.
            Err(_) if mapped => return Ok(()),
            id => id?,
        };
        // The kernel drops a page whose writeback failed, and the program may never see the error.
        if !mapped {
            self.claim_range(id, offset, offset + bytes.len() as u64)?;
            self.inject_eio(Some(DiskCall::Write))?;
        }
        self.volume.write(id, offset, bytes)?;
        self.count("bytes_written", bytes.len() as u64);
        Ok(())
    }

    /// `fallocate` in this mode. The backing file stays sparse.
    pub(super) fn allocate(&mut self, node: INodeNo, bytes: Range<u64>, mode: i32) -> io::Result<()> {
        let id = self.resolve(node)?;
        let (zeroes, reserves) = match mode & !FALLOC_FL_KEEP_SIZE {
            0 => (false, true),
            FALLOC_FL_ZERO_RANGE => (true, true),
            FALLOC_FL_PUNCH_HOLE => (true, false),
            _ => return Err(Errno::EOPNOTSUPP.into()),
        };

        if reserves {
            self.claim_range(id, bytes.start, bytes.end)?;
        }
        if zeroes {
            self.volume.zero(id, bytes.clone())?;
        }
        if mode & FALLOC_FL_KEEP_SIZE == 0 && bytes.end > self.volume.tree.get(id)?.len {
            self.volume.resize(id, bytes.end)?;
        }
        if reserves { self.volume.reserve(id, bytes.end) } else { Ok(()) }
    }

    pub(super) fn require_alive(&self) -> io::Result<()> {
        if self.is_dying { Err(Errno::EIO.into()) } else { Ok(()) }
    }

    /// Begins a sync if it is growler's own. An error or a delay would count as evidence of a fault that the node never met.
    pub(super) fn begin_awaited_sync(
        &mut self,
        node: INodeNo,
        handle: Option<FileHandle>,
    ) -> io::Result<Option<OpenSync>> {
        let id = self.resolve(node)?;
        let sync = OpenSync { node, handle, scope: self.volume.begin_sync(id, true), delay: Duration::ZERO };
        Ok(self.awaited.remove(&id).then_some(sync))
    }

    /// Begins a node's sync of a file or a directory.
    pub(super) fn begin_sync(
        &mut self,
        node: INodeNo,
        handle: Option<FileHandle>,
        is_data_only: bool,
    ) -> io::Result<OpenSync> {
        let id = self.resolve(node)?;
        if let Err(error) = self.inject_eio(Some(DiskCall::Sync)) {
            self.volume.fail_sync(id)?;
            self.take_failure(handle);
            return Err(error);
        }

        let delay = self.errors.sync_delay;
        self.count("syncs", 1);
        self.count("syncs_delayed", u64::from(!delay.is_zero()));
        Ok(OpenSync { node, handle, scope: self.volume.begin_sync(id, is_data_only), delay })
    }

    pub(super) fn finish_sync(&mut self, sync: OpenSync) -> io::Result<()> {
        // A power loss may have taken what it covers.
        self.resolve(sync.node)?;
        if !sync.delay.is_zero() {
            self.require_alive()?;
        }
        self.volume.finish_sync(sync.scope);
        if self.take_failure(sync.handle) { Err(Errno::EIO.into()) } else { Ok(()) }
    }

    /// Whether a sync of the file has failed since this description was opened, or last reported one. Linux tells every
    /// description, since the lost pages may have been written through any of them.
    fn take_failure(&mut self, handle: Option<FileHandle>) -> bool {
        let Some(file) = handle.and_then(|handle| self.open_files.get_mut(&handle.0)) else { return false };
        let failures = self.volume.tree.get(file.id).map_or(0, |inode| inode.failed_syncs);
        std::mem::replace(&mut file.known_failures, failures) < failures
    }

    pub(super) fn open(&mut self, node: INodeNo, flags: i32) -> io::Result<FileHandle> {
        let id = self.resolve(node)?;
        let known_failures = self.volume.tree.get(id)?.failed_syncs;
        self.last_handle += 1;
        self.open_files.insert(
            self.last_handle,
            OpenFile { id, is_mappable: flags & O_ACCMODE == O_RDWR, known_failures },
        );
        Ok(FileHandle(self.last_handle))
    }

    /// The kernel releases a file after its last mapping is gone and written back. One from before a power loss is unknown.
    pub(super) fn release(&mut self, handle: FileHandle) {
        if let Some(file) = self.open_files.remove(&handle.0) {
            self.volume.close(file.id);
        }
    }

    fn mappable_files(&self) -> BTreeSet<u64> {
        self.open_files.values().filter(|file| file.is_mappable).map(|file| file.id).collect()
    }

    /// Begins a sync of the whole disk, and returns its [awaited files](Self::awaited_files): see [`super::writeback`].
    pub(super) fn begin_sync_all(&mut self) -> Vec<PathBuf> {
        self.awaited = self.mappable_files();
        self.awaited_files()
    }

    /// The files whose changed pages that sync still needs, one name for each.
    pub(super) fn awaited_files(&self) -> Vec<PathBuf> {
        if self.awaited.is_empty() {
            return Vec::new();
        }
        let mappable = self.mappable_files();
        let files = self.volume.tree.files().into_iter().map(|(path, id, _)| (id, path));
        let awaited = files.filter(|(id, _)| self.awaited.contains(id) && mappable.contains(id));
        awaited.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    pub(super) fn finish_sync_all(&mut self) {
        self.awaited.clear();
        self.volume.sync_all();
        self.count("syncs", 1);
    }

    pub(super) fn lose_unsynced(&mut self, tear: Option<u64>) -> io::Result<()> {
        self.forget_open_files();
        let file_system = self.volume.choose_file_system(self.turn, tear.is_some());
        let (loss, undone) = self.volume.lose_unsynced(file_system, tear)?;
        self.undone = Some(undone);
        self.count("bytes_lost", loss.bytes);
        self.count("writes_torn", loss.writes_torn);
        self.count("entries_lost", loss.entries);
        self.count("resizes_lost", loss.resizes);
        Ok(())
    }

    pub(super) fn discard_failed_pages(&mut self) -> io::Result<()> {
        if let Some(undone) = self.volume.discard_failed_pages()? {
            self.is_cache_stale = true;
            self.undone = Some(undone);
        }
        Ok(())
    }

    pub(super) fn corrupt(&mut self, how: Corruption, seed: u64) -> io::Result<Option<String>> {
        self.discard_failed_pages()?;
        self.forget_open_files();
        let damage = corrupt(&mut self.volume, &self.corruptible, how, seed);
        // A later power loss must not repair it.
        self.volume.close_files();
        damage
    }

    fn forget_open_files(&mut self) {
        self.epoch += 1;
        self.open_files.clear();
    }
}
