//! Finds and unpacks what the releases recorded.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/fixtures");

/// The sorted names in a directory, which must not be empty.
pub fn names_in(directory: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(directory).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    assert!(!names.is_empty(), "{} is empty", directory.display());
    names.sort();
    names
}

/// The released commits.
pub fn releases() -> Vec<String> {
    names_in(Path::new(FIXTURES))
}

/// The releases that have this file among their fixtures. There must be one.
pub fn releases_with(file: &str) -> Vec<String> {
    let found = Vec::from_iter(releases().into_iter().filter(|release| path(release, file).exists()));
    assert!(!found.is_empty(), "no release has {file}");
    found
}

pub fn path(release: &str, file: &str) -> PathBuf {
    Path::new(FIXTURES).join(release).join(file)
}

/// A private copy of one part of a release's fixtures, such as `runs`.
pub fn unpack(release: &str, part: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    unpack_into(directory.path(), release, part, ".");
    directory
}

/// A private copy of one recorded run, for a test of what growler says about a run, and the path of the copy.
pub fn recorded_run(name: &str) -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    unpack_into(directory.path(), "7994766", "runs", &format!("./{name}"));
    let run = directory.path().join(name);
    (directory, run)
}

/// Unpacks one member of a part, or all of it for `.`.
pub fn unpack_into(directory: &Path, release: &str, part: &str, member: &str) {
    let archive = File::open(path(release, &format!("{part}.tar.zst"))).unwrap();
    let mut tar = Command::new("tar")
        .args(["-xmf", "-", member])
        .current_dir(directory)
        .stdin(Stdio::piped())
        .spawn()
        .unwrap();
    zstd::stream::copy_decode(archive, tar.stdin.take().unwrap()).unwrap();
    assert!(tar.wait().unwrap().success());
}
