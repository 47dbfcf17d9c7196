//! What a table's definition says about backups and restores.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The series in the archive that a table's changes go to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Archiving {
    /// The series for point-in-time recovery, and its retention in days.
    pub(crate) continuous: Option<(String, u32)>,
    /// The backups that are being created.
    pub(crate) backups: BTreeSet<String>,
    /// The table is deleted. It takes no more writes, and is dropped once these series are complete.
    #[serde(default)]
    pub(crate) is_closing: bool,
}

impl Archiving {
    pub(crate) fn series(&self) -> impl Iterator<Item = &String> {
        self.continuous.iter().map(|(series, _)| series).chain(&self.backups)
    }
}

/// A restore into a table that serves no requests yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restoring {
    pub(crate) selection: Selection,
    /// Partitions take items only from the latest attempt.
    pub(crate) attempt: u64,
}

/// The files of a series that a restore loads, in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Selection {
    pub(crate) series: String,
    pub(crate) snapshot: Snapshot,
    /// The segments from the snapshot's first up to this one, which is excluded, are applied whole.
    pub(crate) window: u64,
    /// In those from there up to this one, also excluded, changes after `at_ms` are undone.
    pub(crate) end: u64,
    pub(crate) at_ms: u64,
}

/// A scan of a table during writes. With the segments `first..=ready` it gives the state at any time from `since_ms` on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    pub(crate) first: u64,
    pub(crate) ready: u64,
    pub(crate) since_ms: u64,
    /// Distinguishes its files from those of another attempt.
    pub(crate) nonce: u64,
    pub(crate) files: u32,
    pub(crate) items: u64,
    pub(crate) bytes: u64,
}

/// Where a restored table came from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restored {
    pub(crate) table: String,
    pub(crate) backup: Option<String>,
    pub(crate) at_ms: u64,
}
