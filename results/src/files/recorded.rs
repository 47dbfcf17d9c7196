//! A run as its files tell it, for those who judge it again.
//!
//! A history that lies beside a `test.json` is a run's, however it was named: by the directory, through `latest`,
//! by the file itself or by a link to it. What cannot be read is an error and never "no run": a run taken for
//! a bare history would be judged by half of the rules.

use std::path::Path;

use growler_checker::finding::Note;

use crate::files::run::{RunError, RunFolder, real};
use crate::files::test_file::TestFile;
use crate::verdict::{Results, RunEnd};

/// A recorded run, for checking it again.
///
/// A history next to a `test.json` belongs to a run, whether it was named by its directory, by `latest`, by its file or by a
/// link. An unreadable file is an error, not "no run": a run mistaken for a bare history would skip the checks of the run
/// itself.
#[derive(Debug)]
pub struct RecordedRun {
    /// Its directory, without symbolic links.
    pub folder: RunFolder,
    /// Its description.
    pub test: TestFile,
    /// How it ended.
    pub end: RunEnd,
}

impl RecordedRun {
    /// The run's notes.
    #[doc(hidden)]
    #[must_use]
    pub fn notes(&self) -> Vec<Note> {
        if self.test.typed_notes.is_empty() {
            self.end.released_notes().collect()
        } else {
            self.test.typed_notes.clone()
        }
    }

    /// The run of a history, given as a file or a directory. `None` for a bare history.
    ///
    /// # Errors
    /// [`RunError`] when a file of the run is unreadable or malformed.
    pub fn of(history: &Path) -> Result<Option<Self>, RunError> {
        let history = real(history);
        let folder = if history.is_dir() { &history } else { history.parent().unwrap_or(&history) };
        let folder = RunFolder::at(real(folder));
        let Some(test) = folder.read_json::<TestFile>(&folder.test_json())? else { return Ok(None) };
        let end = match &test.end {
            Some(end) => end.clone(),
            None => folder
                .read_json::<Results>(&folder.results_json())?
                .map_or_else(RunEnd::unrecorded, |results| results.end()),
        };
        Ok(Some(Self { folder, test, end }))
    }
}
