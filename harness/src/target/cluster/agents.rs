//! The nodes of a cluster file with `agent`: connects to their agents, and gives the nemesis their links, clocks and processes.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults. It heals them by itself if growler stays
//! silent for the `lease`. `pid` is the cluster file's command that prints the node's process IDs. The first of these is the
//! node's *manager*. A *supervised server* is one that the manager may outlive.
//!
//! To follow a fault to another host, read this module, `agent/remote_node.rs`, `agent/server.rs`, `agent/host.rs`;
//! `run/leases.rs` ends it early.

mod clocks;
mod identity;
pub(super) mod logs;
mod network;
mod processes;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use async_trait::async_trait;
use futures_util::future::join_all;
use growler_nemesis::agent::companion_log::ProcessEnd;
use growler_nemesis::agent::protocol::{Cgroup, ConnectError, Effect, Facility, LogStatus, NodeSpec};
use growler_nemesis::agent::remote_node::{EarlyEnd, RemoteNode};
use growler_nemesis::agent::session::AgentConfig;
use growler_nemesis::agent::traffic::OwnTraffic;
use growler_nemesis::cluster::ClusterError;
use growler_nemesis::cluster::lease::{LeaseExpiry, NodeLeases};
use growler_nemesis::network::proxy::ProxyNetwork;
use growler_nemesis::platform::server_watch::ServerEnd;
use growler_plan::NodeName;
use growler_results::files::test_file::command_line;
use growler_results::text::redaction::known::masked_output;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::error;
use super::heal::{self, Heal, HealReport, HealTracker, OpenFault};
use crate::spec::{ClusterFile, Variables, stored_text};

/// Long enough for a connected agent to confirm that it has outlived its node.
pub(super) const CONFIRMATION_TIME: Duration = Duration::from_secs(10);

pub(super) struct Agents {
    file: Arc<ClusterFile>,
    nodes: BTreeMap<NodeName, AgentNode>,
    /// The proxies that carry the clients' traffic, in a run with faults.
    proxies: Option<Arc<ProxyNetwork>>,
    links: tokio::sync::Mutex<network::Links>,
    traffic: Mutex<OwnTraffic>,
    heals: Arc<HealTracker>,
    /// For each founder whose `pid` does not name its server, the reason. It is computed once.
    wrong_pids: OnceCell<BTreeMap<NodeName, String>>,
}

struct AgentNode {
    remote: RemoteNode,
    config: AgentConfig,
    endpoint: String,
    record: Mutex<processes::Record>,
    /// The log's status as of the last report, so that each window of a watch reports only new problems.
    reported_log: Mutex<LogStatus>,
}

/// The result of trying to connect to all agents: those that were reached, and why the others were not.
pub(super) struct Attempt {
    agents: Agents,
    failures: BTreeMap<NodeName, ConnectError>,
}

impl Attempt {
    pub(super) async fn connect(
        file: &Arc<ClusterFile>,
        node_variables: &BTreeMap<NodeName, Variables>,
        proxies: Option<Arc<ProxyNetwork>>,
        heals: &Arc<HealTracker>,
    ) -> anyhow::Result<Self> {
        let configs = node_variables
            .values()
            .map(|variables| config(file, variables))
            .collect::<anyhow::Result<Vec<_>>>()?;
        let outcomes = join_all(configs.iter().cloned().map(RemoteNode::connect)).await;

        let mut nodes = BTreeMap::new();
        let mut failures = BTreeMap::new();
        for (config, outcome) in configs.into_iter().zip(outcomes) {
            let name = config.spec.name.clone();
            let endpoint = node_variables[&name].fill(&file.nodes[&name].endpoint)?;
            match outcome {
                Ok(remote) => {
                    nodes.insert(
                        name,
                        AgentNode {
                            remote,
                            config,
                            endpoint,
                            record: Mutex::default(),
                            reported_log: Mutex::default(),
                        },
                    );
                }
                Err(e) => _ = failures.insert(name, e),
            }
        }

        let agents = Agents {
            file: Arc::clone(file),
            nodes,
            proxies,
            links: tokio::sync::Mutex::default(),
            traffic: Mutex::default(),
            heals: Arc::clone(heals),
            wrong_pids: OnceCell::new(),
        };
        Ok(Self { agents, failures })
    }

    pub(super) fn running_node(&self) -> Option<&NodeName> {
        self.agents.nodes.keys().find(|node| self.agents.pid(node).is_some())
    }

    /// Whether connecting should be retried after the cluster file's `set-up` command, which may create the hosts or install
    /// growler on them. True if the file has one, some agent was not reached, and no node is locked by another run.
    pub(super) fn needs_set_up(&self) -> bool {
        let is_locked = self.failures.values().any(|failure| matches!(failure, ConnectError::Locked(_)));
        self.agents.file.set_up.is_some() && !self.failures.is_empty() && !is_locked
    }

    fn sentences(&self) -> Vec<String> {
        self.failures.iter().map(|(node, e)| masked_output(&format!("no agent on {node}: {e}"))).collect()
    }

