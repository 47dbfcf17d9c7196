//! What happened to a run's nodes: the lines of `node-events.jsonl`. They are observations, and [`super::nodes`] judges them.
#![allow(missing_docs, reason = "internal, and most names suffice")]

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::busy_time::BusyPeriod;
use super::errors::ErrorCounts;

/// Nanoseconds since the run began. Negative for what a window of a watch inherits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Time(pub i64);

impl Time {
    #[must_use]
    pub fn from_ns(ns: u64) -> Self {
        Self(i64::try_from(ns).unwrap_or(i64::MAX))
    }

    /// Zero for a time before the run.
    #[must_use]
    pub fn ns(self) -> u64 {
        u64::try_from(self.0).unwrap_or(0)
    }

    /// Zero if `earlier` is later.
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
    Agent,
    Commands,
    /// Only somebody else.
    External,
}

/// One observation. Where its `node` is optional, none means all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum NodeEvent {
    Begin(Setting),
    /// The node has neither an endpoint of its own, nor a probe, nor an agent.
    HealthUnchecked {
        node: String,
    },
    /// Its health probe shows only that it runs or listens.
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
    /// A run of a maintenance command. Its error is no finding.
    Maintenance {
        name: String,
        node: String,
        period: Period,
        error: Option<String>,
    },
    Exit(Exit),
    ProcessEnd(ProcessEnd),
    /// The node was down, or did not start, while no fault held it. It may have failed earlier.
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
    /// A fault outlasted the attempts to heal it. `unhealed` is what a later attempt left too, with the remedies.
    FailedHeal {
        node: Option<String>,
        at: Time,
        unhealed: Vec<String>,
    },
    /// The machine lacked a resource, perhaps from `at` on.
    Shortage {
        node: Option<String>,
        at: Time,
        reason: String,
    },
    /// Growler's client, or the user's, kept the probes of this node, or of the cluster's route, from being sent.
    ClientFailure {
        node: Option<String>,
        period: Period,
        reason: String,
    },
    Busy(BusyPeriod),
    FinalReads {
        from: Time,
        until: Time,
    },
    /// They could have shown nothing, or a false loss.
    FinalReadsSkipped,
    End {
        at: Time,
    },
}

/// The nodes before the load.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Setting {
    pub nodes: BTreeMap<String, Controller>,
    /// Whether growler has started all that run, and would see each exit.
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
    /// Lasts until the node is ready for the first time. With agents, founders join too.
    Join,
    /// Lasts until it is ready again.
    Replace,
    /// Never ends.
    Leave,
    /// A command that may exchange the node's process, as the launcher of a daemon does.
    Command,
    CustomFault(String),
    DiskErrors,
    /// Never ends.
    Corruption,
}

/// An end of a node's main process that growler did not ask for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Exit {
    pub node: String,
    pub kind: ExitKind,
    /// Known for a child process.
    pub status: Option<String>,
    /// What a child process logged last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_line: Option<String>,
    pub last_seen: Time,
    pub noticed: Time,
    /// When the node was found running again, although growler had not started it.
    pub returned: Option<Time>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExitKind {
    /// The host stayed up, and growler had started or restarted the node.
    OfStartedNode,
    /// The host stayed up, and somebody else had started the node.
    OfForeignNode,
    /// A stop had seemed to fail, and may have taken effect late.
    AfterFailedStop,
    /// The agent was lost too, as when a host is rebooted.
    WithAgent,
    /// No agent can say whether the node runs.
    Unconfirmed,
}

impl Exit {
    /// The best estimate of when it happened.
    pub(super) fn time(&self) -> Time {
        match self.kind {
            ExitKind::WithAgent | ExitKind::Unconfirmed => self.last_seen,
            _ => self.noticed,
        }
    }
}

/// An end of another of a node's processes, which its manager survived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ProcessEnd {
    pub node: String,
    pub program: String,
    pub noticed: Time,
    /// Until when growler looked for a successor.
    pub waited_until: Time,
    /// When another process took its place.
    pub replaced: Option<Time>,
    /// When the whole node went down instead.
    pub node_down: Option<Time>,
}

/// Probes that began together, and were repeated until they were served.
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
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Probe {
    /// None if it took the clients' route to the cluster as a whole: a shared endpoint, or whichever node leads.
    pub node: Option<String>,
    pub request: ProbeRequest,
    pub served: Option<Time>,
    pub errors: ErrorCounts,
    /// Whether its endpoint refused a direct connection after the deadline.
    pub is_unreachable: bool,
    /// When the injection of a fault began that found such requests already failing. None has been served since.
    pub failed_by: Option<Time>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProbeRequest {
    /// A `write`, `strong read` or `eventual read` of a canary item.
    Item { kind: String, partition: String },
    /// The node's `ready` probe, or a request to its own endpoint.
    Health,
    /// What shows only that the node runs, listens or responds.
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

/// What sentences and reports call the destination of a probe.
pub(crate) fn destination(node: Option<&str>) -> &str {
    node.unwrap_or("the cluster")
}

impl Round {
    /// The probes that had their full time, and were not served in it.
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
