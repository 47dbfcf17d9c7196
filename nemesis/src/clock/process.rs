//! Clock skew for unmodified programs.

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;

use crate::cluster::{ClockSetting, Clocks, ClusterError, NodeName, Unavailable};
use crate::process::{LocalProcesses, NodeCommand};

/// The clocks of the nodes' processes.
#[derive(Debug)]
pub struct ProcessClocks;

impl ProcessClocks {
    /// Clocks that show the host's time until they are set. Their files go into `directory`.
    ///
    /// # Errors
    /// When the machine forbids it.
    pub fn create(_directory: &Path, _nodes: &[NodeName]) -> Result<Self, Unavailable> {
        Err(Unavailable::new("not built"))
    }

    /// The command, changed so that its processes can be given the node's clock.
    #[must_use]
    pub fn wrap(&self, command: NodeCommand) -> NodeCommand {
        command
    }

    /// Says whose clocks these are, before any node starts.
    pub fn follow(&self, _processes: &Arc<LocalProcesses>) {}
}

/// Skews the clock of a real process, and says what it saw.
///
/// # Errors
/// When that does not work here.
pub async fn probe() -> Result<String, Unavailable> {
    Err(Unavailable::new("not built"))
}

#[async_trait]
impl Clocks for ProcessClocks {
    async fn set(&self, _node: &str, _setting: ClockSetting) -> Result<(), ClusterError> {
        Ok(())
    }

    async fn reported_offset_ns(&self, _node: &str) -> Result<i64, ClusterError> {
        Ok(0)
    }
}
