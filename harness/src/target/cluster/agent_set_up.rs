//! Connects to a cluster's agents before or after its `set-up`, and checks that their hosts support the faults.
//!
//! An *agent* is a growler process on a node's host, which injects the node's faults. `set-up` and `tear-down` are the cluster
//! file's commands that create and remove the cluster.

use super::agents::logs::LogHealth;
use super::agents::{Agents, Attempt};
use super::{Nodes, OwnCluster};

impl Nodes {
    /// Connects to the agents, which locks the nodes before anything is changed. Notes a running node, which `tear-down` must not
    /// destroy. If agents are missing and `set-up` may provide them, connecting is left until after it.
    pub(super) async fn connect_before_set_up(&self) -> anyhow::Result<()> {
        // A stack has had its `set-up`, so a failure must come later, where it is followed by `tear-down`.
        if self.stack.is_some() {
            return Ok(());
        }

        let Some(attempt) = self.attempt().await? else { return Ok(()) };
        if let Some(node) = attempt.running_node().filter(|_| self.file.set_up.is_some()) {
            self.runner.note_running(node);
        }

        if !attempt.needs_set_up() {
            let agents = attempt.complete().await?;
            if self.file.shared_endpoint.is_some() {
                agents.report_states(&self.runner);
            }
            let _ = self.agents.set(agents);
        }
        Ok(())
    }

    pub(super) async fn connect_after_set_up(&self) -> anyhow::Result<()> {
        if let Some(attempt) = self.attempt().await? {
            let _ = self.agents.set(attempt.complete().await?);
        }
        Ok(())
    }

    /// Tries to connect to all agents. `None` if the file has none, or they are already connected.
    async fn attempt(&self) -> anyhow::Result<Option<Attempt>> {
        if !self.file.has_agents() || self.agents.get().is_some() {
            return Ok(None);
        }
        Attempt::connect(&self.file, &self.node_variables, self.network.clone(), &self.runner.heals)
            .await
            .map(Some)
    }
}

impl OwnCluster {
    /// Describes what the agents' hosts lack for this kind of fault, with the remedies. `None` if nothing is lacking, or without
    /// agents.
    pub(super) async fn hosts_lack(&self, kind: &str) -> Option<String> {
        self.nodes.agents.get()?.lacks(kind).await
    }

    /// The problems with the delivery of the nodes' logs since the last call.
    pub(crate) fn take_log_health(&self) -> LogHealth {
        self.nodes.agents.get().map(Agents::take_log_health).unwrap_or_default()
    }

    /// Fails, and shuts the cluster down, unless its hosts support all these kinds of fault.
    pub(crate) async fn require_faults(&self, kinds: &[String]) -> anyhow::Result<()> {
        for kind in kinds {
            if let Some(lacking) = self.hosts_lack(kind).await {
                let error = anyhow::anyhow!("the fault {kind} does not work on {lacking}");
                return Err(self.abandon(error).await);
            }
        }
        Ok(())
    }
}
