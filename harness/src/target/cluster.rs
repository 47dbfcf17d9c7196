//! Runs the cluster of a cluster file.
//!
//! A node that growler starts gets its own ports, directory and log. It reaches each other node through a proxy that
//! can cut that one link, or has a network namespace ([`sandbox`]). For an externally managed node, only client traffic
//! is proxied. [`command_runner`] runs the user's commands and verifies their effect, and [`journal`] records how to
//! heal their faults in case growler is killed. Nodes with `agent` get their faults from [`agents`]. Faults of both
//! kinds end through the loop in [`heal`].
//!
//! An *agent* is a growler process on a node's host. A *stack* is the throw-away copy of a Compose project. `leads`, `ready` and
//! `halt-when` are the file's probes of whether a node is the leader, whether it serves, and whether the run must stop.

mod agent_set_up;
mod agents;
mod command_runner;
mod compose;
mod custom_faults;
mod events;
mod heal;
mod health;
mod journal;
mod layout;
mod local_servers;
mod maintenance;
mod membership;
mod mend;
mod node_state;
mod paths;
mod port_probe;
mod processes;
mod restoration;
mod sandbox;
mod starts;
#[cfg(test)]
mod tests;
mod transport;
mod trial;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Context;
use async_trait::async_trait;
use futures_util::future::join_all;
use growler_checker::collections::collect_tree::CollectTree;
use growler_nemesis::cluster::lease::NodeLeases;
use growler_nemesis::cluster::trap::CrashPoints;
use growler_nemesis::cluster::{
    Clocks, Cluster, ClusterError, CustomFaults, Disks, Membership, Network, Placements, ProcessState,
    Processes, Roles, Splits,
};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_nemesis::process::{LocalProcesses, kept_log::kept_log};
use growler_plan::{CLIENTS, NodeName};
use growler_results::files::node_log::last_log_lines;
use growler_results::text::redaction::known::masked_output;
use growler_results::verdict::node_events::Action;
use growler_workloads::dynamodb::Endpoint;

use super::DiskFaults;
use super::leader_probe::LeaderProbe;
use super::ports::Ports;
use super::route::Leader;
use super::scratch::{Scratch, remove_abandoned_links};
use super::stack::Stack;
use crate::mechanism::Mechanism;
use crate::spec::{ClusterFile, Condition, Lifecycle, Variables};
use agents::Agents;
use command_runner::CommandRunner;
use heal::Heal;
pub(crate) use health::{HealthProbes, Page};
use journal::Journal;
use layout::{choose_ports, client_endpoints, commands, listeners, node_variables, proxies};
use local_servers::LocalServers;
pub(crate) use maintenance::Maintainer;
pub(crate) use node_state::Unhealthy;
use paths::PlainPaths;
pub(crate) use restoration::FailedHeals;
use sandbox::Sandbox;
pub(crate) use sandbox::{Fallback, enter_namespaces};
use transport::Shell;
pub(crate) use trial::Trial;

/// How long a node may take to say whether it leads.
const LEADS_WITHIN: Duration = Duration::from_millis(800);

/// The timeout of a `leads` probe that is only sampled for the record. No fault waits for it, so it can allow for ssh or kubectl.
const SAMPLED_WITHIN: Duration = Duration::from_secs(3);

/// The `action` of the error for an external node that runs, but does not become ready.
const AWAIT_READY: &str = "wait for";
const HALTS_WITHIN: Duration = Duration::from_secs(1);

const EXITS_WITHIN: Duration = Duration::from_millis(50);

pub(crate) struct OwnCluster {
    nodes: Arc<Nodes>,
    pub(crate) endpoints: Vec<Endpoint>,
    /// Tracks the leader, if the file has `leader-only`.
    pub(super) leader: Option<Arc<Leader>>,
    pub(super) data: PathBuf,
    /// How many exits of growler's children have already been reported, in earlier windows of a watch.
    exits_taken: parking_lot::Mutex<usize>,
    /// Removed once the processes are gone.
    _scratch: Scratch,
    _ports: Ports,
    _paths: PlainPaths,
}

