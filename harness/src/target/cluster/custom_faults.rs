//! Runs the faults under `[faults.NAME]`: for each target, or once if their commands name no node.

use std::time::Duration;

use async_trait::async_trait;
use growler_nemesis::cluster::{ClusterError, CustomFaults};

use super::{Nodes, error};

impl Nodes {
    /// The node whose variables a command gets if it names no node.
    fn first(&self) -> &str {
        self.places.keys().next().map_or("", String::as_str)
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
        if let Some(agents) = self.agents.get() {
            agents.collect_losses(name, node);
        }
        self.runner.begin_custom(name, self.place(node)?).await.map_err(|why| error("begin", name, &why))
    }

    async fn end_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        self.runner.end_custom(name, node).await.map_err(|why| error("end", name, &why))?;
        if let Some((agents, began)) = self.agents.get().zip(self.runner.custom_start(name, node)) {
            agents.end_custom(name, node, began);
        }
        Ok(())
    }

    async fn shows_on(&self, name: &str, node: &str) -> bool {
        let (Some(fault), Ok(place)) = (self.file.faults.get(name), self.place(node)) else { return false };
        self.runner.holds("proof", &self.runner.custom_place(name, place), &fault.proof).await.is_ok()
    }
}
