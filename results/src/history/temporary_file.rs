//! Stores numbered blocks in an unlinked file, which disappears however the process ends.
//!
//! If a disk fills up, all blocks move to the next directory, and finally to memory. Moving also frees space on the full disk,
//! which the results may need.
//!
//! The directories are `$TMPDIR`, that of the history, `/var/tmp` and `/tmp`, in this order.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use parking_lot::RwLock;

const DISCARD_WITHIN: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct TemporaryFile {
    /// In order of preference.
    directories: Vec<PathBuf>,
    blocks: RwLock<Blocks>,
    read_failure: Arc<OnceLock<String>>,
}

impl TemporaryFile {
    pub(super) fn for_history(history: &Path) -> Arc<Self> {
        let chosen = std::env::var_os("TMPDIR").filter(|path| !path.is_empty()).map(PathBuf::from);
        Self::new(directories_for(history, chosen), Arc::default())
    }

    fn new(directories: Vec<PathBuf>, read_failure: Arc<OnceLock<String>>) -> Arc<Self> {
        let blocks = RwLock::new(Blocks::create(&directories));
        Arc::new(Self { directories, blocks, read_failure })
    }

    /// Creates another file, possibly on another disk. The two share their error state, so a failed read of either fails both.
    pub(super) fn sibling(&self) -> Arc<Self> {
        Self::new(self.directories.clone(), Arc::clone(&self.read_failure))
    }

    /// Appends a block and returns its number. If the disk is full, all blocks move elsewhere, so it fails only after a read
    /// has failed or the file was discarded.
    pub(super) fn append(&self, block: &[u8]) -> Result<usize, String> {
        let mut blocks = self.blocks.write();
        loop {
            self.verify()?;
            if blocks.push(block).is_ok() {
                return Ok(blocks.count() - 1);
            }

            match blocks.copy_elsewhere() {
                Ok(copy) => *blocks = copy,
                Err(error) => self.fail(&error),
            }
        }
    }

    pub(super) fn read(&self, number: usize) -> Option<Vec<u8>> {
        self.blocks.read().get(number).map_err(|error| self.fail(&error)).ok()
    }

    /// Frees the file's space, and makes all further reads fail.
    pub(super) fn discard(&self) {
        self.fail(&ErrorKind::Interrupted.into());

        // A thread that is suspended at the memory limit may hold the lock. The space is then freed when the process exits.
        if let Some(mut blocks) = self.blocks.try_write_for(DISCARD_WITHIN) {
            *blocks = Blocks::Memory(Vec::new());
        }
    }

    pub(super) fn fail(&self, error: &io::Error) {
        self.read_failure.get_or_init(|| format!("cannot read a temporary file: {error}"));
    }

    /// Fails if any read has failed. Callers must check this, because a failed read only ends an iteration early.
    pub(super) fn verify(&self) -> Result<(), String> {
        self.read_failure.get().cloned().map_or(Ok(()), Err)
    }
}

/// The directories to try: `chosen` (`$TMPDIR`), that of `history`, `/var/tmp`, and last `/tmp`, which may be in memory. Those
/// with more free space than twice the history's size come first.
fn directories_for(history: &Path, chosen: Option<PathBuf>) -> Vec<PathBuf> {
    let file = history.canonicalize().ok().filter(|path| path.is_file());
    let own = file.and_then(|path| Some(path.parent()?.to_owned()));
    let all = chosen.into_iter().chain(own).chain(["/var/tmp".into(), "/tmp".into()]);

    let needed = 2 * u128::from(history.metadata().map_or(0, |file| file.len()));
    let (ample, small): (Vec<_>, Vec<_>) = all.partition(|directory| free_bytes(directory) > needed);
    [ample, small].concat()
}

fn free_bytes(directory: &Path) -> u128 {
    statvfs(directory)
        .map_or(0, |disk| u128::from(disk.blocks_available()) * u128::from(disk.fragment_size()))
}

