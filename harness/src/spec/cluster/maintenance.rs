//! `[maintenance.NAME]` in a cluster file: a command that runs repeatedly during the load, to age the system as long use would.

use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;

use super::template_engine::uses_any;
use super::{Variables, time};

const EVERY: Duration = Duration::from_secs(2);

/// The least value of `every`, so that a command that fails at once does not flood the node log.
const EVERY_MIN: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Maintenance {
    pub(crate) run: String,
    /// The workloads under which it must not run.
    #[serde(default)]
    pub(crate) excludes: Vec<String>,
    #[serde(default, deserialize_with = "time")]
    every: Option<Duration>,
}

impl Maintenance {
    /// The mean pause between two runs of the command: `every`, or its default.
    pub(crate) fn pause(&self) -> Duration {
        self.every.unwrap_or(EVERY)
    }

    pub(super) fn check(&self, variables: &Variables, has_disks: bool) -> anyhow::Result<()> {
        ensure!(self.pause() >= EVERY_MIN, "`every` must be at least {EVERY_MIN:?}");
        ensure!(
            !has_disks || !self.uses_data(),
            "with disks, it cannot use `data`: it would outlive a power loss of its node; ask the server to do the work"
        );
        variables.fill(&self.run).map(drop).context("run")
    }

    pub(super) fn uses_data(&self) -> bool {
        uses_any(&self.run, &["data"])
    }

    pub(crate) fn excludes(&self, workload: &str) -> bool {
        self.excludes.iter().any(|excluded| excluded == workload)
    }
}
