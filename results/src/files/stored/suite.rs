//! Finds the runs of a suite that has no status files.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

/// The directory of a run's last attempt, relative to its suite's, from the lines `run DIRECTORY, seed N` of its `log`.
#[must_use]
pub fn last_logged_attempt(log: &Path) -> Option<String> {
    let lines = BufReader::new(File::open(log).ok()?).split(b'\n').map_while(Result::ok);
    let named = lines.filter_map(|line| {
        let line = String::from_utf8_lossy(&line).into_owned();
        let (path, _) = line.strip_prefix("run ")?.rsplit_once(", seed ")?;
        // The suite may have moved since.
        let mut parts = path.rsplit('/');
        let (start, test) = (parts.next()?, parts.next()?);
        Some(format!("runs/{test}/{start}"))
    });
    named.last()
}
