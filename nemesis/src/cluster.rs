//! The traits through which a nemesis controls a cluster.
//!
//! A cluster has named nodes and optional capabilities. A fault whose capabilities are missing is skipped, and the plan records
//! why. The bundled store, a user's cluster and a bare endpoint all implement these traits.

mod disks;
pub mod file_patterns;
mod impairment;
pub mod lease;
mod shape;
pub mod trap;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use async_trait::async_trait;
pub use disks::{Corruption, DiskErrors, DiskEvent, Disks};
use growler_plan::{Grudge, NodeName};
pub use impairment::{Impairment, Impairments};
use serde::{Deserialize, Serialize};
use serde_json::Value;
pub use shape::{Membership, PlacedPartition, Placement, Placements, Splits};

/// A system under test, as faults see it.
pub trait Cluster: Send + Sync {
    /// The nodes, in order, spares included. The list never changes.
    fn nodes(&self) -> Vec<NodeName>;

    /// The nodes that are neither members nor running at the start.
    fn spares(&self) -> Vec<NodeName> {
        Vec::new()
    }

    /// The zone of each node that has one.
    fn zones(&self) -> BTreeMap<NodeName, String> {
        BTreeMap::new()
    }

    /// The cell of each node that has one.
    fn cells(&self) -> BTreeMap<NodeName, String> {
        BTreeMap::new()
    }

    /// The region of each node that has one.
    fn regions(&self) -> BTreeMap<NodeName, String> {
        BTreeMap::new()
    }

    /// Adding and removing of nodes.
    fn membership(&self) -> Option<&dyn Membership> {
        None
    }

    /// Splitting of partitions.
    fn splits(&self) -> Option<&dyn Splits> {
        None
    }

    /// Lookup of replica placement.
    fn placements(&self) -> Option<&dyn Placements> {
        None
    }

    /// Starting, killing and pausing of node processes.
    fn processes(&self) -> Option<&dyn Processes> {
        None
    }

    /// Cutting and slowing of links.
    fn network(&self) -> Option<&dyn Network> {
        None
    }

    /// Setting of node clocks.
    fn clocks(&self) -> Option<&dyn Clocks> {
        None
    }

    /// Faults of the nodes' data directories.
    fn disks(&self) -> Option<&dyn Disks> {
        None
    }

    /// Lookup of leaders.
    fn roles(&self) -> Option<&dyn Roles> {
        None
    }

    /// Faults of client requests.
    fn requests(&self) -> Option<&dyn Requests> {
        None
    }

    /// Faults that only this cluster has.
    fn custom_faults(&self) -> Option<&dyn CustomFaults> {
        None
    }

    /// The leases of growler's agents. Their type is internal, so other clusters keep the default.
    fn leases(&self) -> Option<&dyn lease::NodeLeases> {
        None
    }

    /// Crashes at the calls to growler's disks. That type is internal too.
    fn crash_points(&self) -> Option<&dyn trap::CrashPoints> {
        None
    }
}

/// Why a fault could not be injected or undone.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{action} {node}: {reason}")]
pub struct ClusterError {
    /// What was tried, as a verb: `kill`, `resume`, `cut`.
    pub action: &'static str,
    /// The node concerned.
    pub node: NodeName,
    /// What went wrong.
    pub reason: String,
}

impl ClusterError {
    pub(crate) fn new(action: &'static str, node: &str, reason: impl Into<String>) -> Self {
        Self { action, node: node.to_owned(), reason: reason.into() }
    }
}

/// Why a fault mechanism does not work on this machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}{}", .remedy.as_ref().map(|remedy| format!("; {remedy}")).unwrap_or_default())]
pub struct Unavailable {
    /// What was tried, and how it failed.
    pub reason: String,
    /// What the user can do about it.
    pub remedy: Option<String>,
}

impl Unavailable {
    /// A failure with no known remedy.
    pub fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), remedy: None }
    }

    /// The same failure, with what to do about it.
    #[must_use]
    pub fn with_remedy(self, remedy: impl Into<String>) -> Self {
        Self { remedy: Some(remedy.into()), ..self }
    }
}

/// The state of a node's process, according to the operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProcessState {
    /// It runs.
    Running,
    /// It is stopped by SIGSTOP.
    Stopped,
    /// It is gone.
    Dead,
}

