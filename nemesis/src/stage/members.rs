//! The processes of nodes that join and leave. An absent node is never started by a heal, and its death is no crash.

use super::Stage;
use crate::cluster::{ClusterError, ProcessState};
use crate::roster::Roster;

impl Stage {
    /// Which nodes are members now.
    pub(crate) fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Starts an absent node, unless a fault holds it.
    pub(crate) async fn start_absent(&self, node: &str) -> Result<(), ClusterError> {
        let mut life = self.life(node).await?;
        if !life.is_free() {
            return Err(ClusterError::new("start", node, "another fault holds it"));
        }
        // Otherwise a power loss could bring erased data back.
        if let Some(disks) = self.cluster.disks() {
            disks.sync(node).await?;
        }
        self.process_control(node)?.start(node).await?;
        (life.absent, life.killed, life.leaving) = (false, false, false);
        Ok(())
    }

    /// From now on the node may exit by itself, as many do once they are removed.
    pub(crate) async fn allow_exit(&self, node: &str) -> Result<(), ClusterError> {
        let mut life = self.life(node).await?;
        // An earlier crash has no excuse.
        self.note_death(&mut life, node, self.process_control(node)?.state(node));
        life.leaving = true;
        Ok(())
    }

    /// Kills a node and makes it absent.
    pub(crate) async fn retire(&self, node: &str) -> Result<(), ClusterError> {
        let (processes, mut life) = (self.process_control(node)?, self.life(node).await?);
        let state = processes.state(node);
        self.note_death(&mut life, node, state);
        life.absent = true;
        if state == ProcessState::Dead { Ok(()) } else { processes.kill(node).await }
    }
}
