//! Decides which windows' run directories stay on disk.
//!
//! Windows with a violation, windows that could not be checked, and the rest each have a limit of their own, so that a
//! long outage does not push out a violation. Only directories that were handed to [`Retention::add`] are ever removed.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::Args;
use growler_results::verdict::Verdict;

use crate::terminal::warn;

/// The flags of retention.
#[derive(Debug, Clone, Args)]
pub(crate) struct RetentionOptions {
    /// Keep the run directories of the last N passing or vacuous windows
    #[arg(long, default_value_t = 2, value_name = "N", help_heading = "Windows")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    keep_passing: u32,

    /// Keep the run directories of at most N failing windows: the first half and the latest half
    #[arg(long, default_value_t = 100, value_name = "N", help_heading = "Windows")]
    #[arg(value_parser = clap::value_parser!(u32).range(2..))]
    keep_failing: u32,
}

/// A run directory that this watch made.
#[derive(Debug)]
struct Directory {
    path: PathBuf,
    verdict: Verdict,
    identity: Option<(u64, u64)>,
}

/// The device and inode of a directory; none for a link.
fn identity(path: &Path) -> Option<(u64, u64)> {
    path.symlink_metadata().ok().filter(std::fs::Metadata::is_dir).map(|data| (data.dev(), data.ino()))
}

impl Directory {
    /// Removes it, unless the user has moved it or put something else in its place.
    fn remove(&self) -> bool {
        if self.identity.is_none() || identity(&self.path) != self.identity {
            return false;
        }
        let result = std::fs::remove_dir_all(&self.path);
        if let Some(e) = result.as_ref().err().filter(|e| e.kind() != ErrorKind::NotFound) {
            warn(&format!("warning: cannot remove {}: {e}", self.path.display()));
        }
        result.is_ok()
    }
}

#[derive(Debug)]
struct Class {
    /// How many more are kept permanently.
    first: u32,
    latest_max: u32,
    latest: VecDeque<Directory>,
}

impl Class {
    fn new(first: u32, latest_max: u32) -> Self {
        Self { first, latest_max, latest: VecDeque::new() }
    }

    /// Returns the directory to remove.
    fn add(&mut self, directory: Directory) -> Option<Directory> {
        if self.first > 0 {
            self.first -= 1;
            return None;
        }
        self.latest.push_back(directory);
        if self.latest.len() > self.latest_max as usize { self.latest.pop_front() } else { None }
    }
}

#[derive(Debug)]
pub(crate) struct Retention {
    passing: Class,
    violations: Class,
    unchecked: Class,
    removed_failing: u64,
}

impl Retention {
    pub(crate) fn new(options: &RetentionOptions) -> Self {
        let failing = || Class::new(options.keep_failing / 2, options.keep_failing.div_ceil(2));
        let passing = Class::new(0, options.keep_passing);
        Self { passing, violations: failing(), unchecked: failing(), removed_failing: 0 }
    }

    /// Takes a window that has been checked, and removes an older one if there are too many. Pass `Violation` for
    /// any window that raised an alarm for an anomaly.
    pub(crate) fn add(&mut self, path: &Path, verdict: Verdict) {
        let directory = Directory { path: path.to_owned(), verdict, identity: identity(path) };
        let (class, is_failing) = match verdict {
            Verdict::Pass | Verdict::Vacuous | Verdict::Interrupted => (&mut self.passing, false),
            Verdict::Violation => (&mut self.violations, true),
            Verdict::Unknown | Verdict::Environment | Verdict::Usage | Verdict::Internal => {
                (&mut self.unchecked, true)
            }
        };
        if let Some(old) = class.add(directory)
            && old.remove()
            && is_failing
        {
            self.removed_failing += 1;
            let (path, verdict) = (old.path.display(), old.verdict.name());
            warn(&format!("removed {path} ({verdict}): more failing windows than --keep-failing"));
        }
    }

    /// A line for the end of the watch, if failing windows were removed.
    pub(crate) fn summary(&self) -> Option<String> {
        let count = self.removed_failing;
        (count > 0).then(|| format!("failing windows removed: {count}; the first and the latest are kept"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn retention() -> Retention {
        Retention::new(&RetentionOptions { keep_passing: 1, keep_failing: 4 })
    }

    #[test]
    fn an_outage_does_not_push_out_violations() {
        let (root, mut retention) = (tempfile::tempdir().unwrap(), retention());
        std::fs::create_dir(root.path().join("other")).unwrap();
        for verdict in [Verdict::Violation, Verdict::Environment, Verdict::Pass] {
            for n in 0..9 {
                let path = root.path().join(format!("{}{n}", &verdict.name()[..1]));
                std::fs::create_dir(&path).unwrap();
                retention.add(&path, verdict);
            }
        }
        let left = std::fs::read_dir(root.path()).unwrap();
        let mut left: Vec<_> = left.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        left.sort();
        assert_eq!(left.join(" "), "e0 e1 e7 e8 other p8 v0 v1 v7 v8");
        assert!(retention.summary().unwrap().contains("removed: 10"));
    }

    #[test]
    fn a_directory_that_was_replaced_stays() {
        let (root, mut retention) = (tempfile::tempdir().unwrap(), retention());
        let [first, moved] = ["first", "moved"].map(|name| root.path().join(name));
        std::fs::create_dir(&first).unwrap();
        retention.add(&first, Verdict::Pass);
        std::fs::rename(&first, &moved).unwrap();
        std::fs::create_dir(&first).unwrap();
        retention.add(&root.path().join("second"), Verdict::Pass);
        assert!(first.is_dir() && moved.is_dir());
    }
}
