//! The network's counters for a fault's links while it is active.

use std::collections::BTreeMap;

use growler_plan::{CLIENTS, Grudge};

use super::cut_links::CutLinks;
use crate::stage::Stage;

/// The counters of some links, at the start and at the latest poll.
#[derive(Debug, Default)]
pub(crate) struct LinkCounters {
    links: Grudge,
    before: BTreeMap<String, u64>,
    latest: BTreeMap<String, u64>,
}

impl LinkCounters {
    fn from_now(stage: &Stage, links: Grudge) -> Self {
        Self { before: stage.counters(&links), latest: BTreeMap::new(), links }
    }

    fn before(&self, counter: &str) -> u64 {
        self.before.get(counter).copied().unwrap_or(0)
    }

    pub(crate) fn increase(&self, counter: &str) -> u64 {
        self.latest.get(counter).map_or(0, |latest| latest.saturating_sub(self.before(counter)))
    }
}

/// The traffic of one fault.
#[derive(Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) all: LinkCounters,
    /// The links between nodes, if the fault has any. Clients always use their links, but nodes can go around a proxy.
    pub(crate) between_nodes: Option<LinkCounters>,
    pub(crate) each: CutLinks,
    in_force: bool,
}

impl Traffic {
    pub(crate) fn from_now(stage: &Stage, links: &Grudge) -> Self {
        let mut peers = links.clone();
        peers.retain(|to, senders| {
            senders.remove(CLIENTS);
            to != CLIENTS && !senders.is_empty()
        });
        let between_nodes = (!peers.is_empty()).then(|| LinkCounters::from_now(stage, peers));
        Self {
            all: LinkCounters::from_now(stage, links.clone()),
            between_nodes,
            each: CutLinks::from_now(stage, links),
            in_force: true,
        }
    }

    pub(crate) fn look(&mut self, stage: &Stage) {
        if self.in_force {
            self.each.look(stage);
            for counters in self.between_nodes.iter_mut().chain([&mut self.all]) {
                counters.latest = stage.counters(&counters.links);
            }
        }
    }

    /// Polls for the last time: later counts belong to other faults. Call it after the heal, which may take seconds and brings
    /// an agent's last counts.
    pub(crate) fn finish(&mut self, stage: &Stage) {
        self.look(stage);
        self.in_force = false;
    }
}
