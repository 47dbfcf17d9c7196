//! Keeps a command's output file from replacing a baseline, a device, or a file of a result directory.

use std::path::Path;

use anyhow::bail;
use growler_results::files::audit::read_as_baseline;
use growler_results::files::directory::ResultDirectory;
use growler_results::files::run::RunError;

/// Rejects an output path that is a baseline file (a list of known anomalies), or one of the files that growler keeps in a result
/// directory. `option` is the name of the command-line option, for the message.
pub(super) fn check(option: &str, path: &Path) -> anyhow::Result<()> {
    if ResultDirectory::owns(path) || path.canonicalize().is_ok_and(|target| ResultDirectory::owns(&target)) {
        bail!("{option} {}: that is one of a run's own files; choose another name", path.display());
    }
    if is_baseline(path) {
        bail!("{option} {}: that is a baseline; choose another name", path.display());
    }
    Ok(())
}

fn is_baseline(path: &Path) -> bool {
    path.is_file() && matches!(read_as_baseline(path), Ok(Some(_)) | Err(RunError::Newer { .. }))
}

/// Rejects a path for an HTML report as `check` does, but accepts any `index.html`, since `growler report` can write that again.
/// A page is renamed into place, so it would also replace a link, a device or a pipe.
pub(super) fn check_page(option: &str, path: &Path) -> anyhow::Result<()> {
    if path.symlink_metadata().is_ok_and(|found| !found.is_file() && !found.is_dir()) {
        bail!("{option} {}: that is not a regular file; choose another name", path.display());
    }
    if path.ends_with("index.html") { Ok(()) } else { check(option, path) }
}

/// Rejects a path for `growler check --html` if it is the input `history`, or if `check_page` rejects it.
pub(crate) fn check_page_of(history: &Path, page: &Path) -> anyhow::Result<()> {
    if page.is_file() && page.canonicalize().ok() == history.canonicalize().ok() {
        bail!("--html {}: that is the history to check; choose another name", page.display());
    }
    check_page("--html", page)
}
