//! Sequences of records in a temporary file. The file has no name, so it vanishes however the process ends.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use nix::sys::statvfs::{Statvfs, statvfs};

#[derive(Debug)]
pub(super) struct TemporaryFile {
    file: File,
    directory: PathBuf,
    length: AtomicU64,
    read_failure: Arc<OnceLock<String>>,
}

impl TemporaryFile {
    /// Prefers a directory with enough space. The usual one comes last, because it may be in memory.
    pub(super) fn beside(history: &Path) -> Result<Arc<Self>, String> {
        let own = history
            .canonicalize()
            .ok()
            .filter(|path| path.is_file())
            .and_then(|path| Some(path.parent()?.to_owned()));
        let mut failure = String::new();
        let mut directories: Vec<_> =
            own.into_iter().chain(["/var/tmp".into(), std::env::temp_dir()]).collect();
        let needed = 2 * u128::from(history.metadata().map_or(0, |file| file.len()));
        let has_space =
            |disk: Statvfs| u128::from(disk.blocks_available()) * u128::from(disk.fragment_size()) > needed;
        directories.sort_by_cached_key(|directory| !statvfs(directory).is_ok_and(has_space));
        for directory in directories {
            match tempfile::tempfile_in(&directory) {
                Ok(file) => {
                    return Ok(Arc::new(Self {
                        file,
                        directory,
                        length: 0.into(),
                        read_failure: Arc::default(),
                    }));
                }
                Err(error) => {
                    failure = format!("cannot create a temporary file in {}: {error}", directory.display());
                }
            }
        }
        Err(failure)
    }

    /// Another file in the same directory, whose space is freed by itself. A failed read counts for both.
    pub(super) fn sibling(&self) -> Result<Arc<Self>, String> {
        let directory = self.directory.clone();
        let file = tempfile::tempfile_in(&directory)
            .map_err(|error| format!("cannot create a temporary file in {}: {error}", directory.display()))?;
        Ok(Arc::new(Self { file, directory, length: 0.into(), read_failure: Arc::clone(&self.read_failure) }))
    }

    /// Frees its space, which ends every read.
    pub(super) fn discard(&self) {
        self.fail(&io::ErrorKind::Interrupted.into());
        // At worst the space is freed with the process.
        let _ = self.file.set_len(0);
    }

    pub(super) fn fail(&self, error: &io::Error) {
        self.read_failure
            .get_or_init(|| format!("cannot read a temporary file in {}: {error}", self.directory.display()));
    }

    /// Whether every read so far succeeded. One that fails just ends its sequence.
    pub(super) fn verify(&self) -> Result<(), String> {
        self.read_failure.get().cloned().map_or(Ok(()), Err)
    }
}

#[derive(Debug)]
pub(super) struct Tape {
    pub(super) file: Arc<TemporaryFile>,
    block_bytes: usize,
    /// The offset and length of each block of whole records.
    blocks: Vec<(u64, usize)>,
    unwritten: Vec<u8>,
}

impl Tape {
    pub(super) fn new(file: &Arc<TemporaryFile>, block_bytes: usize) -> Self {
        Self { file: Arc::clone(file), block_bytes, blocks: Vec::new(), unwritten: Vec::new() }
    }

    pub(super) fn push(&mut self, record: &[u8]) -> Result<(), String> {
        self.unwritten.extend_from_slice(record);
        if self.unwritten.len() + record.len() <= self.block_bytes {
            return Ok(());
        }

        let offset = self.file.length.fetch_add(self.unwritten.len() as u64, Ordering::Relaxed);
        self.file.file.write_all_at(&self.unwritten, offset).map_err(|error| {
            let directory = self.file.directory.display();
            format!("cannot write a temporary file in {directory}: {error}; a long history needs free space of twice its size")
        })?;
        self.blocks.push((offset, self.unwritten.len()));
        self.unwritten.clear();
        self.unwritten.shrink_to(self.block_bytes);
        Ok(())
    }

    pub(super) fn blocks(&self) -> impl Iterator<Item = Vec<u8>> {
        let written = self.blocks.iter().map_while(|&(offset, length)| {
            let mut block = vec![0; length];
            self.file.file.read_exact_at(&mut block, offset).map_err(|error| self.file.fail(&error)).ok()?;
            Some(block)
        });
        written.chain(std::iter::once_with(|| self.unwritten.clone()))
    }
}

/// The number at this position of a record that begins with numbers.
#[inline]
pub(super) fn word(record: &[u8], position: usize) -> u64 {
    u64::from_le_bytes(record.as_chunks().0[position])
}
