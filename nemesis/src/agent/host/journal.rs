//! A node's files in the state directory: its lock, and the journal of what must be healed.
//!
//! They are `NODE-HASH.lock`, with the agent's process id, and `NODE-HASH.json`, which includes the `start` command while
//! the node is down. The hash comes from the node's name, its `pid` command and the agent's working directory. A second run
//! waits one lease for the lock, and then exits with 4.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::time::ClockId;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use super::members::Programs;
use super::private_file::private_file;
use crate::agent::protocol::{ConnectError, Effect, NodeSpec, Process, encode};
use crate::platform::mark::Mark;

/// Whose network namespace has the node's table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum TableSite {
    Agent,
    Node,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Entries {
    pub(super) paused: Vec<Process>,
    pub(super) table: Option<TableSite>,
    pub(super) is_skewed: bool,
    pub(super) is_upgraded: bool,
    /// The command that starts the node, while a fault holds it down.
    pub(super) restart: Option<String>,
    /// The processes that are being stopped. They must not pass for a healthy node.
    pub(super) stopping: Vec<Process>,
    /// The main process of the latest stop, unless it survived. The next agent reports it too.
    pub(super) stopped: Option<Process>,
    pub(super) is_stop_graceful: bool,
    /// The shell of a start that is under way. It outlives the agent, and must not be repeated.
    pub(super) starting: Option<Process>,
    /// Marks what a heal has started, until `pid` names the node.
    pub(super) start_mark: Option<Mark>,
    /// The detached companions. The next agent must not take one for the main process.
    pub(super) detached: Vec<Process>,
    /// What the node ran before its stop, until it has a main process again.
    pub(super) programs: Programs,
    /// When the host last healed by itself, on its monotonic clock.
    healed_at: Option<Duration>,
}

impl Entries {
    pub(crate) fn effects(&self) -> Vec<Effect> {
        let effects = [
            (Effect::Paused, !self.paused.is_empty()),
            (Effect::Filtered, self.table.is_some()),
            (Effect::Skewed, self.is_skewed),
            (Effect::Upgraded, self.is_upgraded),
            (Effect::Down, self.restart.is_some()),
        ];
        effects.into_iter().filter_map(|(effect, is_active)| is_active.then_some(effect)).collect()
    }

    pub(crate) fn healed_ago(&self) -> Option<Duration> {
        monotonic_time()?.checked_sub(self.healed_at?)
    }
}

pub(crate) struct Journal {
    pub(super) directory: PathBuf,
    path: PathBuf,
    entries: Mutex<Entries>,
}

impl Journal {
    /// The caller must hold the node's [`lock`].
    pub(crate) fn read(directory: &Path, spec: &NodeSpec) -> Result<Self, String> {
        let path = directory.join(format!("{}.json", key(spec)));
        let entries = match fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(|e| {
                format!("{} is damaged ({e}): check the node, then delete it", path.display())
            })?,
            Err(e) if e.kind() == io::ErrorKind::NotFound => Entries::default(),
            Err(e) => return Err(format!("cannot read {}: {e}", path.display())),
        };
        Ok(Self { directory: directory.to_owned(), path, entries: Mutex::new(entries) })
    }

    pub(crate) fn entries(&self) -> Entries {
        self.entries.lock().clone()
    }

    /// Changes the file atomically. It need not be synced: it has to outlive processes, not the kernel.
    pub(super) fn update(&self, change: impl FnOnce(&mut Entries)) -> Result<(), String> {
        let mut entries = self.entries.lock();
        let mut changed = entries.clone();
        change(&mut changed);

        if changed != *entries {
            self.write(&changed).map_err(|e| format!("cannot write {}: {e}", self.path.display()))?;
            *entries = changed;
        }
        Ok(())
    }

    pub(super) fn note_heal(&self) -> Result<(), String> {
        self.update(|entries| entries.healed_at = monotonic_time())
    }

    fn write(&self, entries: &Entries) -> io::Result<()> {
        // Only the agent's user can read it.
        let mut file = NamedTempFile::with_suffix_in(".new", &self.directory)?;
        file.write_all(&encode(entries))?;
        file.persist(&self.path)?;
        Ok(())
    }
}

/// Takes the node's lock, and writes this process's id into it. It is held until every copy of the file is closed.
pub(crate) fn lock(directory: &Path, spec: &NodeSpec) -> Result<File, ConnectError> {
    let path = directory.join(format!("{}.lock", key(spec)));
    let unusable = |e: io::Error| {
        ConnectError::Failed(format!(
            "the agent cannot keep its state in {}: {e}; run it as root, with `sudo growler agent`, or give it a \
             directory of its own with --state-dir",
            directory.display()
        ))
    };

    create_private(directory).map_err(unusable)?;
    let mut file = private_file().open(&path).map_err(unusable)?;
    match file.try_lock() {
        Ok(()) => (),
        Err(TryLockError::WouldBlock) => return Err(ConnectError::Locked(path.display().to_string())),
        Err(TryLockError::Error(e)) => return Err(unusable(e)),
    }

    file.set_len(0).and_then(|()| writeln!(file, "{}", std::process::id())).map_err(unusable)?;
    Ok(file)
}

/// The journal holds commands, so whoever can write it has the agent's rights.
fn create_private(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;

    let metadata = directory.metadata()?;
    if metadata.uid() != nix::unistd::geteuid().as_raw() || metadata.mode() & 0o022 != 0 {
        return Err(io::Error::other("another user owns it or can write to it"));
    }
    Ok(())
}

/// Names a node's files and table. Two clusters on one host may both have an `n1`, and two Compose projects even the same
/// `pid`. So the working directory counts too, by its inode, which a rename does not change.
pub(super) fn key(spec: &NodeSpec) -> String {
    let directory = fs::metadata(".").map_or(0, |directory| directory.ino());

    // FNV-1a: the standard library's hash may change between builds.
    let bytes = spec.name.bytes().chain([0]).chain(spec.pid.bytes()).chain(directory.to_le_bytes());
    let hash = bytes.fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));

    let name: String = spec.name.chars().filter(char::is_ascii_alphanumeric).take(32).collect();
    format!("{name}-{hash:08x}")
}

fn monotonic_time() -> Option<Duration> {
    ClockId::CLOCK_MONOTONIC.now().ok().map(Duration::from)
}
