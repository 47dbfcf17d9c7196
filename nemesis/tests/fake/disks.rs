//! Disks to which a running node writes once after each change, unless the cluster is quiet.

use std::collections::BTreeMap;

use async_trait::async_trait;
use growler_nemesis::cluster::{ClusterError, Corruption, DiskErrors, Disks, ProcessState, Processes};

use super::Fake;

#[derive(Debug, Default)]
pub(crate) struct Disk {
    pub(crate) errors: DiskErrors,
    /// What the next power loss discards.
    pub(crate) unsynced: u64,
    corrupted: bool,
    counters: BTreeMap<String, u64>,
}

impl Disk {
    fn fails(&self) -> bool {
        self.errors.full || self.errors.eio_every > 0
    }

    fn count(&mut self, name: &str, amount: u64) {
        *self.counters.entry(name.to_owned()).or_default() += amount;
    }
}

impl Fake {
    pub(crate) fn disk<T>(&self, node: &str, change: impl FnOnce(&mut Disk) -> T) -> T {
        change(self.disks.lock().entry(node.to_owned()).or_default())
    }

    pub(super) fn disk_prevents_start(&self, node: &str) -> bool {
        self.is(|b| &b.fail_stop) && self.disk(node, |disk| disk.fails() || disk.corrupted)
    }

    fn write(&self, node: &str) {
        if self.is(|b| &b.quiet) || self.state(node) != ProcessState::Running {
            return;
        }
        let failed = self.disk(node, |disk| {
            disk.count("bytes_written", 10);
            disk.count("enospc", u64::from(disk.errors.full));
            disk.count("eio", u64::from(disk.errors.eio_every > 0));
            disk.count("syncs_delayed", u64::from(!disk.errors.sync_delay.is_zero()));
            disk.fails()
        });
        if failed && self.is(|b| &b.fail_stop) {
            self.become_(node, "exit", ProcessState::Dead);
        }
    }
}

#[async_trait]
impl Disks for Fake {
    async fn sync(&self, _node: &str) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn set_errors(&self, node: &str, errors: DiskErrors) -> Result<(), ClusterError> {
        let DiskErrors { full, eio_every, sync_delay, .. } = errors;
        self.note(format!("disk {node} {full} {eio_every} {}", sync_delay.as_millis()));
        self.disk(node, |disk| disk.errors = errors);
        self.write(node);
        Ok(())
    }

    async fn lose_unsynced(&self, node: &str, tear: Option<u64>) -> Result<(), ClusterError> {
        assert_eq!(self.state(node), ProcessState::Dead);
        self.note(tear.map_or_else(|| format!("lose {node}"), |seed| format!("tear {node} {seed}")));
        let written = if self.is(|b| &b.quiet) { 0 } else { 10 };
        self.disk(node, |disk| {
            let lost = std::mem::take(&mut disk.unsynced);
            disk.count("bytes_lost", lost);
            disk.count("bytes_written", written);
        });
        Ok(())
    }

    async fn corrupt(&self, node: &str, how: Corruption, _seed: u64) -> Result<Vec<String>, ClusterError> {
        assert_eq!(self.state(node), ProcessState::Dead);
        if self.is(|b| &b.quiet) {
            return Ok(Vec::new());
        }
        self.note(format!("corrupt {node}"));
        self.disk(node, |disk| disk.corrupted = true);
        Ok(vec![format!("wal: {how:?}")])
    }

    fn counters(&self, node: &str) -> BTreeMap<String, u64> {
        self.disk(node, |disk| disk.counters.clone())
    }
}