    /// Heals the faults that earlier runs have left, and returns the agents. Fails if a fault remains, or, after closing the
    /// connections, if any agent was not reached.
    pub(super) async fn complete(self) -> anyhow::Result<Agents> {
        if !self.failures.is_empty() {
            self.agents.close().await;
            bail!("{}", self.sentences().join("; "));
        }

        let report = heal::all(&[&self.agents], self.agents.patience()).await;
        for line in &report.healed {
            tracing::warn!("an earlier run was killed: {line}");
        }
        ensure!(report.unhealed.is_empty(), "an earlier run left faults: {}", report.unhealed.join("; "));
        Ok(self.agents)
    }

    /// Heals the faults on the hosts that were reached, adds the outcome to `report`, and returns their agents. Any other host
    /// may have faults, and so is reported as unhealed.
    pub(super) async fn clean(self, report: &mut HealReport) -> Agents {
        report.extend(heal::all(&[&self.agents], self.agents.patience()).await);
        report.unhealed.extend(self.sentences());
        self.agents
    }
}

/// Builds the configuration of the agent of the node that `variables` belong to, by filling in its command templates. If the node
/// has a `logs` command, it also creates an empty local log file.
fn config(file: &ClusterFile, variables: &Variables) -> anyhow::Result<AgentConfig> {
    let node = &file.nodes[&variables.own.node];
    let keys = node.agent().context("the node has no `agent`")?;
    let fill =
        |template: &Option<String>| template.as_ref().map(|template| variables.fill(template)).transpose();

    let spec = NodeSpec {
        name: variables.own.node.clone(),
        pid: variables.fill(&keys.pid)?,
        cgroup: fill(&keys.cgroup)?.map(|path| Cgroup { path: path.into() }),
        start: variables.fill(&keys.start)?,
        kill: fill(&keys.kill)?,
        shutdown: fill(&keys.shutdown)?,
        shutdown_signal: node.shutdown_signal.as_str().to_owned(),
        shutdown_timeout: node.shutdown_timeout.unwrap_or(file.deadline),
        logs: fill(&keys.logs)?,
        port: keys.listen_port.or_else(|| endpoint_port(file, variables)),
        is_owned: file.is_ours(),
        lease: file.lease,
        deadline: file.deadline,
    };

    let log = PathBuf::from(&variables.log);
    if let Some(directory) = log.parent().filter(|_| spec.logs.is_some()) {
        let created = std::fs::create_dir_all(directory).and_then(|()| std::fs::write(&log, ""));
        created.with_context(|| format!("cannot create {}", log.display()))?;
    }
    Ok(AgentConfig {
        command: variables.fill(&keys.command)?,
        directory: file.folder().to_owned(),
        log,
        spec,
    })
}

fn endpoint_port(file: &ClusterFile, variables: &Variables) -> Option<u16> {
    let url = variables.fill(file.own_endpoint(&variables.own.node)?).ok()?;
    reqwest::Url::parse(&url).ok()?.port_or_known_default()
}

impl Agents {
    pub(super) async fn close(&self) {
        join_all(self.nodes.values().map(|node| node.remote.close())).await;
    }

    /// Takes the exits before `end` of the nodes' processes, other than their managers. An exit is returned again by
    /// later calls while its process is still missing.
    pub(super) fn take_process_ends(&self, end: Instant) -> Vec<(NodeName, ProcessEnd)> {
        let mut all = Vec::new();
        for (name, node) in &self.nodes {
            all.extend(node.remote.take_process_ends(end).into_iter().map(|one| (name.clone(), one)));
        }
        all
    }

    /// Takes the terminations of supervised servers since the last call, each with its node and time.
    pub(super) fn take_server_ends(&self) -> Vec<(NodeName, Instant, ServerEnd)> {
        let mut all = Vec::new();
        for (name, node) in &self.nodes {
            all.extend(
                node.remote.take_server_ends().into_iter().map(|(time, end)| (name.clone(), time, end)),
            );
        }
        all
    }

    pub(super) fn remotes(&self) -> impl Iterator<Item = (&NodeName, &RemoteNode)> {
        self.nodes.iter().map(|(name, node)| (name, &node.remote))
    }

    /// The programs that have disappeared from the nodes' cgroups since the last call, as `(node, program)`.
    pub(super) fn take_cgroup_losses(&self) -> Vec<(&NodeName, String)> {
        let mut all = Vec::new();
        for (name, node) in &self.nodes {
            all.extend(node.remote.take_cgroup_losses().iter().map(|program| (name, masked_output(program))));
        }
        all
    }

    pub(super) async fn list_settled_processes(&self) {
        join_all(self.nodes.values().map(|node| node.remote.list_settled_processes())).await;
    }

