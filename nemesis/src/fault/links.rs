//! What the faults have in common under which links go on and serve worse: who is met, how much, and for how long.

use async_trait::async_trait;
use serde_json::json;

use super::{Evidence, Fault, Injected};
use crate::cluster::{ClusterError, Flaw, Grudge};
use crate::plan::PlannedFault;
use crate::stage::{FaultId, Stage};

/// How links serve worse.
#[derive(Debug, Clone, Copy)]
pub(super) enum Worse {
    /// Every byte is late by so many milliseconds.
    Late(u64),
    /// Single connections break.
    Flawed(Flaw),
}

impl Worse {
    /// What the network counts while it lasts, and what it means if that stays 0.
    fn counter(self) -> (&'static str, &'static str) {
        match self {
            Self::Late(_) => ("bytes_delayed", "no bytes were sent over a delayed link"),
            Self::Flawed(_) => ("flaws", "no affected connection was used"),
        }
    }
}

/// One such fault.
pub(super) struct WorseLinks {
    id: FaultId,
    links: Grudge,
    how: Worse,
    planned: Injected,
    before: u64,
    met: u64,
    in_force: bool,
}

impl WorseLinks {
    pub(super) fn fault(id: FaultId, planned: &PlannedFault, links: Grudge, how: Worse) -> Box<dyn Fault> {
        let planned = Injected { targets: planned.targets.clone(), detail: planned.detail.clone() };
        Box::new(Self { id, links, how, planned, before: 0, met: 0, in_force: false })
    }

    fn count(&self, stage: &Stage) -> u64 {
        stage.counters(&self.links).get(self.how.counter().0).copied().unwrap_or(0)
    }

    fn look(&mut self, stage: &Stage) {
        if self.in_force {
            self.met = self.count(stage).saturating_sub(self.before);
        }
    }
}

#[async_trait]
impl Fault for WorseLinks {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        self.before = self.count(stage);
        self.in_force = true;
        match self.how {
            Worse::Late(delay_ms) => stage.slow(self.id, &self.links, delay_ms).await?,
            Worse::Flawed(flaw) => stage.spoil(self.id, &self.links, flaw).await?,
        }
        Ok(self.planned.clone())
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.look(stage);
        let (counter, missing) = self.how.counter();
        Evidence { shows: self.met > 0, value: json!({ (counter): self.met }), missing }
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.look(stage);
        self.in_force = false;
        let healed = match self.how {
            Worse::Late(_) => stage.speed_up(self.id).await,
            Worse::Flawed(_) => stage.unspoil(self.id).await,
        };
        healed.err().into_iter().collect()
    }
}
