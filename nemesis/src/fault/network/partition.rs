//! Links that swallow bytes. Evidence: bytes that were swallowed, connects that hung. Where links between nodes
//! are cut, it must come from those.

use async_trait::async_trait;
use serde::Deserialize;
use serde_json::json;

use super::traffic::{Tally, Traffic};
use crate::cluster::{CLIENTS, ClusterError, Grudge};
use crate::fault::targets::Aim;
use crate::fault::{Draws, Evidence, Fault, FaultKind, Injected, parse, with};
use crate::network::grudge::{complete, isolate, merge};
use crate::plan::PlannedFault;
use crate::stage::{Capability, FaultId, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "partition",
    heal: "heal-partition",
    about: "silently drops traffic between nodes: one node, halves, a ring of majorities, a bridge, one way \
         or the leader; sometimes clients are cut off from that side too",
    needs: &[Capability::Network],
    draws: Draws::Partition,
    build: |id, planned| Ok(Box::new(Partition::new(id, planned)?)),
};

#[derive(Debug, Deserialize)]
struct Fields {
    grudge: Option<Grudge>,
    #[serde(default)]
    clients: bool,
}

pub(crate) struct Partition {
    id: FaultId,
    aim: Aim,
    fields: Fields,
    traffic: Traffic,
}

impl Partition {
    pub(crate) fn new(id: FaultId, planned: &PlannedFault) -> Result<Self, String> {
        let (aim, fields): (Aim, Fields) = (Aim::new(planned)?, parse(planned)?);
        if fields.grudge.is_none() && !aim.is_open() {
            return Err("the detail of the partition has neither a grudge nor a role".to_owned());
        }
        Ok(Self { id, aim, fields, traffic: Traffic::default() })
    }

    /// What to cut, and how the plan should tell of it.
    async fn grudge(&self, stage: &Stage) -> Result<(Grudge, Injected), ClusterError> {
        if let (Some(grudge), false) = (&self.fields.grudge, self.aim.is_open()) {
            return Ok((grudge.clone(), self.aim.as_planned()));
        }
        let mut found = self.aim.find(stage).await?;
        let mut grudge = Grudge::new();
        for target in &found.targets {
            grudge = merge([&grudge, &isolate(target, &stage.cluster().nodes())]);
        }
        if self.fields.clients {
            grudge = merge([&grudge, &complete(&[&found.targets, &[CLIENTS.to_owned()]])]);
        }
        found.detail = with(&found.detail, "grudge", &grudge);
        Ok((grudge, found))
    }
}

#[async_trait]
impl Fault for Partition {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let (grudge, found) = self.grudge(stage).await?;
        self.traffic = Traffic::from_now(stage, &grudge);
        stage.cut(self.id, &grudge).await?;
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.traffic.look(stage);
        let counts = |tally: &Tally| (tally.risen("bytes_dropped"), tally.risen("connects_held"));
        let (dropped, held) = counts(&self.traffic.all);
        let mut evidence = Evidence {
            shows: dropped + held > 0,
            value: json!({ "bytes_dropped": dropped, "connects_held": held }),
            missing: "no bytes were sent and no connection was attempted over a cut link",
        };
        if let Some(peers) = self.traffic.between_nodes.as_ref().filter(|_| evidence.shows) {
            let (dropped, held) = counts(peers);
            // Nodes that were just restarted or cut off only try to connect. On a link that nothing has ever crossed, that proves nothing.
            let used = ["bytes_dropped", "bytes_delayed", "connections_reset"]
                .iter()
                .any(|name| peers.before(name) > 0);
            evidence.shows = dropped > 0 || (held > 0 && used);
            evidence.value["bytes_dropped_between_nodes"] = json!(dropped);
            evidence.missing = "no bytes were sent over a cut link between nodes: they were silent, or reach each other by another route";
        }
        evidence
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.traffic.finish(stage);
        stage.uncut(self.id).await.err().into_iter().collect()
    }
}