/// The nodes of the cluster with everything that controls them. The nemesis uses it as its `Cluster`.
struct Nodes {
    file: Arc<ClusterFile>,
    /// Each node's template variables, with the founders as its peers.
    node_variables: BTreeMap<NodeName, Variables>,
    /// Like `node_variables`, with the spares among the peers too.
    layouts: BTreeMap<NodeName, Variables>,
    changes: parking_lot::Mutex<membership::Changes>,
    /// The nodes that growler starts.
    processes: Arc<LocalProcesses>,
    servers: LocalServers,
    /// Controls externally managed nodes, and runs all other commands and probes.
    runner: CommandRunner,
    /// Set once the agents are connected, if the nodes have any.
    agents: OnceLock<Agents>,
    network: Option<Arc<ProxyNetwork>>,
    disk_faults: Arc<DiskFaults>,
    /// The copy of the Compose stack, if the file has one.
    stack: Option<Stack>,
    /// Declared last, so that the processes are dropped before their disks and links.
    sandbox: Sandbox,
}

impl OwnCluster {
    /// Starts all nodes except spares (nodes that may join later), and waits until each is ready. `faults` are the kinds to
    /// prepare for, and this process must have [entered the namespaces](enter_namespaces) that they need. `seed` decides which
    /// packets a fault hits.
    pub(crate) async fn start(
        file: &Arc<ClusterFile>,
        log_directory: &Path,
        faults: &[String],
        seed: u64,
    ) -> anyhow::Result<Self> {
        let scratch = Scratch::create().context("cannot create a scratch directory for the nodes' data")?;
        let data = scratch.path().to_owned();
        let mut ports = Ports::default();
        let stack = Stack::reserve(file).await?;
        let addresses = choose_ports(file, stack.as_ref(), &mut ports)?;
        let log_of = |node: &NodeName| (node.clone(), log_directory.join(node).join("node.log"));
        let logs: BTreeMap<_, _> = file.nodes.keys().map(log_of).collect_tree();
        let mut paths = PlainPaths::default();
        // Render the templates once without proxies, to learn the addresses that the proxies must forward to.
        let direct = node_variables(file, stack.as_ref(), &addresses, None, &logs, &data, &mut paths)?;
        let file = &match &stack {
            Some(stack) => Arc::new(stack.resolve_endpoints(file, &direct)?),
            None => Arc::clone(file),
        };
        let endpoints = client_endpoints(file, &direct)?;
        let names: Vec<_> = file.nodes.keys().cloned().collect();
        let sandbox = Sandbox::create(&file.mechanisms_for(faults), &names, &data, seed).await?;
        sandbox.disks.iter().for_each(|disks| file.corrupt_files.apply_to(disks));
        let network = match !faults.is_empty() && sandbox.switch.is_none() {
            true => Some(Arc::new(proxies(file, &addresses, &endpoints).await?)),
            false => None,
        };
        // Render them again, so that each node reaches its peers through its proxies.
        let layouts =
            node_variables(file, stack.as_ref(), &addresses, network.as_deref(), &logs, &data, &mut paths)?;
        let mut node_variables = layouts.clone();
        node_variables.values_mut().for_each(|variables| variables.retain(|node| !file.nodes[node].is_spare));
        let commands = commands(file, &node_variables, &logs).await?;
        let processes = sandbox.processes(commands, listeners(file, &direct).await?, network.clone())?;
        let mut runner =
            open_runner(file, &node_variables, Shell::new(file, &data, sandbox.switch.clone())).await?;
        if let Some(stack) = &stack {
            runner = runner.start_stack(stack, log_directory).await?;
        }
        let disk_faults = Arc::new(DiskFaults::new(logs));
        let (file, changes) = (Arc::clone(&runner.file), parking_lot::Mutex::default());
        let nodes = Arc::new(Nodes {
            servers: LocalServers::watch(&file, &node_variables, &processes),
            file,
            node_variables,
            layouts,
            changes,
            processes,
            runner,
            agents: OnceLock::new(),
            network,
            disk_faults,
            stack,
            sandbox,
        });
        nodes.expect_first_starts();
        nodes.connect_before_set_up().await?;
        let connect_to = |node: &NodeName| nodes.network.as_ref()?.address(CLIENTS, node);
        let endpoints = endpoints
            .into_iter()
            .map(|(name, url)| Endpoint { connect_to: connect_to(&name), name, url })
            .collect();
        let leader =
            nodes.file.leader_only.map(|only| Arc::new(Leader::new(only, names, nodes.file.deadline)));
        let cluster = Self {
            nodes,
            endpoints,
            leader,
            data,
            exits_taken: 0.into(),
            _scratch: scratch,
            _ports: ports,
            _paths: paths,
        };
        match cluster.begin().await {
            Ok(()) => Ok(cluster),
            Err(e) => Err(cluster.abandon(cluster.explain(e, log_directory).await).await),
        }
    }

