//! Crash-safe conversion of a data directory, one format at a time.
//!
//! 1. Write and sync a staged copy of the tables and of each log segment. The directory still opens in the old format.
//! 2. Commit by replacing `VERSION` with the new format, marked `staged`. A node of the old format rejects that mark.
//! 3. Rename the copies over the originals, then remove the mark.
//!
//! A restart before the commit starts over; a restart after it repeats step 3. A format that keeps the old bytes valid
//! only replaces `VERSION`.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::folder::{self, Format};
use super::staging::{self, Converter};
use super::tables::{GroupRead, Tables};
use super::wal::{self, Wal};
use super::{EngineError, EngineOptions, GroupId, require_log};
use crate::world::{Disk, InlineSpawn};

/// Chooses a converter, given a way to read the old tables.
type Choose = fn(&dyn Fn(GroupId) -> GroupRead) -> Result<Converter, EngineError>;

/// The conversion from one format to a later one.
pub(crate) struct Upgrade {
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// None if all stored bytes stay valid.
    pub(crate) converter: Option<Choose>,
}

/// Runs the steps that apply, and returns the original format if any did.
pub(crate) fn migrate(disk: &dyn Disk, node: &str, steps: &[Upgrade]) -> Result<Option<u32>, EngineError> {
    let (_lock, mut format) = folder::take(disk, node)?;
    let original = format.number;
    loop {
        if format.staged {
            // A killed process may have committed without syncing.
            disk.sync_dir(Path::new("")).map_err(EngineError::io("sync", "."))?;
            each_staged(disk, |file| disk.rename(file, &file.with_extension("")))?;
            format.staged = false;
        } else if let Some(step) = steps.iter().find(|step| step.from == format.number) {
            if let Some(choose) = step.converter {
                let discard = || each_staged(disk, |file| disk.remove(file));
                // Free the space on failure. If that fails too, the next attempt does it.
                discard().and_then(|()| stage(disk, choose)).inspect_err(|_| drop(discard()))?;
            }
            format = Format { number: step.to, staged: step.converter.is_some() };
        } else {
            format.require_current()?;
            return Ok((original != format.number).then_some(original));
        }
        folder::write(disk, node, format)?;
    }
}

fn stage(disk: &dyn Disk, choose: Choose) -> Result<(), EngineError> {
    require_log(disk)?;
    if !Wal::exists(disk)? {
        return Ok(());
    }
    let cache_bytes = EngineOptions::default().cache_bytes;
    let tables = Tables::open(disk, Arc::new(InlineSpawn), cache_bytes)?;
    let convert = choose(&|group| tables.read(group))?;
    wal::stage(disk, convert)?;
    tables.stage(disk, convert, cache_bytes)
}

/// Renames or removes every staged file, durably.
fn each_staged(disk: &dyn Disk, change: impl Fn(&Path) -> io::Result<()>) -> Result<(), EngineError> {
    disk.create_dir(Path::new(wal::DIRECTORY)).map_err(EngineError::io("create", wal::DIRECTORY))?;
    for directory in [wal::DIRECTORY, ""].map(Path::new) {
        let failed = || EngineError::io("update the staged files in", Path::new(".").join(directory));
        for file in staging::list(disk, directory).map_err(failed())? {
            change(&file).map_err(failed())?;
        }
        disk.sync_dir(directory).map_err(failed())?;
    }
    Ok(())
}
