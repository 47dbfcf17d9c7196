//! The result of a run that `suite.json` lacks, or has only as interrupted.
//!
//! A run may end just before its suite is killed, and a killed run's history may already hold a violation. Repeating
//! such a run could turn a failure into a pass, so its own files are read first.

use std::path::{Component, Path, PathBuf};

use growler_checker::verdict::Validity;
use growler_results::files::run::read_json;
use growler_results::files::suite::{Row, SuiteFolder};
use growler_results::verdict::Verdict;
use growler_results::{Results, RunFolder};
use nix::sys::signal::Signal;
use serde_json::Value;

use super::child::{self, Ended};
use super::outcome::Outcome;
use super::record;
use crate::interrupt::Interrupt;
use crate::status_file::{self, Record};

/// The directory of a run's last attempt, relative to its suite's.
pub(super) fn last_attempt(folder: &SuiteFolder, stem: &str) -> Option<String> {
    let file = folder.file(&folder.relative(&child::status_file_of(&log_of(folder, stem))));
    let reported = file.iter().flat_map(|file| status_file::read(file)).filter_map(|record| match record {
        Record::Run(directory) => Some(format!("runs/{}", directory.display())),
        Record::Warning(_) => None,
    });
    let is_plain = |path: &str| Path::new(path).components().all(|part| matches!(part, Component::Normal(_)));
    reported.last().filter(|relative| is_plain(relative) && folder.directory(relative).is_some())
}

/// What the files of a run show. None if it recorded nothing. Only `log` and its status file are written to.
pub(super) async fn examine(directory: &Path, log: &Path, interrupt: &Interrupt) -> Option<Outcome> {
    let stored = stored_results(directory);
    let history = RunFolder::open(directory).ok().and_then(|run| run.find_history());
    let has_history = history.and_then(|path| path.metadata().ok()).is_some_and(|file| file.len() > 0);
    // A second Ctrl-C skips the checks.
    let is_unchecked = |results: &Results| {
        results.verdict == Verdict::Interrupted && results.valid == Validity::Unknown && has_history
    };
    if let Some((results, whole)) = stored.filter(|(results, _)| !is_unchecked(results)) {
        return Some(Outcome::of(results, whole));
    }
    if !has_history {
        return None;
    }
    let arguments = ["check", "--json", "--", &directory.to_string_lossy()].map(str::to_owned);
    let Ended { mut outcome, stderr_tail, .. } =
        child::run(&arguments, log, interrupt, Signal::SIGKILL).await;
    if outcome.results.is_none() {
        outcome.reasons =
            vec![format!("the history of the unfinished run could not be checked: {stderr_tail}")];
    }
    Some(outcome)
}

/// Whether what [`examine`] found forbids another attempt. A history that could not be checked may hold a violation.
pub(super) fn is_settled(row: &Row, outcome: &Outcome) -> bool {
    let run = outcome.to_run(0);
    record::is_settled(row, &run) || (record::is_final(row, &run) && outcome.results.is_none())
}

fn stored_results(directory: &Path) -> Option<(Results, Value)> {
    let path = Some(directory.join("results.json")).filter(|path| path.is_file())?;
    let results: Results = read_json(&path).ok()??;
    let whole: Value = read_json(&path).ok()??;
    Some((results, whole))
}

/// Writes the verdict and the report that a killed run did not write.
pub(super) fn complete(directory: &Path, outcome: &Outcome) -> anyhow::Result<()> {
    let Some(results) = &outcome.results else { return Ok(()) };
    let run = RunFolder::open(directory)?;
    let is_stored = stored_results(directory).is_some_and(|(stored, _)| stored == *results);
    if !is_stored {
        run.write_json(&run.results_json(), results)?;
    }
    if !is_stored || !run.index_html().exists() {
        growler_results::views::report::build(&run)?;
    }
    Ok(())
}

pub(super) fn log_of(folder: &SuiteFolder, stem: &str) -> PathBuf {
    folder.logs().join(format!("{stem}.log"))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_status_file_names_the_last_attempt() {
        let directory = tempfile::tempdir().unwrap();
        let folder = SuiteFolder::at(directory.path());
        for name in ["logs", "runs/t/first", "runs/t/second"] {
            fs::create_dir_all(directory.path().join(name)).unwrap();
        }
        let log = log_of(&folder, "1");
        assert_eq!(last_attempt(&folder, "1"), None);
        for (last, expected) in [("t/second", Some("runs/t/second")), ("t/gone", None), ("../logs", None)] {
            let records = format!("{{\"run\":\"t/first\"}}\n{{\"run\":\"{last}\"}}");
            fs::write(child::status_file_of(&log), records).unwrap();
            assert_eq!(last_attempt(&folder, "1").as_deref(), expected);
        }
    }
}
