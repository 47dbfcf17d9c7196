//! Stops processes gracefully, and restarts them at the heal. Evidence: how each one ended, and how long that took.
//!
//! A paused node is resumed first. The evidence has each node's `signal`, `exit_code` and `duration_ms`, and `killed` if
//! SIGKILL was needed; that is null after a user's command. If every target needed it, the fault is `indeterminate`. No exit
//! status counts as a crash here, but `alarms` do.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_plan::NodeName;
use serde::Serialize;
use serde_json::json;

use crate::cluster::{ClusterError, Shutdown};
use crate::draw::Draw;
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial,
};
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Hold, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "shutdown",
    heal: "end-shutdown",
    about: "stops nodes gracefully, by default with SIGTERM, and restarts them",
    needs: &[Capability::Processes, Capability::Shutdown],
    effects: Effects { processes: OnProcesses::Down, links: OnLinks::None, data: OnData::None },
    draw: Draw::processes,
    trials: one_trial,
    fields: &[Selector::FIELDS],
    build: |id, planned| {
        Ok(Box::new(GracefulStop { id, selector: Selector::new(planned)?, seen: BTreeMap::new() }))
    },
};

/// The evidence from one node.
#[derive(Debug, Serialize)]
struct NodeEvidence {
    #[serde(flatten)]
    shutdown: Shutdown,
    duration_ms: u64,
}

struct GracefulStop {
    id: FaultId,
    selector: Selector,
    /// None for a target that was already dead, or could not be stopped.
    seen: BTreeMap<NodeName, Option<NodeEvidence>>,
}

#[async_trait]
impl Fault for GracefulStop {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        let (id, begun) = (self.id, stage.now());
        let stops = found.targets.iter().map(|node| async move {
            let shutdown = stage.shut_down(id, node).await?;
            let duration_ms = stage.now().saturating_sub(begun) / 1_000_000;
            Ok::<_, ClusterError>(shutdown.map(|shutdown| NodeEvidence { shutdown, duration_ms }))
        });
        let mut failure = None;
        for (node, stopped) in found.targets.iter().zip(join_all(stops).await) {
            let seen = stopped.unwrap_or_else(|error| {
                failure.get_or_insert(error);
                None
            });
            self.seen.insert(node.clone(), seen);
        }
        failure.map_or(Ok(found), Err)
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        let stopped = || self.seen.values().flatten();
        Evidence {
            shows: stopped().any(|seen| seen.shutdown.killed != Some(true)),
            value: json!({ "processes": self.seen }),
            missing: match stopped().next() {
                Some(_) => "no targeted node shut down in time, so SIGKILL was needed",
                None => "no targeted node was seen alive before and dead after",
            },
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        stage.release_each(self.id, self.seen.keys(), Hold::Down).await
    }
}
