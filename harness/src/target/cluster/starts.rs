//! Stops the nodes that growler found down and started: at the end of their run, or in `clean` if that was killed.
//!
//! The *journal* is the file that records each such start, with the command that stops the node. The *heal loop* retries each
//! command until its effect is verified, or time is up.

use async_trait::async_trait;

use growler_results::text::redaction::known::masked_output;

use super::agents::Agents;
use super::command_runner::CommandRunner;
use super::heal::{self, Heal, HealReport, OpenFault};
use super::journal::START;
use crate::spec::ClusterFile;

/// The journal's starts, as changes that the heal loop undoes.
pub(super) struct Starts<'a> {
    pub(super) file: &'a ClusterFile,
    pub(super) runner: &'a CommandRunner,
    pub(super) agents: Option<&'a Agents>,
}

impl Starts<'_> {
    pub(super) async fn undo(&self) -> HealReport {
        let started = self.runner.journal.started();

        // If growler started only spares, the cluster ran before and may now depend on them, so leave them running.
        let spares = self.file.spares();
        if started.keys().all(|node| spares.contains(node)) {
            for node in started.keys() {
                self.runner.journal.forget_start(node);
            }
        }

        heal::all(&[self], self.file.deadline).await
    }
}

#[async_trait]
impl Heal for Starts<'_> {
    fn open_faults(&self) -> Vec<OpenFault> {
        let started = self.runner.journal.started().into_iter();
        started
            .map(|(node, stop)| OpenFault { name: format!("{START}{node}"), command: masked_output(&stop) })
            .collect()
    }

    async fn try_heal(&self, name: &str) -> Result<(), String> {
        let node = name.trim_start_matches(START);
        let Some(command) = self.runner.journal.started().remove(node) else { return Ok(()) };

        match self.agents {
            Some(agents) => agents.stop_started(node, &command).await?,
            None => self.runner.stop_started(node, &command).await?,
        }
        self.runner.journal.forget_start(node);
        Ok(())
    }

    fn describe_unhealed(&self, OpenFault { name, command }: &OpenFault, why: &str) -> String {
        let node = name.trim_start_matches(START);
        format!("growler started {node}, and could not stop it: {why}; stop it with `{command}`")
    }
}
