//! Skews the clocks of a node's processes. The skew lives in their memory, so any later process can reset it.

use std::sync::{Arc, OnceLock};

use growler_plan::NodeName;

use super::journal::Journal;
use super::service::Service;
use crate::clock::process::{ProcessClocks, probe};
use crate::cluster::{ClockSetting, Clocks};

pub(super) struct Clock {
    node: NodeName,
    service: Arc<Service>,
    journal: Arc<Journal>,
    /// Created on first use: it has a thread that reads the node's memory.
    clocks: OnceLock<Result<ProcessClocks, String>>,
}

impl Clock {
    pub(super) fn new(node: &str, service: Arc<Service>, journal: Arc<Journal>) -> Self {
        Self { node: node.to_owned(), service, journal, clocks: OnceLock::new() }
    }

    fn clocks(&self) -> Result<&ProcessClocks, String> {
        let clocks = self.clocks.get_or_init(|| {
            let clocks =
                ProcessClocks::create(std::slice::from_ref(&self.node)).map_err(|e| e.to_string())?;
            let service = Arc::clone(&self.service);
            clocks.follow_pids(move |_| {
                service.targets().iter().flatten().map(|process| process.pid).collect()
            });
            Ok(clocks)
        });
        clocks.as_ref().map_err(String::clone)
    }

    pub(super) async fn check(&self) -> Result<(), String> {
        probe().await.map_err(|e| e.to_string())?;
        self.service.check_no_stranger()?;

        for process in self.service.targets()? {
            let pid = process.pid;
            if let Err(e) = std::fs::File::open(format!("/proc/{pid}/mem"))
                && e.kind() == std::io::ErrorKind::PermissionDenied
            {
                return Err(format!(
                    "cannot trace process {pid}: {e}; run the agent as root, or with CAP_SYS_PTRACE"
                ));
            }
        }
        Ok(())
    }

    pub(super) async fn skew(&self, setting: ClockSetting) -> Result<(), String> {
        // Not for each step of a strobe: polls find the later processes.
        if !self.journal.entries().is_skewed && self.service.main().is_some() {
            self.service.find_all().await?;
            self.service.check_no_stranger()?;
        }
        self.service.targets()?;
        let clocks = self.clocks()?;

        self.journal.update(|entries| entries.is_skewed = true)?;
        clocks.set(&self.node, setting).await.map_err(|e| e.reason)
    }

    pub(super) async fn offset_ns(&self) -> Result<i64, String> {
        self.clocks()?.reported_offset_ns(&self.node).await.map_err(|e| e.reason)
    }

    pub(super) async fn reset(&self) -> Result<(), String> {
        if !self.journal.entries().is_skewed {
            return Ok(());
        }

        // Only the process that made the skew knows its targets already.
        if self.clocks.get().is_none() {
            self.service.find().await?;
        }
        self.clocks()?.set(&self.node, ClockSetting::default()).await.map_err(|e| e.reason)?;
        self.journal.update(|entries| entries.is_skewed = false)
    }
}
