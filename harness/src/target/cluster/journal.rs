//! The journal of unhealed faults, beside the cluster file. If growler is killed, the next run heals them.
//!
//! An entry is written before its fault, and removed after the heal. A run locks the file, so that no other run heals its
//! faults.
//!
//! If the directory of the cluster file is read-only, the journal is in `~/.local/state/growler`. `clean` also stops the
//! nodes that the run started, but does not run `tear-down`. It runs the journal's commands, not the file's, so if one is
//! wrong, the user must undo that fault and delete its entry.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File, OpenOptions};
use std::hash::Hasher;
use std::io::{ErrorKind, Read, Seek, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use fnv::FnvHasher;
use growler_results::text::redaction::known::SecretSet;
use nix::fcntl::{Flock, FlockArg};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// The active faults, by name.
type Open = BTreeMap<String, Entry>;

/// How to heal a fault.
#[derive(Debug, Serialize, Deserialize)]
#[serde(untagged)]
enum Entry {
    /// A stored journal may have only the command.
    Command(String),
    Detailed {
        command: String,
        proof_held_before: bool,
        /// The secrets in the command, to be redacted. The run that heals it may have been given other ones.
        secrets: Vec<String>,
    },
}

impl Entry {
    fn command(&self) -> String {
        let (Self::Command(command) | Self::Detailed { command, .. }) = self;
        command.clone()
    }

    fn register_secrets(&self) {
        let Self::Detailed { secrets, .. } = self else { return };
        let mut set = SecretSet::default();
        secrets.iter().for_each(|secret| set.add(secret));
        set.register();
    }
}

/// The prefix of the entry for a node that growler found down and started. That entry's command stops the node.
pub(super) const START: &str = "start ";

/// The journal's entries and its locked file. The default has no file, for a cluster whose faults end with this process.
#[derive(Debug, Default)]
pub(super) struct Journal {
    pub(super) path: PathBuf,
    file: Mutex<(Option<Flock<File>>, Open)>,
    /// The secrets that this run's commands may contain.
    pub(super) secrets: SecretSet,
}

impl Journal {
    /// Opens or creates the journal of the cluster file at `cluster`, locks and reads it, and registers its entries' secrets for
    /// redaction. Fails if another run holds it, or if it is damaged.
    pub(super) fn open(cluster: &Path) -> anyhow::Result<Self> {
        let (path, file) = locate(cluster)?;
        let Ok(mut file) = Flock::lock(file, FlockArg::LockExclusiveNonblock) else {
            bail!("{} is being tested by another run, which holds {}", cluster.display(), path.display())
        };
        let mut text = String::new();
        file.read_to_string(&mut text).with_context(|| format!("cannot read {}", path.display()))?;
        let open = if text.trim().is_empty() { Ok(Open::new()) } else { serde_json::from_str(&text) };
        let open = open.with_context(|| {
            format!("{} is damaged: heal the faults that it lists, then delete it", path.display())
        })?;

        open.values().for_each(Entry::register_secrets);
        Ok(Self { path, file: Mutex::new((Some(file), open)), secrets: SecretSet::default() })
    }

    fn commands(&self) -> BTreeMap<String, String> {
        self.file.lock().1.iter().map(|(name, entry)| (name.clone(), entry.command())).collect()
    }

    /// The active faults, with the commands that heal them.
    pub(super) fn broken(&self) -> BTreeMap<String, String> {
        let mut open = self.commands();
        open.retain(|entry, _| !entry.starts_with(START));
        open
    }

    /// The nodes that growler started, with the commands that stop them.
    pub(super) fn started(&self) -> BTreeMap<String, String> {
        let entries = self.commands().into_iter();
        entries.filter_map(|(entry, stop)| Some((entry.strip_prefix(START)?.to_owned(), stop))).collect()
    }

    /// Records that growler started a node, and how to stop it. Unlike a fault, this is written afterwards, because
    /// only then is the node known to be growler's.
    pub(super) fn record_start(&self, node: &str, stop: &str) {
        if let Err(e) = self.breaks(&format!("{START}{node}"), stop) {
            tracing::warn!("cannot record the start of {node} in {}: {e}", self.path.display());
        }
    }

    pub(super) fn forget_start(&self, node: &str) {
        if let Err(e) = self.is_mended(&format!("{START}{node}")) {
            tracing::warn!("cannot remove the start of {node} from {}: {e}", self.path.display());
        }
    }

    /// The command that heals the fault named `what`, such as `kill n1`. `None` if the journal does not list it.
    pub(super) fn command(&self, what: &str) -> Option<String> {
        self.file.lock().1.get(what).map(Entry::command)
    }

    /// Whether the `proof` probe of the custom fault named `what` already succeeded before the fault was injected. `None` if the
    /// journal does not list it.
    pub(super) fn proof_held_before(&self, what: &str) -> Option<bool> {
        self.file
            .lock()
            .1
            .get(what)
            .map(|entry| matches!(entry, Entry::Detailed { proof_held_before: true, .. }))
    }

    /// Durably records the fault named `what`, and `mend`, the command that heals it. Call it before the fault is injected.
    pub(super) fn breaks(&self, what: &str, mend: &str) -> std::io::Result<()> {
        self.record(what, mend.to_owned(), false)
    }

    /// Durably records the fault named `what` and the `command` that heals it, with the secrets in that command.
    /// `proof_held_before` says whether a custom fault's `proof` probe already succeeded before its injection.
    pub(super) fn record(&self, what: &str, command: String, proof_held_before: bool) -> std::io::Result<()> {
        let secrets = self.secrets.values().filter(|secret| command.contains(secret));
        let secrets = Vec::from_iter(secrets.map(str::to_owned));

        let entry = Entry::Detailed { command, proof_held_before, secrets };
        self.change(|open| open.insert(what.to_owned(), entry))
    }

    pub(super) fn is_mended(&self, what: &str) -> std::io::Result<()> {
        if self.command(what).is_none() {
            return Ok(());
        }
        self.change(|open| open.remove(what))
    }

    fn change<T>(&self, change: impl FnOnce(&mut Open) -> T) -> std::io::Result<()> {
        let (file, open) = &mut *self.file.lock();
        change(open);
        let Some(file) = file else { return Ok(()) };

        // The file is padded instead of truncated, so that the other entries survive a kill at any moment.
        let mut text = serde_json::to_vec_pretty(open)?;
        text.resize(text.len().max(file.metadata()?.len() as usize), b' ');
        file.rewind()?;
        file.write_all(&text)?;
        file.sync_data()
    }
}

/// Opens or creates the journal of the cluster file at `cluster`, and returns its path and file. It is beside the cluster file
/// or, if that directory is not writable and has no journal, in a private state directory of this user.
fn locate(cluster: &Path) -> anyhow::Result<(PathBuf, File)> {
    let beside = cluster.with_extension("broken.json");
    let error = match open_file(&beside) {
        Ok(file) => return Ok((beside, file)),
        Err(error) => error,
    };

    // Never bypass an existing journal: it may be another user's, with active faults.
    if matches!(error.kind(), ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied) && !beside.exists()
    {
        let name = format!("{:016x}.broken.json", path_hash(cluster)?);
        for directory in state_directories().filter(|directory| create_private(directory)) {
            let path = directory.join(&name);
            if let Ok(file) = open_file(&path) {
                return Ok((path, file));
            }
        }
    }
    Err(error).with_context(|| format!("cannot keep a journal of faults in {}", beside.display()))
}

/// Opens or creates a journal that only this user can read, since its commands may contain secrets.
fn open_file(path: &Path) -> std::io::Result<File> {
    OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(path)
}

/// Hashes a cluster file's path with FNV-1a, which is stable across releases. Only the directory is canonicalized,
/// because Kubernetes mounts a file as a link whose target changes.
fn path_hash(cluster: &Path) -> std::io::Result<u64> {
    let directory = cluster.with_file_name(".").canonicalize()?;
    let path = directory.join(cluster.file_name().unwrap_or_default());

    let mut hash = FnvHasher::default();
    hash.write(path.as_os_str().as_encoded_bytes());
    Ok(hash.finish())
}

fn state_directories() -> impl Iterator<Item = PathBuf> {
    let state = std::env::var_os("XDG_STATE_HOME").map(|state| Path::new(&state).join("growler"));
    let home = std::env::var_os("HOME").map(|home| Path::new(&home).join(".local/state/growler"));
    let temporary = std::env::temp_dir().join(format!("growler-state-{}", nix::unistd::getuid()));

    state.into_iter().chain(home).filter(|directory| directory.is_absolute()).chain([temporary])
}

/// Creates the directory, and returns whether only this user can write to it. Growler runs the commands that it finds there.
fn create_private(directory: &Path) -> bool {
    let created = DirBuilder::new().recursive(true).mode(0o700).create(directory);
    let Ok(found) = created.and_then(|()| directory.symlink_metadata()) else { return false };

    found.is_dir() && found.uid() == nix::unistd::getuid().as_raw() && found.mode() & 0o022 == 0
}

impl Drop for Journal {
    fn drop(&mut self) {
        if self.file.lock().1.is_empty() {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_run_redacts_a_secret_that_it_was_not_given() {
        let folder = tempfile::tempdir().unwrap();
        let cluster = folder.path().join("c.toml");
        let mut journal = Journal::open(&cluster).unwrap();
        journal.secrets.add("Rotated7x");
        journal.secrets.add("Unused7x");
        journal.breaks("kill n1", "start Rotated7x").unwrap();
        assert!(!std::fs::read_to_string(&journal.path).unwrap().contains("Unused7x"));
        drop(journal);

        let command = Journal::open(&cluster).unwrap().command("kill n1").unwrap();
        assert_eq!(command, "start Rotated7x");
        assert_eq!(growler_results::text::redaction::known::masked_output(&command), "start REDACTED");
    }

    #[test]
    fn what_was_broken_outlives_who_broke_it_and_nobody_else_looks_meanwhile() {
        let folder = tempfile::tempdir().unwrap();
        let cluster = folder.path().join("c.toml");
        let journal = Journal::open(&cluster).unwrap();
        journal.breaks("kill n1", "start n1").unwrap();
        journal.breaks("kill n2", "start n2").unwrap();
        journal.is_mended("kill n1").unwrap();
        assert!(Journal::open(&cluster).unwrap_err().to_string().contains("another run"));
        drop(journal);
        let next = Journal::open(&cluster).unwrap();
        assert_eq!(next.broken(), BTreeMap::from([("kill n2".to_owned(), "start n2".to_owned())]));
        next.is_mended("kill n2").unwrap();
        drop(next);
        assert!(!folder.path().join("c.broken.json").exists());
    }
}
