//! `growler clean --cluster`: undoes what a killed run left in its cluster.
//!
//! The run's *journal* is the file that lists its unhealed faults and the nodes that it started.

use std::sync::Arc;

use anyhow::Context;
use growler_checker::collections::collect_tree::CollectTree;

use super::OwnCluster;
use super::agents::Attempt;
use super::command_runner::CommandRunner;
use super::heal::HealReport;
use super::journal::Journal;
use super::layout::{choose_ports, node_variables};
use super::paths::PlainPaths;
use super::starts::Starts;
use super::transport::Shell;
use crate::spec::ClusterFile;
use crate::target::ports::Ports;
use crate::target::scratch::{Scratch, remove_abandoned_links};
use crate::target::stack::removal::remove_abandoned;

impl OwnCluster {
    /// Heals the faults in a killed run's journal and on its nodes' hosts, and stops the nodes that it started. For a cluster
    /// file with `compose`, it instead removes all Compose stacks that killed runs have left.
    pub(crate) async fn mend(file: &Arc<ClusterFile>) -> anyhow::Result<HealReport> {
        if file.compose.is_some() {
            let leftovers = remove_abandoned().await?;
            return Ok(HealReport { healed: leftovers.removed, unhealed: leftovers.remaining });
        }

        let scratch = Scratch::create().context("cannot create a scratch directory for command output")?;
        let addresses = choose_ports(file, None, &mut Ports::default())?;
        let logs =
            file.nodes.keys().map(|node| (node.clone(), scratch.path().join("node.log"))).collect_tree();
        let mut paths = PlainPaths::default();
        let mut node_variables =
            node_variables(file, None, &addresses, None, &logs, scratch.path(), &mut paths)?;
        node_variables.values_mut().for_each(|variables| variables.retain(|node| !file.nodes[node].is_spare));

        let shell = Arc::new(Shell::new(file, scratch.path(), None));
        let runner = CommandRunner::new(file, &node_variables, Journal::open(&file.home)?, shell);
        let mut report = runner.heal_inherited().await;
        let agents = match file.has_agents() {
            true => Some(
                Attempt::connect(file, &node_variables, None, &runner.heals).await?.clean(&mut report).await,
            ),
            false => None,
        };

        report.extend(Starts { file, runner: &runner, agents: agents.as_ref() }.undo().await);
        if let Some(agents) = agents {
            agents.close().await;
        }

        if report.unhealed.is_empty() {
            remove_abandoned_links();
        }
        Ok(report)
    }
}
