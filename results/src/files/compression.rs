//! Compresses the histories of a finished run. Every reader finds `history.jsonl.zst` in place of `history.jsonl`.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use super::companion_folder::WORKLOADS;
use super::run::{RunError, RunFolder, io_error, make_beside};
use crate::history::zstd_stream::Compressor;

impl RunFolder {
    /// Replaces the history of each of the run's workloads with a compressed one.
    ///
    /// # Errors
    /// [`RunError::Io`] when one cannot be compressed. It is then unchanged.
    pub fn compress_histories(&self) -> Result<(), RunError> {
        let companions = fs::read_dir(self.path().join(WORKLOADS)).into_iter().flatten().flatten();
        let others = companions.map(|entry| Self::at(entry.path()).history());
        for history in std::iter::once(self.history()).chain(others).filter(|path| path.is_file()) {
            compress(&history).map_err(io_error("compress", &history))?;
        }
        Ok(())
    }
}

fn compress(plain: &Path) -> io::Result<()> {
    let compressed = plain.with_extension("jsonl.zst");
    let mut draft = make_beside(&compressed, |path| File::create_new(path))?;
    let mut compressor = Compressor::new(draft.as_file_mut());
    io::copy(&mut File::open(plain)?, &mut compressor)?;
    compressor.finish()?;
    draft.as_file().sync_data()?;
    draft.persist(compressed)?;
    fs::remove_file(plain)
}
