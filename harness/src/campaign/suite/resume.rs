//! Finds the suite that `--resume` continues, and keeps every other process out of it.
//!
//! A suite that has all its results is never continued, because they may be from an earlier revision of the system.
//!
//! Changed rows, seeds, shard count or `parallel`, and another build of growler, are usage errors.
//!
//! Resuming repeats only the runs that are unfinished or ended as `environment`, and never one with a violation.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use growler_results::files::suite::{SuiteFile, SuiteFolder};

use super::{record, salvage};
use crate::error::{Blame, CommandError};

/// How long the runs of a killed suite may take to die.
const EXIT_WAIT: Duration = Duration::from_secs(10);

pub(super) struct Earlier {
    pub(super) folder: SuiteFolder,
    pub(super) suite: SuiteFile,
    pub(super) lock: File,
}

/// Locks a suite's directory until the file is closed, also by SIGKILL. NFS locks only files that are open for writing.
pub(super) fn lock(folder: &SuiteFolder) -> Result<File, TryLockError> {
    let path = folder.path().join(".lock");
    let file = File::options().create(true).append(true).open(path).map_err(TryLockError::Error)?;
    file.try_lock().map(|()| file)
}

/// The newest suite in `out` with the name and shard number of `planned`, locked. `None` if that has finished.
pub(super) fn find(out: &Path, planned: &SuiteFile) -> Result<Option<Earlier>, CommandError> {
    let index = |suite: &SuiteFile| suite.shard.map(|shard| shard.index);
    for folder in SuiteFolder::newest_first(out, &planned.name).environment()? {
        // One that cannot be read may be this shard, and may have failed.
        let found = folder.read().context("cannot resume").usage()?;
        if let Some(found) = found.filter(|found| index(found) == index(planned) && found.merge.is_none()) {
            return if record::has_all_results(&found) { Ok(None) } else { open(folder, planned) };
        }
    }
    Ok(None)
}

fn open(folder: SuiteFolder, planned: &SuiteFile) -> Result<Option<Earlier>, CommandError> {
    let refusal = format!("cannot resume {}", folder.path().display());
    let lock = lock(&folder).map_err(|e| match e {
        TryLockError::WouldBlock => anyhow!("{refusal}: another process is running it"),
        TryLockError::Error(e) => anyhow!("{refusal}: it cannot be locked: {e}"),
    });
    let lock = lock.environment()?;
    // Its last owner may have written since it was found.
    let suite = folder.read().usage()?.with_context(|| format!("{refusal}: suite.json is gone")).usage()?;
    if record::has_all_results(&suite) {
        return Ok(None);
    }
    record::check(&suite).with_context(|| format!("{refusal}: suite.json was edited")).usage()?;
    if let Some(difference) = difference(&suite, planned) {
        let remedy = "restore that, or start again without --resume";
        return Err(anyhow!("{refusal}: {difference}; {remedy}")).usage();
    }
    wait_for_runs(&folder, &suite).context(refusal.clone()).environment()?;
    folder.reopen().context(refusal).environment()?;
    Ok(Some(Earlier { folder, suite, lock }))
}

fn difference(earlier: &SuiteFile, planned: &SuiteFile) -> Option<String> {
    let seeds = |suite: &SuiteFile| -> Vec<Vec<u64>> {
        suite.rows.iter().map(|row| row.runs.iter().map(|run| run.seed).collect()).collect()
    };
    let (before, now) = (earlier.parallel, planned.parallel);
    record::difference(earlier, planned)
        .or_else(|| (before != now).then(|| format!("parallel differs ({before} and {now})")))
        .or_else(|| (seeds(earlier) != seeds(planned)).then(|| "its list of runs differs".to_owned()))
}

/// Waits until no process of an unfinished run is left. Each holds a lock on the run's log, through its standard error.
fn wait_for_runs(folder: &SuiteFolder, suite: &SuiteFile) -> anyhow::Result<()> {
    let deadline = Instant::now() + EXIT_WAIT;
    for (at, row) in suite.rows.iter().enumerate() {
        for run in row.runs.iter().filter(|run| !record::is_settled(row, run)) {
            let path = salvage::log_of(folder, &record::stem(suite, at, run.seed));
            let log = match File::options().append(true).open(&path) {
                Err(e) if e.kind() == io::ErrorKind::NotFound => continue,
                log => log.with_context(|| format!("cannot write {}", path.display()))?,
            };
            while matches!(log.try_lock(), Err(TryLockError::WouldBlock)) {
                let path = path.display();
                anyhow::ensure!(
                    Instant::now() < deadline,
                    "a process of the killed suite still has {path} open"
                );
                std::thread::sleep(Duration::from_millis(50));
            }
        }
    }
    Ok(())
}
