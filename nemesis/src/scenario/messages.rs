//! What the scheduler learns, and what it orders. Times count from the start of the run.

use std::time::Duration;

use growler_plan::site::Site;
use growler_plan::{Change, FaultEntry, NodeName};
use serde_json::Value;

/// Counts the faults of one scenario.
pub(crate) type FaultNumber = usize;

#[derive(Debug, Clone, PartialEq)]
pub enum Observation {
    Served(Served),
    /// The partitions that the node claims to lead from now on.
    Leads {
        node: NodeName,
        partitions: Vec<String>,
    },
    /// The probes after a heal have all been served, or have reached their deadline.
    Probed {
        began: Duration,
        has_recovered: bool,
        unserving: Vec<NodeName>,
    },
    /// The probes wait this much longer than usual, since a node is catching up after a long lag.
    CatchUpTime(Duration),
    Load(LoadState),
    Members(Vec<NodeName>),
    /// The changes of membership that the cluster could make now, each with its node.
    PossibleChanges(Vec<(Change, NodeName)>),
    /// A maintenance command is running.
    Maintaining,
    /// A node's latest use of a site.
    DiskCall {
        site: Site,
        node: NodeName,
        at: Duration,
        /// Whether it was a write that crossed a sector.
        can_be_torn: bool,
    },
    Injected {
        fault: FaultNumber,
        /// A power loss may have become a kill at its crash point.
        kind: String,
        targets: Vec<NodeName>,
        detail: Value,
    },
    /// The fault is healed, or was never injected.
    Ended {
        fault: FaultNumber,
        took_effect: bool,
    },
}

impl Observation {
    pub(crate) fn injected(number: FaultNumber, fault: &FaultEntry) -> Self {
        Self::Injected {
            fault: number,
            kind: fault.fault.clone(),
            targets: fault.targets.clone(),
            detail: fault.detail.clone(),
        }
    }
}

/// An operation that succeeded.
#[derive(Debug, Clone, PartialEq)]
pub struct Served {
    /// None behind a shared endpoint.
    pub node: Option<NodeName>,
    pub partition: Option<String>,
    pub is_write: bool,
    pub invoked: Duration,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct LoadState {
    /// A checkpoint is reading the keys that were written since the one before.
    pub is_at_checkpoint: bool,
    /// How long checkpoints have paused the load so far.
    pub paused: Duration,
    pub is_reading_witnesses: bool,
    /// Whether the workload has written a witness.
    pub has_witnesses: bool,
    /// How many writes of the latest flood got no definite response.
    pub unanswered_writes: u64,
    /// Whether the workload can delete all its keys.
    pub can_empty: bool,
    /// Whether it has deleted all keys, or read them again, as the latest [`LoadMix`] demands.
    pub has_done_mix: bool,
    /// Bursts and witnesses have used up the coming arrivals.
    pub is_ahead_of_rate: bool,
    /// It has done too little for a pass.
    pub lacks_minimums: bool,
    pub lacks_failovers: bool,
}

/// What the load does with its witness keys, until the next order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WitnessOrder {
    #[default]
    Rest,
    /// Write and delete a few, and keep writing at growing intervals.
    Write,
    /// The same, with many writes for the isolated nodes.
    Flood,
    /// Read the recent ones, once.
    Read,
}

/// What the workers send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoadMix {
    Usual,
    /// Writes, and only to the nodes that are not out, so that those fall behind as fast as possible.
    OnlyWrites,
    /// A read and then a delete of each key, and then nothing.
    Deletes,
    /// A read of each key that was deleted, and then nothing.
    Rereads,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScenarioProgress {
    /// The scenario that begins.
    pub name: String,
    /// How far the run's goals are met. It may fall, since each new disk site is a goal.
    pub percent_met: u64,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Command {
    /// Its planned end is only an estimate.
    Inject(FaultNumber, Box<FaultEntry>),
    Heal(FaultNumber),
    Witness(WitnessOrder),
    Mix(LoadMix),
    Maintain,
    Flood,
    Checkpoint,
    Announce(ScenarioProgress),
}

pub(super) fn nanoseconds(time: Duration) -> u64 {
    time.as_nanos().try_into().unwrap_or(u64::MAX)
}
