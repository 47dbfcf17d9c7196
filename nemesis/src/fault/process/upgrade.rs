//! A rolling upgrade: restarts nodes one by one with their other program, on the same data, so that both versions serve together
//! for a while. The heal rolls them back in the same way. Evidence: the number of upgraded nodes.

use async_trait::async_trait;
use growler_plan::NodeName;
use serde_json::json;

use crate::cluster::ClusterError;
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial,
};
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Hold, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "upgrade",
    heal: "end-upgrade",
    about: "performs a rolling upgrade and rollback; needs `upgrade` in the cluster file",
    needs: &[Capability::Processes, Capability::Upgrades],
    effects: Effects { processes: OnProcesses::Restarted, links: OnLinks::None, data: OnData::None },
    draw: |draw| (draw.request.nodes.clone(), json!({ "shape": "rolling" })),
    trials: one_trial,
    fields: &[Selector::FIELDS],
    build: |id, planned| {
        Ok(Box::new(Upgrade {
            id,
            selector: Selector::new(planned)?,
            nodes: Vec::new(),
            upgraded: Vec::new(),
            most: 0,
        }))
    },
};

struct Upgrade {
    id: FaultId,
    selector: Selector,
    /// The nodes still to upgrade, the next one last.
    nodes: Vec<NodeName>,
    /// The nodes that run the other program.
    upgraded: Vec<NodeName>,
    /// The most nodes that were upgraded at a time.
    most: usize,
}

impl Upgrade {
    async fn roll_back(&self, stage: &Stage, node: &str) -> Result<(), ClusterError> {
        stage.hold(self.id, node, Hold::Down).await?;
        self.start(stage, node, false).await
    }

    /// Starts a node that this fault holds down, with its upgraded or its original program.
    async fn start(&self, stage: &Stage, node: &str, upgraded: bool) -> Result<(), ClusterError> {
        let missing = || Stage::missing("upgrade", node, Capability::Processes.name());
        let processes = stage.cluster().processes().ok_or_else(missing)?;
        let swapped = processes.upgrade(node, upgraded);
        stage.release(self.id, node, Hold::Down).await?;
        swapped
    }
}

#[async_trait]
impl Fault for Upgrade {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        self.nodes = found.targets.iter().rev().cloned().collect();
        Ok(found)
    }

    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        let Some(node) = self.nodes.pop() else { return Ok(()) };
        if let Err(error) = stage.hold(self.id, &node, Hold::Down).await {
            // It still has its own program, and needs no rollback.
            if let Err(also) = stage.release(self.id, &node, Hold::Down).await {
                tracing::warn!("{also}");
            }
            return Err(error);
        }

        // Recorded first, so that a node whose upgrade fails partway is rolled back too.
        self.upgraded.push(node.clone());
        self.start(stage, &node, true).await?;
        self.most = self.most.max(self.upgraded.len());
        Ok(())
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        Evidence {
            shows: self.most > 0,
            value: json!({ "upgraded": self.most }),
            missing: "no targeted node was started with its upgrade command",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        let mut errors = Vec::new();
        for node in std::mem::take(&mut self.upgraded) {
            errors.extend(self.roll_back(stage, &node).await.err());
        }
        errors
    }
}
