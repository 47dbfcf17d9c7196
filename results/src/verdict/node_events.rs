//! What happened to a run's nodes: the lines of `node-events.jsonl`. They are only observations, from which [`super::nodes`]
//! derives a verdict.
//!
//! An *agent* is growler's process on a node's host. A *probe* is a request that tests whether a node serves. Probes are sent in
//! *rounds*, after a heal or at the end of the load.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_plan::ExitKind;
use serde::{Deserialize, Serialize};

use super::busy_time::BusyPeriod;
use super::errors::ErrorCounts;

/// Nanoseconds since the run began. It is negative for an event that a window of `growler watch` inherits from before its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Time(pub i64);

impl Time {
    #[must_use]
    pub fn from_ns(ns: u64) -> Self {
        Self(i64::try_from(ns).unwrap_or(i64::MAX))
    }

    /// The time in nanoseconds, or zero if it is before the run.
    #[must_use]
    pub fn ns(self) -> u64 {
        u64::try_from(self.0).unwrap_or(0)
    }

    /// The time elapsed since `earlier`, or zero if `earlier` is later.
    pub(super) fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(Self(self.0.saturating_sub(earlier.0)).ns())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Period {
    pub from: Time,
    /// None if it has not ended.
    pub until: Option<Time>,
}

impl Period {
    pub(super) fn overlaps(self, from: Time, until: Time) -> bool {
        self.from <= until && self.until.is_none_or(|end| from <= end)
    }
}

/// Who starts and stops a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Controller {
    /// Growler alone: the node is its child process.
    Local,
    /// Growler alone, through an agent: the node is a container in its copy of a Compose stack.
    Stack,
    Agent,
    Commands,
    /// Somebody else: growler can neither start nor stop the node.
    External,
}

impl Controller {
    /// Whether growler created the node for this run, so that nobody else stops or loads it.
    pub(super) fn is_owner(self) -> bool {
        matches!(self, Self::Local | Self::Stack)
    }

    pub(super) fn has_agent(self) -> bool {
        matches!(self, Self::Stack | Self::Agent)
    }
}

/// One observation about a run's nodes, faults or probes. In a variant whose `node` is optional, `None` means all nodes, unless
/// the variant says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum NodeEvent {
    Begin(Setting),
    /// The node's health cannot be checked, because it has no endpoint of its own, no probe and no agent.
    HealthUnchecked {
        node: String,
    },
    /// The node's health probe shows only that it runs or listens.
    ReadinessUnchecked {
        node: String,
    },
    /// The cluster's endpoint chooses the replica of each read, and may never choose some.
    ReplicasHidden,
    /// The partitions that the node claims to lead from now on.
    Leads {
        node: String,
        at: Time,
        partitions: Vec<String>,
    },
    /// A fault of the plan, from its injection to its heal.
    Fault {
        kind: String,
        reach: Reach,
        period: Period,
    },
    Intervention(Intervention),
    /// The clocks become wrong, or right again, in a system whose file does not say which skew it tolerates.
    UnpromisedSkew {
        at: Time,
        is_active: bool,
    },
    /// A run of a maintenance command. An error from it is not a finding.
    Maintenance {
        name: String,
        node: String,
        period: Period,
        error: Option<String>,
    },
    Exit(Exit),
    ProcessEnd(ProcessEnd),
    /// The process that owned the node's listening socket ended, while the node's main process lived on.
    ServerEnd {
        node: String,
        at: Time,
        program: String,
        cause: EndCause,
    },
    /// The node was found down, or did not start, while no fault was keeping it down. It may have failed before `at`.
    FoundDown {
        node: String,
        at: Time,
        reason: String,
    },
    /// A restarted node was not ready within `deadline`, and still runs.
    SlowStart {
        node: String,
        reason: String,
    },
    /// The node did not start while its disk had a fault.
    FailedStart {
        node: String,
        at: Time,
        reason: String,
    },
    /// A line of the node's log matches its `alarms`.
    Alarm {
        node: String,
        at: Time,
        line: String,
    },
    Probes(Round),
    /// The nemesis got an error from a heal.
    HealError {
        reason: String,
    },
    /// The attempts to heal a fault failed. `unhealed` describes the faults that a later attempt also left active, and how to
    /// repair them.
    FailedHeal {
        node: Option<String>,
        at: Time,
        unhealed: Vec<String>,
    },
    /// The machine ran out of a resource, such as disk space. The shortage may have begun as early as `at`.
    Shortage {
        node: Option<String>,
        at: Time,
        reason: String,
    },
    /// Why the agents of a Compose stack were lost: their container or Docker's engine has stopped.
    AgentsLost {
        reason: String,
    },
    /// A service of a Compose stack, other than a node, exited with an error. The user's own stack might have restarted it.
    ServiceFailure {
        at: Time,
        reason: String,
    },
    /// A failure of growler's client, or the user's, prevented probes from being sent to this node. Without a node, it concerns
    /// the clients' route to the cluster.
    ClientFailure {
        node: Option<String>,
        period: Period,
        reason: String,
    },
    Busy(BusyPeriod),
    /// The longest time for which one of the run's processes waited for a core, in the measured part of the second wait.
    CpuWait {
        waited_ns: u64,
        measured_ns: u64,
    },
    FinalReads {
        from: Time,
        until: Time,
    },
    /// The final reads were skipped, because they would have shown nothing, or a loss that is not real.
    FinalReadsSkipped,
    End {
        at: Time,
    },
}

