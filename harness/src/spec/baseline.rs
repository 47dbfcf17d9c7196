//! `--baseline` and `--baseline-update`: reads the file of known defects, and builds the *gate* that compares a run with it.
//!
//! A *case* is a short sequence of requests that the workload `api` sends as one test. The *sweep* is the fixed list of cases, as
//! opposed to the random ones.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use growler_results::baseline::Gate;
use growler_results::files::audit::read_as_baseline;
use growler_results::files::baseline_file::BaselineFile;
use growler_results::files::run::RunError;
use growler_workloads::builtin::api::sweep_ids;
use serde::Serialize;
use serde_json::{Value, json};

use super::values::as_optional_path;

/// The workload that has cases.
pub(crate) const API: &str = "api";

// The options that `test`, `suite` and `audit` share. Clap would take a doc comment for the command's description.
#[derive(Debug, Clone, Default, Args, Serialize)]
pub(crate) struct BaselineOptions {
    /// Fail only on what this file does not record
    ///
    /// See docs/guides/suites-and-ci.md#baselines.
    #[arg(long, value_name = "FILE")]
    #[serde(serialize_with = "as_optional_path")]
    pub(crate) baseline: Option<PathBuf>,

    /// Record the results in --baseline, instead of failing on them
    ///
    /// The workload `api` then runs all its cases, or those of --case.
    #[arg(long)]
    pub(crate) baseline_update: bool,
}

impl BaselineOptions {
    /// The baseline options that were given, as the keys and values of a suite file.
    pub(crate) fn given(&self) -> impl Iterator<Item = (&'static str, Value)> {
        let file = self.baseline.as_ref().map(|path| ("baseline", json!(path.to_string_lossy())));
        file.into_iter().chain(self.baseline_update.then_some(("baseline-update", json!(true))))
    }

    /// Canonicalizes the baseline's path if its directory is called `latest`, since the link `runs/latest` moves as soon as a
    /// suite starts.
    pub(crate) fn resolve_links(&mut self) {
        if let Some(path) = &mut self.baseline
            && path.parent().is_some_and(|directory| directory.ends_with("latest"))
            && let Ok(resolved) = path.canonicalize()
        {
            *path = resolved;
        }
    }

    /// Reads the baseline. `None` without `--baseline`, and an empty one if an update is about to create the file. Fails if the
    /// file is otherwise missing or malformed, or if an update has no `--baseline` or would overwrite an audit's result.
    pub(crate) fn read(&self) -> anyhow::Result<Option<BaselineFile>> {
        let Some(path) = &self.baseline else {
            ensure!(!self.baseline_update, "--baseline-update needs --baseline FILE");
            return Ok(None);
        };

        let name = path.display();
        let file = read_as_baseline(path).map_err(|error| match error {
            RunError::Malformed { reason, .. } => {
                anyhow!("{name} is not a baseline (JSON in UTF-8): {reason}. After a merge conflict, take either side and update it")
            }
            other => anyhow!("--baseline: {other}"),
        })?;
        match file {
            Some(file) if self.baseline_update && file.is_audit() => {
                bail!("--baseline-update: {name} is the result of an audit; choose another file")
            }
            None if !self.baseline_update => {
                bail!("--baseline: there is no {name}; --baseline-update creates it")
            }
            None if !has_directory(path) => bail!("--baseline: the directory of {name} does not exist"),
            file => Ok(Some(file.unwrap_or_default())),
        }
    }

    /// Warns of keys that are probably mistyped. Call it after [`Self::read`], which reports an unreadable file, and must be the
    /// first to read a pipe.
    pub(crate) fn warn_of_unknown_keys(&self) {
        let Some(path) = &self.baseline else { return };
        let Ok(Some(file)) = BaselineFile::read(path) else { return };

        for key in file.unknown_keys(path) {
            let fate = if key.contains('.') { "ignored, and removed by an update" } else { "ignored" };
            let (name, key) = (path.display(), key.escape_debug());
            crate::terminal::warn(&format!("warning: {name} has the unknown key `{key}`, which is {fate}"));
        }
    }

    /// The gate of one workload. `file` comes from [`Self::read`], which a run calls once, since the file may be a pipe.
    pub(super) fn gate(&self, file: Option<&BaselineFile>, workload: &str) -> anyhow::Result<Option<Gate>> {
        let Some((file, path)) = file.zip(self.baseline.as_ref()) else { return Ok(None) };

        let lacks_cases = file.workloads.get(API).is_some_and(|record| record.recorded.is_empty());
        if workload == API && lacks_cases {
            // The unknown key is probably a mistyped `recorded`. Without that list, the gate would protect no passing case.
            let section = format!("workloads.{API}.");
            let unknown = file.unknown_keys(path).into_iter().find(|key| key.starts_with(&section));
            if let Some(key) = unknown {
                bail!(
                    "--baseline: {} has no `recorded` cases, but the unknown key `{}`",
                    path.display(),
                    key.escape_debug()
                );
            }
        }

        let stored = file.workloads.get(workload).cloned();
        let mut gate = Gate::new(path.display().to_string(), workload, stored, &sweep_of(workload));
        gate.update = self.baseline_update;
        Ok(Some(gate))
    }
}

fn has_directory(file: &Path) -> bool {
    file.parent().is_some_and(|directory| Path::new(".").join(directory).is_dir())
}

/// The ids of the cases in a workload's sweep. Empty for every workload but `api`.
pub(crate) fn sweep_of(workload: &str) -> BTreeSet<&'static str> {
    if workload == API { BTreeSet::from_iter(sweep_ids()) } else { BTreeSet::new() }
}
