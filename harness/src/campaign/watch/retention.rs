//! Decides which windows' run directories stay on disk.
//!
//! Windows with a violation, windows that could not be checked, passing windows with a mark or an outage, and the rest each
//! have a limit of their own, so that a long outage does not push out a violation.
//! Only directories that were handed to [`Retention::add`] are ever removed.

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

    /// Keep the run directories of at most N failing windows, and of as many with a mark: the first half and the latest half
    #[arg(long, default_value_t = 100, value_name = "N", help_heading = "Windows")]
    #[arg(value_parser = clap::value_parser!(u32).range(2..))]
    keep_failing: u32,
}

/// A run directory that this watch made.
#[derive(Debug)]
struct Directory {
    window: u64,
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
    marked: Class,
    violations: Class,
    unchecked: Class,
    removed_failing: u64,
}

impl Retention {
    pub(crate) fn new(options: &RetentionOptions) -> Self {
        let failing = || Class::new(options.keep_failing / 2, options.keep_failing.div_ceil(2));
        let passing = Class::new(0, options.keep_passing);
        Self { passing, marked: failing(), violations: failing(), unchecked: failing(), removed_failing: 0 }
    }

    /// Takes a window that has been checked, and removes an older one if there are too many. Pass `Violation` for
    /// any window that raised an alarm for an anomaly. `is_marked` says whether a window had a mark or an outage. It is called
    /// only when a passing window is due for removal, because a mark may arrive after the window's check.
    pub(crate) fn add(
        &mut self,
        window: u64,
        path: &Path,
        verdict: Verdict,
        is_marked: impl Fn(u64) -> bool,
    ) {
        let directory = Directory { window, path: path.to_owned(), verdict, identity: identity(path) };
        let failing = match verdict {
            Verdict::Violation => &mut self.violations,
            Verdict::Unknown | Verdict::Environment | Verdict::Usage | Verdict::Internal => {
                &mut self.unchecked
            }
            Verdict::Pass | Verdict::Vacuous | Verdict::Interrupted => {
                let old = self.passing.add(directory);
                let old =
                    old.and_then(|old| if is_marked(old.window) { self.marked.add(old) } else { Some(old) });
                if let Some(old) = old {
                    old.remove();
                }
                return;
            }
        };
        if let Some(old) = failing.add(directory)
            && old.remove()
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
                retention.add(n, &path, verdict, |_| false);
            }
        }
        let left = std::fs::read_dir(root.path()).unwrap();
        let mut left: Vec<_> = left.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        left.sort();
        assert_eq!(left.join(" "), "e0 e1 e7 e8 other p8 v0 v1 v7 v8");
        assert!(retention.summary().unwrap().contains("removed: 10"));
    }

    #[test]
    fn the_first_and_the_latest_marked_windows_stay() {
        let (root, mut retention) = (tempfile::tempdir().unwrap(), retention());
        let path = |window: u64| root.path().join(window.to_string());
        for window in 1..=13 {
            std::fs::create_dir(path(window)).unwrap();
            retention.add(window, &path(window), Verdict::Pass, |old| old % 2 == 0);
        }
        assert_eq!(Vec::from_iter((1..=13).filter(|window| path(*window).exists())), [2, 4, 10, 12, 13]);
    }

    #[test]
    fn a_directory_that_was_replaced_stays() {
        let (root, mut retention) = (tempfile::tempdir().unwrap(), retention());
        let [first, moved] = ["first", "moved"].map(|name| root.path().join(name));
        std::fs::create_dir(&first).unwrap();
        retention.add(1, &first, Verdict::Pass, |_| false);
        std::fs::rename(&first, &moved).unwrap();
        std::fs::create_dir(&first).unwrap();
        retention.add(2, &root.path().join("second"), Verdict::Pass, |_| false);
        assert!(first.is_dir() && moved.is_dir());
    }
}
