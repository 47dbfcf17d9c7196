//! Copies the files of a run from its shard into the merged suite.

use std::path::{Path, PathBuf};
use std::{fs, io};

use anyhow::Context;
use growler_results::files::suite::{Run, SuiteFolder};

/// Copies a run's directory, log and measurements, and points the record at the copies. Returns whether its directory
/// was missing, which an artifact may leave out.
pub(super) fn run(run: &mut Run, from: &SuiteFolder, to: &SuiteFolder) -> anyhow::Result<bool> {
    let copy_file = |relative: &str| -> anyhow::Result<bool> {
        let Some(source) = from.file(relative) else { return Ok(false) };
        file(&source, &to.path().join(relative)).map(|()| true)
    };
    for measured in run.measured.values() {
        copy_file(&measured.file)?;
    }
    if let Some(log) = run.log.take() {
        run.log = copy_file(&log)?.then_some(log);
    }
    let Some(relative) = run.run.take() else { return Ok(false) };
    let Some(source) = from.directory(&relative) else { return Ok(true) };
    let target = unused(&to.path().join(&relative)).with_context(|| format!("cannot create {relative}"))?;
    directory(source, target.clone())?;
    run.run = Some(to.relative(&target));
    Ok(false)
}

/// Creates this directory, or one with a suffix: runs on different machines can start in the same millisecond.
fn unused(wanted: &Path) -> io::Result<PathBuf> {
    wanted.parent().map_or(Ok(()), fs::create_dir_all)?;
    let (mut path, mut attempt) = (wanted.to_owned(), 1);
    loop {
        match fs::create_dir(&path) {
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => attempt += 1,
            created => return created.map(|()| path),
        }
        let mut name = wanted.as_os_str().to_owned();
        name.push(format!("-{attempt:02}"));
        path = name.into();
    }
}

/// Copies directories and regular files. A run has nothing else, and a link could bring in any file of this machine.
fn directory(source: PathBuf, target: PathBuf) -> anyhow::Result<()> {
    let mut pending = vec![(source, target)];
    while let Some((source, target)) = pending.pop() {
        fs::create_dir_all(&target).with_context(|| format!("cannot create {}", target.display()))?;
        for entry in source.read_dir().with_context(|| format!("cannot list {}", source.display()))? {
            let entry = entry?;
            let (kind, target) = (entry.file_type()?, target.join(entry.file_name()));
            if kind.is_dir() {
                pending.push((entry.path(), target));
            } else if kind.is_file() {
                file(&entry.path(), &target)?;
            }
        }
    }
    Ok(())
}

fn file(source: &Path, target: &Path) -> anyhow::Result<()> {
    let copied = fs::copy(source, target);
    copied.map(drop).with_context(|| format!("cannot copy {} to {}", source.display(), target.display()))
}
