//! Faults that the user defines, such as a failover or a deployment. Evidence: the user's `proof` probe succeeds.

use async_trait::async_trait;
use rand::seq::IndexedRandom;
use serde::Deserialize;
use serde_json::json;

use super::{Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, as_planned, parse};
use crate::cluster::{ClusterError, CustomFaults};
use crate::stage::{Capability, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "custom",
    heal: "end-custom",
    about: "runs the faults defined in a cluster file (--cluster)",
    needs: &[Capability::Custom],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::None, data: OnData::None },
    draw: |draw| (Vec::new(), json!({ "name": draw.request.custom.choose(&mut draw.rng) })),
    trials: |site| site.custom.iter().map(|name| json!({ "name": name })).collect(),
    build: |_, planned| {
        let Fields { name } = parse(planned)?;
        Ok(Box::new(Custom { name, planned: as_planned(planned), shows: false, has_begun: false }))
    },
};

#[derive(Debug, Deserialize)]
struct Fields {
    name: String,
}

struct Custom {
    name: String,
    planned: Injected,
    shows: bool,
    has_begun: bool,
}

fn faults(stage: &Stage) -> Result<&dyn CustomFaults, ClusterError> {
    let missing = || Stage::missing("begin", "?", Capability::Custom.name());
    stage.cluster().custom_faults().ok_or_else(missing)
}

#[async_trait]
impl Fault for Custom {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        // A fault that fails partway must be ended too.
        self.has_begun = true;
        faults(stage)?.begin(&self.name).await?;
        Ok(self.planned.clone())
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        if self.has_begun
            && !self.shows
            && let Ok(faults) = faults(stage)
        {
            self.shows = faults.shows(&self.name).await;
        }
        Evidence {
            shows: self.shows,
            value: json!({ "proof": self.shows }),
            missing: "its `proof` probe never succeeded while the fault was active",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        if !std::mem::take(&mut self.has_begun) {
            return Vec::new();
        }
        match faults(stage) {
            Ok(faults) => faults.end(&self.name).await.err().into_iter().collect(),
            Err(e) => vec![e],
        }
    }
}
