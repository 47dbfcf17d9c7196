//! A probe that asks one node what it leads.
//!
//! A run repeats it to record the changes of leader. A *scenario* is a short sequence of faults that waits for the cluster's
//! reactions.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use growler_nemesis::cluster::{Cluster, ProcessState};
use growler_plan::NodeName;

/// The partitions that a node claims to lead, with "" for a system without named partitions. `None` if it did not respond.
pub(crate) type Claims = Option<Vec<String>>;

pub(crate) struct LeaderProbe {
    pub(crate) node: NodeName,
    /// From the end of one probe to the start of the next.
    pub(crate) interval: Duration,
    /// Probes once, within a deadline of its own.
    pub(crate) ask: Box<dyn Fn() -> BoxFuture<'static, Claims> + Send + Sync>,
    pub(crate) cluster: Arc<dyn Cluster>,
}

impl LeaderProbe {
    /// Returns the probe with its interval capped at a second if the run has scenarios, which must learn of a new leader while
    /// their fault is still active. Otherwise it is unchanged.
    pub(crate) fn paced_for(self, spec: &crate::spec::TestSpec) -> Self {
        let longest = if spec.faults.scenarios.is_some() { Duration::from_secs(1) } else { self.interval };
        Self { interval: self.interval.min(longest), ..self }
    }

    /// Whether the node's process is known to be dead or paused. Always false for a node that growler does not run itself.
    pub(crate) fn is_down(&self) -> bool {
        let processes = self.cluster.processes().filter(|processes| processes.is_ours(&self.node));
        processes.is_some_and(|processes| processes.state(&self.node) != ProcessState::Running)
    }
}
