//! The shared implementation of the faults that degrade links without cutting them.

use async_trait::async_trait;
use growler_plan::{FaultEntry, Grudge};

use super::link_targets::on_links;
use super::traffic::Traffic;
use crate::cluster::{ClusterError, Flaw, Impairment};
use crate::fault::kind::{Evidence, Fault, Injected, as_planned};
use crate::stage::{FaultId, Stage};

/// How links are degraded.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Degradation {
    /// Every byte is delayed by this many milliseconds.
    Late(u64),
    /// Single connections break.
    Flawed(Flaw),
    /// Single packets are lost, delayed, reordered or duplicated.
    Impaired(Impairment),
}

impl Degradation {
    /// The network counters that give evidence, and the reason to record if all stay 0.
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

/// A fault that degrades links.
pub(crate) struct DegradedLinks {
    id: FaultId,
    links: Grudge,
    how: Degradation,
    planned: Injected,
    traffic: Traffic,
}

impl DegradedLinks {
    pub(crate) fn fault(
        id: FaultId,
        planned: &FaultEntry,
        links: Grudge,
        how: Degradation,
    ) -> Box<dyn Fault> {
        let planned = on_links(as_planned(planned), &links);
        Box::new(Self { id, links, how, planned, traffic: Traffic::default() })
    }
}

#[async_trait]
impl Fault for DegradedLinks {
    async fn inject(&mut self, stage: &Stage) -> Result<Injected, ClusterError> {
        self.traffic = Traffic::from_now(stage, &self.links);
        match self.how {
            Degradation::Late(delay_ms) => stage.slow(self.id, &self.links, delay_ms).await?,
            Degradation::Flawed(flaw) => stage.spoil(self.id, &self.links, flaw).await?,
            Degradation::Impaired(how) => stage.impair(self.id, &self.links, how).await?,
        }
        Ok(self.planned.clone())
    }

    async fn evidence(&mut self, stage: &Stage) -> Evidence {
        self.traffic.look(stage);
        let (counters, missing) = self.how.counters();
        let increase = counters.into_iter().map(|name| (name, self.traffic.all.increase(name)));
        let mut evidence =
            Evidence { shows: increase.clone().any(|(_, n)| n > 0), value: increase.collect(), missing };
        let Some(peers) = self.traffic.between_nodes.as_ref().filter(|_| evidence.shows) else {
            return evidence;
        };

        // A delay affects every byte, so nodes that use their links show it. The others affect a sample, and may miss a quiet link.
        match self.how {
            Degradation::Late(_) => {
                evidence.shows = peers.increase("bytes_delayed") > 0;
                evidence.missing = "no bytes were sent over a delayed link between nodes: they were silent, or reach each other by another route";
            }
            Degradation::Impaired(_) => {
                evidence.shows = ["packets_forwarded", "packets_lost", "packets_delayed"]
                    .iter()
                    .any(|name| peers.increase(name) > 0);
                evidence.missing = "no packet was sent over an impaired link between nodes: they were silent, or reach each other by another route";
            }
            Degradation::Flawed(_) => (),
        }
        evidence
    }

    async fn heal(&mut self, stage: &Stage) -> Vec<ClusterError> {
        let healed = match self.how {
            Degradation::Late(_) => stage.speed_up(self.id).await,
            Degradation::Flawed(_) => stage.unspoil(self.id).await,
            Degradation::Impaired(_) => stage.unimpair(self.id).await,
        };
        self.traffic.finish(stage);
        healed.err().into_iter().collect()
    }
}
