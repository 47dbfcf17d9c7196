//! Faults that the user defines, such as a failover or a deployment. Evidence: the user's `proof` probe succeeds.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use growler_plan::NodeName;
use rand::seq::IndexedRandom;
use serde::Deserialize;
use serde_json::json;

use super::kind::{Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, parse};
use super::targets::Selector;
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
    fields: &[Selector::FIELDS, &["name"]],
    build: |_, planned| {
        let Fields { name } = parse(planned)?;
        let length = Duration::from_nanos(planned.due()[1].saturating_sub(planned.due()[0]));
        Ok(Box::new(Custom {
            name,
            length,
            selector: Selector::new(planned)?,
            begun: Vec::new(),
            is_active: false,
        }))
    },
};

#[derive(Debug, Deserialize)]
struct Fields {
    name: String,
}

struct Custom {
    name: String,
    length: Duration,
    selector: Selector,
    /// Where it was begun (None: on the cluster as a whole), and whether the proof has succeeded there.
    begun: Vec<(Option<NodeName>, bool)>,
    is_active: bool,
}

fn faults(stage: &Stage) -> Result<&dyn CustomFaults, ClusterError> {
    let missing = || Stage::missing("begin", "?", Capability::Custom.name());
    stage.cluster().custom_faults().ok_or_else(missing)
}

impl Custom {
    async fn targets(&self, stage: &Stage) -> Result<Injected, ClusterError> {
        let planned = self.selector.as_planned();
        // Its commands decide what it hits, so the plan's targets could be untrue.
        if !faults(stage)?.is_per_node(&self.name) {
            return Ok(Injected { targets: Vec::new(), ..planned });
        }
        // The plan may name no target. The fault then runs on the first node.
        let mut found = match planned.targets.is_empty() && !self.selector.is_dynamic() {
            true => Injected { targets: stage.roster().serving().into_iter().take(1).collect(), ..planned },
            false => self.selector.find(stage).await?,
        };
        found.targets.sort();
        found.targets.dedup();
        match found.targets.is_empty() {
            true => Err(ClusterError::new("begin", &self.name, "none of its targeted nodes is a member")),
            false => Ok(found),
        }
    }
}

#[async_trait]
impl Fault for Custom {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        let (faults, found) = (faults(stage)?, self.targets(stage).await?);
        // A fault that fails partway must be ended too.
        self.is_active = true;
        self.begun = match found.targets.is_empty() {
            true => vec![(None, false)],
            false => found.targets.iter().map(|node| (Some(node.clone()), false)).collect(),
        };
        faults.announce(&self.name, self.length);
        let begins = self.begun.iter().map(|(node, _)| match node {
            Some(node) => faults.begin_on(&self.name, node),
            None => faults.begin(&self.name),
        });
        join_all(begins).await.into_iter().collect::<Result<(), _>>()?;
        Ok(found)
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        if let (true, Ok(faults)) = (self.is_active, faults(stage)) {
            for (node, shows) in self.begun.iter_mut().filter(|(_, shows)| !shows) {
                *shows = match node {
                    Some(node) => faults.shows_on(&self.name, node).await,
                    None => faults.shows(&self.name).await,
                };
            }
        }
        let shows = !self.begun.is_empty() && self.begun.iter().all(|(_, shows)| *shows);
        let mut value = json!({ "proof": shows });
        for (node, shows) in &self.begun {
            if let Some(node) = node {
                value["nodes"][node] = json!(shows);
            }
        }
        let missing = match self.begun.iter().any(|(_, shows)| *shows) {
            true => "its `proof` probe succeeded on only some of its targeted nodes",
            false => "its `proof` probe did not change from failing to succeeding",
        };
        Evidence { shows, value, missing }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        if !std::mem::take(&mut self.is_active) {
            return Vec::new();
        }
        let faults = match faults(stage) {
            Ok(faults) => faults,
            Err(e) => return vec![e],
        };
        let ends = self.begun.iter().map(|(node, _)| match node {
            Some(node) => faults.end_on(&self.name, node),
            None => faults.end(&self.name),
        });
        join_all(ends).await.into_iter().filter_map(Result::err).collect()
    }
}
