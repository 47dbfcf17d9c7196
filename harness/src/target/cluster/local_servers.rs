//! The servers behind the nodes that have `run`. Growler signals the process that `run` starts, which may be a wrapper or a
//! supervisor instead of the server.
//!
//! `run` is the cluster file's command for a node that is growler's child process. A *supervised server* is one that this process
//! may outlive, so its crash is not an exit of the node.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use growler_nemesis::cluster::Processes;
use growler_nemesis::platform::server_watch::{EndCause, ServerEnd, ServerWatch, find_server};
use growler_nemesis::process::LocalProcesses;
use growler_plan::NodeName;
use parking_lot::Mutex;
use tokio_util::task::AbortOnDropHandle;

use super::port_probe::{PortKind, Reply, probe};
use crate::mechanism::Mechanism;
use crate::spec::{CLIENT, ClusterFile, Lifecycle, Variables};

const WRAPPER: &str = "its port kept responding, so `run` is probably a wrapper, such as Docker's client; start the server \
                       itself with `exec`, or use `compose` or `agent`";
/// The wait before a killed node's port is probed again. A socket may outlast its process for a moment.
const CLOSE_TIME: Duration = Duration::from_millis(100);
/// How often a killed node's port may be silent. On a busy machine, even a probe of a closed port can time out.
const PROBES_MAX: u32 = 8;

/// Where a node itself listens.
struct OwnPort {
    url: String,
    number: Option<u16>,
    kind: PortKind,
}

impl OwnPort {
    fn of(file: &ClusterFile, variables: &Variables) -> Option<Self> {
        if let Some(address) = variables.own.address.get(CLIENT) {
            let url = format!("http://{address}");
            return Some(Self { url, number: Some(address.port()), kind: PortKind::Assigned });
        }

        let url = variables.fill(file.own_endpoint(&variables.own.node)?).ok()?;
        let number = reqwest::Url::parse(&url).ok()?.port_or_known_default();
        Some(Self { url, number, kind: PortKind::Endpoint })
    }
}

/// The watch on one node's supervised server, and the terminations that it has seen and that are not yet taken.
#[derive(Default)]
struct Observed {
    watch: ServerWatch,
    ends: Vec<(Instant, ServerEnd)>,
    first_ready: Option<Instant>,
}

impl Observed {
    fn poll(&mut self, main: Option<u32>, port: Option<u16>) {
        self.watch.poll(main, port).into_iter().for_each(|end| self.note(end));
    }

    fn note(&mut self, end: ServerEnd) {
        // Until the node is first ready, its supervisor may retry a server that gives up, as for a lack of peers.
        let is_starting = self.first_ready.is_none_or(|ready| end.noticed() < ready);
        if !is_starting || matches!(end.cause, EndCause::Crash(_)) {
            self.ends.push((end.noticed(), end));
        }
    }
}

#[cfg_attr(test, derive(Default))]
pub(super) struct LocalServers {
    /// The ports at which faults are confirmed.
    ports: BTreeMap<NodeName, OwnPort>,
    observed: BTreeMap<NodeName, Arc<Mutex<Observed>>>,
    _watches: Vec<AbortOnDropHandle<()>>,
}

impl LocalServers {
    pub(super) fn watch(
        file: &ClusterFile,
        node_variables: &BTreeMap<NodeName, Variables>,
        processes: &Arc<LocalProcesses>,
    ) -> Self {
        let mut observed = BTreeMap::new();
        let mut ports = BTreeMap::new();
        let mut watches = Vec::new();
        for (name, _) in file.nodes.iter().filter(|(_, node)| matches!(node.lifecycle, Lifecycle::Process(_)))
        {
            let port = OwnPort::of(file, &node_variables[name]);
            let number = port.as_ref().and_then(|port| port.number);
            let of_node = observed.entry(name.clone()).or_default();
            let watching = watch(name.clone(), number, Arc::downgrade(processes), Arc::clone(of_node));
            watches.push(AbortOnDropHandle::new(tokio::spawn(watching)));

            // No process escapes the signals to a namespace, and no other can listen in it.
            if let Some(port) = port.filter(|_| !file.uses(Mechanism::Namespaces)) {
                ports.insert(name.clone(), port);
            }
        }
        Self { ports, observed, _watches: watches }
    }

    /// Takes the terminations of supervised servers since the last call, each with its node and the time it was noticed.
    pub(super) fn take_ends(&self) -> Vec<(NodeName, Instant, ServerEnd)> {
        let mut all = Vec::new();
        for (node, observed) in &self.observed {
            let ends = std::mem::take(&mut observed.lock().ends);
            all.extend(ends.into_iter().map(|(time, end)| (node.clone(), time, end)));
        }
        all
    }

    /// The same without forgetting them.
    pub(super) fn ends(&self) -> Vec<(NodeName, Instant, ServerEnd)> {
        let of_node = |(node, observed): (&NodeName, &Arc<Mutex<Observed>>)| {
            Vec::from_iter(observed.lock().ends.iter().map(|(time, end)| (node.clone(), *time, end.clone())))
        };
        self.observed.iter().flat_map(of_node).collect()
    }

    pub(super) fn note_ready(&self, node: &str) {
        if let Some(observed) = self.observed.get(node).filter(|one| one.lock().first_ready.is_none()) {
            // An earlier end must not be noticed later.
            self.note_crash(node);
            observed.lock().first_ready = Some(Instant::now());
        }
    }

    /// Records a crash of the node's server since the last poll. Call it before stopping the node, which would hide that crash.
    pub(super) fn note_crash(&self, node: &str) {
        let Some(mut observed) = self.observed.get(node).map(|observed| observed.lock()) else { return };
        observed.watch.take_crashes().into_iter().for_each(|crash| observed.note(crash));
    }

    /// Call it after killing the node's processes. Probes the node's port, repeatedly if need be, and fails if a server is still
    /// there. Succeeds without probing if the node has no known port, or runs in a network namespace.
    pub(super) async fn confirm_kill(&self, node: &str) -> Result<(), &'static str> {
        let Some(port) = self.ports.get(node) else { return Ok(()) };
        for attempt in 1..=PROBES_MAX {
            let reply = probe(&port.url).await;
            if !reply.survives_kill(port.kind) {
                return Ok(());
            }
            if attempt > 1 && reply != Reply::Silence {
                break;
            }
            tokio::time::sleep(CLOSE_TIME).await;
        }
        Err(WRAPPER)
    }

    /// Fails if the server responds although the node's processes are paused.
    pub(super) async fn confirm_pause(
        &self,
        node: &str,
        processes: &LocalProcesses,
    ) -> Result<(), &'static str> {
        let Some((port, main)) = self.ports.get(node).zip(processes.pid(node)) else { return Ok(()) };
        // If a paused process owns the port, a probe would only wait for its timeout, and delay the fault.
        if find_server(main, port.number).is_some() {
            return Ok(());
        }

        if probe(&port.url).await.survives_pause(port.kind) { Err(WRAPPER) } else { Ok(()) }
    }
}

/// Polls the node's server and updates `observed`, until `processes` is dropped. That reference is weak, since dropping the
/// processes is what kills them.
async fn watch(
    node: NodeName,
    port: Option<u16>,
    processes: Weak<LocalProcesses>,
    observed: Arc<Mutex<Observed>>,
) {
    while let Some(main) = processes.upgrade().map(|processes| processes.undisturbed_pid(&node)) {
        observed.lock().poll(main, port);
        let pause = observed.lock().watch.pause();
        tokio::time::sleep(pause).await;
    }
}
