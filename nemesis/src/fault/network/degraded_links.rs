//! What the faults have in common under which links go on and serve worse: who is met, how much, and for how long.

use async_trait::async_trait;

use super::traffic::Traffic;
use crate::cluster::{ClusterError, Flaw, Grudge, Impairment};
use crate::fault::{Evidence, Fault, Injected};
use crate::plan::PlannedFault;
use crate::stage::{FaultId, Stage};

/// How links serve worse.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Worse {
    /// Every byte is late by so many milliseconds.
    Late(u64),
    /// Single connections break.
    Flawed(Flaw),
    /// Single packets go wrong.
    Impaired(Impairment),
}

impl Worse {
    /// What the network counts while it lasts, and what it means if all of that stays 0.
    fn counters(self) -> (Vec<&'static str>, &'static str) {
        match self {
            Self::Late(_) => (vec!["bytes_delayed"], "no bytes were sent over a delayed link"),
            Self::Flawed(_) => (vec!["flaws"], "no affected connection was used"),
            Self::Impaired(how) => {
                let asked = [
                    ("packets_lost", how.loss > 0.0),
                    ("packets_delayed", how.delay_ms > 0 || how.jitter_ms > 0),
                    ("packets_reordered", how.reorder > 0.0),
                    ("packets_duplicated", how.duplicate > 0.0),
                ];
                let names = asked.into_iter().filter_map(|(name, asked)| asked.then_some(name));
                (names.collect(), "no packet was affected")
            }
        }
    }
}

/// One such fault.
pub(crate) struct WorseLinks {
    id: FaultId,
    links: Grudge,
    how: Worse,
    planned: Injected,
    traffic: Traffic,
}

impl WorseLinks {
    pub(crate) fn fault(id: FaultId, planned: &PlannedFault, links: Grudge, how: Worse) -> Box<dyn Fault> {
        let planned = Injected { targets: planned.targets.clone(), detail: planned.detail.clone() };
        Box::new(Self { id, links, how, planned, traffic: Traffic::default() })
    }
}

#[async_trait]
impl Fault for WorseLinks {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        self.traffic = Traffic::from_now(stage, &self.links);
        match self.how {
            Worse::Late(delay_ms) => stage.slow(self.id, &self.links, delay_ms).await?,
            Worse::Flawed(flaw) => stage.spoil(self.id, &self.links, flaw).await?,
            Worse::Impaired(how) => stage.impair(self.id, &self.links, how).await?,
        }
        Ok(self.planned.clone())
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.traffic.look(stage);
        let (counters, missing) = self.how.counters();
        let risen = counters.into_iter().map(|name| (name, self.traffic.all.risen(name)));
        let mut evidence =
            Evidence { shows: risen.clone().any(|(_, n)| n > 0), value: risen.collect(), missing };
        // A delay meets every byte, so nodes that use their links show it. The others meet a sample, and may miss a quiet link.
        if let (Worse::Late(_), Some(peers), true) = (self.how, &self.traffic.between_nodes, evidence.shows) {
            evidence.shows = peers.risen("bytes_delayed") > 0;
            evidence.missing = "no bytes were sent over a delayed link between nodes: they were silent, or reach each other by another route";
        }
        evidence
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        self.traffic.finish(stage);
        let healed = match self.how {
            Worse::Late(_) => stage.speed_up(self.id).await,
            Worse::Flawed(_) => stage.unspoil(self.id).await,
            Worse::Impaired(_) => stage.unimpair(self.id).await,
        };
        healed.err().into_iter().collect()
    }
}