/// The cluster's nodes before the load, who controls each, and how long one may take to come back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Setting {
    pub nodes: BTreeMap<String, Controller>,
    /// Whether growler started every running node, and so would see each exit.
    pub are_watched: bool,
    /// How long a node may take to come back.
    pub deadline: Duration,
}

/// What a fault can disturb.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reach {
    /// Any node, since they depend on each other.
    Cluster,
    /// Only the clients' traffic to these nodes.
    ClientLinks(BTreeSet<String>),
}

/// A period in which growler acted on a node in a way that may end its process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Intervention {
    pub node: Option<String>,
    pub action: Action,
    pub period: Period,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// The node joins the cluster. This lasts until it is ready for the first time. With agents, the initial nodes join too.
    Join,
    /// The node is replaced. This lasts until it is ready again.
    Replace,
    /// The node leaves the cluster. The period never ends.
    Leave,
    /// A command that may replace the node's process, as the launcher of a daemon does.
    Command,
    CustomFault(String),
    DiskErrors,
    /// The node's files are corrupted. The period never ends.
    Corruption,
}

/// An exit of a node's main process that growler did not request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Exit {
    pub node: String,
    pub kind: ExitKind,
    /// The exit status, which is known only for a child process.
    pub status: Option<String>,
    /// What a child process logged last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_line: Option<String>,
    pub last_seen: Time,
    pub noticed: Time,
    /// When the node was found running again, although growler had not started it.
    pub returned: Option<Time>,
}

impl Exit {
    /// The best estimate of when the node exited.
    pub(super) fn time(&self) -> Time {
        self.kind.time(self.last_seen, self.noticed)
    }
}

/// An exit of one of a node's other processes, while the main process that manages it kept running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ProcessEnd {
    pub node: String,
    pub program: String,
    /// `None` if it was not watched, since it was young or may have been a job.
    pub cause: Option<EndCause>,
    pub noticed: Time,
    /// Until when growler waited for a replacement process.
    pub waited_until: Time,
    /// When another process replaced it.
    pub replaced: Option<Time>,
    /// When the whole node went down instead.
    pub node_down: Option<Time>,
}

/// How a node's process ended, while the supervisor that runs it lived on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EndCause {
    /// It died of this signal, which a program gets for its own errors.
    Crash(String),
    /// It exited with this status, which reports a failure.
    Failure(i32),
    /// Something sent it this signal, which is no request to end, and it was restarted.
    Killed(String),
    /// It exited with success or on request, and was restarted.
    Exit,
    /// It was restarted, and the kernel does not say how it ended.
    Unknown,
    /// It lived too briefly to show both that it served and how it ended.
    Brief,
}

/// A round of probes. They began together, and each was repeated until it was served or the round ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Round {
    pub occasion: Occasion,
    pub began: Time,
    pub deadline: Time,
    /// When the next fault or the end of the run stopped probes that were not served yet.
    pub cut_short: Option<Time>,
    pub probes: Vec<Probe>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Occasion {
    /// A heal has left no fault active.
    Heal,
    EndOfLoad,
    /// A busy machine can explain the last round's misses, so it is repeated without load.
    SecondWait,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Probe {
    /// `None` if the probe took the clients' route to the cluster as a whole: a shared endpoint, or the current leader.
    pub node: Option<String>,
    pub request: ProbeRequest,
    pub served: Option<Time>,
    pub errors: ErrorCounts,
    /// Whether its endpoint refused a direct connection after the deadline.
    pub is_unreachable: bool,
    /// Set if such requests were already failing when a fault was injected, and none has been served since. It is the time at
    /// which that injection began.
    pub failed_by: Option<Time>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeRequest {
    /// A `write`, `strong read` or `eventual read` of a canary item.
    Item { kind: String, partition: String },
    /// The node's `ready` probe, or a request to its own endpoint.
    Health,
    /// A check that shows only that the node runs, listens or responds.
    Liveness,
}

impl ProbeRequest {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Item { kind, .. } => kind,
            Self::Health => "health check",
            Self::Liveness => "liveness check",
        }
    }

    pub(crate) fn partition(&self) -> &str {
        match self {
            Self::Item { partition, .. } => partition,
            Self::Health | Self::Liveness => super::WHOLE,
        }
    }
}

/// The name of a probe's destination in messages: the node, or `the cluster` for `None`.
pub(crate) fn destination(node: Option<&str>) -> &str {
    node.unwrap_or("the cluster")
}

impl Round {
    /// The probes that were not served by the deadline. Empty if the round was cut short before then.
    pub fn missed(&self) -> impl Iterator<Item = &Probe> {
        let is_complete = self.cut_short.is_none_or(|at| at > self.deadline);
        self.probes.iter().filter(move |probe| is_complete && !self.has_served(probe))
    }

    #[must_use]
    pub fn has_missed(&self) -> bool {
        self.missed().next().is_some()
    }

    pub(super) fn has_served(&self, probe: &Probe) -> bool {
        probe.served.is_some_and(|at| at <= self.deadline)
    }
}