#[derive(Debug)]
enum Blocks {
    Disk {
        file: File,
        /// The offset of each block's end.
        ends: Vec<u64>,
        /// The directories that have not been tried.
        fallbacks: Vec<PathBuf>,
    },
    Memory(Vec<Vec<u8>>),
}

impl Blocks {
    /// Creates empty storage in the first directory where a file can be created, or else in memory.
    fn create(directories: &[PathBuf]) -> Self {
        let Some((first, fallbacks)) = directories.split_first() else { return Self::Memory(Vec::new()) };

        match tempfile::tempfile_in(first) {
            Ok(file) => Self::Disk { file, ends: Vec::new(), fallbacks: fallbacks.to_vec() },
            Err(_) => Self::create(fallbacks),
        }
    }

    fn fallbacks(&self) -> &[PathBuf] {
        match self {
            Self::Disk { fallbacks, .. } => fallbacks,
            Self::Memory(_) => &[],
        }
    }

    fn count(&self) -> usize {
        match self {
            Self::Disk { ends, .. } => ends.len(),
            Self::Memory(blocks) => blocks.len(),
        }
    }

    fn push(&mut self, block: &[u8]) -> io::Result<()> {
        match self {
            Self::Disk { file, ends, .. } => {
                let start = ends.last().copied().unwrap_or(0);
                file.write_all_at(block, start)?;
                ends.push(start + block.len() as u64);
            }
            Self::Memory(blocks) => blocks.push(block.to_vec()),
        }
        Ok(())
    }

    fn get(&self, number: usize) -> io::Result<Vec<u8>> {
        match self {
            Self::Disk { file, ends, .. } => {
                let start = ends[..number].last().copied().unwrap_or(0);
                let mut block = vec![0; (ends[number] - start) as usize];
                file.read_exact_at(&mut block, start)?;
                Ok(block)
            }
            Self::Memory(blocks) => blocks.get(number).cloned().ok_or_else(|| ErrorKind::NotFound.into()),
        }
    }

    /// Copies all blocks to the first fallback directory that has room for them, or else to memory.
    fn copy_elsewhere(&self) -> io::Result<Self> {
        let mut copy = Self::create(self.fallbacks());
        while copy.count() < self.count() {
            let block = self.get(copy.count())?;
            if copy.push(&block).is_err() {
                copy = Self::create(copy.fallbacks());
            }
        }
        Ok(copy)
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd;

    use super::*;

    /// Makes writes fail as on a full disk. Returns whether the blocks are on a disk.
    fn fill_disk(temporary: &TemporaryFile) -> bool {
        let Blocks::Disk { file, .. } = &mut *temporary.blocks.write() else { return false };
        *file = File::open(format!("/proc/self/fd/{}", file.as_raw_fd())).unwrap();
        true
    }

    #[test]
    fn blocks_move_from_a_full_disk_to_the_next_and_then_to_memory() {
        let folder = tempfile::tempdir().unwrap();
        let directories = ["missing", ".", "missing", "."].map(|name| folder.path().join(name));
        let file = TemporaryFile::new(directories.into(), Arc::default());
        let blocks = [("a", true), ("bcd", true), ("ef", false)];

        for (number, (block, is_on_disk)) in blocks.into_iter().enumerate() {
            assert_eq!(file.append(block.as_bytes()), Ok(number));
            assert_eq!(fill_disk(&file), is_on_disk);
        }
        for (number, (block, _)) in blocks.into_iter().enumerate() {
            assert_eq!(file.read(number).unwrap(), block.as_bytes());
        }

        file.discard();
        assert!(file.read(0).is_none() && file.append(b"g").is_err() && file.verify().is_err());
    }

    #[test]
    fn the_chosen_directory_comes_first_if_it_has_space() {
        let history = tempfile::NamedTempFile::new().unwrap();
        let folder = tempfile::tempdir().unwrap();

        for (chosen, is_first) in [(folder.path(), true), (Path::new("/proc"), false)] {
            assert_eq!(directories_for(history.path(), Some(chosen.to_owned()))[0] == chosen, is_first);
        }
    }
}