/// How a graceful stop ended. A field is `None` if it does not apply or is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Shutdown {
    /// The name of the signal that was sent.
    pub signal: Option<&'static str>,
    /// The exit code of the process. None if a signal ended it.
    pub exit_code: Option<i32>,
    /// Whether it did not exit in time, and got SIGKILL.
    pub killed: Option<bool>,
}

/// Control of node processes.
#[async_trait]
pub trait Processes: Send + Sync {
    /// Sends SIGKILL, and waits until the process is gone.
    async fn kill(&self, node: &str) -> Result<(), ClusterError>;

    /// Restarts a dead node from its data directory, and waits until it listens. No-op if it runs.
    async fn start(&self, node: &str) -> Result<(), ClusterError>;

    /// Sends SIGSTOP, and waits until the process is stopped.
    async fn pause(&self, node: &str) -> Result<(), ClusterError>;

    /// Sends SIGCONT. No-op if it runs.
    async fn resume(&self, node: &str) -> Result<(), ClusterError>;

    /// The state of the node's process.
    fn state(&self, node: &str) -> ProcessState;

    /// The process id of a node that is not dead, where there is one.
    fn pid(&self, node: &str) -> Option<u32> {
        let _ = node;
        None
    }

    /// The file to which the node's output is appended, where there is one.
    fn log(&self, node: &str) -> Option<PathBuf> {
        let _ = node;
        None
    }

    /// Whether every node can be stopped gracefully.
    fn can_shut_down(&self) -> bool {
        false
    }

    /// Asks a running node to exit, and waits until it is gone. Kills it if that takes too long.
    ///
    /// # Errors
    /// When it could not be asked, or is still there.
    async fn shut_down(&self, node: &str) -> Result<Shutdown, ClusterError> {
        Err(ClusterError::new("shut down", node, "this cluster cannot stop a node gracefully"))
    }

    /// Whether every node has a second program to upgrade to.
    fn can_upgrade(&self) -> bool {
        false
    }

    /// Selects the upgraded or the original program for the node's next start.
    ///
    /// # Errors
    /// When it has none.
    fn upgrade(&self, node: &str, upgraded: bool) -> Result<(), ClusterError> {
        let _ = upgraded;
        Err(ClusterError::new("upgrade", node, "no upgrade command is configured"))
    }

    /// Whether this process created the node for the test. Any other node may fail to start for external reasons, so that is no finding.
    fn is_ours(&self, node: &str) -> bool {
        let _ = node;
        true
    }

    /// Tells the crash detector which failures of the node a disk fault excuses.
    fn note_disk(&self, node: &str, event: DiskEvent) {
        let _ = (node, event);
    }
}

/// Faults that the user defines.
#[async_trait]
pub trait CustomFaults: Send + Sync {
    /// Begins the fault of this name. It is ended later even if this fails.
    async fn begin(&self, name: &str) -> Result<(), ClusterError>;

    /// Ends the fault of this name. May be called repeatedly.
    async fn end(&self, name: &str) -> Result<(), ClusterError>;

    /// Whether there is evidence that the fault took effect.
    async fn shows(&self, name: &str) -> bool;

    /// Says how long the fault that begins next is planned to last, so that it can expire by itself.
    fn announce(&self, name: &str, length: std::time::Duration) {
        let _ = (name, length);
    }

    /// Whether the fault acts on one node at a time. The methods below are then called for each target, instead of those
    /// above. Any other fault has no targets.
    fn is_per_node(&self, name: &str) -> bool {
        let _ = name;
        false
    }

    /// Begins the fault on one node.
    async fn begin_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        Err(ClusterError::new("begin", node, format!("the fault {name} cannot target a node")))
    }

    /// Ends the fault on one node.
    async fn end_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        Err(ClusterError::new("end", node, format!("the fault {name} cannot target a node")))
    }

    /// Whether there is evidence that the fault took effect on this node.
    async fn shows_on(&self, name: &str, node: &str) -> bool {
        let _ = (name, node);
        false
    }
}

/// How single connections break.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flaw {
    /// Both sides get an RST in the middle of a message.
    Reset,
    /// The connection silently drops everything, even after the heal, as if a router had forgotten it. Only a timeout detects that.
    HalfOpen,
    /// Bytes trickle through, at a low rate that all connections share.
    Drip,
    /// The connection occasionally stalls for a second.
    Stall,
    /// One side sees the connection close, while the other continues for a second.
    SlowClose,
}

/// Control of links.
#[async_trait]
pub trait Network: Send + Sync {
    /// Replaces the cut links. Bytes in the named directions are dropped, without FIN or RST. Connections that lost bytes and are
    /// no longer cut are reset, unless the network forwards packets.
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError>;

