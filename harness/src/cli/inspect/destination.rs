//! Keeps a command's output file from replacing a file of a run, a suite or an audit.

use std::path::Path;

use anyhow::bail;
use growler_results::run::{RunError, read_json};
use serde_json::Value;

/// A directory belongs to growler if growler wrote one of these there.
const MARKERS: [&str; 2] = ["test.json", "suite.json"];

/// The other files of such a directory.
const FILES: [&str; 11] = [
    "history.jsonl",
    "history.jsonl.zst",
    "plan.json",
    "results.json",
    "exchanges.json",
    "leaders.jsonl",
    "index.html",
    "junit.xml",
    "summary.md",
    "audit.json",
    "audit.html",
];

/// Its subdirectories.
const DIRECTORIES: [&str; 5] = ["nodes", "clients", "repro", "logs", "measured"];

/// Rejects the path of such a file. An absent file counts too, because growler would later read it as its own.
pub(super) fn check(option: &str, path: &Path) -> anyhow::Result<()> {
    // Writing reports a path without a name or a directory.
    let (Some(name), Some(parent)) = (path.file_name(), path.parent()) else { return Ok(()) };
    let Ok(parent) = Path::new(".").join(parent).canonicalize() else { return Ok(()) };
    let is_own_file = MARKERS.iter().chain(&FILES).any(|own| name == *own) && is_ours(&parent);
    let is_own_directory = |directory: &Path| {
        DIRECTORIES.iter().any(|own| directory.ends_with(own)) && directory.parent().is_some_and(is_ours)
    };
    if is_own_file || (path.is_file() && parent.ancestors().any(is_own_directory)) {
        bail!("{option} {}: that is one of a run's own files; choose another name", path.display());
    }
    Ok(())
}

/// The same, but a page may replace a page: `growler report` writes that again.
pub(super) fn check_page(option: &str, path: &Path) -> anyhow::Result<()> {
    if path.ends_with("index.html") { Ok(()) } else { check(option, path) }
}

/// Users' own files have the names of the markers too.
fn is_ours(directory: &Path) -> bool {
    let mut markers = MARKERS.iter().map(|marker| directory.join(marker)).filter(|path| path.is_file());
    markers.any(|path| match read_json::<Value>(&path) {
        Ok(marker) => marker.is_some_and(|marker| marker["versions"]["growler"].is_string()),
        Err(e) => matches!(e, RunError::Newer { .. }),
    })
}
