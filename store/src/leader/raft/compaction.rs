//! Purges a group's log, which is in memory, by entries and by bytes.
//!
//! openraft takes a snapshot every `snapshot-entries`, and half as many entries stay behind it. When the node's logs together
//! exceed their limit in bytes, the group takes a snapshot early and keeps only its allowance. A leader keeps more for a
//! follower that is behind, as long as the missing entries are smaller than the snapshot that would replace them.
//!
//! openraft postpones a purge while it streams the entries to a follower, so a slow one would retain the whole log. The
//! network therefore fails such a stream ([`Retention::has_given_up`]), and openraft then sends a snapshot.
//!
//! openraft's own purging is off, because it could move a postponed purge back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::LogIdOptionExt;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use parking_lot::Mutex;

use crate::engine::GroupWal;
use crate::leader::protocol::types::{NodeId, TypeConfig};
use crate::leader::raft::propose::RaftHandle;
use crate::leader::state_machine::state::GroupState;
use crate::world::Clock;

/// The pause before each round, in which openraft registers a new snapshot or carries out the last purge.
const REST: Duration = Duration::from_millis(10);

/// A follower may be this many bytes behind, however small the partition is.
const MIN_LAG: usize = 1 << 20;

/// What a group's compaction and its network tell each other.
#[derive(Debug, Default)]
pub(crate) struct Retention {
    /// Entries before this index are not sent any more.
    first: AtomicU64,
    /// For each follower, the index that follows the last snapshot that it was offered.
    after_snapshot: Mutex<BTreeMap<NodeId, u64>>,
}

impl Retention {
    /// Whether the entry at `index` only awaits its purge.
    pub(crate) fn has_given_up(&self, index: u64) -> bool {
        index < self.first.load(Ordering::Relaxed)
    }

    /// Notes that `follower` is being sent a snapshot, after which it needs the entries from `next` on.
    pub(crate) fn note_snapshot(&self, follower: NodeId, next: u64) {
        self.after_snapshot.lock().insert(follower, next);
    }

    /// The oldest entry that a follower needs, given each one's next index. Those that are behind `oldest` do not count.
    fn needed(&self, followers: impl IntoIterator<Item = (NodeId, u64)>, oldest: u64) -> Option<u64> {
        let after_snapshot = self.after_snapshot.lock();
        let next =
            |(follower, next): (NodeId, u64)| next.max(after_snapshot.get(&follower).map_or(0, |at| *at));
        followers.into_iter().map(next).filter(|next| *next >= oldest).min()
    }
}

/// Keeps one replica's log short.
pub(crate) struct Compactor {
    pub(crate) raft: RaftHandle,
    pub(crate) state: Arc<GroupState>,
    pub(crate) retention: Arc<Retention>,
    pub(crate) clock: Arc<dyn Clock>,
    /// How many entries stay behind a snapshot.
    pub(crate) kept_entries: u64,
}

impl Compactor {
    /// Runs until the group stops.
    pub(crate) async fn run(self) {
        let log = self.state.log();
        loop {
            tokio::select! {
                biased;
                () = self.state.snapshot_built() => {}
                () = log.too_long() => {}
            }
            self.clock.sleep(REST).await;
            if self.compact(&log).await.is_err() {
                return;
            }
        }
    }

    async fn compact(&self, log: &GroupWal) -> Result<(), Fatal<TypeConfig>> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        let after_snapshot = metrics.snapshot.next_index();
        let mut first = after_snapshot.saturating_sub(self.kept_entries);
        let mut given_up = 0;
        if let Some(allowance) = log.allowance() {
            let followers = metrics.replication.iter().flatten();
            let followers = followers.map(|(node, matched)| (*node, matched.next_index())).collect();
            let wanted = self.first_kept(log, allowance, followers).min(metrics.last_applied.next_index());
            if wanted > after_snapshot {
                self.raft.trigger().snapshot().await?;
            }
            given_up = wanted.min(after_snapshot);
            first = first.max(given_up);
        }
        if first > metrics.purged.next_index() {
            self.raft.trigger().purge_log(first - 1).await?;
            self.retention.first.fetch_max(given_up, Ordering::Relaxed);
        }
        Ok(())
    }

    /// The first entry that stays of a log that is too long.
    fn first_kept(&self, log: &GroupWal, allowance: usize, followers: Vec<(NodeId, u64)>) -> u64 {
        let first = log.tail_start(allowance);
        if log.is_over_hard_limit() {
            return first;
        }
        let oldest = log.tail_start(self.state.bytes().max(MIN_LAG));
        self.retention.needed(followers, oldest).map_or(first, |needed| needed.min(first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_stay_for_followers_that_are_near_or_are_getting_a_snapshot() {
        let (retention, followers) = (Retention::default(), [(1, 90), (2, 70), (3, 10)]);
        assert_eq!(retention.needed(followers, 50), Some(70));
        retention.note_snapshot(3, 60);
        assert_eq!(retention.needed(followers, 50), Some(60));
        assert_eq!(retention.needed(followers, 80), Some(90));
    }
}
