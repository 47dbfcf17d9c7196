//! Pauses processes, and resumes them at the heal. Evidence: the operating system reports them as stopped.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures_util::future::join_all;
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
    name: "pause",
    heal: "resume",
    about: "pauses nodes with SIGSTOP and resumes them: one, the leader, a minority, a majority or all",
    needs: &[Capability::Processes],
    effects: Effects { processes: OnProcesses::Paused, links: OnLinks::None, data: OnData::None },
    draw: Draw::processes,
    trials: one_trial,
    fields: &[Selector::FIELDS],
    build: |id, planned| {
        Ok(Box::new(Pause { id, selector: Selector::new(planned)?, seen: BTreeMap::new(), healed: false }))
    },
};

struct Pause {
    id: FaultId,
    selector: Selector,
    /// Each target's last state while the fault was active. `Stopped` is never overwritten.
    seen: BTreeMap<NodeName, ProcessState>,
    healed: bool,
}

#[async_trait]
impl Fault for Pause {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let found = self.selector.find(stage).await?;
        self.seen.extend(found.targets.iter().map(|node| (node.clone(), ProcessState::Running)));
        let pauses = found.targets.iter().map(|node| stage.hold(self.id, node, Hold::Paused));
        join_all(pauses).await.into_iter().collect::<Result<(), _>>()?;
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        if let (Some(processes), false) = (stage.cluster().processes(), self.healed) {
            for (node, seen) in &mut self.seen {
                if *seen != ProcessState::Stopped {
                    *seen = processes.state(node);
                }
            }
        }
        Evidence {
            shows: self.seen.values().any(|state| *state == ProcessState::Stopped),
            value: json!({ "processes": self.seen }),
            missing: "the operating system never reported a targeted node as stopped",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.healed = true;
        stage.release_each(self.id, self.seen.keys(), Hold::Paused).await
    }
}
