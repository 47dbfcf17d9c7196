//! Opens the optional files of a run directory, which may come from anybody.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::libc::{O_NOFOLLOW, O_NONBLOCK};

/// Opens a regular file inside `directory`. A symbolic link must not bring another file into a report, and reading a
/// FIFO or a device may never end.
pub(crate) fn open(directory: &Path, relative: impl AsRef<Path>) -> io::Result<File> {
    let path = directory.join(relative).canonicalize()?;
    if !path.starts_with(directory.canonicalize()?) {
        return Err(io::Error::other("it is a link out of the run directory"));
    }
    if !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    File::options().read(true).custom_flags(O_NOFOLLOW | O_NONBLOCK).open(path)
}