    /// Takes one sentence for each fault that ended early since the last call, because its agent was lost or something else
    /// restarted the node.
    pub(super) fn take_early_ends(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for (name, node) in &self.nodes {
            for end in node.remote.take_early_ends() {
                let cause = match end {
                    EarlyEnd::LostAgent => "its agent was lost",
                    EarlyEnd::Restart => "something else started the node; turn automatic restarts off",
                };
                notes.push(format!("a fault on {name} ended early, because {cause}"));
            }
        }
        notes
    }

    /// Describes, per group of nodes, what the hosts lack for this kind of fault, with the remedies. If they lack nothing, a
    /// `pid` that does not name the node's server is reported instead. `None` if the fault can be injected.
    pub(super) async fn lacks(&self, kind: &str) -> Option<String> {
        let mut lacking: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for facility in Facility::needed_by(kind) {
            let checks = join_all(self.nodes.values().map(|node| node.remote.check(facility))).await;
            for (name, checked) in self.nodes.keys().zip(checks) {
                let needs_address = facility == Facility::Firewall && !self.file.nodes[name].is_spare;
                let addressed = if needs_address { self.addresses(name).map(drop) } else { Ok(()) };
                if let Err(why) = checked.and(addressed) {
                    lacking.entry(why).or_default().push(name);
                }
            }
        }

        if lacking.is_empty() && !Facility::needed_by(kind).is_empty() {
            for (name, why) in self.wrong_pids.get_or_init(|| self.check_pids()).await {
                lacking.entry(why.clone()).or_default().push(name);
            }
        }

        let sentences: Vec<_> =
            lacking.iter().map(|(why, nodes)| format!("{}: {why}", nodes.join(", "))).collect();
        (!sentences.is_empty()).then(|| masked_output(&sentences.join("; ")))
    }

    /// The nodes whose `pid` is wrong, each with the reason. It also warns if `pid` names several unrelated processes, since only
    /// the user can tell whether those are one node.
    async fn check_pids(&self) -> BTreeMap<NodeName, String> {
        let wrong = self.find_wrong_pids().await;

        for (name, node) in &self.nodes {
            let roots = node.remote.status().roots;
            if roots.len() > 1 {
                tracing::warn!(
                    "faults on {name} will hit all that `pid` names: {}",
                    masked_output(&roots.join(", "))
                );
            }
        }
        wrong
    }

    fn node(&self, name: &str) -> Result<&AgentNode, ClusterError> {
        self.nodes.get(name).ok_or_else(|| error("find", name, "there is no such node"))
    }

    fn error(&self, action: &'static str, node: &str, why: &str) -> ClusterError {
        error(action, node, &masked_output(why))
    }

    /// How long a heal is retried. It includes the lease, because the heal may first have to notice a dead connection.
    fn patience(&self) -> Duration {
        self.file.deadline.saturating_add(self.file.lease)
    }

    /// Has the node's agent heal `effect`, a fault on its host, if that may be active. Retries for up to the deadline plus the
    /// lease.
    async fn undo(&self, node: &str, effect: Effect) -> Result<(), String> {
        self.heals.heal(self, &fault_name(effect, node), self.patience()).await
    }

    fn effects(&self) -> Vec<(&NodeName, Effect)> {
        let mut effects = Vec::new();
        for (name, node) in &self.nodes {
            effects.extend(node.remote.effects().into_iter().map(|effect| (name, effect)));
        }
        effects
    }
}

impl NodeLeases for Agents {
    fn last_change(&self, node: &str) -> Option<Instant> {
        self.nodes.get(node)?.remote.last_change()
    }

    fn expiry(&self, node: &str) -> Option<LeaseExpiry> {
        self.nodes.get(node)?.remote.expiry()
    }
}

fn fault_name(effect: Effect, node: &str) -> String {
    format!("{effect} {node}")
}

#[async_trait]
impl Heal for Agents {
    fn open_faults(&self) -> Vec<OpenFault> {
        let mut words =
            vec!["clean".to_owned(), "--cluster".to_owned(), self.file.path.display().to_string()];
        // Repeat the `--var` values, which may select the hosts or their journals.
        for (name, value) in self.file.vars.texts() {
            words.extend(["--var".to_owned(), stored_text("var", &format!("{name}={value}"))]);
        }

        let command = command_line(&words);
        let effects = self.effects().into_iter();
        effects
            .map(|(node, effect)| OpenFault { name: fault_name(effect, node), command: command.clone() })
            .collect()
    }

    async fn try_heal(&self, name: &str) -> Result<(), String> {
        let open = self.effects().into_iter().find(|(node, effect)| fault_name(*effect, node) == name);
        let Some((node, effect)) = open else { return Ok(()) };
        let node = &self.nodes[node];
        let Err(why) = node.remote.heal(effect).await else { return Ok(()) };

        let why = masked_output(&why);
        if node.remote.is_connected() {
            return Err(why);
        }
        let endpoint = if self.responds(node).await { ", and the endpoint responds" } else { "" };
        Err(format!(
            "the host should have healed it when the lease ended{endpoint}, but growler could not confirm that: {why}"
        ))
    }
}
