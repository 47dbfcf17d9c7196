//! Runs the faults under `[faults.NAME]`: for each target, or once if their commands name no node.

use async_trait::async_trait;
use growler_nemesis::cluster::{ClusterError, CustomFaults};

use super::Nodes;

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

    fn is_per_node(&self, name: &str) -> bool {
        self.file.has_per_node_fault(name)
    }

    async fn begin_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        self.runner.fault(self.place(node)?, name, "begin").await
    }

    async fn end_on(&self, name: &str, node: &str) -> Result<(), ClusterError> {
        self.runner.fault(self.place(node)?, name, "end").await
    }

    async fn shows_on(&self, name: &str, node: &str) -> bool {
        let (Some(fault), Ok(place)) = (self.file.faults.get(name), self.place(node)) else { return false };
        self.runner.holds("proof", place, &fault.proof).await.is_ok()
    }
}
