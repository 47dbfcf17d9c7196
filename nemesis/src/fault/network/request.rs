//! Drops, delays, duplicates or rejects client requests. It leaves the system under test alone, so it works on any endpoint.
//! Evidence: the number of affected requests.

use std::collections::BTreeMap;

use async_trait::async_trait;
use rand::RngExt;
use rand::seq::SliceRandom;
use serde::Deserialize;
use serde_json::json;

use crate::cluster::{ClusterError, Mishap, Mishaps};
use crate::draw::{Draw, Drawn};
use crate::fault::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, as_planned, parse,
};
use crate::stage::{Capability, FaultId, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "request",
    heal: "end-request",
    about: "drops responses, delays or duplicates requests, or injects errors",
    needs: &[Capability::Requests],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::None, data: OnData::None },
    draw,
    trials: |_| vec![json!({ "mishaps": [Mishap::AnswerLost], "every": 1 })],
    fields: &[&["mishaps", "every", "delay_ms"]],
    build: |id, planned| {
        let fields = parse(planned)?;
        let (before, met) = (BTreeMap::new(), BTreeMap::new());
        Ok(Box::new(Request { id, fields, planned: as_planned(planned), before, met, in_force: false }))
    },
};

#[derive(Debug, Clone, Deserialize)]
struct Fields {
    mishaps: Vec<Mishap>,
    every: u64,
    #[serde(default)]
    delay_ms: u64,
}

struct Request {
    id: FaultId,
    fields: Fields,
    planned: Injected,
    before: BTreeMap<Mishap, u64>,
    met: BTreeMap<Mishap, u64>,
    in_force: bool,
}

impl Request {
    fn count(&self, stage: &Stage) -> BTreeMap<Mishap, u64> {
        self.fields.mishaps.iter().map(|mishap| (*mishap, stage.mishaps(*mishap))).collect()
    }

    fn look(&mut self, stage: &Stage) {
        if self.in_force {
            let since = |(mishap, now): (Mishap, u64)| (mishap, now.saturating_sub(self.before[&mishap]));
            self.met = self.count(stage).into_iter().map(since).collect();
        }
    }
}

#[async_trait]
impl Fault for Request {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        self.before = self.count(stage);
        self.in_force = true;
        if self.planned.targets.is_empty() {
            self.planned.targets = stage.cluster().nodes();
        }
        let Fields { mishaps, every, delay_ms } = self.fields.clone();
        let nodes = self.planned.targets.iter().cloned().collect();
        stage.interfere(self.id, Mishaps { nodes, mishaps, every: every.max(1), delay_ms }).await?;
        Ok(self.planned.clone())
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.look(stage);
        Evidence {
            shows: self.met.values().any(|count| *count > 0),
            value: json!({ "requests": self.met }),
            missing: "no eligible request was sent",
        }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.look(stage);
        self.in_force = false;
        stage.let_pass(self.id).await.err().into_iter().collect()
    }
}

fn draw(draw: &mut Draw) -> Drawn {
    let mut targets = draw.shuffled();
    let rng = &mut draw.rng;
    targets.truncate(rng.random_range(1..=targets.len()));
    let mut mishaps = vec![Mishap::Late, Mishap::Twice, Mishap::Error, Mishap::Throttled];
    mishaps.shuffle(rng);
    mishaps.truncate(rng.random_range(0..=2));
    // Any request can lose its response. Without that, a load of writes alone might be unaffected.
    mishaps.push(Mishap::AnswerLost);
    let every: u64 = rng.random_range(2..=10);
    let delay_ms: u64 = rng.random_range(10..=1_000);
    (targets, json!({ "mishaps": mishaps, "every": every, "delay_ms": delay_ms }))
}
