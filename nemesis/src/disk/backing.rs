//! The current contents of a volume's files, as numbered files in a real directory.

use std::collections::{BTreeSet, VecDeque};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use nix::fcntl::{FallocateFlags, OFlag, fallocate, openat};
use nix::sys::stat::Mode;
use nix::sys::statvfs::{Statvfs, fstatvfs};
use nix::unistd::{UnlinkatFlags, unlinkat};

/// The unit in which space is allocated.
pub(super) const BLOCK: u64 = 4096;

/// The most descriptors that a volume holds, however many files its node has open.
const MAX_OPEN: usize = 16;

/// Files by number. One that was never written is empty. Dropping it removes them.
#[derive(Debug)]
pub(super) struct Backing {
    directory: File,
    created: BTreeSet<u64>,
    /// The most recently used first.
    open: VecDeque<(u64, File)>,
}

impl Backing {
    pub(super) fn new(directory: File) -> Self {
        Self { directory, created: BTreeSet::new(), open: VecDeque::new() }
    }

    fn file(&mut self, id: u64) -> io::Result<&File> {
        if let Some(at) = self.open.iter().position(|(open, _)| *open == id) {
            self.open.make_contiguous()[..=at].rotate_right(1);
        } else {
            self.open.truncate(MAX_OPEN - 1);
            let mut flags = OFlag::O_RDWR | OFlag::O_CLOEXEC | OFlag::O_NOFOLLOW;
            if !self.created.contains(&id) {
                flags |= OFlag::O_CREAT | OFlag::O_EXCL;
            }
            let file =
                openat(&self.directory, id.to_string().as_str(), flags, Mode::S_IRUSR | Mode::S_IWUSR)?;
            self.created.insert(id);
            self.open.push_front((id, file.into()));
        }
        Ok(&self.open[0].1)
    }

    /// The bytes from `start` to `end`, which is within the file. Nothing if `end` is not after `start`.
    pub(super) fn read(&mut self, id: u64, start: u64, end: u64) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; end.saturating_sub(start) as usize];
        if !bytes.is_empty() {
            self.file(id)?.read_exact_at(&mut bytes, start)?;
        }
        Ok(bytes)
    }

    pub(super) fn write(&mut self, id: u64, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file(id)?.write_all_at(bytes, offset)
    }

    pub(super) fn set_len(&mut self, id: u64, len: u64) -> io::Result<()> {
        self.file(id)?.set_len(len)
    }

    /// Fills a range within the file with zeros.
    pub(super) fn zero(&mut self, id: u64, bytes: Range<u64>) -> io::Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        let file = self.file(id)?;
        let punch = FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
        if fallocate(file, punch, bytes.start as i64, (bytes.end - bytes.start) as i64).is_ok() {
            return Ok(());
        }
        for start in bytes.clone().step_by(BLOCK as usize) {
            file.write_all_at(&[0; BLOCK as usize][..BLOCK.min(bytes.end - start) as usize], start)?;
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, id: u64) {
        self.open.retain(|(open, _)| *open != id);
        if self.created.remove(&id) {
            // What stays goes with the run's scratch directory.
            let _ = unlinkat(&self.directory, id.to_string().as_str(), UnlinkatFlags::NoRemoveDir);
        }
    }

    pub(super) fn space(&self) -> io::Result<Statvfs> {
        Ok(fstatvfs(&self.directory)?)
    }
}

impl Drop for Backing {
    fn drop(&mut self) {
        while let Some(&id) = self.created.first() {
            self.remove(id);
        }
    }
}
