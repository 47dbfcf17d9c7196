//! Runs a command under `[maintenance.NAME]`.
//!
//! That is a section of the cluster file. Its command runs repeatedly during the load, to age the system as long use would.

use std::sync::Arc;

use super::{Nodes, OwnCluster};

/// A handle through which a separate task runs the cluster's maintenance commands.
#[derive(Clone)]
pub(crate) struct Maintainer(Arc<Nodes>);

impl OwnCluster {
    pub(crate) fn maintainer(&self) -> Maintainer {
        Maintainer(Arc::clone(&self.nodes))
    }
}

impl Maintainer {
    /// Runs `command`, a template, with the variables of `node`. `name` is its section's name, for errors. Dropping the future
    /// kills the command.
    pub(crate) async fn run(&self, name: &str, command: &str, node: &str) -> Result<(), String> {
        let variables = self.0.variables(node).map_err(|error| error.to_string())?;
        self.0.runner.run(name, variables, command).await.map(drop)
    }
}
