//! Faults of a node's data directory.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use growler_plan::site::DiskCall;
use serde::{Deserialize, Serialize};

use super::ClusterError;

/// How a disk misbehaves under a running node. The default is a healthy disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DiskErrors {
    /// Whatever needs new space fails with `ENOSPC`.
    pub full: bool,
    /// One in this many reads, writes and syncs fails with `EIO`; 0 for none.
    pub eio_every: u64,
    /// If it is set, only such calls fail.
    pub(crate) eio_call: Option<DiskCall>,
    /// Added to each sync.
    pub sync_delay: Duration,
}

/// How stored data is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Corruption {
    /// A few bits of a file are inverted.
    BitFlip,
    /// A file loses its end.
    Truncate,
}

/// What a disk fault means for a node's process: see [`super::Processes::note_disk`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskEvent {
    /// Its disk is about to fail. Until [`DiskEvent::Repaired`], the node may exit or log alarms.
    Failing,
    /// Its disk works again, and any process that got an error is dead.
    Repaired,
    /// Its files were damaged. It may exit, log alarms or stop serving for the rest of the run.
    Corrupted,
    /// It did not start, for this reason, and one of the above excuses that.
    StartFailed(String),
}

/// Control of the nodes' data directories.
#[async_trait]
pub trait Disks: Send + Sync {
    /// Replaces how the node's disk misbehaves.
    ///
    /// # Errors
    /// When there is no such disk.
    async fn set_errors(&self, node: &str, errors: DiskErrors) -> Result<(), ClusterError>;

    /// Makes all that the node has written durable.
    ///
    /// # Errors
    /// When there is no such disk.
    async fn sync(&self, node: &str) -> Result<(), ClusterError>;

    /// Discards what a dead node had not synced. With `tear`, a subset of those writes survives, chosen by that seed, some of them
    /// in part.
    async fn lose_unsynced(&self, node: &str, tear: Option<u64>) -> Result<(), ClusterError>;

    /// Damages a dead node's files. Returns what was changed, a line for each file; nothing if it has no data.
    async fn corrupt(&self, node: &str, how: Corruption, seed: u64) -> Result<Vec<String>, ClusterError>;

    /// Counters since the start: `bytes_written`, `syncs`, `bytes_lost`, `writes_torn`, `entries_lost`, `resizes_lost`, `enospc`,
    /// `eio` and `syncs_delayed`.
    fn counters(&self, node: &str) -> BTreeMap<String, u64>;
}