    /// If the cluster has a stack, adds the log output of its failed services to the start-up `error`, and redacts secrets.
    /// Otherwise returns `error` unchanged.
    async fn explain(&self, error: anyhow::Error, log_directory: &Path) -> anyhow::Error {
        let Some(stack) = &self.nodes.stack else { return error };
        let explained = stack.explain(&error, log_directory).await;
        anyhow::anyhow!(masked_output(&explained.to_string()))
    }

    async fn begin(&self) -> anyhow::Result<()> {
        self.nodes.begin().await?;
        self.await_shared_endpoint().await?;
        self.note_listeners().await;
        Ok(())
    }

    pub(crate) fn cluster(&self) -> Arc<dyn Cluster> {
        Arc::clone(&self.nodes) as Arc<dyn Cluster>
    }

    /// A probe for each node whose `leads` is a command or an HTTP request; a log match cannot be polled. A node that leads
    /// reports one partition with an empty name.
    pub(crate) fn leader_probes(&self) -> Vec<LeaderProbe> {
        let probe = |(name, node): (&NodeName, &crate::spec::Node)| {
            let (leads, variables) = (node.leads.clone()?, self.nodes.node_variables.get(name)?.clone());
            let interval = sampling_interval(&leads, self.nodes.is_ours(name))?;
            let nodes = Arc::clone(&self.nodes);
            Some(LeaderProbe {
                node: name.clone(),
                interval,
                ask: Box::new(move || {
                    let (nodes, variables, leads) = (Arc::clone(&nodes), variables.clone(), leads.clone());
                    Box::pin(async move {
                        // Time out before the file's own deadline, whose expiry would be taken for "does not lead".
                        let within = SAMPLED_WITHIN.min(nodes.file.deadline / 2);
                        let asked =
                            growler_clock::timeout(within, nodes.runner.holds("leads", &variables, &leads));
                        Some(if asked.await.ok()?.is_ok() { vec![String::new()] } else { Vec::new() })
                    })
                }),
                cluster: self.cluster(),
            })
        };
        self.nodes.file.nodes.iter().filter_map(probe).collect()
    }

    pub(crate) fn disk_faults(&self) -> Arc<DiskFaults> {
        Arc::clone(&self.nodes.disk_faults)
    }

    pub(crate) fn take_early_ends(&self) -> Vec<String> {
        self.nodes.agents.get().map(Agents::take_early_ends).unwrap_or_default()
    }

    /// A future that polls `halt-when` and resolves, with the reason to halt the run, when it succeeds. `None` without that
    /// probe.
    pub(crate) fn halting(&self) -> Option<impl Future<Output = String> + Send + use<>> {
        let (nodes, when) = (Arc::clone(&self.nodes), self.nodes.file.halt_when.clone()?);
        let variables = nodes.node_variables.values().next()?.clone();
        Some(async move {
            loop {
                if let Ok(said) = nodes.runner.holds("halt-when", &variables, &when).await {
                    return masked_output(&format!("{when} (halt-when) succeeded: {said}"));
                }
                tokio::time::sleep(HALTS_WITHIN).await;
            }
        })
    }

    pub(crate) fn file(&self) -> &ClusterFile {
        &self.nodes.file
    }
}

impl Nodes {
    /// The sources of faults that can outlive this process: the user's commands, and any agents.
    fn healers(&self) -> Vec<&dyn Heal> {
        match self.agents.get() {
            Some(agents) => vec![&self.runner, agents],
            None => vec![&self.runner],
        }
    }

