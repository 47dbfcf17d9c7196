//! Result directories: which command wrote one, and which files are its own. Every command asks here.
//!
//! `export --out` refuses to replace a baseline, or the files of a run, a suite, an audit or an application's test (254).
//! So do `compare --html` and `check --page`, except for `index.html`.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::Serialize;
use serde_json::Value;

use super::run::{RunError, read_json, real};

/// Every kind has these.
const REPORTS: [&str; 3] = ["index.html", "junit.xml", "summary.md"];

/// What a directory holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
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

impl Kind {
    const ALL: [Self; 4] = [Self::Run, Self::Suite, Self::Audit, Self::App];

    /// The kind of a directory that may be anything, by the names in it. Its files may be damaged.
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
            // It was killed before its first file, or lost it.
            is_named_by_growler.then(|| if has("measured") { Self::Suite } else { Self::Run })
        }
    }

    /// The file that is written first.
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
            Self::Run => &["nodes", "clients", "repro"],
            Self::Suite | Self::Audit => &["runs", "logs", "measured", "repro"],
            Self::App => &[],
        };
        subdirectories.iter().any(|own| name == *own)
    }

    /// Whether growler wrote this kind's record there. Users' own files have the same names.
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
    /// As the user named it.
    pub path: PathBuf,
    /// What it holds.
    pub kind: Kind,
}

impl ResultDirectory {
    /// The directory that a user means by its path, or by that of one of its own files.
    #[must_use]
    pub fn named(path: &Path) -> Option<Self> {
        let file = path.file_name().filter(|_| path.is_file());
        let directory = if file.is_some() { path.parent()? } else { path };
        let directory = if directory.as_os_str().is_empty() { Path::new(".") } else { directory };

        // The user says that these are results, so `app.json` alone is enough.
        let copied_app = directory.join(Kind::App.record()).is_file().then_some(Kind::App);
        let kind = Kind::of(&real(directory)).or(copied_app)?;
        file.is_none_or(|name| kind.has_file(name)).then(|| Self { path: directory.to_owned(), kind })
    }

    /// The path of the suite or audit that a user means. An `audit.json` without its suite is only a baseline.
    #[must_use]
    pub fn suite(path: &Path) -> Option<PathBuf> {
        let found = Self::named(path).filter(|found| matches!(found.kind, Kind::Suite | Kind::Audit))?;
        found.path.join(found.kind.record()).symlink_metadata().is_ok().then_some(found.path)
    }

    /// The path of the application's test that a user means.
    #[must_use]
    pub fn app(path: &Path) -> Option<PathBuf> {
        Self::named(path).filter(|found| found.kind == Kind::App).map(|found| found.path)
    }

    /// Whether a path is that of a result directory's own file. An absent file counts too, if growler would later read it.
    #[must_use]
    pub fn owns(path: &Path) -> bool {
        let Some((name, parent)) = path.file_name().zip(path.parent()) else { return false };
        let Ok(parent) = Path::new(".").join(parent).canonicalize() else { return false };

        // The file of another kind would change what the directory is taken for.
        let is_reserved = Kind::ALL.iter().any(|kind| kind.has_file(name));
        if is_reserved && Kind::ALL.iter().any(|kind| kind.is_recorded_in(&parent)) {
            return true;
        }
        path.is_file() && parent.ancestors().any(is_own_subdirectory)
    }
}

fn is_own_subdirectory(directory: &Path) -> bool {
    let Some((name, parent)) = directory.file_name().zip(directory.parent()) else { return false };
    // Each of a suite's runs answers for itself.
    name != "runs" && Kind::ALL.iter().any(|kind| kind.has_subdirectory(name) && kind.is_recorded_in(parent))
}

/// The start time in a directory's name: `20261121T030405.000Z`, perhaps with a suffix such as `-02`.
pub(crate) fn start_in_name(directory: &Path) -> Option<Timestamp> {
    let name = directory.file_name()?.to_str()?;
    let time = name.split('-').next()?.strip_suffix('Z').filter(|time| time.len() == 19)?;
    Offset::UTC.to_timestamp(time.parse::<DateTime>().ok()?).ok()
}
