//! The directory and the child processes of one `growler replay` or `growler shrink`.
//!
//! The plan file of the best command and one failing run stay in `runs/shrink/`. Other runs of a search are deleted, and
//! `runs/latest` does not change. No run starts that is expected to exceed `--budget`, and Ctrl-C prints the best command
//! so far.

use std::path::{Path, PathBuf};

use anyhow::Context;
use futures_util::future::join_all;
use growler_results::files::schema::Versioned;
use nix::sys::signal::Signal;
use serde_json::json;
use tokio::runtime::Runtime;

use super::candidate::Candidate;
use super::original::Original;
use crate::campaign::suite::child;
use crate::campaign::suite::outcome::Outcome;
use crate::error::{Blame, CommandError};
use crate::interrupt::Interrupt;
use crate::run::storable;
use crate::spec::{Arguments, TestSpec};
use crate::terminal::warn;

/// Runs variants of a recorded run.
pub(crate) struct Session {
    pub(crate) original: Original,
    /// Absolute, so that printed commands work anywhere.
    pub(crate) directory: PathBuf,
    runtime: Runtime,
    interrupt: Interrupt,
}

impl Session {
    /// Creates `<out>/<name>/<time>-<pid>/`, and checks that the original can run.
    pub(crate) fn begin(original: Original, out: &Path, name: &str) -> Result<Self, CommandError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().environment()?;
        let interrupt = runtime.block_on(async { Interrupt::install() }).environment()?;
        let now = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
        let directory = out.join(name).join(format!("{now}-{}", std::process::id()));
        let created = std::fs::create_dir_all(&directory).and_then(|()| std::path::absolute(&directory));
        let directory =
            created.with_context(|| format!("cannot create {}", directory.display())).environment()?;
        let session = Self { original, directory, runtime, interrupt };
        let checked = session.prepare(&session.original.candidate).and_then(|arguments| check(&arguments));
        checked.inspect_err(|_| session.discard())?;
        Ok(session)
    }

    pub(crate) fn discard(&self) {
        remove(&self.directory);
    }

    pub(crate) fn plan(&self) -> PathBuf {
        self.directory.join("plan.json")
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.interrupt.requested()
    }

    /// Writes the candidate's plan file, and returns the arguments that use it.
    pub(super) fn prepare(&self, candidate: &Candidate) -> Result<Arguments, CommandError> {
        let path = self.plan();
        if !candidate.has_faults() {
            // Usually there is none.
            let _ = std::fs::remove_file(&path);
        } else {
            let mut plan = json!({"main_start_ns": 0, "faults": candidate.faults});
            if !candidate.scenarios.is_empty() {
                plan["scenarios"] =
                    candidate.scenarios.iter().map(|one| json!(one.without_results())).collect();
            }
            let plan = Versioned::new(plan);
            let text = serde_json::to_string_pretty(&plan).internal()? + "\n";
            std::fs::write(&path, text)
                .with_context(|| format!("cannot write {}", path.display()))
                .environment()?;
        }
        Ok(self.original.arguments(candidate, &path))
    }

    /// Writes the candidate's plan file, and returns its command as it may be shown.
    pub(crate) fn command(&self, candidate: &Candidate) -> Result<Vec<String>, CommandError> {
        Ok(storable(&self.prepare(candidate)?.words()))
    }

    /// Runs the original once, as a new run in `out`.
    pub(crate) fn replay(&self, out: &Path, number: u32) -> Outcome {
        let arguments = self.original.arguments(&self.original.candidate, &self.plan());
        let log = self.directory.join(format!("{number}.log"));
        self.runtime.block_on(self.test(&arguments, out, &log))
    }

    /// Runs a test in each of these directories, concurrently.
    pub(super) fn run_in(&self, arguments: &Arguments, directories: &[PathBuf]) -> Vec<Outcome> {
        let run = async |out: &PathBuf| self.test(arguments, out, &out.join("log")).await;
        self.runtime.block_on(join_all(directories.iter().map(run)))
    }

    /// Runs `growler test`, and prints its warnings, such as tables that were not removed: the log may be deleted.
    async fn test(&self, arguments: &Arguments, out: &Path, log: &Path) -> Outcome {
        let words =
            [arguments.words(), vec![format!("--out={}", out.display()), "--json".to_owned()]].concat();
        let ended = child::run(&words, log, &self.interrupt, Signal::SIGINT).await;
        child::warnings(log).iter().for_each(|warning| warn(warning));
        ended.outcome
    }
}

/// Whether `growler test` would accept these arguments.
pub(super) fn check(arguments: &Arguments) -> Result<(), CommandError> {
    crate::run::check(&TestSpec::of(&arguments.options().usage()?)?).map(drop)
}

pub(super) fn remove(directory: &Path) {
    if let Err(e) = std::fs::remove_dir_all(directory) {
        tracing::warn!("cannot remove {}: {e}", directory.display());
    }
}
