//! Pauses processes for most of the time, as on an overloaded machine. Evidence: the number of pauses.

use std::time::Duration;

use async_trait::async_trait;
use growler_plan::NodeName;
use serde_json::json;
use tokio::time::sleep;

use crate::cluster::ClusterError;
use crate::draw::Draw;
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, one_trial,
};
use crate::fault::targets::Selector;
use crate::stage::{Capability, FaultId, Hold, Stage};

/// The length of each pause.
const STOPPED: Duration = Duration::from_millis(200);
/// The time between two pauses.
const RUNS: Duration = Duration::from_millis(60);

pub(crate) const KIND: FaultKind = FaultKind {
    name: "stutter",
    heal: "end-stutter",
    about: "pauses and resumes nodes several times a second: one, the leader, a minority, a majority or all",
    needs: &[Capability::Processes],
    effects: Effects { processes: OnProcesses::Stuttering, links: OnLinks::None, data: OnData::None },
    draw: Draw::processes,
    trials: one_trial,
    fields: &[Selector::FIELDS],
    build: |id, planned| {
        Ok(Box::new(Stutter { id, selector: Selector::new(planned)?, nodes: Vec::new(), stops: 0 }))
    },
};

struct Stutter {
    id: FaultId,
    selector: Selector,
    nodes: Vec<NodeName>,
    stops: u64,
}

#[async_trait]
impl Fault for Stutter {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        self.nodes.clone_from(&found.targets);
        Ok(found)
    }

    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        for node in &self.nodes {
            stage.hold(self.id, node, Hold::Paused).await?;
        }
        self.stops += 1;
        sleep(STOPPED).await;
        for node in &self.nodes {
            stage.release(self.id, node, Hold::Paused).await?;
        }
        sleep(RUNS).await;
        Ok(())
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        Evidence {
            shows: self.stops > 0,
            value: json!({ "stops": self.stops }),
            missing: "no targeted node was ever stopped",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        stage.release_each(self.id, &self.nodes, Hold::Paused).await
    }
}
