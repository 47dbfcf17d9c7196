//! Finds the directories of runs, suites and audits below a directory.
//!
//! Symbolic links are never descended into, so the search cannot loop. A link to a run counts only if the run was not
//! found otherwise, which keeps `latest` from being listed twice.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use growler_checker::internal::IndexSort;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::Serialize;

use crate::files::run::{RunError, io_error};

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
    fn of(directory: &Path) -> Option<Self> {
        let has = |name: &str| directory.join(name).exists();
        if has("audit.json") {
            Some(Self::Audit)
        } else if has("app.json") && (start_in_name(directory).is_some() || has("summary.md")) {
            // Other tools have a file of this name too.
            Some(Self::App)
        } else if has("suite.json") {
            Some(Self::Suite)
        } else if ["test.json", "history.jsonl", "history.jsonl.zst"].into_iter().any(has) {
            Some(Self::Run)
        } else {
            // It was killed before its first file, or lost it.
            start_in_name(directory).map(|_| if has("measured") { Self::Suite } else { Self::Run })
        }
    }

    /// The subdirectories that belong to it.
    fn parts(self) -> &'static [&'static str] {
        match self {
            Self::Run => &["nodes", "repro"],
            Self::App => &[],
            Self::Suite | Self::Audit => &["runs", "logs", "measured"],
        }
    }
}

/// The start time in a directory's name: `20261121T030405.000Z`, perhaps with a suffix such as `-02`.
pub(super) fn start_in_name(directory: &Path) -> Option<Timestamp> {
    let name = directory.file_name()?.to_str()?;
    let time = name.split('-').next()?.strip_suffix('Z').filter(|time| time.len() == 19)?;
    Offset::UTC.to_timestamp(time.parse::<DateTime>().ok()?).ok()
}

#[derive(Debug, Default)]
pub(super) struct Found {
    /// Relative to the searched directory.
    pub(super) directories: Vec<(PathBuf, Kind)>,
    /// What was not searched.
    pub(super) notes: Vec<String>,
}

/// Searches `root` and everything below it. Only an unreadable `root` is an error.
pub(super) fn search(root: &Path) -> Result<Found, RunError> {
    let real_root = fs::read_dir(root).and_then(|_| root.canonicalize()).map_err(io_error("list", root))?;
    let (mut found, mut links) = (Found::default(), Vec::new());
    let mut pending = vec![PathBuf::new()];
    while let Some(relative) = pending.pop() {
        let path = root.join(&relative);
        let kind = Kind::of(&path);
        found.directories.extend(kind.map(|kind| (relative.clone(), kind)));
        let parts = kind.map_or(&[][..], Kind::parts);
        let mut visit = || -> io::Result<()> {
            for child in fs::read_dir(&path)? {
                let child = child?;
                let (name, file_type) = (child.file_name(), child.file_type()?);
                if parts.iter().any(|part| name == *part) {
                    continue;
                }
                if file_type.is_dir() {
                    pending.push(relative.join(name));
                } else if file_type.is_symlink() {
                    links.push(relative.join(name));
                }
            }
            Ok(())
        };
        if let Err(error) = visit() {
            found.notes.push(format!("{} was not searched: {error}", path.display()));
        }
    }
    // `latest` comes last, so that a run is listed under its permanent name.
    links.sort_by_cached_key(|link| (link.ends_with("latest"), link.clone()));
    let mut seen = BTreeSet::new();
    for link in links {
        let path = root.join(&link);
        let Ok(target) = path.canonicalize() else { continue };
        if !target.is_dir() || target.starts_with(&real_root) || !seen.insert(target.clone()) {
            continue;
        }
        match Kind::of(&target) {
            Some(kind) => found.directories.push((link, kind)),
            None => found.notes.push(format!("{} was not searched: it is a symbolic link", path.display())),
        }
    }
    found.directories.index_sort_by(|a, b| a.0.cmp(&b.0));
    found.notes.sort();
    Ok(found)
}
