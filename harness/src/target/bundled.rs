//! The bundled store as a cluster of processes on loopback, started, watched and stopped by growler.
//!
//! Each node is `growler store node …` with its own data folder and log. Under test every link goes through
//! a proxy of the nemesis, nodes read their clock from a page that the nemesis writes, and what a node has
//! not synced dies with it. `growler store` runs the same nodes without any of that.

mod admin;
mod cluster;
mod layout;
mod node_error;
mod processes;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, bail};
use futures_util::future::join_all;
use growler_nemesis::cluster::{CLIENTS, Cluster, Membership, NodeName, ProcessState, Processes};
use growler_nemesis::{ClockPages, Exit, ProxyNetwork};
use growler_results::test_file::SystemUnderTest;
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
use crate::spec::{NodeState, Store, StoreNode};

/// How long the nodes may take until they have found each other.
const READY: Duration = Duration::from_secs(30);
/// Pause between two looks at a condition.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Pause between two leader probes of a node: shorter than an election takes.
const PROBE_EVERY: Duration = Duration::from_millis(200);

/// The running store.
pub(crate) struct Bundled {
    cluster: Arc<LocalCluster>,
    data: PathBuf,
    _scratch: Option<Scratch>,
}

impl Bundled {
    /// Starts all members, and waits until each listens and they have found each other.
    pub(crate) async fn start(options: BundledOptions) -> anyhow::Result<Self> {
        let scratch = match options.data {
            Some(_) => None,
            None => Some(Scratch::create().context("cannot create a temporary data directory")?),
        };
        let data = options.data.clone().or_else(|| scratch.as_ref().map(|s| s.path().to_owned()));
        let data = data.context("no data directory")?;
        let (store, under_test, log_directory) =
            (options.store.clone(), options.under_test, options.logs.clone());
        let layout = Layout::new(options, &data)?;
        let network = match under_test {
            true => Some(Arc::new(ProxyNetwork::bind(layout.links()).await?)),
            false => None,
        };
        let observer = Observer::new()?;
        std::fs::create_dir_all(&data).with_context(|| format!("cannot create {}", data.display()))?;
        let secret = Secret::create(&data.join(SECRET)).context("cannot write the cluster secret")?;
        let clocks = under_test.then(|| clock_pages(&layout, &observer)).transpose()?;
        let processes = NodeProcesses::new(network.clone());
        for Host { node, .. } in layout.hosts.iter().filter(|host| host.node.state != NodeState::Removed) {
            let command = layout.command(&node.name, !node.is_founder, network.as_deref())?;
            processes.declare(command, node.state == NodeState::Spare)?;
        }
        let (layout, maps) = (Mutex::new(layout), Mutex::default());
        let cluster = LocalCluster { store, layout, processes, network, clocks, observer, secret, maps };
        let bundled = Self { cluster: Arc::new(cluster), data, _scratch: scratch };
        if let Err(e) = bundled.wait_until_ready().await {
            bundled.cluster.processes.shutdown().await?;
            let fatal = bundled.cluster.processes.fatal_error();
            let printed = fatal.map(|(node, message)| anyhow!("node {node}: {message}"));
            let why = super::System::Bundled(bundled).shortage_told().unwrap_or_else(|| {
                format!("the bundled store did not start (logs in {})", log_directory.display())
            });
            return Err(printed.unwrap_or(e).context(why));
        }
        Ok(bundled)
    }

    async fn wait_until_ready(&self) -> anyhow::Result<()> {
        let cluster = &self.cluster;
        let members: Vec<_> = cluster.roster().filter(|node| node.state.runs()).collect();
        for started in join_all(members.iter().map(|node| cluster.processes.start(&node.name))).await {
            started?;
        }
        let deadline = Instant::now() + READY;
        loop {
            let readiness = cluster.ready().await;
            if let Some(exit) = cluster.processes.unexpected_exits().first() {
                bail!("node {} exited with {}", exit.node, exit.status);
            }
            let Err(missing) = readiness else { return Ok(()) };
            if Instant::now() > deadline {
                bail!("the nodes were not ready within {READY:?}: {missing}");
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// All nodes but removed ones.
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

    /// What the nemesis may do.
    pub(crate) fn cluster(&self) -> Arc<dyn Cluster> {
        Arc::clone(&self.cluster) as Arc<dyn Cluster>
    }

    /// A probe for each node of a leader store.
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
                cluster: self.cluster(),
            }
        };
        self.hosts().filter(|_| self.cluster.store.style == Style::Leader).map(probe).collect()
    }

