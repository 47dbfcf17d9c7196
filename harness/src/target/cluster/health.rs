//! A node's own health, where the clients' requests do not show it: behind one endpoint, or as a follower.
//!
//! A node must pass all of these that it has:
//!
//! | the node has | it is healthy if |
//! |---|---|
//! | its own `endpoint`, or `run` and the port `client` | that accepts a connection; an HTTP `endpoint` must not stay silent |
//! | `ready`, unless it is a log probe | the probe succeeds; one that hangs counts against the node |
//! | `status` | it shows a running node |
//! | `agent` | its process runs, and listens on `listen-port` |
//!
//! Without `listen-port` or its own `endpoint`, an agent's node must listen as it did before the first fault: on the ports
//! that all nodes had, and on as many as the node with the fewest.
//!
//! After each heal and after the load, the cluster must serve along the clients' route. Each node must also accept
//! connections, and pass its `ready` and `status` probes. Only a served read, or a `ready` command or URL, shows that a
//! node works. Without either, the summary says that its health was not checked.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use growler_clock::{Moment, timeout};
use growler_nemesis::cluster::{ProcessState, Processes};
use growler_results::text::redaction::known::masked_output;
use growler_results::text::visible::without_secrets;
use growler_workloads::dynamodb::Endpoint;

use super::node_state::{NodeState, Unhealthy};
use super::transport::{Contact, FailureKind};
use super::{Nodes, OwnCluster};
use crate::spec::{ClusterFile, Commands, Condition, HttpProbe, Lifecycle};
use crate::target::endpoints::await_connection;

/// A way to check a node's health, besides `ready`. A node must pass all that apply to it.
#[derive(Clone, Copy)]
enum HealthCheck {
    Agent,
    Status,
    Endpoint,
}

fn checks(file: &ClusterFile, node: &str) -> Vec<HealthCheck> {
    let mut checks = match file.nodes[node].lifecycle {
        Lifecycle::Agent(_) => vec![HealthCheck::Agent],
        Lifecycle::Commands(Commands { status: Some(_), .. }) => vec![HealthCheck::Status],
        _ => Vec::new(),
    };
    checks.extend(file.own_endpoint(node).map(|_| HealthCheck::Endpoint));
    checks
}

/// Selects one of a node's URLs in the cluster file to use as a health probe: its `endpoint`, or that of its `leads` probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Page {
    Endpoint,
    Leads,
}

/// One node's health, as `growler doctor` reports it after trying each fault.
#[derive(Debug, serde::Serialize)]
pub(crate) struct NodeHealth {
    pub(crate) node: String,
    /// `None` if no probe could show whether it works.
    pub(crate) works: Option<bool>,
    pub(crate) reason: String,
}

#[derive(Clone)]
pub(crate) struct HealthProbes(pub(super) Arc<Nodes>);

impl HealthProbes {
    /// The pause between two probes of a node, each of which may run commands.
    pub(crate) const INTERVAL: Duration = Duration::from_millis(200);

    /// Whether any check applies to this node: its agent, `status`, its own endpoint, or a `ready` that is not a log probe.
    pub(crate) fn covers(&self, node: &str) -> bool {
        !checks(&self.0.file, node).is_empty() || self.has_ready(node)
    }

    pub(crate) fn has_ready(&self, node: &str) -> bool {
        self.0.file.nodes[node].live_ready().is_some()
    }

    pub(crate) fn is_owned(&self, node: &str) -> bool {
        self.0.file.owns(node)
    }

    /// Runs all health checks of a node once, `ready` last, and returns the first failure with secrets redacted.
    pub(crate) async fn probe(&self, node: &str) -> Result<(), Unhealthy> {
        self.probe_process(node).await?;
        self.probe_ready(node).await
    }

