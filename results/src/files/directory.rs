//! Recognizes result directories: which command wrote one, and which files belong to it. All commands use this module.
//!
//! `export --out` refuses to overwrite a baseline, or the files of a run, a suite, an audit or an application's test, and exits
//! with 254. So do `compare --html` and `check --html`, except for `index.html`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::Serialize;
use serde_json::Value;

use super::companion_folder::WORKLOADS;
use super::run::{RunError, read_json, real};

/// The reports that every kind of result directory has.
const REPORTS: [&str; 3] = ["index.html", "junit.xml", "summary.md"];

/// The kind of a result directory, by the command that wrote it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The output of `growler test`.
    #[default]
    Run,
    /// The output of `growler suite`, or of an audit that has not finished.
    Suite,
    /// The output of `growler audit`.
    Audit,
    /// The output of `growler app`.
    App,
}

/// The start of the index that `growler runs` writes. Only a file that starts with this is replaced, so it must not change.
pub(crate) const RUNS_INDEX: &str = "<!doctype html>\n<!-- growler runs index -->";

pub(crate) fn is_runs_index(page: &Path) -> bool {
    let mut head = [0; RUNS_INDEX.len()];
    let read = |mut file: std::fs::File| std::io::Read::read_exact(&mut file, &mut head);
    page.is_file() && std::fs::File::open(page).and_then(read).is_ok() && head == RUNS_INDEX.as_bytes()
}

impl Kind {
    const ALL: [Self; 4] = [Self::Run, Self::Suite, Self::Audit, Self::App];

    /// Infers the kind of an arbitrary directory from file names alone, because the files may be damaged. `None` if it is not a
    /// result directory.
    pub(crate) fn of(directory: &Path) -> Option<Self> {
        let has = |name: &str| directory.join(name).exists();
        let is_named_by_growler = start_in_name(directory).is_some();

        if has("audit.json") {
            Some(Self::Audit)
        } else if has("app.json") && (is_named_by_growler || has("summary.md")) {
            // Other tools have a file of this name too.
            Some(Self::App)
        } else if has("suite.json") {
            Some(Self::Suite)
        } else if ["test.json", "history.jsonl", "history.jsonl.zst"].into_iter().any(has) {
            Some(Self::Run)
        } else {
            // Growler was killed before it wrote the first file, or that file was deleted.
            is_named_by_growler.then(|| if has("measured") { Self::Suite } else { Self::Run })
        }
    }

    /// The name of the directory's main file, which is written first.
    fn record(self) -> &'static str {
        match self {
            Self::Run => "test.json",
            Self::Suite | Self::Audit => "suite.json",
            Self::App => "app.json",
        }
    }

    fn has_file(self, name: &OsStr) -> bool {
        let others: &[&str] = match self {
            Self::Run => &[
                "history.jsonl",
                "history.jsonl.zst",
                "plan.json",
                "cluster.toml",
                "results.json",
                "exchanges.json",
                "diagnostics.json",
                "leaders.jsonl",
                "node-events.jsonl",
            ],
            Self::Suite | Self::Audit => &["audit.json", "audit.html"],
            Self::App => &[],
        };
        name == self.record() || REPORTS.iter().chain(others).any(|own| name == *own)
    }

    pub(crate) fn has_subdirectory(self, name: &OsStr) -> bool {
        let subdirectories: &[&str] = match self {
            Self::Run => &["nodes", "clients", "repro", WORKLOADS],
            Self::Suite | Self::Audit => &["runs", "logs", "measured", "repro"],
            Self::App => &[],
        };
        subdirectories.iter().any(|own| name == *own)
    }

    /// Whether `directory` has this kind's main file (`test.json`, `suite.json` or `app.json`), written by growler. The contents
    /// decide, because a user's own file may have the same name.
    fn is_recorded_in(self, directory: &Path) -> bool {
        let path = directory.join(self.record());
        if !path.is_file() {
            return false;
        }

        match read_json::<Value>(&path) {
            Ok(Some(record)) if self == Self::App => {
                record["schema"].is_u64() && record["coverage"].is_array()
            }
            Ok(record) => record.is_some_and(|record| record["versions"]["growler"].is_string()),
            Err(error) => matches!(error, RunError::Newer { .. }),
        }
    }
}

/// The directory of a run, a suite, an audit or an application's test.
#[derive(Debug, Clone)]
pub struct ResultDirectory {
    /// The path as the user gave it.
    pub path: PathBuf,
    /// Which command wrote the directory.
    pub kind: Kind,
}

impl ResultDirectory {
    /// The result directory that `path` names, either directly or through one of its standard files. `None` for any other path.
    #[must_use]
    pub fn named(path: &Path) -> Option<Self> {
        let file = path.file_name().filter(|_| path.is_file());
        let directory = if file.is_some() { path.parent()? } else { path };
        let directory = if directory.as_os_str().is_empty() { Path::new(".") } else { directory };

        // The user passed this path as a result directory, so `app.json` alone is enough to identify it.
        let copied_app = directory.join(Kind::App.record()).is_file().then_some(Kind::App);
        let kind = Kind::of(&real(directory)).or(copied_app)?;
        file.is_none_or(|name| kind.has_file(name)).then(|| Self { path: directory.to_owned(), kind })
    }

    /// The directory of the suite or audit that `path` names, directly or through one of its files. `None` unless it has a
    /// `suite.json`, since an `audit.json` alone is only a baseline.
    #[must_use]
    pub fn suite(path: &Path) -> Option<PathBuf> {
        let found = Self::named(path).filter(|found| matches!(found.kind, Kind::Suite | Kind::Audit))?;
        found.path.join(found.kind.record()).symlink_metadata().is_ok().then_some(found.path)
    }

    /// The directory of the `growler app` results that `path` names.
    #[must_use]
    pub fn app(path: &Path) -> Option<PathBuf> {
        Self::named(path).filter(|found| found.kind == Kind::App).map(|found| found.path)
    }

    /// Whether `path` belongs to a result directory, and so must not be overwritten. That is true of any standard file name
    /// directly in one, even if the file is absent, and of any existing file under a standard subdirectory such as `nodes`.
    #[must_use]
    pub fn owns(path: &Path) -> bool {
        let Some((name, parent)) = path.file_name().zip(path.parent()) else { return false };
        let Ok(parent) = Path::new(".").join(parent).canonicalize() else { return false };

        // The file names of all kinds are reserved, because a file of another kind would change how the directory is classified.
        let is_reserved = Kind::ALL.iter().any(|kind| kind.has_file(name));
        if is_reserved && Kind::ALL.iter().any(|kind| kind.is_recorded_in(&parent)) {
            return true;
        }
        path.is_file() && parent.ancestors().any(is_own_subdirectory)
    }
}

fn is_own_subdirectory(directory: &Path) -> bool {
    let Some((name, parent)) = directory.file_name().zip(directory.parent()) else { return false };
    // `runs` is excluded, because each run of a suite is a result directory that protects its own files.
    name != "runs" && Kind::ALL.iter().any(|kind| kind.has_subdirectory(name) && kind.is_recorded_in(parent))
}

/// The start time in a directory's name: `20261121T030405.000Z`, perhaps with a suffix such as `-02`.
pub(crate) fn start_in_name(directory: &Path) -> Option<Timestamp> {
    let name = directory.file_name()?.to_str()?;
    let time = name.split('-').next()?.strip_suffix('Z').filter(|time| time.len() == 19)?;
    Offset::UTC.to_timestamp(time.parse::<DateTime>().ok()?).ok()
}
