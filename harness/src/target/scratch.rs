//! Temporary directories for the nodes' data.
//!
//! They are outside the run's directory: a full disk there must not kill the system under test, and nobody reads the data
//! afterwards. A killed run leaves its directory behind. The next run sees that it is unlocked, and removes it.
//!
//! All users share the system's temporary directory. So each directory is new, private and unpredictably named, and only
//! this user's are examined: another user's link or directory is never followed, emptied or removed.
//!
//! A *directory of links* holds symbolic links that give shell commands paths without special characters.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg, OFlag};

const PREFIX: &str = "growler-scratch-";

/// The parent and the prefix of directories of links. Their paths must not depend on `TMPDIR`.
const LINKS: (&str, &str) = ("/tmp", "growler-links-");

/// A locked temporary directory, which is removed when this value is dropped.
#[derive(Debug)]
pub(crate) struct Scratch {
    path: PathBuf,
    _lock: Flock<File>,
}

impl Scratch {
    /// Creates a locked directory in the system's temporary directory, after removing those that killed runs left there.
    pub(crate) fn create() -> io::Result<Self> {
        let root = std::env::temp_dir();
        remove_abandoned(&root, PREFIX);
        Self::new(&root, PREFIX)
    }

    /// Creates a directory of links in `/tmp`, so that its path is safe in a shell command. Abandoned ones stay until
    /// [`remove_abandoned_links`], because the commands that heal a killed run's faults may use them.
    pub(super) fn for_links() -> io::Result<Self> {
        Self::new(Path::new(LINKS.0), LINKS.1)
    }

    fn new(root: &Path, prefix: &str) -> io::Result<Self> {
        loop {
            let path = nix::unistd::mkdtemp(&root.join(format!("{prefix}XXXXXX")))?;
            // Another run's clean-up may take the new lock first. Then try another name.
            match lock(&path) {
                Ok(Some(lock)) => return Ok(Self { path, _lock: lock }),
                Ok(None) => {}
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(e),
            }
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Err(e) = std::fs::remove_dir_all(&self.path) {
            tracing::warn!("cannot remove {}: {e}", self.path.display());
        }
    }
}

fn lock(folder: &Path) -> io::Result<Option<Flock<File>>> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).mode(0o600).custom_flags(OFlag::O_NOFOLLOW.bits());
    match Flock::lock(options.open(folder.join("lock"))?, FlockArg::LockExclusiveNonblock) {
        Ok(lock) => Ok(Some(lock)),
        Err((_, nix::errno::Errno::EWOULDBLOCK)) => Ok(None),
        Err((_, e)) => Err(e.into()),
    }
}

/// Removes the directories of killed runs, and returns their paths.
pub(crate) fn remove_abandoned_scratch() -> Vec<PathBuf> {
    remove_abandoned(&std::env::temp_dir(), PREFIX)
}

pub(crate) fn scratch_directories() -> Vec<PathBuf> {
    own_directories(&std::env::temp_dir(), PREFIX).collect()
}

/// Removes the directories of links that killed runs have left.
pub(super) fn remove_abandoned_links() {
    remove_abandoned(Path::new(LINKS.0), LINKS.1);
}

fn remove_abandoned(root: &Path, prefix: &str) -> Vec<PathBuf> {
    // A directory without a lock file may be one that another run is just creating.
    let is_abandoned = |path: &Path| path.join("lock").exists() && matches!(lock(path), Ok(Some(_)));
    own_directories(root, prefix)
        .filter(|path| is_abandoned(path) && std::fs::remove_dir_all(path).is_ok())
        .collect()
}

/// The directories in `root` with this prefix that belong to this user. Links are not followed.
fn own_directories(root: &Path, prefix: &str) -> impl Iterator<Item = PathBuf> {
    let is_own = |found: std::fs::Metadata| found.is_dir() && found.uid() == nix::unistd::getuid().as_raw();
    let entries = std::fs::read_dir(root).into_iter().flatten().flatten();
    let named = entries.filter(move |entry| entry.file_name().to_string_lossy().starts_with(prefix));
    named.map(|entry| entry.path()).filter(move |path| path.symlink_metadata().is_ok_and(is_own))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scratch_folder_vanishes_with_its_owner_and_survives_others() {
        let ours = Scratch::create().unwrap();
        let path = ours.path().to_owned();
        let other = Scratch::create().unwrap();
        assert!(path.exists(), "a second run must not remove a live folder");
        drop(other);
        drop(ours);
        assert!(!path.exists());
    }

    #[test]
    fn an_abandoned_folder_is_removed_by_the_next_run() {
        let ours = Scratch::create().unwrap();
        let abandoned = ours.path().with_file_name(format!("{PREFIX}abandoned-{}", std::process::id()));
        std::fs::create_dir(&abandoned).unwrap();
        std::fs::write(abandoned.join("lock"), "").unwrap();
        drop(Scratch::create().unwrap());
        assert!(!abandoned.exists());
    }

    #[test]
    fn a_link_is_not_followed_and_nobody_else_gets_in() {
        let ours = Scratch::create().unwrap();
        assert_eq!(ours.path().metadata().unwrap().mode() & 0o777, 0o700);
        let elsewhere = tempfile::tempdir().unwrap();
        let (kept, lock) = (elsewhere.path().join("kept"), elsewhere.path().join("lock"));
        std::fs::write(&kept, "kept").unwrap();
        std::fs::write(&lock, "kept").unwrap();
        let link = ours.path().with_file_name(format!("{PREFIX}link-{}", std::process::id()));
        std::os::unix::fs::symlink(elsewhere.path(), &link).unwrap();
        drop(Scratch::create().unwrap());
        std::fs::remove_file(&link).unwrap();
        for path in [kept, lock] {
            assert_eq!(std::fs::read_to_string(path).unwrap(), "kept");
        }
        // Nor is a lock that is a link.
        let foreign = elsewhere.path().join("foreign");
        std::fs::write(&foreign, "kept").unwrap();
        let planted = ours.path().with_file_name(format!("{PREFIX}planted-{}", std::process::id()));
        std::fs::create_dir(&planted).unwrap();
        std::os::unix::fs::symlink(&foreign, planted.join("lock")).unwrap();
        drop(Scratch::create().unwrap());
        assert!(planted.exists() && std::fs::read_to_string(&foreign).unwrap() == "kept");
        std::fs::remove_dir_all(&planted).unwrap();
    }
}