    /// Runs the first part of a health probe: everything except `ready`.
    pub(crate) async fn probe_process(&self, node: &str) -> Result<(), Unhealthy> {
        // The kernel accepts connections for a stopped process.
        if self.0.is_ours(node) && self.0.state(node) != ProcessState::Running {
            return Err(Unhealthy::Failed("its process is not running".to_owned()));
        }

        for check in checks(&self.0.file, node) {
            self.run(node, check).await?;
        }
        Ok(())
    }

    /// Runs the node's `ready` probe. Succeeds if it has none, or only a log probe. Call it once `probe_process` has succeeded.
    pub(crate) async fn probe_ready(&self, node: &str) -> Result<(), Unhealthy> {
        let Some(ready) = self.0.file.nodes[node].live_ready() else { return Ok(()) };
        self.probe_condition(node, "ready", ready).await
    }

    /// Requests one of the node's URLs, and succeeds on any successful response, whatever its body. `None` if there is
    /// no such URL.
    pub(crate) async fn probe_page(&self, node: &str, page: Page) -> Option<Result<(), Unhealthy>> {
        let file = &self.0.file;
        let (key, url) = match (page, &file.nodes[node].leads) {
            (Page::Endpoint, _) => ("endpoint", file.own_endpoint(node)?),
            (Page::Leads, Some(Condition::Http(leads))) => ("leads", leads.url.as_str()),
            (Page::Leads, _) => return None,
        };
        Some(self.probe_condition(node, key, &Condition::Http(HttpProbe::of_url(url))).await)
    }

    async fn probe_condition(&self, node: &str, key: &str, condition: &Condition) -> Result<(), Unhealthy> {
        let Nodes { file, runner, node_variables, .. } = &*self.0;
        let is_http = matches!(condition, Condition::Http(_));
        let limit = if is_http { file.deadline } else { Duration::MAX };

        let began = Moment::now();
        let Ok(outcome) = timeout(limit, runner.holds(key, &node_variables[node], condition)).await else {
            return Err(Unhealthy::Silent(format!("{key}: no response")));
        };
        let Err(failure) = outcome else { return Ok(()) };

        // A hung command counts against the node only if its host is known to be reachable. Otherwise it may have lost
        // its connection.
        let is_host_reached = self.0.is_ours(node) || !checks(file, node).is_empty();
        let is_silent = is_http || is_host_reached || began.elapsed() >= file.deadline;
        let reason = without_secrets(&failure.reason);
        Err(match failure.kind {
            FailureKind::Negative => Unhealthy::Failed(reason),
            FailureKind::Indeterminate if is_silent => Unhealthy::Silent(reason),
            FailureKind::Indeterminate | FailureKind::NotRun => Unhealthy::Unknown(reason),
        })
    }

    pub(super) async fn await_health(&self, node: &str) -> NodeHealth {
        let deadline = Moment::now() + self.0.file.deadline;
        let (works, reason) = loop {
            match self.probe(node).await {
                Ok(()) if self.has_ready(node) => break (Some(true), "healthy".to_owned()),
                Ok(()) if self.covers(node) => {
                    break (None, "it is alive; only `ready` would show that it works".to_owned());
                }
                Ok(()) => {
                    break (
                        None,
                        "not checked: that needs its own `endpoint`, `ready`, `status` or an agent"
                            .to_owned(),
                    );
                }
                Err(_) if Moment::now() < deadline => tokio::time::sleep(Self::INTERVAL).await,
                Err(Unhealthy::Failed(why) | Unhealthy::Silent(why) | Unhealthy::Unknown(why)) => {
                    break (Some(false), why);
                }
            }
        };
        NodeHealth { node: node.to_owned(), works, reason }
    }

