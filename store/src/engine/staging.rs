//! Staged files: converted copies that wait beside their originals until a migration commits.

use std::io;
use std::path::{Path, PathBuf};

use crate::world::Disk;

const EXTENSION: &str = "staged";

/// The kind of a stored value.
#[derive(Clone, Copy)]
pub(crate) enum Value<'a> {
    Row,
    /// Metadata, with its name.
    Meta(&'a str),
    LogEntry,
}

/// Re-encodes one stored value in the next format.
pub(crate) type Converter = fn(Value<'_>, &[u8]) -> postcard::Result<Vec<u8>>;

/// Where the staged copy of a file goes.
pub(super) fn path(original: impl AsRef<Path>) -> PathBuf {
    original.as_ref().with_added_extension(EXTENSION)
}

/// The staged files in a directory.
pub(super) fn list(disk: &dyn Disk, directory: &Path) -> io::Result<Vec<PathBuf>> {
    let files = disk.list(directory)?.into_iter().map(|name| directory.join(name));
    Ok(files.filter(|file| file.extension().is_some_and(|extension| extension == EXTENSION)).collect())
}
