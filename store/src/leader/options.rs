//! The settings of the leader mode and of its Raft groups.

use std::time::Duration;

use openraft::{Config, SnapshotPolicy};

use super::protocol::types::NodeId;
use super::protocol::wire::GroupId;
use crate::bugs::{Bug, Bugs};

/// Validated settings of the leader mode.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How many partitions there are.
    pub partitions: u32,
    /// How a leader proves that a read is linearizable.
    pub reads: Reads,
    /// Raft's timeouts.
    pub timing: Timing,
    /// Entries between snapshots.
    pub snapshot_entries: u64,
    /// How long requests with the same `ClientRequestToken` are idempotent.
    pub token_window: Duration,
    /// The read units, and as many write units, a second for each table and global index. None is no limit.
    pub capacity: Option<u32>,
    /// How each table's own throughput is enforced, and how many requests a node takes.
    pub throughput: CapacityOptions,
    /// Replicas per partition in a new cluster; none: one per founder.
    pub replicas: Option<u32>,
    /// How long a node may be unreachable before other nodes take over its replicas.
    pub replace_after: Duration,
    /// When a partition splits.
    pub splits: SplitOptions,
    /// How often the log is archived.
    pub archive_interval: Duration,
    /// How long an expired item stays.
    pub ttl_delay: Duration,
}

impl Options {
    /// How often partitions log the elapsed time: five times per token window, the shortest period that depends on it.
    pub(crate) fn ages(&self) -> Duration {
        (self.token_window / 5).clamp(Duration::from_secs(1), Duration::from_secs(60))
    }
}

/// When a partition splits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SplitOptions {
    /// The bytes of items and index entries above which a partition splits.
    pub(crate) size: Option<u64>,
    /// The requests per second above which it splits.
    pub(crate) heat: Option<u64>,
    /// The time over which that rate is measured.
    pub(crate) window: Duration,
    /// No split starts once there are so many open partitions.
    pub(crate) max_partitions: u32,
}

/// The settings of per-table capacity. A number for `capacity` is in [`Options::capacity`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CapacityOptions {
    /// Whether each table's own throughput is enforced.
    pub(crate) per_table: bool,
    /// How long unused capacity is saved.
    pub(crate) burst: Duration,
    pub(crate) scaling: Option<Scaling>,
    /// The most requests that a node works on at a time.
    pub(crate) max_requests: usize,
    /// How long a request may wait for its turn.
    pub(crate) queue_timeout: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Scaling {
    /// The time over which use is averaged.
    pub(crate) window: Duration,
    /// Capacity is not lowered below this.
    pub(crate) min: u64,
    /// Capacity is not raised above this.
    pub(crate) max: u64,
}

/// How a leader proves that a read is linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reads {
    /// By read index.
    Index,
    /// By the leader's lease.
    Lease,
}

/// Raft's timeouts, on the node's monotonic clock.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// How long a follower refuses other candidates after it last heard from its leader.
    pub election: Duration,
    /// The interval between an idle leader's heartbeats.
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

    /// Once its leader has been silent for an election timeout, a follower waits between 3/5 and 1 of another before it
    /// stands for election.
    pub(crate) fn config(&self, group: GroupId, me: NodeId, options: &GroupOptions) -> Config {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        // A node that loses acknowledged entries violates Raft, which normally stops the group. These bugs do so on purpose.
        let forgets = options.bugs.has(Bug::NoFsync) || options.bugs.has(Bug::NoReplay);
        // Staggered, or all replicas would be slow from a snapshot at once.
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
            // The group's `Compactor` purges the log.
            max_in_snapshot_log_to_keep: u64::MAX,
            replication_lag_threshold: options.snapshot_entries,
            backoff: String::from("100ms 100ms 100ms"),
            allow_log_reversion: Some(forgets),
            ..Config::default()
        }
    }
}

/// The settings of one Raft group.
#[derive(Clone, Copy, Debug)]
pub struct GroupOptions {
    /// How a leader proves that a read is linearizable.
    pub reads: Reads,
    /// Raft's timeouts.
    pub timing: Timing,
    /// A snapshot is taken after this many entries at most; at most half as many stay in the log behind it.
    pub snapshot_entries: u64,
    /// The planted bug, if any.
    pub bugs: Bugs,
}
