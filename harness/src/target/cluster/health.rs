//! A node's own health, where the clients' requests do not show it: behind one endpoint, or as a follower.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use growler_nemesis::cluster::{ProcessState, Processes};
use growler_results::visible::without_secrets;

use super::node_state::{NodeState, Unhealthy};
use super::transport::{Contact, FailureKind};
use super::{Nodes, OwnCluster};
use crate::spec::{ClusterFile, Commands, Condition, Lifecycle};
use crate::target::endpoints::await_connection;

/// What shows a node's health, besides `ready`. All that a node has must succeed.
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

/// What `doctor` says of a node after its trials.
#[derive(Debug, serde::Serialize)]
pub(crate) struct NodeHealth {
    pub(crate) node: String,
    /// None if it was not checked.
    pub(crate) works: Option<bool>,
    pub(crate) reason: String,
}

#[derive(Clone)]
pub(crate) struct HealthProbes(pub(super) Arc<Nodes>);

impl HealthProbes {
    /// Between two probes of a node, each of which may run commands.
    pub(crate) const INTERVAL: Duration = Duration::from_millis(200);

    /// False if nothing shows this node's health.
    pub(crate) fn covers(&self, node: &str) -> bool {
        !checks(&self.0.file, node).is_empty() || self.0.file.nodes[node].live_ready().is_some()
    }

    /// Probes a node once. The error is redacted.
    pub(crate) async fn probe(&self, node: &str) -> Result<(), Unhealthy> {
        self.probe_process(node).await?;
        self.probe_ready(node).await
    }

    /// The first part of a probe: everything but `ready`.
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

    /// The second part, once the first has succeeded.
    pub(crate) async fn probe_ready(&self, node: &str) -> Result<(), Unhealthy> {
        let Nodes { file, runner, places, .. } = &*self.0;
        let Some(ready) = file.nodes[node].live_ready() else { return Ok(()) };
        let is_http = matches!(ready, Condition::Http(_));
        let limit = if is_http { file.deadline } else { Duration::MAX };

        let began = Instant::now();
        let Ok(outcome) = tokio::time::timeout(limit, runner.holds("ready", &places[node], ready)).await
        else {
            return Err(Unhealthy::Silent("ready: no response".to_owned()));
        };
        let Err(failure) = outcome else { return Ok(()) };

        // Otherwise the command may have lost its way to the host.
        let is_host_reached = self.0.is_ours(node) || !checks(file, node).is_empty();
        let is_silent = is_http || is_host_reached || began.elapsed() >= file.deadline;
        let reason = without_secrets(&failure.reason);
        Err(match failure.kind {
            FailureKind::Negative => Unhealthy::Failed(reason),
            FailureKind::Indeterminate if is_silent => Unhealthy::Silent(reason),
            FailureKind::Indeterminate | FailureKind::NotRun => Unhealthy::Unknown(reason),
        })
    }

    async fn await_health(&self, node: &str) -> NodeHealth {
        let deadline = Instant::now() + self.0.file.deadline;
        let (works, reason) = loop {
            match self.probe(node).await {
                Ok(()) if self.covers(node) => break (Some(true), "healthy".to_owned()),
                Ok(()) => {
                    break (
                        None,
                        "not checked: that needs its own `endpoint`, `ready`, `status` or an agent"
                            .to_owned(),
                    );
                }
                Err(_) if Instant::now() < deadline => tokio::time::sleep(Self::INTERVAL).await,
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
    /// None if every node serves every request, which shows its health better.
    pub(crate) fn health_probes(&self) -> Option<HealthProbes> {
        let file = self.file();
        let is_needed = file.shared_endpoint.is_some() || file.leader_only.is_some();
        is_needed.then(|| HealthProbes(Arc::clone(&self.nodes)))
    }

    /// Gives each node `deadline` to be healthy. Empty without [`OwnCluster::health_probes`].
    pub(crate) async fn await_health(&self) -> Vec<NodeHealth> {
        let Some(probes) = self.health_probes() else { return Vec::new() };
        join_all(self.file().nodes.keys().map(|node| probes.await_health(node))).await
    }

    /// Notes where the nodes listen. Call it before the first fault.
    pub(crate) async fn note_listeners(&self) {
        if let Some(agents) = self.nodes.agents.get().filter(|_| self.file().shared_endpoint.is_some()) {
            agents.note_listeners().await;
            agents.report_states(&self.nodes.runner);
        }
    }

    /// No node's start waits for the cluster's endpoint.
    pub(super) async fn await_shared_endpoint(&self) -> anyhow::Result<()> {
        let file = self.file();
        let Some(shared) = &file.shared_endpoint else { return Ok(()) };

        // Elsewhere a user's client may never connect to it, and it never had to listen.
        let must_listen = shared.is_declared || file.has_agents() || file.is_ours();
        if !must_listen {
            return Ok(());
        }

        let accepted = await_connection(&self.endpoints[0].url, Instant::now() + file.deadline).await;
        accepted.map_err(|e| {
            let why = file.vars.secrets().redact_output(&format!("{e:#}"));
            anyhow::anyhow!("the cluster's endpoint accepted no connection within {:?}: {why}", file.deadline)
        })
    }
}
