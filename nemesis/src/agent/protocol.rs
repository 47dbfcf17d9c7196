//! The messages between driver and agent: one JSON value per line.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use growler_plan::NodeName;
use serde::{Deserialize, Serialize};

use super::traffic::TrafficReport;
use crate::cluster::ClockSetting;
use crate::platform::server_watch::{EndCause, ServerEnd};

/// Both sides must have the same. Raise the protocol's number when a message changes.
pub(super) const VERSION: &str = concat!(env!("CARGO_PKG_VERSION"), " (protocol 11)");
/// A younger process may be a launcher or a short command.
pub(super) const SETTLED_AGE: Duration = Duration::from_secs(2);

/// A node, as its agent knows it. The commands are rendered, and run on the host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodeSpec {
    /// Its name.
    pub name: NodeName,
    /// Prints the ids of its processes, the main one first.
    pub pid: String,
    /// Holds more processes for faults to reach. Only `pid` says whether the node runs.
    pub cgroup: Option<Cgroup>,
    /// Starts it, and returns.
    pub start: String,
    /// Replaces SIGKILL.
    pub kill: Option<String>,
    /// Replaces the shutdown signal.
    pub shutdown: Option<String>,
    /// The name of the signal that asks it to exit.
    pub shutdown_signal: String,
    /// How long it then has before SIGKILL.
    pub shutdown_timeout: Duration,
    /// Follows its log.
    pub logs: Option<String>,
    /// The TCP port of its endpoint, or its `listen-port`. A forwarder may lead from there to another port.
    pub port: Option<u16>,
    /// Whether growler has created and started it. Its commands are then known to work, and nobody else stops it.
    pub is_owned: bool,
    /// How long faults outlast the connection.
    pub lease: Duration,
    /// How long a command may take.
    pub deadline: Duration,
}

/// A cgroup whose processes, with those of the cgroups below it, all belong to one node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Cgroup {
    /// Its directory on the host, or its name in the hierarchy.
    pub path: PathBuf,
}

/// What faults can leave on a host, in the order in which it is healed: the quick ones first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Effect {
    /// The node's processes are stopped.
    Paused,
    /// Packets to the node are dropped.
    Filtered,
    /// The node's clock is wrong.
    Skewed,
    /// The node runs its other version.
    Upgraded,
    /// The node is dead.
    Down,
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Paused => "pause",
            Self::Filtered => "partition",
            Self::Skewed => "clock",
            Self::Upgraded => "upgrade",
            Self::Down => "kill",
        })
    }
}

/// What a fault needs from a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Facility {
    /// Signals to the node's processes.
    Signals,
    /// A table of nftables in the node's network namespace.
    Firewall,
    /// Patching the node's clocks.
    Clocks,
}

/// Which of a peer's packets a node drops.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Loss {
    /// All: the link is cut.
    Total,
    /// Each with this probability.
    Random(f64),
}

/// The rule for the packets of one peer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PeerRule {
    /// Its name.
    pub peer: NodeName,
    /// The source addresses of its packets.
    pub addresses: BTreeSet<IpAddr>,
    /// Which of them are dropped.
    pub loss: Loss,
}

/// All that a node drops.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Filter {
    /// At most one for each peer.
    pub rules: Vec<PeerRule>,
    /// The TCP ports of control connections, which may come from a peer's host.
    pub spared_ports: BTreeSet<u16>,
}

/// The TCP sockets on which a node's processes serve.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sockets {
    /// The ports on which they listen.
    pub ports: BTreeSet<u16>,
    /// The remote ends of the open connections to those.
    pub clients: BTreeSet<SocketAddr>,
}

/// Whether `logs` follows the node's log.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct LogStatus {
    /// How often it has ended, or lost its agent, so that lines may be missing.
    pub interruptions: u64,
    /// How often it has ended early twice in a row, although the node ran.
    pub failures: u64,
    /// Whether the running command has printed more than a first message, which may be its own error.
    pub has_printed: bool,
    /// Whether its output ends in the middle of a line, as that of a filter with a buffer does.
    pub has_partial_line: bool,
}

/// A process on a host, by its id and its start time, since ids are reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Process {
    pub(super) pid: u32,
    pub(super) started: u64,
}

/// A process beside the main one whose end is recorded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Companion {
    pub(super) process: Process,
    pub(super) program: String,
    /// Otherwise it may be a job, such as a backup, whose end counts only if the same program follows it.
    pub(super) is_required: bool,
}

/// A process of a node, other than a forked worker.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) program: String,
    /// Otherwise only the cgroup has it.
    pub(super) is_printed: bool,
    pub(super) is_settled: bool,
}

