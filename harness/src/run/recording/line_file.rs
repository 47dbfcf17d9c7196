//! An optional file of a run that is written line by line, so that it survives if the run is killed.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

/// A file that is created with its first line. After the first error, nothing more is written, and `note` reports the error.
pub(crate) struct LineFile {
    path: PathBuf,
    file: Option<File>,
    length: u64,
    error: Option<io::Error>,
}

impl LineFile {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self { path, file: None, length: 0, error: None }
    }

    pub(crate) fn append(&mut self, line: &str) {
        if self.error.is_none() {
            self.error = self.write(format!("{line}\n").as_bytes()).err();
        }
    }

    pub(crate) fn clear(&mut self) {
        self.length = 0;
        if let Some(Err(e)) = self.file.as_ref().map(|file| file.set_len(0)) {
            self.error.get_or_insert(e);
        }
    }

    /// A note for the report with the error that left the file incomplete, if there was one.
    pub(crate) fn note(&self) -> Option<String> {
        let error = self.error.as_ref()?;
        Some(format!("cannot write {}, so the report lacks some detail: {error}", self.path.display()))
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(File::create(&self.path)?),
        };
        // Remove a partial line after a failed write, since a truncated number would be read as another value.
        file.write_all_at(bytes, self.length).inspect_err(|_| drop(file.set_len(self.length)))?;
        self.length += bytes.len() as u64;
        Ok(())
    }
}
