//! Starts the stack of a cluster file with `compose`. From then on, its nodes are those of any cluster with agents.
//!
//! The *stack* is a throw-away copy of the user's Compose project. An *agent* is a growler process that injects one node's
//! faults.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use growler_results::text::redaction::known::masked_output;

use super::OwnCluster;
use super::command_runner::CommandRunner;
use crate::spec::ClusterFile;
use crate::target::stack::Stack;

impl OwnCluster {
    /// The full IDs of the stack's containers. `None` without a stack.
    pub(crate) fn container_ids(&self) -> Option<&[String]> {
        self.nodes.stack.as_ref()?.container_ids()
    }

    /// The stack's services that run now. Empty without a stack.
    pub(crate) async fn running_services(&self) -> BTreeSet<String> {
        let Some(stack) = &self.nodes.stack else { return BTreeSet::new() };
        stack.running_services().await
    }
}

impl CommandRunner {
    /// Runs the cluster file's `set-up` command, which may build an image or write files, and then starts the stack. Returns the
    /// runner with its cluster file completed for the running containers. On failure it removes the stack and runs `tear-down`.
    pub(super) async fn start_stack(mut self, stack: &Stack, logs: &Path) -> anyhow::Result<Self> {
        let started = async {
            self.set_up().await.map_err(anyhow::Error::msg)?;
            stack.start(&self.file, &self.node_variables, logs).await
        };

        match started.await {
            // Neither command may run again before the agents connect.
            Ok(file) => self.file = Arc::new(ClusterFile { set_up: None, exists: None, ..file }),
            Err(e) => {
                let troubles =
                    [stack.remove().await.err().map(|e| e.to_string()), self.tear_down().await.err()];
                let all: Vec<_> =
                    [format!("{e:#}")].into_iter().chain(troubles.into_iter().flatten()).collect();
                anyhow::bail!("{}", masked_output(&all.join("; ")));
            }
        }
        Ok(self)
    }
}
