//! What a nemesis may ask of a cluster.
//!
//! A cluster has nodes, known by name, and optional capabilities. A fault names the capabilities that it
//! needs; where one is missing, the fault is *skipped*, with the reason, and never silently so. The nemesis
//! knows clusters only through these traits: the bundled store, a cluster of the user's own and a bare
//! endpoint all look alike from here.

mod disks;
mod impairment;
mod shape;

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use disks::{Corruption, DiskErrors, DiskEvent, Disks};
pub use impairment::{Impairment, Impairments};
pub use shape::{Membership, PlacedPartition, Placement, Placements, Splits};

/// The name of a node. [`CLIENTS`] stands for all workers together: links between clients and nodes can be
/// cut like any other.
pub type NodeName = String;

/// The name under which the workers appear in a grudge.
pub const CLIENTS: &str = "clients";

/// Which nodes refuse bytes from which: `grudge[a]` holds the nodes whose bytes to `a` are swallowed. A
/// symmetric cut names both directions.
pub type Grudge = BTreeMap<NodeName, BTreeSet<NodeName>>;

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

    /// Knowledge of where the replicas are.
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

    /// Knowledge of who leads what.
    fn roles(&self) -> Option<&dyn Roles> {
        None
    }

    /// What becomes of the requests that clients send.
    fn requests(&self) -> Option<&dyn Requests> {
        None
    }

    /// Faults that only this cluster has.
    fn custom_faults(&self) -> Option<&dyn CustomFaults> {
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

/// Why a fault mechanism does not work on this machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}{}", .remedy.as_ref().map(|remedy| format!("; {remedy}")).unwrap_or_default())]
#[non_exhaustive]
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

/// What the operating system says of a node's process.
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

/// Control of node processes.
#[async_trait]
pub trait Processes: Send + Sync {
    /// SIGKILL, and waits until the process is gone.
    ///
    /// # Errors
    /// When the process could not be killed.
    async fn kill(&self, node: &str) -> Result<(), ClusterError>;

    /// Starts a dead node again from its data folder, and waits until it listens. No-op if it runs.
    ///
    /// # Errors
    /// When it does not start.
    async fn start(&self, node: &str) -> Result<(), ClusterError>;

    /// SIGSTOP, and waits until the process is stopped.
    ///
    /// # Errors
    /// When the process could not be stopped.
    async fn pause(&self, node: &str) -> Result<(), ClusterError>;

    /// SIGCONT. No-op if it runs.
    ///
    /// # Errors
    /// When the process could not be resumed.
    async fn resume(&self, node: &str) -> Result<(), ClusterError>;

    /// What the operating system says.
    fn state(&self, node: &str) -> ProcessState;

    /// The process id of a node that is not dead, where there is one.
    fn pid(&self, node: &str) -> Option<u32> {
        let _ = node;
        None
    }

    /// Whether each node has another program, which can take the place of the one that it runs.
    fn can_upgrade(&self) -> bool {
        false
    }

    /// Lets the node's next start run its other program, or the first one again.
    ///
    /// # Errors
    /// When it has none.
    fn upgrade(&self, node: &str, upgraded: bool) -> Result<(), ClusterError> {
        let _ = upgraded;
        Err(ClusterError {
            action: "upgrade",
            node: node.to_owned(),
            reason: "no upgrade command is configured".to_owned(),
        })
    }

    /// Whether it is a child of this process. If it is not, one that does not start again may be whoever's fault, and is no finding.
    fn is_ours(&self, node: &str) -> bool {
        let _ = node;
        true
    }

    /// Tells whoever watches the node for crashes what a disk fault excuses.
    fn note_disk(&self, node: &str, event: DiskEvent) {
        let _ = (node, event);
    }
}

/// Faults that somebody else makes when told to.
#[async_trait]
pub trait CustomFaults: Send + Sync {
    /// Begins the fault of this name.
    ///
    /// # Errors
    /// When that failed. It is ended all the same.
    async fn begin(&self, name: &str) -> Result<(), ClusterError>;

    /// Ends it. May be called again.
    ///
    /// # Errors
    /// When that failed.
    async fn end(&self, name: &str) -> Result<(), ClusterError>;

    /// Whether it shows that it took effect.
    async fn shows(&self, name: &str) -> bool;
}

/// How single connections break.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flaw {
    /// Both sides get an RST in the middle of a message.
    Reset,
    /// From some message on nothing arrives, and neither side is ever told, also not when the fault is over: as where a router has forgotten
    /// the connection. Only who watches for silence gets rid of it.
    HalfOpen,
    /// A few bytes at a time, and not many a second over all connections together.
    Drip,
    /// Now and then everything waits for a second, and then goes on.
    Stall,
    /// One side is told that the other has hung up, which goes on for a second as if nothing were.
    SlowClose,
}

