//! The directory of a suite, `<out>/<suite name>/<start time>/`, and the paths of its files.
//!
//! `measured/` has the verdicts for additional models. The `.jsonl` files in `logs/` are internal.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use growler_checker::collections::index_sort::IndexSort;

use super::file::SuiteFile;
use crate::files::run::{
    RunError, create_folder, folder_name, io_error, point_latest, read_json, replace_file,
};
use crate::files::run_file;

/// A suite's directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuiteFolder {
    path: PathBuf,
}

impl SuiteFolder {
    /// Creates the directory of a new suite, with subdirectories for its runs, logs and measurements, and points
    /// `<out>/latest` at it.
    ///
    /// # Errors
    /// [`RunError::Io`] when a directory or the link cannot be created, [`RunError::TestName`] when the name is not usable.
    pub fn create(out: &Path, name: &str, started: jiff::Timestamp) -> Result<Self, RunError> {
        let folder = Self { path: create_folder(out, name, started)? };
        folder.create_parts()?;
        Ok(folder)
    }

    fn create_parts(&self) -> Result<(), RunError> {
        let parts = [self.runs(), self.logs(), self.measured()];
        parts.iter().try_for_each(|part| fs::create_dir_all(part).map_err(io_error("create", part)))
    }

    /// Wraps `path` as a suite's directory, without checking that it exists.
    #[must_use]
    pub fn at(path: &Path) -> Self {
        Self { path: path.to_owned() }
    }

    /// The directories that [`Self::create`] made for this name, newest first.
    ///
    /// # Errors
    /// [`RunError::Io`] when they cannot be listed, [`RunError::TestName`] when the name is not usable.
    pub fn newest_first(out: &Path, name: &str) -> Result<Vec<Self>, RunError> {
        let parent = out.join(folder_name(name)?);
        let listed = parent.read_dir().and_then(|list| list.map(|entry| Ok(entry?.path())).collect());
        let mut paths: Vec<PathBuf> = match listed {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(io_error("list", &parent))?,
        };
        paths.retain(|path| is_directory(path));
        paths.index_sort_by(|one, other| one.file_name().cmp(&other.file_name()));
        Ok(paths.into_iter().rev().map(|path| Self { path }).collect())
    }

    /// Prepares a directory from [`Self::newest_first`] for more runs, even if it was restored from an archive: creates missing
    /// subdirectories, deletes `runs/latest` if it is a copy instead of a link, and points `<out>/latest` at this directory
    /// unless that is not growler's link.
    ///
    /// # Errors
    /// [`RunError::Io`] when a directory or `<out>/latest` cannot be made.
    pub fn reopen(&self) -> Result<(), RunError> {
        self.create_parts()?;
        // If an archive turned the link `runs/latest` into a directory, runs could not start.
        let copy = self.runs().join("latest");
        if is_directory(&copy) {
            fs::remove_dir_all(&copy).map_err(io_error("remove", &copy))?;
        }
        match self.path.ancestors().nth(2) {
            Some(out) => point_latest(out, self.path.strip_prefix(out).unwrap_or(&self.path)),
            None => Ok(()),
        }
    }

    /// Reads `suite.json`, which is untrusted input. `None` if it does not exist.
    ///
    /// # Errors
    /// Those of [`read_json`], and [`RunError::Malformed`] if a path in it leads out of the directory.
    pub fn read(&self) -> Result<Option<SuiteFile>, RunError> {
        let path = self.suite_json();
        let malformed = |reason: String| RunError::Malformed { path: path.clone(), reason };
        if path.symlink_metadata().is_ok() && self.file("suite.json").is_none() {
            return Err(malformed("it is not a regular file of this directory".to_owned()));
        }
        let suite: Option<SuiteFile> = read_json(&path)?;
        for run in suite.iter().flat_map(SuiteFile::runs) {
            let measured = run.measured.values().map(|measured| ("measured", Some(&measured.file)));
            for (part, named) in
                [("runs", run.run.as_ref()), ("logs", run.log.as_ref())].into_iter().chain(measured)
            {
                if let Some(named) = named.filter(|named| !is_below(named, part)) {
                    return Err(malformed(format!("the path {named:?} is not inside {part}/")));
                }
            }
        }
        Ok(suite)
    }

    /// The regular file at this relative path, unless it is absent or a link leads out of the directory.
    #[must_use]
    pub fn file(&self, relative: &str) -> Option<PathBuf> {
        run_file::inside(&self.path, relative.as_ref()).ok().filter(|path| path.is_file())
    }

    /// The directory at this relative path, unless it is absent or a link leads out of the suite's directory.
    #[must_use]
    pub fn directory(&self, relative: &str) -> Option<PathBuf> {
        let exists = run_file::inside(&self.path, relative.as_ref()).is_ok_and(|path| path.is_dir());
        exists.then(|| self.path.join(relative))
    }

    /// The directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of `suite.json`, which holds the suite's description and results.
    #[must_use]
    pub fn suite_json(&self) -> PathBuf {
        self.path.join("suite.json")
    }

    /// The path of `index.html`, the HTML report.
    #[must_use]
    pub fn index_html(&self) -> PathBuf {
        self.path.join("index.html")
    }

    /// The path of `junit.xml`, which holds the verdicts as JUnit XML.
    #[must_use]
    pub fn junit_xml(&self) -> PathBuf {
        self.path.join("junit.xml")
    }

    /// The path of `summary.md`, which holds the verdicts in Markdown.
    #[must_use]
    pub fn summary_md(&self) -> PathBuf {
        self.path.join("summary.md")
    }

    /// The directory of the runs, which is their `--out`.
    #[must_use]
    pub fn runs(&self) -> PathBuf {
        self.path.join("runs")
    }

    /// The directory of each run's standard error.
    #[must_use]
    pub fn logs(&self) -> PathBuf {
        self.path.join("logs")
    }

    /// The directory of the results of checking the runs against additional consistency models.
    #[must_use]
    pub fn measured(&self) -> PathBuf {
        self.path.join("measured")
    }

    /// Creates or replaces the file at `path` with `bytes`. `path` is used as given, not joined to the suite's directory.
    ///
    /// # Errors
    /// [`RunError::Io`] when it cannot be written. The old file is then unchanged.
    pub fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), RunError> {
        replace_file(path, bytes)
    }

    /// Replaces `suite.json`.
    ///
    /// # Errors
    /// [`RunError::Io`] when it cannot be written, [`RunError::Malformed`] on a defect of growler.
    pub fn write_suite(&self, suite: &SuiteFile) -> Result<(), RunError> {
        let malformed =
            |e: serde_json::Error| RunError::Malformed { path: self.suite_json(), reason: e.to_string() };
        let text = suite.to_json().map_err(malformed)?;
        self.write(&self.suite_json(), text.as_bytes())
    }

    /// A path relative to this directory, for links. A path outside it is unchanged.
    #[must_use]
    pub fn relative(&self, path: &Path) -> String {
        path.strip_prefix(&self.path).unwrap_or(path).display().to_string()
    }
}

/// Whether it is a directory, and not a link to one.
fn is_directory(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.is_dir())
}

/// Whether a relative path names something inside the subdirectory `part`.
fn is_below(path: &str, part: &str) -> bool {
    let Ok(rest) = Path::new(path).strip_prefix(part) else { return false };
    rest.file_name().is_some() && rest.components().all(|name| matches!(name, Component::Normal(_)))
}
