//! Opens the optional files of a run directory, which is untrusted input.

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use growler_checker::collections::index_sort::IndexSort;
use nix::libc::{O_NOFOLLOW, O_NONBLOCK};

const ENTRIES_MAX: usize = 10_000;

/// Opens a file for reading. Fails if it resolves to a path outside `directory`, or is not a regular file: reading a FIFO or
/// a device may never end.
pub(crate) fn open(directory: &Path, relative: impl AsRef<Path>) -> io::Result<File> {
    let path = inside(directory, relative.as_ref())?;
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    File::options().read(true).custom_flags(O_NOFOLLOW | O_NONBLOCK).open(path)
}

/// Up to `ENTRIES_MAX` of the names in a subdirectory, sorted by length and then by name, so that `n2` precedes `n10`.
pub(crate) fn list(directory: &Path, relative: &str) -> io::Result<Vec<OsString>> {
    let entries = inside(directory, relative.as_ref())?.read_dir()?.take(ENTRIES_MAX);
    let mut names = entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    names.index_sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
    Ok(names)
}

/// The canonical path of `relative` in `directory`. Fails if it does not exist or is outside `directory`, so that a symbolic
/// link cannot bring another file into a report.
pub(crate) fn inside(directory: &Path, relative: &Path) -> io::Result<PathBuf> {
    let path = directory.join(relative).canonicalize()?;
    if !path.starts_with(directory.canonicalize()?) {
        return Err(io::Error::other("it is a link out of the run directory"));
    }
    Ok(path)
}
