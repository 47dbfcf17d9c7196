//! How a leader store works, and each of its replica groups: how reads are made strong, and the times of consensus.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use super::protocol::types::NodeId;
use super::protocol::wire::GroupId;
use crate::bugs::{Bug, Bugs};

/// Settings of the leader style that fit together.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How many partitions there are.
    pub partitions: u32,
    /// How strong reads are made strong.
    pub reads: Reads,
    /// The times of consensus.
    pub timing: Timing,
    /// Entries between snapshots.
    pub snapshot_entries: u64,
    /// How long a client's token makes all requests with it one transaction.
    pub token_window: Duration,
    /// The read units, and as many write units, that each table and each global index has a second; none: no limit.
    pub capacity: Option<u32>,
}

impl Options {
    /// How often partitions are told how much time has passed: five times in the shortest time that matters.
    pub(crate) fn ages(&self) -> Duration {
        (self.token_window / 5).clamp(Duration::from_secs(1), Duration::from_secs(60))
    }
}

/// How strong reads are made strong.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// By read index.
    Index,
    /// By the leader's lease.
    Lease,
}

/// The times of consensus, all by the node's monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// How long a follower stays loyal to a leader that it no longer hears.
    pub election: Duration,
    /// How often a leader that has nothing to say is heard.
    pub heartbeat: Duration,
}

impl Timing {
    /// How long after sending an acknowledged heartbeat a leader may answer reads by itself: with
    /// this node's clock 5 % slow and a follower's 5 % fast it still ends before the follower's
    /// election timeout (0.88 / 0.95 < 1 / 1.05).
    pub(crate) fn read_lease(&self) -> Duration {
        self.election * 88 / 100
    }

    /// How long a restarted node stays out of elections: an election timeout and its own drift.
    pub(crate) fn wait_after_restart(&self) -> Duration {
        self.election * 5 / 4
    }

    /// After loyalty ended a follower waits between 3/5 and 1 of an election timeout before it
    /// stands for election.
    pub(crate) fn config(&self, group: GroupId, me: NodeId, options: &GroupOptions) -> Config {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        // A node that lost what it had acknowledged breaks the protocol. Elsewhere that is a reason
        // to stop; with these bugs it is the point, and the others must live with it.
        let forgets = options.bugs.has(Bug::NoFsync) || options.bugs.has(Bug::NoReplay);
        // Replicas that all save their tables at the same entry would all be slow at once.
        let sooner = options.snapshot_entries / 32 * (me.saturating_sub(1) % 8);
        Config {
            cluster_name: format!("group {group}"),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election * 3 / 5),
            election_timeout_max: millis(self.election),
            enable_pre_vote: Some(true),
            enable_leader_restore: Some(false),
            enable_elect: false,
            max_payload_entries: 512,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(options.snapshot_entries - sooner),
            max_in_snapshot_log_to_keep: options.snapshot_entries / 2,
            replication_lag_threshold: options.snapshot_entries,
            purge_batch_size: 64,
            backoff: String::from("100ms 100ms 100ms"),
            allow_log_reversion: Some(forgets),
            ..Config::default()
        }
    }
}

/// How a group is run.
#[derive(Clone, Copy, Debug)]
pub struct GroupOptions {
    /// How strong reads are made strong.
    pub reads: Reads,
    /// The times of consensus.
    pub timing: Timing,
    /// A snapshot is taken after this many entries at most; half as many stay in the log behind it.
    pub snapshot_entries: u64,
    /// The planted bug, if any.
    pub bugs: Bugs,
}
