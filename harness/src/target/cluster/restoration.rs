//! Restores a cluster after its faults, and says what is left.

use std::time::{Duration, Instant};

use growler_nemesis::cluster::{ClusterError, NodeName};

use super::{AWAIT_READY, Nodes, OwnCluster, heal};

/// The faults that were not healed in time.
#[derive(Debug)]
pub(crate) struct FailedHeals {
    /// When the first was given up, if that is known.
    pub(crate) since: Option<Instant>,
    /// Those that another attempt did not heal either, each with the command that heals it.
    pub(crate) unhealed: Vec<String>,
    /// The nodes whose death they do not excuse.
    pub(crate) crashed: Vec<NodeName>,
}

impl OwnCluster {
    /// Whether a heal has run out of time. No further fault should begin then.
    pub(crate) fn has_given_up(&self) -> bool {
        self.nodes.runner.has_given_up()
            || self.nodes.agents.get().is_some_and(|agents| agents.gave_up.lock().is_some())
    }

    /// Tries briefly to heal what is left. Returns a sentence for each fault that remains.
    pub(crate) async fn heal_again(&self) -> Vec<String> {
        heal::all(&self.nodes.healers(), Duration::ZERO).await.unhealed
    }

    /// Heals what a nemesis with these errors has left. None if it healed everything in time.
    pub(crate) async fn finish_heals(&self, errors: &[ClusterError]) -> Option<FailedHeals> {
        self.nodes.finish_heals(errors).await
    }

    /// Heals all faults, and stops what growler started. Returns the failures, as sentences.
    pub(crate) async fn shut_down(&self) -> Vec<String> {
        self.nodes.leave_as_found().await
    }
}

impl Nodes {
    pub(super) async fn finish_heals(&self, errors: &[ClusterError]) -> Option<FailedHeals> {
        let of_agents = self.agents.get().and_then(|agents| agents.gave_up.lock().take());
        let since = self.runner.take_gave_up().into_iter().chain(of_agents).min();
        let report = heal::all(&self.healers(), self.file.deadline).await;

        // A node that runs but does not become ready has been healed, and has not recovered.
        let has_error = !self.file.is_ours() && errors.iter().any(|error| error.action != AWAIT_READY);
        if since.is_none() && !has_error && report.unhealed.is_empty() {
            return None;
        }

        let crashed = self.runner.crashed_after_restart().await;
        Some(FailedHeals { since, unhealed: report.unhealed, crashed })
    }

    pub(super) async fn leave_as_found(&self) -> Vec<String> {
        let mut troubles = heal::all(&self.healers(), self.file.deadline / 2).await.unhealed;
        troubles.extend(self.runner.stop_started().await);
        if let Some(agents) = self.agents.get() {
            troubles.extend(agents.stop_started().await);
            agents.close().await;
        }

        troubles.extend(self.processes.shutdown().await.err().map(|e| e.to_string()));
        troubles.extend(self.runner.tear_down().await.err());
        troubles
    }
}
