//! Finds the directories of runs, suites and audits below a directory.
//!
//! Symbolic links are never descended into, so the search cannot loop. A link to a run counts only if the run was not
//! found otherwise, which keeps `latest` from being listed twice. A *result directory* is that of a run, suite or audit.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use growler_checker::collections::index_sort::IndexSort;

use crate::files::directory::Kind;
use crate::files::run::{RunError, io_error};

#[derive(Debug, Default)]
pub(super) struct Found {
    /// Relative to the searched directory.
    pub(super) directories: Vec<(PathBuf, Kind)>,
    /// What was not searched.
    pub(super) notes: Vec<String>,
}

/// Finds the result directories in and below `root`, sorted by path, with a note for each directory that was not
/// searched. Only an unreadable `root` is an error.
pub(super) fn search(root: &Path) -> Result<Found, RunError> {
    let real_root = fs::read_dir(root).and_then(|_| root.canonicalize()).map_err(io_error("list", root))?;

    let mut found = Found::default();
    let links = found.add_directories(root);
    found.add_links(root, &real_root, links);

    found.directories.index_sort_by(|a, b| a.0.cmp(&b.0));
    found.notes.sort();
    Ok(found)
}

impl Found {
    /// Adds the result directories that can be reached without following a symbolic link, and returns the links that it
    /// skipped.
    fn add_directories(&mut self, root: &Path) -> Vec<PathBuf> {
        let mut links = Vec::new();
        let mut pending = vec![PathBuf::new()];
        while let Some(relative) = pending.pop() {
            let path = root.join(&relative);
            let kind = Kind::of(&path);
            self.directories.extend(kind.map(|kind| (relative.clone(), kind)));

            let listed = for_each_child(&path, |name, file_type| match kind {
                Some(kind) if kind.has_subdirectory(name) => {}
                _ if file_type.is_dir() => pending.push(relative.join(name)),
                _ if file_type.is_symlink() => links.push(relative.join(name)),
                _ => {}
            });
            if let Err(error) = listed {
                self.notes.push(format!("{} was not searched: {error}", path.display()));
            }
        }
        links
    }

    /// Adds the result directories outside the root that these links point to, each once.
    fn add_links(&mut self, root: &Path, real_root: &Path, mut links: Vec<PathBuf>) {
        // `latest` comes last, so that a run is listed under its permanent name.
        links.sort_by_cached_key(|link| (link.ends_with("latest"), link.clone()));

        let mut seen = BTreeSet::new();
        for link in links {
            let path = root.join(&link);
            let Ok(target) = path.canonicalize() else { continue };
            if !target.is_dir() || target.starts_with(real_root) || !seen.insert(target.clone()) {
                continue;
            }

            match Kind::of(&target) {
                Some(kind) => self.directories.push((link, kind)),
                None => {
                    self.notes.push(format!("{} was not searched: it is a symbolic link", path.display()));
                }
            }
        }
    }
}

fn for_each_child(directory: &Path, mut visit: impl FnMut(&OsStr, fs::FileType)) -> io::Result<()> {
    for child in fs::read_dir(directory)? {
        let child = child?;
        visit(&child.file_name(), child.file_type()?);
    }
    Ok(())
}
