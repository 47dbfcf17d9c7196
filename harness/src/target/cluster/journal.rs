//! The journal of unhealed faults, beside the cluster file. If growler is killed, the next run heals them.
//!
//! An entry is written before its fault, and removed after the heal. A run locks the file, so that no other run heals its
//! faults.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use nix::fcntl::{Flock, FlockArg};
use parking_lot::Mutex;

/// The command that heals each active fault.
type Open = BTreeMap<String, String>;

#[derive(Debug)]
pub(super) struct Journal {
    pub(super) path: PathBuf,
    file: Mutex<(Flock<File>, Open)>,
}

impl Journal {
    /// Opens and locks the journal of this cluster file. Fails if another run holds it.
    pub(super) fn open(cluster: &Path) -> anyhow::Result<Self> {
        let path = cluster.with_extension("broken.json");
        let mut options = OpenOptions::new();
        let file = options.read(true).write(true).create(true).truncate(false).open(&path);
        let file = file.with_context(|| format!("cannot keep a journal of faults in {}", path.display()))?;
        let Ok(mut file) = Flock::lock(file, FlockArg::LockExclusiveNonblock) else {
            bail!("{} is being tested by another run, which holds {}", cluster.display(), path.display())
        };
        let mut text = String::new();
        file.read_to_string(&mut text).with_context(|| format!("cannot read {}", path.display()))?;
        let open = if text.trim().is_empty() { Ok(Open::new()) } else { serde_json::from_str(&text) };
        let open = open.with_context(|| {
            format!("{} is damaged: heal the faults that it lists, then delete it", path.display())
        })?;
        Ok(Self { path, file: Mutex::new((file, open)) })
    }

    pub(super) fn broken(&self) -> Open {
        self.file.lock().1.clone()
    }

    /// Records a fault and the command that heals it. Call it before the fault is injected.
    pub(super) fn breaks(&self, what: &str, mend: &str) -> std::io::Result<()> {
        self.change(|open| open.insert(what.to_owned(), mend.to_owned()))
    }

    pub(super) fn is_mended(&self, what: &str) -> std::io::Result<()> {
        self.change(|open| open.remove(what))
    }

    fn change<T>(&self, change: impl FnOnce(&mut Open) -> T) -> std::io::Result<()> {
        let (file, open) = &mut *self.file.lock();
        change(open);
        let text = serde_json::to_string_pretty(open)?;
        file.rewind()?;
        file.set_len(0)?;
        file.write_all(text.as_bytes())?;
        file.sync_data()
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        if self.broken().is_empty() {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
