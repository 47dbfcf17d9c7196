//! Restores a cluster after its faults, and says what is left.
//!
//! An *external* node is one that the cluster file's commands control, not a child process of growler. A *custom fault* is one
//! that the file defines: its command `begin` injects it, and its probe `proof` succeeds once it has taken effect.

use std::time::{Duration, Instant};

use async_trait::async_trait;
use growler_nemesis::cluster::{ClusterError, Processes};
use growler_plan::NodeName;

use super::heal::{self, Heal, OpenFault};
use super::starts::Starts;
use super::{AWAIT_READY, Nodes, OwnCluster};

/// The faults that were not healed in time.
#[derive(Debug)]
pub(crate) struct FailedHeals {
    /// When growler first gave up on a heal, if that is known.
    pub(crate) since: Option<Instant>,
    /// The affected nodes, if only starts and resumes failed. `None` otherwise, since any other fault may affect all nodes.
    pub(crate) nodes: Option<Vec<NodeName>>,
    /// The faults that another attempt did not heal either, each with the command that heals it.
    pub(crate) unhealed: Vec<String>,
    /// The nodes whose crash the failed heals do not excuse, each with its time if that is known.
    pub(crate) crashed: Vec<(NodeName, Option<Instant>)>,
}

impl OwnCluster {
    /// Whether a heal has run out of time. No further fault should begin then.
    pub(crate) fn has_given_up(&self) -> bool {
        self.nodes.runner.heals.has_given_up()
    }

    /// Whether growler has killed or shut down this external node by a command, or may have, and has not yet verified its
    /// restart.
    pub(crate) fn holds_down(&self, node: &str) -> bool {
        self.nodes.runner.holds_down(node)
    }

    /// Makes up to two more attempts at each unhealed fault and each upgrade that has not been rolled back. Returns a sentence
    /// for each that remains.
    pub(crate) async fn heal_again(&self) -> Vec<String> {
        self.nodes.heal_all(Duration::ZERO).await
    }

    /// Heals the faults that remain, and rolls back upgrades. `errors` are those of the nemesis' own heals. Returns what was not
    /// healed in time, now or by the nemesis, or `None` if everything was.
    pub(crate) async fn finish_heals(&self, errors: &[ClusterError]) -> Option<FailedHeals> {
        self.nodes.finish_heals(errors).await
    }

    /// Notes on the custom faults whose `proof` has succeeded before a `begin` since the last call.
    pub(crate) fn take_proof_notes(&self) -> Vec<String> {
        self.nodes.runner.take_proof_notes()
    }

    /// One sentence for each command that the shutdown skips, a node's stop or the file's `tear-down`, because what it would
    /// remove may have existed before this run.
    pub(crate) fn spared(&self) -> Vec<String> {
        self.nodes.runner.spared()
    }

    /// Heals all faults, stops what growler started, and runs the file's `tear-down` unless the cluster may have existed before.
    /// Returns the failures, as sentences.
    pub(crate) async fn shut_down(&self) -> Vec<String> {
        self.nodes.leave_as_found().await
    }

    /// Shuts the cluster down after `error`, and returns that error with any failures of the shutdown appended.
    pub(super) async fn abandon(&self, error: anyhow::Error) -> anyhow::Error {
        let left = self.shut_down().await;
        if left.is_empty() {
            return error;
        }
        anyhow::anyhow!("{error:#}; {}", left.join("; "))
    }
}

/// Rolls back the upgrade of an external node, if the nemesis has not done so.
struct Rollback<'a> {
    nodes: &'a Nodes,
    node: &'a str,
}

impl Rollback<'_> {
    async fn run(&self) -> Result<(), ClusterError> {
        if !self.open_faults().is_empty() {
            if let Err(error) = self.nodes.kill(self.node).await {
                // The kill may have taken effect despite its error, so start the node again.
                return self.nodes.start(self.node).await.and(Err(error));
            }
            self.nodes.upgrade(self.node, false)?;
        }
        self.nodes.start(self.node).await
    }
}

#[async_trait]
impl Heal for Rollback<'_> {
    fn open_faults(&self) -> Vec<OpenFault> {
        Vec::from_iter(self.nodes.runner.open_upgrade(self.node))
    }

    async fn try_heal(&self, _: &str) -> Result<(), String> {
        self.run().await.map_err(|error| error.to_string())
    }
}

impl Nodes {
    /// Heals all faults, and then rolls back upgrades, retrying each for up to `patience`. Returns a sentence for each that
    /// remains.
    async fn heal_all(&self, patience: Duration) -> Vec<String> {
        let healers = self.healers();
        // Record an intervention only if there is something to heal, since it would excuse any exit meanwhile.
        let has_faults = healers.iter().any(|healer| !healer.open_faults().is_empty());
        let _command = has_faults.then(|| self.runner.interventions.command(None));
        let mut unhealed = heal::all(&healers, patience).await.unhealed;

        // One node at a time, since each rollback takes its node down.
        for node in self.node_variables.keys() {
            unhealed.extend(heal::all(&[&Rollback { nodes: self, node }], patience).await.unhealed);
        }
        unhealed
    }

    pub(super) async fn finish_heals(&self, errors: &[ClusterError]) -> Option<FailedHeals> {
        let since = self.runner.heals.take_gave_up();
        let unhealed = self.heal_all(self.file.deadline).await;

        // A node that runs but does not become ready is a failed recovery, not a failed heal.
        let has_error = !self.file.is_ours() && errors.iter().any(|error| error.action != AWAIT_READY);
        if since.is_none() && !has_error && unhealed.is_empty() {
            return None;
        }

        let crashed = self.runner.crashed_after_restart().await;
        let are_of_processes =
            !errors.is_empty() && errors.iter().all(|error| ["start", "resume"].contains(&error.action));
        let nodes = are_of_processes.then(|| errors.iter().map(|error| error.node.clone()).collect());
        Some(FailedHeals { since, nodes, unhealed, crashed })
    }

    pub(super) async fn leave_as_found(&self) -> Vec<String> {
        let mut troubles = self.heal_all(self.file.deadline / 2).await;

        self.runner.leave_to_tear_down();
        let starts = Starts { file: &self.file, runner: &self.runner, agents: self.agents.get() };
        troubles.extend(starts.undo().await.unhealed);
        if let Some(agents) = self.agents.get() {
            agents.close().await;
        }
        if let Some(stack) = &self.stack {
            troubles.extend(stack.remove().await.err().map(|e| e.to_string()));
        }

        troubles.extend(self.processes.shutdown().await.err().map(|e| e.to_string()));
        troubles.extend(self.runner.tear_down().await.err());

        self.runner.spared().iter().for_each(|note| tracing::warn!("{note}"));
        troubles
    }
}
