//! Kills and restarts processes one after another: a rolling restart of several nodes, or a crash loop of one. Evidence: how often
//! a node was dead and then listened again.

use async_trait::async_trait;
use growler_plan::NodeName;
use serde_json::json;

use crate::cluster::{ClusterError, ProcessState};
use crate::draw::Draw;
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial,
};
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Hold, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "restart",
    heal: "end-restart",
    about: "restarts nodes repeatedly: a rolling restart, or a crash loop of one node",
    needs: &[Capability::Processes],
    effects: Effects { processes: OnProcesses::Restarted, links: OnLinks::None, data: OnData::None },
    draw: Draw::processes,
    trials: one_trial,
    fields: &[Selector::FIELDS],
    build: |id, planned| {
        Ok(Box::new(Restart {
            id,
            selector: Selector::new(planned)?,
            nodes: Vec::new(),
            turn: 0,
            restarts: 0,
        }))
    },
};

struct Restart {
    id: FaultId,
    selector: Selector,
    nodes: Vec<NodeName>,
    /// Selects the next node to restart.
    turn: usize,
    restarts: u64,
}

#[async_trait]
impl Fault for Restart {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        self.nodes.clone_from(&found.targets);
        Ok(found)
    }

    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        let Some(node) = self.nodes.get(self.turn % self.nodes.len().max(1)).cloned() else { return Ok(()) };
        stage.hold(self.id, &node, Hold::Down).await?;
        let was_dead = stage.cluster().processes().is_some_and(|p| p.state(&node) == ProcessState::Dead);
        stage.release(self.id, &node, Hold::Down).await?;
        self.restarts += u64::from(was_dead);
        self.turn += 1;
        Ok(())
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        Evidence {
            shows: self.restarts > 0,
            value: json!({ "restarts": self.restarts }),
            missing: "no targeted node was seen dead and then started again",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        stage.release_each(self.id, &self.nodes, Hold::Down).await
    }
}