    /// Delays every byte in the named directions. An empty grudge ends the delay.
    async fn set_delay(&self, on: &Grudge, delay_ms: u64) -> Result<(), ClusterError>;

    /// Breaks single connections that use the named directions; `None` ends that. Half-open connections stay half-open.
    ///
    /// # Errors
    /// When a link could not be switched, or this network cannot do it.
    async fn set_flaw(&self, on: &Grudge, flaw: Option<Flaw>) -> Result<(), ClusterError> {
        let _ = (on, flaw);
        Err(ClusterError::new("spoil", "links", "this network does not control individual connections"))
    }

    /// Replaces the packet impairments. Directions that are not named are healed.
    ///
    /// # Errors
    /// When a link could not be switched, or this network cannot do it.
    async fn set_impairments(&self, all: &Impairments) -> Result<(), ClusterError> {
        let _ = all;
        Err(ClusterError::new("impair", "links", "this network does not control individual packets"))
    }

    /// Whether it forwards packets rather than the bytes of connections.
    fn sees_packets(&self) -> bool {
        false
    }

    /// Counters since the start, per direction `"from->to"`: `bytes_dropped`, `bytes_delayed`,
    /// and either `connects_held` and `connections_reset`, or `packets_*` where it sees packets.
    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>>;
}

/// A fault of one request between a client and its node, as a gateway or a broken connection would cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mishap {
    /// The request is applied, and the response is lost.
    AnswerLost,
    /// The client sees a broken connection, and the write arrives later.
    Late,
    /// A duplicate arrives later. Only for reads, and for transactions, which their token makes idempotent.
    Twice,
    /// The request is dropped, and the client gets an internal error.
    Error,
    /// The request is dropped, and the client gets a throttling error.
    Throttled,
}

/// Which requests fail, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mishaps {
    /// Requests to these nodes are affected.
    pub nodes: BTreeSet<NodeName>,
    /// Applied in turn, skipping those that do not apply to a request.
    pub mishaps: Vec<Mishap>,
    /// One request in this many is affected.
    pub every: u64,
    /// The delay of late and duplicate requests, in milliseconds.
    pub delay_ms: u64,
}

/// Control of the requests that clients send.
#[async_trait]
pub trait Requests: Send + Sync {
    /// Replaces all request faults. The first entry that matches a request applies. With an empty list, waits until all delayed
    /// requests have arrived.
    ///
    /// # Errors
    /// When a delayed request is still pending after a long time.
    async fn set_mishaps(&self, all: Vec<Mishaps>) -> Result<(), ClusterError>;

    /// How many requests this mishap has affected since the start.
    fn met(&self, mishap: Mishap) -> u64;
}

/// A node's clock, as the nemesis sets it: relative to the host's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ClockSetting {
    /// Nanoseconds added to wall-clock time.
    pub offset_ns: i64,
    /// Parts per million by which the node's clocks (wall and monotonic) run fast; negative: slow.
    pub drift_ppm: i64,
}

/// Control of node clocks.
#[async_trait]
pub trait Clocks: Send + Sync {
    /// Sets a node's clock; the default setting is the host's own clock again.
    async fn set(&self, node: &str, setting: ClockSetting) -> Result<(), ClusterError>;

    /// The offset from the host's wall clock that the node reports, in nanoseconds.
    ///
    /// # Errors
    /// When the node does not respond.
    async fn reported_offset_ns(&self, node: &str) -> Result<i64, ClusterError>;
}

/// Control of the clients' load, for the `surge` fault. No method may block.
pub trait LoadControl: Send + Sync {
    /// Multiplies the normal load by `factor`; 1 ends a surge. The nemesis never overlaps surges.
    fn set_factor(&self, factor: u32);

    /// How many operations the clients have started since the run began, those of surges included.
    fn offered(&self) -> u64;

    /// How many of those a surge added.
    fn added(&self) -> u64;
}

/// Lookup of leaders.
#[async_trait]
pub trait Roles: Send + Sync {
    /// The leader of each partition, where it is known.
    async fn leaders(&self) -> BTreeMap<String, Option<NodeName>>;
}

/// A `nemesis` event for the history.
#[derive(Debug, Clone, PartialEq)]
pub struct NemesisEvent {
    /// The fault, and whether it begins or ends: `partition`, `heal-partition`, `kill`, `start`, …
    pub f: String,
    /// Targets and detail.
    pub value: Value,
}