    /// With agents, records every node as joining, so that an early exit is no crash: agents watch their nodes before those are
    /// ready, and `set-up` may restart them.
    fn expect_first_starts(&self) {
        if self.file.has_agents() {
            for node in self.node_variables.keys() {
                self.runner.interventions.begin(Some(node), Action::Join, Instant::now());
            }
        }
    }

    async fn begin(&self) -> anyhow::Result<()> {
        self.runner.set_up().await.map_err(anyhow::Error::msg)?;
        self.connect_after_set_up().await?;
        let mut founders = self.file.nodes.iter().filter(|(_, node)| !node.is_spare);
        for started in join_all(founders.clone().map(|(node, _)| self.start_first(node))).await {
            started?;
        }
        if let (Some(command), Some((node, _))) = (&self.file.after_start, founders.next()) {
            let _command = self.runner.interventions.command(None);
            self.runner
                .run("after-start", self.variables(node)?, command)
                .await
                .map_err(anyhow::Error::msg)?;
        }
        Ok(())
    }

    /// Starts a node for the first time, and waits until it is ready, which may need other nodes to run. For a node that growler
    /// has no way to start, it only marks the node as up in the proxies.
    async fn start_first(&self, node: &str) -> Result<(), ClusterError> {
        match self.lifecycle(node) {
            Some(Lifecycle::Attached) | None => {
                self.network.as_ref().map_or(Ok(()), |network| network.node_up(node))
            }
            Some(_) => self.start(node).await.map_err(|error| self.with_last_lines(error)),
        }
    }

    /// Adds the last log lines to the error of a node that exited during its first start. For an exit after a restart, the crash
    /// report quotes them instead.
    fn with_last_lines(&self, mut error: ClusterError) -> ClusterError {
        let exit = self.processes.latest_own_exit(&error.node).zip(self.processes.log(&error.node));
        let lines = exit.map(|(exit, log)| last_log_lines(&log, exit.log_length)).unwrap_or_default();
        if !lines.is_empty() {
            error.reason += &format!(", which ends with `{}`", lines.join("`, `"));
        }
        error
    }

    fn lifecycle(&self, node: &str) -> Option<&Lifecycle> {
        Some(&self.file.nodes.get(node)?.lifecycle)
    }

    fn variables(&self, node: &str) -> Result<&Variables, ClusterError> {
        self.node_variables.get(node).ok_or_else(|| error("find", node, "there is no such node"))
    }

    /// Waits until the node's `ready` probe succeeds, if it has one. Fails if the probe times out, or as soon as the node's
    /// process is seen to be dead.
    async fn ready(&self, node: &str) -> Result<(), ClusterError> {
        let Some(ready) = self.file.nodes.get(node).and_then(|node| node.ready.as_ref()) else {
            return Ok(());
        };
        let variables = self.variables(node)?;
        let exits = async {
            let is_watched = self.is_ours(node) || self.file.has_agents();
            while !is_watched || self.state(node) != ProcessState::Dead {
                tokio::time::sleep(EXITS_WITHIN).await;
            }
        };
        let outcome = tokio::select! {
            outcome = self.runner.until_ready(variables, ready) => outcome,
            () = exits => Err(format!("it exited before it was ready; see {}", kept_log(variables.log.as_ref()).display())),
        };
        let action = if self.is_ours(node) { "start" } else { AWAIT_READY };
        outcome.map_err(|why| error(action, node, &why))
    }
}

/// Creates the command runner, with a journal if faults can outlive this process. It heals what an earlier run left in that
/// journal, and fails if a fault remains.
async fn open_runner(
    file: &Arc<ClusterFile>,
    node_variables: &BTreeMap<NodeName, Variables>,
    shell: Shell,
) -> anyhow::Result<CommandRunner> {
    // The custom faults of a stack name its containers, and end with them.
    let outlives = !file.is_ours() || (!file.faults.is_empty() && file.compose.is_none());
    let journal = outlives.then(|| Journal::open(&file.home)).transpose()?;
    let runner = CommandRunner::new(file, node_variables, journal.unwrap_or_default(), Arc::new(shell));
    let unhealed = runner.heal_inherited().await.unhealed;
    anyhow::ensure!(unhealed.is_empty(), "an earlier run left faults: {}", unhealed.join("; "));
    runner.disown_inherited();
    remove_abandoned_links();
    Ok(runner)
}