    /// Nodes that died unasked so far.
    pub(crate) fn crashes(&self) -> Vec<Exit> {
        self.cluster.processes.unexpected_exits()
    }

    /// Where the nodes keep their data.
    pub(crate) fn data(&self) -> &Path {
        &self.data
    }

    /// Each node's log.
    pub(crate) fn logs(&self) -> Vec<(NodeName, PathBuf)> {
        let layout = self.cluster.layout.lock();
        layout.hosts.iter().map(|host| (host.node.name.clone(), layout.log(&host.node.name))).collect()
    }

    /// What `test.json` says of it.
    pub(crate) fn describe(&self) -> SystemUnderTest {
        let urls: Vec<_> = self.endpoints().into_iter().map(|e| e.url).collect();
        SystemUnderTest::new(describe(&self.cluster.store), &urls)
    }

    /// Kills and reaps all nodes.
    pub(crate) async fn shut_down(self) {
        if let Err(e) = self.cluster.processes.shutdown().await {
            tracing::error!("{e}");
        }
    }
}

/// What `growler store` needs to change its shape.
impl Bundled {
    /// All nodes, with removed ones.
    pub(crate) fn roster(&self) -> Vec<StoreNode> {
        self.cluster.roster().collect()
    }

    /// The nodes that have not been removed, with their peer addresses.
    pub(crate) fn peers(&self) -> Vec<(StoreNode, SocketAddr)> {
        self.hosts().map(|host| (host.node, host.peer)).collect()
    }

    pub(crate) fn is_running(&self, node: &str) -> bool {
        self.cluster.processes.state(node) != ProcessState::Dead
    }

    /// The shortage that kept a node from starting, if any.
    pub(super) fn start_shortage(&self) -> Option<String> {
        self.cluster.processes.shortage.sentence()
    }

    /// Whether the node was added, and its cluster has not admitted it yet.
    pub(crate) fn must_join(&self, node: &str) -> bool {
        self.cluster.processes.must_join(node)
    }

    /// Adds a node to the roster, without starting it. Returns its client address.
    pub(crate) fn declare(&self, node: StoreNode) -> anyhow::Result<SocketAddr> {
        let mut layout = self.cluster.layout.lock();
        let host = layout.add(node)?;
        self.cluster.processes.declare(layout.command(&host.node.name, true, None)?, true)?;
        Ok(host.client)
    }

    pub(crate) fn set_state(&self, node: &str, state: NodeState) {
        self.cluster.layout.lock().set_state(node, state);
    }

    pub(crate) fn processes(&self) -> &dyn Processes {
        &self.cluster.processes
    }

    pub(crate) fn membership(&self) -> &dyn Membership {
        &*self.cluster
    }

    /// Kills a node and erases its data.
    pub(crate) async fn erase(&self, node: &str) -> anyhow::Result<()> {
        self.cluster.erase(node).await
    }
}

fn clock_pages(layout: &Layout, observer: &Observer) -> anyhow::Result<ClockPages> {
    let names = layout.hosts.iter().map(|host| &host.node.name);
    let pages = names.map(|name| (name.clone(), layout.clock_page(name))).collect();
    let ports: BTreeMap<_, _> =
        layout.hosts.iter().map(|host| (host.node.name.clone(), host.client)).collect();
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

fn describe(store: &Store) -> String {
    let mut words = format!("bundled {} store, {}", store.style, store.shape());
    for (key, value) in store.changed() {
        words.push_str(&format!(", {key}={value}"));
    }
    for bug in &store.bugs {
        words.push_str(&format!(", planted bug {bug}"));
    }
    words
}
