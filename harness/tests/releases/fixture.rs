//! Finds and unpacks the fixtures.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/fixtures");

/// The sorted names in a directory, which must not be empty.
pub(crate) fn names_in(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert!(!names.is_empty(), "{} is empty", directory.display());
    names.sort();
    names
}

/// The released commits.
pub(crate) fn releases() -> Vec<String> {
    names_in(Path::new(FIXTURES))
}

pub(crate) fn path(release: &str, file: &str) -> PathBuf {
    Path::new(FIXTURES).join(release).join(file)
}

/// A private copy of a release's `runs`, `data` or `archive`.
pub(crate) fn unpack(release: &str, part: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let archive = File::open(path(release, &format!("{part}.tar.zst"))).unwrap();
    let mut tar = Command::new("tar")
        .args(["-xmf", "-"])
        .current_dir(&directory)
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    zstd::stream::copy_decode(archive, tar.stdin.take().unwrap()).unwrap();
    assert!(tar.wait().unwrap().success());
    directory
}