/// The interval at which `leads` is polled. It is longer unless growler runs the node (`is_ours`), since other nodes may be
/// remote or shared. `None` for a log match, which is not polled.
fn sampling_interval(leads: &Condition, is_ours: bool) -> Option<Duration> {
    let ms = match (leads, is_ours) {
        (Condition::Http(_), true) => 250,
        (Condition::Http(_), false) | (Condition::Command(_), true) => 1_000,
        (Condition::Command(_), false) => 5_000,
        // A log never retracts a line, so every former leader would seem to lead still.
        (Condition::Log(_), _) => return None,
    };
    Some(Duration::from_millis(ms))
}

fn error(action: &'static str, node: &str, reason: &str) -> ClusterError {
    ClusterError { action, node: node.to_owned(), reason: reason.to_owned() }
}

impl Cluster for Nodes {
    fn nodes(&self) -> Vec<NodeName> {
        self.file.nodes.keys().cloned().collect()
    }

    fn spares(&self) -> Vec<NodeName> {
        self.file.spares()
    }

    fn zones(&self) -> BTreeMap<NodeName, String> {
        self.file.labels(|node| &node.zone)
    }

    fn cells(&self) -> BTreeMap<NodeName, String> {
        self.file.labels(|node| &node.cell)
    }

    fn membership(&self) -> Option<&dyn Membership> {
        Some(self)
    }

    fn splits(&self) -> Option<&dyn Splits> {
        self.file.membership.split.is_some().then_some(self)
    }

    fn placements(&self) -> Option<&dyn Placements> {
        self.file.membership.placement.is_some().then_some(self)
    }

    fn processes(&self) -> Option<&dyn Processes> {
        let is_kept = self.file.nodes.values().any(|node| !matches!(node.lifecycle, Lifecycle::Attached));
        is_kept.then_some(self)
    }

    fn network(&self) -> Option<&dyn Network> {
        if let Some(agents) = self.agents.get() {
            return self.network.is_some().then_some(agents);
        }

        let switch = self.sandbox.switch.as_deref().map(|switch| switch as &dyn Network);
        switch.or(self.network.as_deref().map(|proxies| proxies as &dyn Network))
    }

    fn clocks(&self) -> Option<&dyn Clocks> {
        if let Some(agents) = self.agents.get() {
            return self.file.uses(Mechanism::Clocks).then_some(agents);
        }

        self.sandbox.clocks.as_ref().map(|clocks| clocks as &dyn Clocks)
    }

    fn disks(&self) -> Option<&dyn Disks> {
        self.sandbox.disks.as_ref().map(|disks| disks as &dyn Disks)
    }

    fn roles(&self) -> Option<&dyn Roles> {
        self.file.nodes.values().any(|node| node.leads.is_some()).then_some(self)
    }

    fn custom_faults(&self) -> Option<&dyn CustomFaults> {
        (!self.file.faults.is_empty()).then_some(self)
    }

    fn leases(&self) -> Option<&dyn NodeLeases> {
        Some(self.agents.get()?)
    }

    fn crash_points(&self) -> Option<&dyn CrashPoints> {
        Some(self.sandbox.disks.as_ref()?)
    }
}

#[async_trait]
impl Roles for Nodes {
    /// Reports each node whose `leads` succeeds as the leader of a partition that is named after the node.
    async fn leaders(&self) -> BTreeMap<String, Option<NodeName>> {
        let asked = self.file.nodes.iter().filter_map(|(node, is)| Some((node, is.leads.as_ref()?)));
        let asked = asked.map(|(node, leads)| async move {
            let variables = self.node_variables.get(node)?;
            let answer =
                growler_clock::timeout(LEADS_WITHIN, self.runner.holds("leads", variables, leads)).await;
            answer.is_ok_and(|leads| leads.is_ok()).then(|| (node.clone(), Some(node.clone())))
        });
        join_all(asked).await.into_iter().flatten().collect_tree()
    }
}
