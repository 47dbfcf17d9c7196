//! Sequences of records in a temporary file.

use std::sync::Arc;

use super::temporary_file::TemporaryFile;

/// An append-only sequence of records. Several tapes can share one file.
#[derive(Debug)]
pub(super) struct Tape {
    pub(super) file: Arc<TemporaryFile>,
    block_bytes: usize,
    /// The numbers of its blocks in `file`. No record spans two blocks.
    blocks: Vec<usize>,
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

        self.blocks.push(self.file.append(&self.unwritten)?);
        self.unwritten.clear();
        self.unwritten.shrink_to(self.block_bytes);
        Ok(())
    }

    /// The blocks in order, ending with the one in memory. A failed read skips the rest of the file's blocks, so the caller must
    /// call `verify` on the file afterwards.
    pub(super) fn blocks(&self) -> impl Iterator<Item = Vec<u8>> {
        let written = self.blocks.iter().map_while(|&number| self.file.read(number));
        written.chain(std::iter::once_with(|| self.unwritten.clone()))
    }
}

/// Reads the little-endian `u64` at `position` in a record, counting in words of 8 bytes.
#[inline]
pub(super) fn word(record: &[u8], position: usize) -> u64 {
    u64::from_le_bytes(record.as_chunks().0[position])
}