/// What the agent last saw of its node.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Status {
    /// The main process, if it is alive.
    pub(super) process: Option<Process>,
    /// Those that are alive.
    pub(super) companions: Vec<Companion>,
    /// How the latest required companions ended.
    pub(super) ended: Vec<(Process, EndCause)>,
    /// Those of the latest lookup that found the main process.
    pub(super) members: Vec<Member>,
    /// The program and id of each process that `pid` names, without their descendants.
    pub roots: Vec<String>,
    /// After a reboot, a process may have both the id and the start time of an earlier one.
    pub(super) boot_id: Option<String>,
    /// Whether the node is known to be down. With neither this nor a process, its state is unknown.
    pub is_down: bool,
    /// Whether an agent has yet to restart it.
    pub(super) is_held_down: bool,
    /// Whether an agent last started it with `upgrade`.
    pub is_upgraded: bool,
    /// The main process that an agent last stopped, or is stopping.
    pub(super) stopped: Option<Process>,
    /// How its `logs` command fares.
    pub log: LogStatus,
    /// The addresses in its network namespace.
    pub addresses: BTreeSet<IpAddr>,
    /// The port of the SSH server that started the agent, if one did.
    pub ssh_port: Option<u16>,
}

impl Status {
    /// The id of the main process, if it is alive.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.process.map(|process| process.pid)
    }

    pub(super) fn has_companion(&self, process: Process) -> bool {
        self.companions.iter().any(|companion| companion.process == process)
    }

    /// Whether an earlier main process still runs. One that started before its manager has become a companion.
    pub(super) fn runs(&self, process: Process) -> bool {
        self.process == Some(process) || (self.process.is_some() && self.has_companion(process))
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum DriverMessage {
    Open(Box<NodeSpec>),
    /// Echoes a heartbeat. The lease runs from that heartbeat, so a delayed renewal gains no time.
    Renew {
        sent: Duration,
    },
    Request {
        id: u64,
        request: Request,
    },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Request {
    /// Refreshes the status.
    Look,
    /// The same, and runs `pid` even if the main process is alive.
    ListProcesses,
    Check(Facility),
    /// `restart` is the command that heals it. Without one, the node is meant to stay down.
    Stop {
        is_graceful: bool,
        restart: Option<String>,
    },
    Start {
        command: String,
        is_upgrade: bool,
        /// Whether a fault took the node down. A reboot may have erased that from the journal.
        is_heal: bool,
    },
    /// The node has left its cluster, and must not be restarted.
    Retire,
    Pause,
    Filter(Filter),
    /// Begins or ends the reports of traffic.
    Trace(bool),
    /// Sends a report of traffic before the response.
    ReportTraffic,
    Skew(ClockSetting),
    ReadClock,
    ListSockets,
    Heal(Effect),
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Response {
    Done,
    /// The node was in the wanted state already.
    Unchanged,
    /// `start` succeeded, but no process appeared: the command is wrong, or the node crashed.
    StayedDown,
    /// Whether a graceful stop by signal needed SIGKILL.
    Stopped {
        was_killed: Option<bool>,
    },
    Clock {
        offset_ns: i64,
    },
    Sockets(Sockets),
}

impl Response {
    /// Whether a start has made a new process.
    pub(super) fn into_started(self) -> Result<bool, String> {
        match self {
            Self::StayedDown => {
                Err("`start` succeeded, but `pid` names no new live process; check both".to_owned())
            }
            response => Ok(response == Self::Done),
        }
    }
}

/// What an agent found when it took its node's lock.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Opened {
    pub(super) status: Status,
    /// What earlier sessions have left.
    pub(super) effects: Vec<Effect>,
    /// How long ago the host last healed a fault by itself.
    pub(super) healed_ago: Option<Duration>,
}

/// Why there is no session with an agent.
#[derive(Debug, Clone, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "kebab-case")]
pub enum ConnectError {
    /// Another agent has the node.
    #[error("it is being tested by another run, whose agent holds the lock {0}")]
    Locked(String),
    /// Any other reason, with the remedy if one is known.
    #[error("{0}")]
    Failed(String),
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum AgentMessage {
    /// The first line. Its form never changes, so that any two versions can tell that they differ.
    Hello {
        version: String,
    },
    Opened(Opened),
    Refused(ConnectError),
    /// `sent` is the age of the session.
    Heartbeat {
        sent: Duration,
        status: Status,
    },
    Response {
        id: u64,
        result: Result<Response, String>,
        status: Status,
    },
    Log(String),
    Traffic(TrafficReport),
    ServerEnd(ServerEnd),
    /// The lease is over, for this reason.
    Ended(String),
}

/// A message as a line.
pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(message).expect("all keys of messages are strings");
    line.push(b'\n');
    line
}