/// Control of links.
#[async_trait]
pub trait Network: Send + Sync {
    /// Replaces what is cut by this grudge: bytes on the named directions are swallowed, without FIN or RST.
    /// Links that lost bytes and are no longer cut are reset, unless the network sees packets.
    ///
    /// # Errors
    /// When a link could not be switched.
    async fn set_grudge(&self, grudge: &Grudge) -> Result<(), ClusterError>;

    /// Delays every byte on the directions named by the grudge by this many milliseconds; an empty grudge
    /// ends it.
    ///
    /// # Errors
    /// When a link could not be switched.
    async fn set_delay(&self, on: &Grudge, delay_ms: u64) -> Result<(), ClusterError>;

    /// Lets single connections break in this way that use the directions named by the grudge; `None` ends it. Those that
    /// have fallen silent stay so.
    ///
    /// # Errors
    /// When a link could not be switched, or this network cannot do it.
    async fn set_flaw(&self, on: &Grudge, flaw: Option<Flaw>) -> Result<(), ClusterError> {
        let _ = (on, flaw);
        Err(ClusterError {
            action: "spoil",
            node: "links".to_owned(),
            reason: "this network does not control individual connections".to_owned(),
        })
    }

    /// Replaces what happens to single packets; directions that are not named are healed.
    ///
    /// # Errors
    /// When a link could not be switched, or this network cannot do it.
    async fn set_impairments(&self, all: &Impairments) -> Result<(), ClusterError> {
        let _ = all;
        Err(ClusterError {
            action: "impair",
            node: "links".to_owned(),
            reason: "this network does not control individual packets".to_owned(),
        })
    }

    /// Whether it forwards packets rather than the bytes of connections.
    fn sees_packets(&self) -> bool {
        false
    }

    /// Counters since the start, per direction `"from->to"`: `bytes_dropped`, `bytes_delayed`,
    /// and either `connects_held` and `connections_reset`, or `packets_*` where it sees packets.
    fn counters(&self) -> BTreeMap<String, BTreeMap<String, u64>>;
}

/// How a request goes wrong between a client and its node, as gateways and broken connections have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Mishap {
    /// It is carried out, and the answer is lost.
    AnswerLost,
    /// The client is told that its connection broke, and a write arrives nonetheless, later.
    Late,
    /// A copy arrives as well, later: of a read, or of a transaction, since its token makes one of both.
    Twice,
    /// It never arrives, and the client hears of an internal error.
    Error,
    /// It never arrives, and the client hears that there is too much to do.
    Throttled,
}

/// Which requests go wrong, and how.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mishaps {
    /// Those to these nodes.
    pub nodes: BTreeSet<NodeName>,
    /// What happens to them, in turn; what cannot happen to a request is passed over.
    pub mishaps: Vec<Mishap>,
    /// One in so many.
    pub every: u64,
    /// How much later something arrives that is late, in milliseconds.
    pub delay_ms: u64,
}

/// Control of the requests that clients send.
#[async_trait]
pub trait Requests: Send + Sync {
    /// Replaces all that goes wrong by this. The first that means a request decides. Once nothing goes wrong any more, it waits until all
    /// has arrived that was late.
    ///
    /// # Errors
    /// When something is still on its way after a long time.
    async fn set_mishaps(&self, all: Vec<Mishaps>) -> Result<(), ClusterError>;

    /// Requests since the start to which this happened.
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
    ///
    /// # Errors
    /// When the clock could not be set.
    async fn set(&self, node: &str, setting: ClockSetting) -> Result<(), ClusterError>;

    /// How far the node itself says that its wall clock is from the host's, in nanoseconds.
    ///
    /// # Errors
    /// When the node does not answer.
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

/// Knowledge of roles.
#[async_trait]
pub trait Roles: Send + Sync {
    /// The node that leads each partition, as far as anyone knows.
    async fn leaders(&self) -> BTreeMap<String, Option<NodeName>>;
}

/// Something that happened to the system, for the history: a `nemesis` event.
#[derive(Debug, Clone, PartialEq)]
pub struct NemesisEvent {
    /// The fault, and whether it begins or ends: `partition`, `heal-partition`, `kill`, `start`, …
    pub f: String,
    /// Targets and detail.
    pub value: Value,
}
