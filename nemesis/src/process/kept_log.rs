//! Tells where users can read a node's log. A node may log to a temporary directory, of which a copy is kept elsewhere.

use std::io;
use std::path::{Path, PathBuf};

/// The extension of the link, beside a directory of logs, that points to the directory of their copies.
const LINK: &str = "kept";

/// Notes that the copy of each `live/NODE/FILE` is `kept/NODE/FILE`.
///
/// # Errors
/// When the link cannot be created beside `live`.
pub fn keep_logs_in(live: &Path, kept: &Path) -> io::Result<()> {
    let link = live.with_extension(LINK);
    // There is none at first.
    let _ = std::fs::remove_file(&link);
    std::os::unix::fs::symlink(kept, link)
}

/// The path by which a message should name this log: that of its copy, if one is kept.
#[must_use]
pub fn kept_log(log: &Path) -> PathBuf {
    let copy = || {
        let live = log.parent()?.parent()?;
        Some(live.with_extension(LINK).read_link().ok()?.join(log.strip_prefix(live).ok()?))
    };
    copy().unwrap_or_else(|| log.to_owned())
}
