//! A partition is split under load. Evidence: the placement has more partitions than before.

use std::time::Duration;

use async_trait::async_trait;
use growler_clock::timeout;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::kind::{
    Effects, Evidence, Fault, FaultKind, Injected, OnData, OnLinks, OnProcesses, no_trial, parse,
};
use crate::cluster::ClusterError;
use crate::draw::Draw;
use crate::stage::{Capability, Stage};

pub(crate) const KIND: FaultKind = FaultKind {
    name: "split",
    heal: "end-split",
    about: "asks the cluster to split a partition; the split lasts",
    needs: &[Capability::Splits],
    effects: Effects { processes: OnProcesses::None, links: OnLinks::None, data: OnData::None },
    draw: Draw::pick,
    trials: no_trial,
    fields: &[&["pick"]],
    build: |_, planned| {
        let Fields { pick } = parse(planned)?;
        Ok(Box::new(Split { pick, detail: planned.detail.clone(), ..Split::default() }))
    },
};

/// How long after its window a split may take: an overlapping fault may have blocked it.
const GRACE: Duration = Duration::from_secs(5);
/// Pause between two attempts in that time.
const RETRY: Duration = Duration::from_millis(200);

#[derive(Debug, Deserialize)]
struct Fields {
    #[serde(default)]
    pick: u64,
}

#[derive(Debug, Default)]
struct Split {
    pick: u64,
    detail: Value,
    is_active: bool,
    is_accepted: bool,
    /// The numbers of partitions before the request, and most recently.
    before: Option<usize>,
    after: Option<usize>,
    obstacle: Option<String>,
}

impl Split {
    fn shows(&self) -> bool {
        self.is_accepted && self.after > self.before
    }

    async fn attempt(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        let missing = |what| Stage::missing("split", "?", what);
        let splits = stage.cluster().splits().ok_or_else(|| missing(Capability::Splits.name()))?;
        let cells = stage.cluster().placements().ok_or_else(|| missing("placement"))?.placement().await?;
        self.after = Some(cells.iter().map(|cell| cell.partitions.len()).sum());
        if !self.is_accepted {
            self.before = self.after;
            splits.split(self.pick).await?;
            self.is_accepted = true;
        }
        Ok(())
    }

    async fn advance(&mut self, stage: &Stage) {
        if !self.shows() {
            self.obstacle = self.attempt(stage).await.err().map(|e| e.to_string());
        }
    }
}

#[async_trait]
impl Fault for Split {
    async fn inject(&mut self, _stage: &Stage) -> Result<Injected, ClusterError> {
        self.is_active = true;
        Ok(Injected { targets: Vec::new(), detail: self.detail.clone() })
    }

    async fn go_on(&mut self, stage: &Stage) -> Result<(), ClusterError> {
        self.advance(stage).await;
        Ok(())
    }

    async fn evidence(&mut self, _stage: &Stage) -> Evidence {
        let mut value = json!({ "partitions_before": self.before, "partitions_after": self.after });
        if let Some(obstacle) = &self.obstacle {
            value["obstacle"] = json!(obstacle);
        }
        let missing = match self.is_accepted {
            true => "the number of partitions did not grow",
            false => "the cluster never accepted the split",
        };
        Evidence { shows: self.shows(), value, missing }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        if std::mem::take(&mut self.is_active) {
            let finish = async {
                while !self.shows() {
                    sleep(RETRY).await;
                    self.advance(stage).await;
                }
            };
            tokio::select! {
                () = stage.roster().abandoned() => (),
                _ = timeout(GRACE, finish) => (),
            }
        }
        Vec::new()
    }
}
