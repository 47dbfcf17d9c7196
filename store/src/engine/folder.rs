//! A node's data directory: its owner, its format and its lock.
//!
//! `LOCK` is locked while a process has the directory open, and released however that process ends. `VERSION` names the
//! format and the node, and is written first in a new directory.

use std::io;
use std::path::Path;

use super::EngineError;
use crate::world::{Disk, DiskLock, OpenMode};

const LOCK: &str = "LOCK";
const VERSION_FILE: &str = "VERSION";
const TEMPORARY: &str = "VERSION.unborn";
/// The format of the directory as a whole. [`crate::migration`] describes it.
const VERSION: u32 = 5;
const NAME: &str = "growler-store";
const STAGED: &str = " staged";

/// The format that `VERSION` names.
#[derive(Clone, Copy)]
pub(super) struct Format {
    pub(super) number: u32,
    /// A migration to this format has committed, and its files may not all be in place.
    pub(super) staged: bool,
}

impl Format {
    pub(super) fn require_current(self) -> Result<(), EngineError> {
        if self.number < VERSION {
            return Err(EngineError::Older { file: VERSION_FILE.into(), found: self.number, known: VERSION });
        }
        if self.staged {
            let unfinished = io::Error::other("a migration is unfinished; start the node to complete it");
            return Err(EngineError::io("use", VERSION_FILE)(unfinished));
        }
        Ok(())
    }
}

/// Locks the directory for `node` until the guard is dropped, and initialises an empty one.
pub(super) fn take(disk: &dyn Disk, node: &str) -> Result<(Box<dyn DiskLock>, Format), EngineError> {
    let lock = disk.lock(Path::new(LOCK)).map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => EngineError::InUse,
        _ => EngineError::io("lock", LOCK)(error),
    })?;
    let names = disk.list(Path::new("")).map_err(EngineError::io("list", "."))?;
    if names.iter().any(|name| name == VERSION_FILE) {
        return Ok((lock, check(disk, node)?));
    }
    if let Some(stray) = names.iter().find(|name| ![LOCK, TEMPORARY].contains(&name.as_str())) {
        return Err(damaged(format!("the file is missing, and the directory is not empty ({stray})")));
    }
    let format = Format { number: VERSION, staged: false };
    write(disk, node, format)?;
    Ok((lock, format))
}

/// Replaces `VERSION` atomically and durably.
pub(super) fn write(disk: &dyn Disk, node: &str, format: Format) -> Result<(), EngineError> {
    let mark = if format.staged { STAGED } else { "" };
    let replace = || {
        let file = disk.open(Path::new(TEMPORARY), OpenMode::Create)?;
        file.set_len(0)?;
        file.write_at(0, format!("{NAME} {}{mark}\nnode {node}\n", format.number).as_bytes())?;
        file.sync()?;
        disk.rename(Path::new(TEMPORARY), Path::new(VERSION_FILE))?;
        disk.sync_dir(Path::new(""))
    };
    replace().map_err(EngineError::io("write", VERSION_FILE))
}

fn check(disk: &dyn Disk, node: &str) -> Result<Format, EngineError> {
    let read = || disk.open(Path::new(VERSION_FILE), OpenMode::Existing)?.read_all();
    let bytes = read().map_err(EngineError::io("read", VERSION_FILE))?;
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.lines();
    let first = lines.next().unwrap_or_default();
    let format = first.trim_end_matches(STAGED).strip_prefix(NAME).and_then(|n| n.trim().parse::<u32>().ok());
    let found = format.ok_or_else(|| damaged("it does not name a format".to_owned()))?;
    if found > VERSION {
        return Err(EngineError::Newer { file: VERSION_FILE.into(), found, known: VERSION });
    }
    let format = Format { number: found, staged: first.ends_with(STAGED) };
    match lines.next().and_then(|line| line.strip_prefix("node ")) {
        Some(found) if found == node => Ok(format),
        Some(found) => Err(EngineError::OtherNode { found: found.to_owned(), wanted: node.to_owned() }),
        None => Err(damaged("it does not name a node".to_owned())),
    }
}

fn damaged(what: String) -> EngineError {
    EngineError::Damaged { file: VERSION_FILE.into(), offset: 0, what }
}
