//! Runs the faults under `[faults.NAME]`: for each target, or once if their commands name no node.
//!
//! That is a section of the cluster file, with the user's own commands. A fault's *targets* are the nodes that it hits.
//!
//! A random plan draws one node. A plan file may give `targets` or a `role`, and otherwise gets the first node. A fault that
//! runs once is recorded without targets, because growler cannot tell which nodes it hits.

use std::time::{Duration, Instant};

use async_trait::async_trait;
use growler_nemesis::cluster::{ClusterError, CustomFaults};

use super::{Nodes, error};

impl Nodes {
    /// The name of the first node, whose template variables a command gets if it names no node.
    fn first(&self) -> &str {
        self.node_variables.keys().next().map_or("", String::as_str)
    }

    async fn refresh_targets(&self, fault: &str, node: &str) {
        if let Some(agents) = self.agents.get() {
            agents.refresh(self.runner.custom_target(fault, node)).await;
        }
    }
}

#[async_trait]
impl CustomFaults for Nodes {
    async fn begin(&self, name: &str) -> Result<(), ClusterError> {
        self.begin_on(name, self.first()).await
    }

    async fn end(&self, name: &str) -> Result<(), ClusterError> {
        self.end_on(name, self.first()).await
    }

    async fn shows(&self, name: &str) -> bool {
        self.shows_on(name, self.first()).await
    }

    fn announce(&self, name: &str, length: Duration) {
        self.runner.set_duration(name, length);
    }

    fn is_per_node(&self, name: &str) -> bool {
        self.file.has_per_node_fault(name)
    }

    async fn begin_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        let variables = self.variables(node)?;
        let evidence =
            self.runner.choose_evidence(name, variables).await.map_err(|why| error("begin", name, &why))?;

        // Refresh the agents' status after this time: the fault excuses a lost host only if its node was seen since `began`.
        let began = Instant::now();
        self.refresh_targets(name, node).await;
        self.runner
            .begin_custom(name, variables, began, evidence)
            .await
            .map_err(|why| error("begin", name, &why))
    }

    async fn end_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        self.runner.end_custom(name, node).await.map_err(|why| error("end", name, &why))?;
        // The next fault must not take a node that has just returned for dead.
        self.refresh_targets(name, node).await;
        Ok(())
    }

    async fn shows_on(&self, name: &str, node: &str) -> bool {
        let Ok(variables) = self.variables(node) else { return false };
        self.runner.has_effect(name, variables).await
    }
}