    async fn run(&self, node: &str, check: HealthCheck) -> Result<(), Unhealthy> {
        let Nodes { runner, agents, .. } = &*self.0;
        match check {
            HealthCheck::Agent => match agents.get() {
                Some(agents) => agents.check_health(node).await,
                None => Err(Unhealthy::Unknown("its agent is not connected".to_owned())),
            },
            HealthCheck::Status => match runner.observe(node).await {
                seen if seen.is_available() => Ok(()),
                seen => Err(match seen.state() {
                    NodeState::Unknown(why) => Unhealthy::Unknown(without_secrets(&why)),
                    known @ NodeState::Known(_) => {
                        Unhealthy::Failed(format!("`status` shows that it is {known}"))
                    }
                }),
            },
            HealthCheck::Endpoint => match runner.contact(node).await {
                // A healthy follower may respond to everything with 503.
                Contact::Responds | Contact::Accepts => Ok(()),
                Contact::Silent => Err(Unhealthy::Silent("its endpoint does not respond".to_owned())),
                Contact::Refuses => Err(Unhealthy::Failed("its endpoint refuses connections".to_owned())),
                Contact::Unreachable => Err(Unhealthy::Failed("its endpoint is unreachable".to_owned())),
            },
        }
    }
}

impl OwnCluster {
    /// The probes of the nodes' own health, if clients use one shared endpoint or only some nodes. Otherwise `None`, because
    /// every node then serves requests, which shows its health better.
    pub(crate) fn health_probes(&self) -> Option<HealthProbes> {
        let file = self.file();
        let is_needed = file.shared_endpoint.is_some() || file.declares_route();
        is_needed.then(|| HealthProbes(Arc::clone(&self.nodes)))
    }

    /// The nodes' own endpoints, which bypass the cluster's shared one. A `tcp://` endpoint gets the shared one's scheme. `None`
    /// without a shared endpoint, if a node has no endpoint of its own, or if using it would drop TLS.
    pub(crate) fn direct_endpoints(&self) -> Option<Vec<Endpoint>> {
        self.file().shared_endpoint.as_ref()?;

        let mut endpoints = Vec::new();
        for Endpoint { name, url: shared, .. } in &self.endpoints {
            let own = self.nodes.node_variables[name].fill(self.file().own_endpoint(name)?).ok()?;
            let (scheme, _) = shared.split_once("://")?;
            let url = match own.split_once("://")? {
                ("tcp", address) => format!("{scheme}://{address}"),
                ("http", _) if scheme != "http" => return None,
                _ => own,
            };
            endpoints.push(Endpoint { name: name.clone(), url, connect_to: None });
        }
        Some(endpoints)
    }

    /// Waits up to the cluster file's `deadline` for each node to be healthy, and returns each node's final health. Empty unless
    /// clients use one shared endpoint or only the leader.
    pub(crate) async fn await_health(&self) -> Vec<NodeHealth> {
        let Some(probes) = self.health_probes() else { return Vec::new() };
        join_all(self.file().nodes.keys().map(|node| probes.await_health(node))).await
    }

    /// For nodes with agents and health probes, records the ports on which each listens and whether it is down, as the
    /// baseline of later health checks. Call it before the first fault.
    pub(crate) async fn note_listeners(&self) {
        if let Some(agents) = self.nodes.agents.get().filter(|_| self.health_probes().is_some()) {
            agents.note_listeners().await;
            agents.report_states(&self.nodes.runner);
        }
    }

    /// Waits until the cluster's shared endpoint accepts connections, and fails after the file's `deadline`. Does nothing without
    /// such an endpoint, or if the file merely repeats one URL for nodes that neither growler nor its agents run.
    pub(super) async fn await_shared_endpoint(&self) -> anyhow::Result<()> {
        let file = self.file();
        let Some(shared) = &file.shared_endpoint else { return Ok(()) };

        // If a file only repeats one endpoint for external nodes, the user's client may never connect to it, so it need
        // not listen.
        let must_listen = shared.is_declared || file.has_agents() || file.is_ours();
        if !must_listen {
            return Ok(());
        }

        let accepted = await_connection(&self.endpoints[0].url, Moment::now() + file.deadline).await;
        accepted.map_err(|e| {
            let why = masked_output(&format!("{e:#}"));
            anyhow::anyhow!("the cluster's endpoint accepted no connection within {:?}: {why}", file.deadline)
        })
    }
}
