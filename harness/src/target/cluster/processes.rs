//! Hands each action on a node's process to whoever controls it: an agent, growler itself, or the user's commands.

use std::path::PathBuf;

use async_trait::async_trait;
use growler_nemesis::cluster::{ClusterError, DiskEvent, ProcessState, Processes, Shutdown};
use growler_results::verdict::node_events::Action;

use super::agents::Agents;
use super::command_runner::Outage;
use super::{Nodes, error};
use crate::spec::{Lifecycle, Variables};

fn stack_error(action: &'static str, node: &str, cause: &anyhow::Error) -> ClusterError {
    error(action, node, &growler_results::text::redaction::known::masked_output(&format!("{cause:#}")))
}

impl Nodes {
    /// The template variables for the node's next start: those with which it joined the cluster, or else its initial ones.
    fn current_variables(&self, node: &str) -> Result<Variables, ClusterError> {
        Ok(self.changes.lock().joined.get(node).unwrap_or(self.variables(node)?).clone())
    }

    async fn start_by_agent(&self, agents: &Agents, node: &str) -> Result<(), ClusterError> {
        let is_restart = agents.has_run(node);
        let _command = self.runner.interventions.command(Some(node));
        if is_restart {
            self.runner.starts(self.variables(node)?);
        }
        if let Some(stack) = &self.stack {
            stack.start_spare(node).await.map_err(|e| stack_error("start", node, &e))?;
        }
        agents.start(&self.runner, &self.current_variables(node)?).await?;

        match self.ready(node).await {
            // The node crashed after its restart. The heal itself worked, and the exit is evaluated at the end of the run.
            Err(_) if is_restart && agents.state(node) == ProcessState::Dead => return Ok(()),
            ready => ready?,
        }

        if !is_restart {
            // An exit before this point does not count as a crash, so it must fail the start instead.
            agents.refresh(Some(node)).await;
            if agents.pid(node).is_none() {
                return Err(error("start", node, "it exited as soon as it was ready"));
            }
        }
        agents.note_run(node);
        self.note_ready(node);
        Ok(())
    }

    /// Ends the node's join or replacement, if there is one, so that its next exit counts as a crash.
    fn note_ready(&self, node: &str) {
        self.servers.note_ready(node);
        for action in [Action::Join, Action::Replace] {
            self.runner.interventions.end(Some(node), &action);
        }
    }
}

#[async_trait]
impl Processes for Nodes {
    async fn kill(&self, node: &str) -> Result<(), ClusterError> {
        if let Some(agents) = self.agents.get() {
            return agents.stop(&self.runner, &self.current_variables(node)?, false).await.map(drop);
        }

        match self.lifecycle(node) {
            Some(Lifecycle::Process(_)) => {
                self.servers.note_crash(node);
                self.processes.kill(node).await?;
                self.servers.confirm_kill(node).await.map_err(|why| error("kill", node, why))
            }
            _ => self.runner.take_away(self.variables(node)?, Outage::Kill).await,
        }
    }

    async fn start(&self, node: &str) -> Result<(), ClusterError> {
        if let Some(agents) = self.agents.get() {
            return self.start_by_agent(agents, node).await;
        }

        match self.lifecycle(node) {
            Some(Lifecycle::Process(_)) => {
                self.runner.starts(self.variables(node)?);
                self.processes
                    .start_sparing_restarts(node)
                    .await
                    .map_err(|e| self.runner.shortage.note_local(e))?;
            }
            _ => {
                self.runner
                    .start(&self.current_variables(node)?)
                    .await
                    .map_err(|why| error("start", node, &why))?;
                if let Some(network) = &self.network {
                    network.node_up(node)?;
                }
            }
        }
        self.ready(node).await.inspect(|()| self.note_ready(node))
    }

    async fn pause(&self, node: &str) -> Result<(), ClusterError> {
        if let Some(agents) = self.agents.get() {
            return agents.pause(&self.runner, node).await;
        }

        match self.lifecycle(node) {
            Some(Lifecycle::Process(_)) => {
                self.processes.pause(node).await?;
                self.servers
                    .confirm_pause(node, &self.processes)
                    .await
                    .map_err(|why| error("pause", node, why))
            }
            _ => self.runner.take_away(self.variables(node)?, Outage::Pause).await,
        }
    }

    async fn resume(&self, node: &str) -> Result<(), ClusterError> {
        if let Some(agents) = self.agents.get() {
            return agents.resume(&self.runner, node).await;
        }

        match self.lifecycle(node) {
            Some(Lifecycle::Process(_)) => self.processes.resume(node).await,
            _ => self.runner.restore(node).await.map_err(|why| error("resume", node, &why)),
        }
    }

    fn state(&self, node: &str) -> ProcessState {
        if let Some(agents) = self.agents.get() {
            return agents.state(node);
        }

        if self.is_ours(node) { self.processes.state(node) } else { self.runner.state(node) }
    }

    fn pid(&self, node: &str) -> Option<u32> {
        self.processes.pid(node).or_else(|| self.agents.get()?.pid(node))
    }

    fn log(&self, node: &str) -> Option<PathBuf> {
        self.processes.log(node).or_else(|| self.agents.get()?.log(node))
    }

    fn note_disk(&self, node: &str, event: DiskEvent) {
        self.disk_faults.note(node, event);
    }

    fn can_shut_down(&self) -> bool {
        self.file.nodes.values().all(|node| node.lifecycle.can_shut_down())
    }

    async fn shut_down(&self, node: &str) -> Result<Shutdown, ClusterError> {
        if let Some(stack) = &self.stack {
            stack.prepare_shutdown(node).await.map_err(|e| stack_error("shut down", node, &e))?;
        }
        if let Some(agents) = self.agents.get() {
            return agents.stop(&self.runner, &self.current_variables(node)?, true).await;
        }

        if let Some(own) = self.file.nodes.get(node).filter(|_| self.is_ours(node)) {
            let limit = own.shutdown_timeout.unwrap_or(self.file.deadline);
            self.servers.note_crash(node);
            let shutdown = self.processes.shut_down_with(node, own.shutdown_signal, limit).await?;
            self.servers.confirm_kill(node).await.map_err(|why| error("shut down", node, why))?;
            return Ok(shutdown);
        }
        // Only the command knows how it ended the node.
        self.runner.take_away(self.variables(node)?, Outage::Shutdown).await?;
        Ok(Shutdown::default())
    }

    fn can_upgrade(&self) -> bool {
        self.file.nodes.values().all(|node| node.upgrade.is_some())
    }

    fn upgrade(&self, node: &str, upgraded: bool) -> Result<(), ClusterError> {
        let flag = self.variables(node)?.upgraded();
        self.runner.note_upgrade(node, upgraded).map_err(|why| error("upgrade", node, &why))?;
        if let Some(agents) = self.agents.get() {
            agents.expect_upgrade(node, upgraded);
        }

        let set = match upgraded {
            true => std::fs::write(&flag, ""),
            // The flag may be missing: a heal may run twice, or before anything was upgraded.
            false if !flag.exists() => Ok(()),
            false => std::fs::remove_file(&flag),
        };
        set.map_err(|e| error("upgrade", node, &format!("{}: {e}", flag.display())))
    }

    fn is_ours(&self, node: &str) -> bool {
        self.file.owns(node)
    }
}
