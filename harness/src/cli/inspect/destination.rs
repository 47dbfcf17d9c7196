//! Keeps a command's output file from replacing a file of a run, a suite or an audit.

use std::path::Path;

use anyhow::bail;

/// A directory with one of these belongs to growler.
const MARKERS: [&str; 3] = ["test.json", "suite.json", "audit.json"];

/// The other files of such a directory.
const FILES: [&str; 10] = [
    "history.jsonl",
    "history.jsonl.zst",
    "plan.json",
    "results.json",
    "exchanges.json",
    "leaders.jsonl",
    "index.html",
    "junit.xml",
    "summary.md",
    "exchanges",
];

/// Its subdirectories.
const DIRECTORIES: [&str; 5] = ["nodes", "clients", "exchanges", "logs", "measured"];

/// Rejects the path of such a file. An absent file counts too, because growler would later read it as its own.
pub(super) fn check(option: &str, path: &Path) -> anyhow::Result<()> {
    // Writing reports a path without a name or a directory.
    let (Some(name), Some(parent)) = (path.file_name(), path.parent()) else { return Ok(()) };
    let Ok(parent) = Path::new(".").join(parent).canonicalize() else { return Ok(()) };
    let is_ours = |directory: &Path| MARKERS.iter().any(|marker| directory.join(marker).is_file());
    let is_own_file = is_ours(&parent) && MARKERS.iter().chain(&FILES).any(|own| name == *own);
    let is_own_directory = |directory: &Path| {
        DIRECTORIES.iter().any(|own| directory.ends_with(own)) && directory.parent().is_some_and(is_ours)
    };
    if is_own_file || (path.is_file() && parent.ancestors().any(is_own_directory)) {
        bail!("{option} {}: that is one of a run's own files; choose another name", path.display());
    }
    Ok(())
}
