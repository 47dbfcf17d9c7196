//! Runs the bundled store as a cluster of processes on loopback.
//!
//! Each node is `growler store node …` with its own data directory and log. Under test, every link goes through a
//! proxy, nodes read their clock from a shared memory page that the nemesis writes, and unsynced writes die with the
//! process. `growler store` runs the same nodes without any of that.
//!
//! The *bundled store* is the DynamoDB-compatible store that is part of growler. A *spare* is a node that may join it later.

mod admin;
mod cluster;
mod layout;
mod node_error;
mod processes;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures_util::future::join_all;
use growler_checker::collections::collect_tree::CollectTree;
use growler_clock::Moment;
use growler_nemesis::clock::page::ClockPages;
use growler_nemesis::cluster::{ProcessState, Processes};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_plan::{CLIENTS, NodeName};
use growler_store::node::Style;
use growler_store::peer::Secret;
use growler_workloads::dynamodb::Endpoint;
use parking_lot::Mutex;

pub(crate) use admin::AdminClient;
pub(crate) use layout::{BundledOptions, SECRET};

use self::cluster::{LocalCluster, partition_name};
use self::layout::{Host, Layout};
pub(crate) use self::node_error::FatalError;
use self::processes::NodeProcesses;
use super::leader_probe::LeaderProbe;
use super::scratch::Scratch;
use super::status::Observer;
use crate::spec::{NodeState, StoreNode};

/// How long the nodes may take to form a cluster.
const READY: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Pause between two leader probes of a node: shorter than an election takes.
const PROBE_EVERY: Duration = Duration::from_millis(200);

pub(crate) struct Bundled {
    pub(crate) cluster: Arc<LocalCluster>,
    pub(crate) data: PathBuf,
    _scratch: Option<Scratch>,
}

impl Bundled {
    /// Starts all members, and waits until they have found each other. `scratch` is the data directory, if it is temporary.
    pub(crate) async fn start(options: BundledOptions, scratch: Option<Scratch>) -> anyhow::Result<Self> {
        let BundledOptions { store, data, logs, under_test, .. } = options.clone();
        let layout = Layout::new(options)?;
        let network = match under_test {
            true => Some(Arc::new(ProxyNetwork::bind(layout.links()).await?)),
            false => None,
        };
        let observer = Observer::new()?;
        std::fs::create_dir_all(&data).with_context(|| format!("cannot create {}", data.display()))?;
        let secret = Secret::create(&data.join(SECRET)).context("cannot write the cluster secret")?;
        let clocks = under_test.then(|| clock_pages(&layout, &observer)).transpose()?;
        let processes = NodeProcesses::new(network.clone());
        let mut members = Vec::new();
        for Host { node, .. } in layout.hosts.iter().filter(|host| host.node.state != NodeState::Removed) {
            let rejoins = layout.must_rejoin(node);
            let command = layout.command(&node.name, rejoins || !node.is_founder, network.as_deref())?;
            processes.declare(command, rejoins || node.state == NodeState::Spare)?;
            // A leaving node without data has nothing to hand over, and joining would undo its removal.
            if node.state == NodeState::Member || (node.state == NodeState::Leaving && !rejoins) {
                members.push(node.name.clone());
            }
        }
        let (layout, maps) = (Mutex::new(layout), Mutex::default());
        let cluster = LocalCluster { store, layout, processes, network, clocks, observer, secret, maps };
        let bundled = Self { cluster: Arc::new(cluster), data, _scratch: scratch };
        if let Err(e) = bundled.wait_until_ready(&members).await {
            bundled.cluster.processes.shutdown().await?;
            let fatal = bundled.cluster.processes.fatal_error();
            let printed = fatal.map(|(node, message)| anyhow!("node {node}: {message}"));
            let why = super::System::Bundled(bundled)
                .first_shortage()
                .unwrap_or_else(|| format!("the bundled store did not start (logs in {})", logs.display()));
            return Err(printed.unwrap_or(e).context(why));
        }
        Ok(bundled)
    }

