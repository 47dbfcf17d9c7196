//! Kills nodes whose disk calls are held or under way, also while they start.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use growler_plan::NodeName;

use super::{FaultId, Hold, Stage};
use crate::cluster::trap::{CrashPoints, Trap};
use crate::cluster::{Cluster, ClusterError, ProcessState, Processes};

/// How often a crash looks for the process of a start that it interrupts.
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// A trap on the disks of some nodes. Dropping it lets their calls go on.
pub(crate) struct ArmedTrap {
    pub(crate) trap: Arc<Trap>,
    cluster: Arc<dyn Cluster>,
    nodes: Vec<NodeName>,
}

impl Drop for ArmedTrap {
    fn drop(&mut self) {
        if let Some(disks) = self.cluster.crash_points() {
            self.nodes.iter().for_each(|node| disks.disarm(node, &self.trap));
        }
    }
}

/// Lets a node's disk work again when it is dropped.
struct Dying<'a> {
    disks: &'a dyn CrashPoints,
    node: &'a str,
}

impl Drop for Dying<'_> {
    fn drop(&mut self) {
        self.disks.set_dying(self.node, false);
    }
}

impl Stage {
    /// None if the cluster has no such disks.
    pub(crate) fn arm(&self, trap: Trap, nodes: &[NodeName]) -> Option<ArmedTrap> {
        let disks = self.cluster.crash_points()?;
        let trap = Arc::new(trap);
        nodes.iter().for_each(|node| disks.arm(node, &trap));
        Some(ArmedTrap { trap, cluster: Arc::clone(&self.cluster), nodes: nodes.to_vec() })
    }

    /// Holds a process down like [`Hold::Down`], but does not wait for the end of a start.
    pub(crate) async fn crash(&self, id: FaultId, node: &str) -> Result<(), ClusterError> {
        self.crashing.send_modify(|nodes| _ = nodes.insert(node.to_owned()));
        let held = self.hold(id, node, Hold::Down).await;
        self.crashing.send_modify(|nodes| _ = nodes.remove(node));
        held
    }

    /// Kills a process. Its unfinished disk calls have no effect.
    pub(super) async fn kill(&self, node: &str, processes: &dyn Processes) -> Result<(), ClusterError> {
        let Some(disks) = self.cluster.crash_points() else { return processes.kill(node).await };
        let _dying = Dying { disks, node };
        // The first poll of the kill sends the signals.
        join(processes.kill(node), async { disks.set_dying(node, true) }).await.0
    }

    /// Lets a dead node's next process recover from what is on its disk, and not from the cache of the old one.
    pub(super) fn discard_failed_writes(&self, node: &str, processes: &dyn Processes) {
        if let Some(disks) =
            self.cluster.crash_points().filter(|_| processes.state(node) == ProcessState::Dead)
        {
            disks.discard_failed_writes(node);
        }
    }

    /// Starts a process. None if a [crash](Self::crash) has killed it before it was ready.
    pub(super) async fn start(
        &self,
        node: &str,
        processes: &dyn Processes,
    ) -> Option<Result<(), ClusterError>> {
        self.discard_failed_writes(node, processes);
        let mut start = pin!(processes.start(node));
        tokio::select! {
            biased;
            started = &mut start => return Some(started),
            () = self.crash_is_due(node, processes) => (),
        }
        // The start fails through the kill, and the crash's own hold reports a process that survives.
        let _ = join(self.kill(node, processes), start).await;
        None
    }

    async fn crash_is_due(&self, node: &str, processes: &dyn Processes) {
        // The sender lives as long as the stage.
        let _ = self.crashing.subscribe().wait_for(|nodes| nodes.contains(node)).await;
        while processes.state(node) == ProcessState::Dead {
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}
