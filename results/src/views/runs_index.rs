//! The runs, suites and audits below a directory, as `growler runs` lists them: a table, JSON and an index page.
//!
//! Only the small JSON files are read, never a history. Whatever looks like a run is listed, and its [`Status`] says
//! whether it has a verdict.

mod discovery;
mod entry;
mod page;
mod table;

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use serde::Serialize;

pub use entry::{Entry, Kind, Status};
pub use page::PageError;

use crate::files::run::RunError;

/// What `growler runs --json` prints.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Listing {
    /// The path of the index page. Null if none was written.
    pub index: Option<String>,
    /// The runs, suites and audits, newest first.
    pub runs: Vec<Entry>,
    /// Notes on which directories were not searched, and on why the index page was not written.
    pub notes: Vec<String>,
    #[serde(skip)]
    directory: PathBuf,
}

impl Listing {
    /// Lists everything in and below `directory`.
    ///
    /// # Errors
    /// [`RunError::Io`] if `directory` itself cannot be read.
    pub fn read(directory: &Path) -> Result<Self, RunError> {
        let found = discovery::search(directory)?;
        let read = |(relative, kind): (PathBuf, Kind)| Entry::read(directory, relative, kind);
        let mut runs: Vec<Entry> = found.directories.into_iter().map(read).collect();
        runs.sort_by_cached_key(|entry| Reverse((entry.start, entry.relative.clone())));
        Ok(Self { index: None, runs, notes: found.notes, directory: directory.to_owned() })
    }

    /// The listing as lines for a terminal: three short ones for each run, suite or audit.
    #[must_use]
    pub fn summaries(&self) -> Vec<String> {
        self.runs.iter().flat_map(table::summary).collect()
    }

    /// A header and one long line for each entry, for pipes and files.
    #[must_use]
    pub fn table(&self) -> Vec<String> {
        table::lines(&self.runs)
    }

    /// Replaces `index.html` in the directory, and sets [`Self::index`]. Without runs, it only updates an existing page.
    ///
    /// # Errors
    /// [`PageError`] if the page was not written. An existing file is unchanged then.
    pub fn write_page(&mut self) -> Result<(), PageError> {
        let written = page::write(&self.directory, &self.runs, &self.notes)?;
        self.index = written.map(|path| path.display().to_string());
        Ok(())
    }
}