    async fn wait_until_ready(&self, members: &[NodeName]) -> anyhow::Result<()> {
        let cluster = &self.cluster;
        for started in join_all(members.iter().map(|node| cluster.processes.start(node))).await {
            started?;
        }
        let deadline = Moment::now() + READY;
        loop {
            let readiness = cluster.ready().await;
            if let Some(exit) = cluster.processes.unexpected_exits().first() {
                bail!("node {} exited with {}", exit.node, exit.status);
            }
            let Err(missing) = readiness else { return Ok(()) };
            if Moment::now() > deadline {
                bail!("the nodes were not ready within {READY:?}: {missing}");
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// All nodes except removed ones.
    fn hosts(&self) -> impl Iterator<Item = Host> {
        self.cluster.hosts().into_iter().filter(|host| host.node.state != NodeState::Removed)
    }

    /// How clients reach the nodes, spares included.
    pub(crate) fn endpoints(&self) -> Vec<Endpoint> {
        let endpoint = |host: Host| Endpoint {
            url: format!("http://{}", host.client),
            connect_to: self.cluster.network.as_ref().and_then(|n| n.address(CLIENTS, &host.node.name)),
            name: host.node.name,
        };
        self.hosts().map(endpoint).collect()
    }

    /// Where the first running node serves clients.
    pub(crate) fn first_address(&self) -> anyhow::Result<SocketAddr> {
        self.hosts()
            .find(|host| self.is_running(&host.node.name))
            .map(|host| host.client)
            .context("no node is running")
    }

    /// One probe per node that reports which partitions the node leads. Empty for a quorum store, which has no leaders.
    pub(crate) fn leader_probes(&self) -> Vec<LeaderProbe> {
        let probe = |host: Host| {
            let observer = self.cluster.observer.clone();
            LeaderProbe {
                node: host.node.name.clone(),
                interval: PROBE_EVERY,
                ask: Box::new(move || {
                    let (observer, host) = (observer.clone(), host.clone());
                    Box::pin(async move {
                        let replicas = observer.ask(host.client).await.ok()?.partitions.into_iter();
                        let led = replicas.filter(|replica| replica.role == "leader");
                        Some(led.map(|replica| partition_name(&host.node, &replica.id)).collect())
                    })
                }),
                cluster: self.cluster.clone(),
            }
        };
        self.hosts().filter(|_| self.cluster.store.style == Style::Leader).map(probe).collect()
    }

    pub(crate) fn logs(&self) -> Vec<(NodeName, PathBuf)> {
        let layout = self.cluster.layout.lock();
        layout.hosts.iter().map(|host| (host.node.name.clone(), layout.log(&host.node.name))).collect()
    }

    pub(super) fn describe(&self) -> String {
        let store = &self.cluster.store;
        let settings = store.changed().map(|(key, value)| format!(", {key}={value}"));
        let bugs = store.bugs.iter().map(|bug| format!(", planted bug {bug}"));
        format!("bundled {} store, {}{}", store.style, store.shape(), String::from_iter(settings.chain(bugs)))
    }

    /// Kills and reaps all nodes.
    pub(crate) async fn shut_down(self) {
        if let Err(e) = self.cluster.processes.shutdown().await {
            tracing::error!("{e}");
        }
    }

    /// The nodes that have not been removed, with their peer addresses.
    pub(crate) fn peers(&self) -> Vec<(StoreNode, SocketAddr)> {
        self.hosts().map(|host| (host.node, host.peer)).collect()
    }

    pub(crate) fn is_running(&self, node: &str) -> bool {
        self.cluster.processes.state(node) != ProcessState::Dead
    }

    /// Adds a node that is to join the running store, and declares its process without starting it. Returns its client address.
    pub(crate) fn declare(&self, node: StoreNode) -> anyhow::Result<SocketAddr> {
        let mut layout = self.cluster.layout.lock();
        let host = layout.add(node)?;
        self.cluster.processes.declare(layout.command(&host.node.name, true, None)?, true)?;
        Ok(host.client)
    }

    pub(crate) fn set_state(&self, node: &str, state: NodeState) {
        self.cluster.layout.lock().set_state(node, state);
    }
}

fn clock_pages(layout: &Layout, observer: &Observer) -> anyhow::Result<ClockPages> {
    let names = layout.hosts.iter().map(|host| &host.node.name);
    let pages = names.map(|name| (name.clone(), layout.clock_page(name))).collect_tree();
    let ports: BTreeMap<_, _> =
        layout.hosts.iter().map(|host| (host.node.name.clone(), host.client)).collect_tree();
    let observer = observer.clone();
    let report: growler_nemesis::clock::WallClockReport = Arc::new(move |node| {
        let (observer, port) = (observer.clone(), ports.get(&node).copied());
        Box::pin(async move {
            let port = port.ok_or_else(|| format!("there is no node {node}"))?;
            observer.ask(port).await.map(|status| status.wall_ns)
        })
    });
    Ok(ClockPages::create(pages, report)?)
}
