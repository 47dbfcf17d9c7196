//! The limit on the bytes of log entries in a node's memory, over all its groups.
//!
//! The log cannot drop an entry by itself. It tells each group how much to purge, and when to take no more.
//!
//! To follow the log's compaction, read this module, `raft/compaction.rs`, `quorum/replica/log.rs`.

use std::pin::pin;

use tokio::sync::MutexGuard;

use super::group::GroupLog;
use super::{GroupWal, Shared};

/// Above this many bytes, the groups purge their logs to half of it.
const SOFT_LIMIT: usize = 32 << 20;

/// Above this many bytes, no entries are kept for followers, and new ones wait or are rejected until the tables catch up.
const HARD_LIMIT: usize = 4 * SOFT_LIMIT;

impl Shared {
    fn bytes(&self) -> usize {
        self.groups.values().map(GroupLog::bytes).sum()
    }

    pub(super) fn is_over_soft_limit(&self) -> bool {
        self.bytes() > SOFT_LIMIT
    }
}

impl GroupWal {
    /// How many bytes this group may keep, if it has to purge. All groups shrink in proportion, except the short ones, which
    /// have less than half the limit together.
    pub(crate) fn allowance(&self) -> Option<usize> {
        let shared = self.wal.inner.shared.lock();
        let (own, total) = (shared.groups.get(&self.group)?.bytes(), shared.bytes());
        let is_long = own > SOFT_LIMIT / 2 / shared.groups.len();
        (total > SOFT_LIMIT && is_long).then(|| own * (SOFT_LIMIT / 2) / total)
    }

    /// Waits until this group has to purge.
    pub(crate) async fn too_long(&self) {
        loop {
            let grown = pin!(self.wal.inner.over_limit.notified());
            if self.allowance().is_some() {
                return;
            }
            grown.await;
        }
    }

    /// All groups need a snapshot when the limit is reached. If they take turns, the first one's checkpoint serves the others.
    pub(crate) async fn snapshot_turn(&self) -> MutexGuard<'_, ()> {
        self.wal.inner.snapshots.lock().await
    }

    pub(crate) fn is_over_hard_limit(&self) -> bool {
        self.wal.inner.shared.lock().bytes() > HARD_LIMIT
    }

    /// The index from which this group's entries take at most `bytes`.
    pub(crate) fn tail_start(&self, bytes: usize) -> u64 {
        self.with(|log| log.tail_start(bytes))
    }
}
