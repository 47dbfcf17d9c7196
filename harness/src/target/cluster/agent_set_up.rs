//! Connects a cluster's agents around its `set-up`, and checks their hosts.

use super::agents::logs::LogHealth;
use super::agents::{Agents, Attempt};
use super::{Nodes, OwnCluster};

impl Nodes {
    /// Takes the nodes' locks before anything is changed, and notes what `tear-down` must not destroy.
    pub(super) async fn connect_before_set_up(&self) -> anyhow::Result<()> {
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

    /// None if there is nothing to connect.
    async fn attempt(&self) -> anyhow::Result<Option<Attempt>> {
        if !self.file.has_agents() || self.agents.get().is_some() {
            return Ok(None);
        }
        Attempt::connect(&self.file, &self.places, self.network.clone(), &self.runner.heals).await.map(Some)
    }
}

impl OwnCluster {
    /// What the agents' hosts lack for this kind of fault, with the remedies.
    pub(super) async fn hosts_lack(&self, kind: &str) -> Option<String> {
        self.nodes.agents.get()?.lacks(kind).await
    }

    /// Whether the agents have delivered the nodes' logs since the last call.
    pub(crate) fn take_log_health(&self) -> LogHealth {
        self.nodes.agents.get().map(Agents::take_log_health).unwrap_or_default()
    }

    /// Shuts the cluster down, unless its hosts support all these kinds of fault.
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
