//! Holds on links. A link is cut if any fault cuts it. Delayed links get the longest delay of any fault, and flawed links the flaw
//! of the last fault in the plan. Each link's packets get the worst impairment of any fault on that link.

use std::collections::BTreeMap;

use growler_plan::Grudge;

use super::{Capability, FaultId, Stage};
use crate::cluster::{ClusterError, Flaw, Impairment, Impairments, Network};
use crate::network::grudge::{directions, merge};

/// The holds on links, by fault.
#[derive(Debug, Default)]
pub(super) struct LinkHolds {
    cuts: BTreeMap<FaultId, Grudge>,
    delays: BTreeMap<FaultId, (Grudge, u64)>,
    flaws: BTreeMap<FaultId, (Grudge, Flaw)>,
    impairments: BTreeMap<FaultId, (Grudge, Impairment)>,
}

impl LinkHolds {
    pub(super) fn is_free(&self) -> bool {
        self.cuts.is_empty() && self.delays.is_empty() && self.flaws.is_empty() && self.impairments.is_empty()
    }

    async fn apply_cuts(&self, network: &dyn Network) -> Result<(), ClusterError> {
        network.set_grudge(&merge(self.cuts.values())).await
    }

    /// Applies the last fault's flaw to the links of all faults.
    async fn apply_flaws(&self, network: &dyn Network) -> Result<(), ClusterError> {
        let flaw = self.flaws.values().next_back().map(|(_, flaw)| *flaw);
        network.set_flaw(&merge(self.flaws.values().map(|(on, _)| on)), flaw).await
    }

    async fn apply_impairments(&self, network: &dyn Network) -> Result<(), ClusterError> {
        let mut all = Impairments::new();
        for (on, impairment) in self.impairments.values() {
            for (from, to) in directions(on) {
                let worst = all.entry((from.clone(), to.clone())).or_default();
                *worst = worst.max(*impairment);
            }
        }
        network.set_impairments(&all).await
    }

    async fn apply_delays(&self, network: &dyn Network) -> Result<(), ClusterError> {
        let slowest = self.delays.values().map(|(_, ms)| *ms).max().unwrap_or(0);
        network.set_delay(&merge(self.delays.values().map(|(on, _)| on)), slowest).await
    }
}

impl Stage {
    fn network(&self) -> Result<&dyn Network, ClusterError> {
        let missing = || Self::missing("cut", "links", Capability::Network.name());
        self.cluster.network().ok_or_else(missing)
    }

    /// Cuts these directions, until [`Stage::uncut`].
    pub(crate) async fn cut(&self, id: FaultId, grudge: &Grudge) -> Result<(), ClusterError> {
        let network = self.network()?;
        let mut links = self.links.lock().await;
        links.cuts.insert(id, grudge.clone());
        links.apply_cuts(network).await
    }

    /// Releases this fault's cuts.
    pub(crate) async fn uncut(&self, id: FaultId) -> Result<(), ClusterError> {
        let mut links = self.links.lock().await;
        match links.cuts.remove(&id) {
            Some(_) => links.apply_cuts(self.network()?).await,
            None => Ok(()),
        }
    }

    /// Delays these directions, until [`Stage::speed_up`].
    pub(crate) async fn slow(&self, id: FaultId, on: &Grudge, delay_ms: u64) -> Result<(), ClusterError> {
        let network = self.network()?;
        let mut links = self.links.lock().await;
        links.delays.insert(id, (on.clone(), delay_ms));
        links.apply_delays(network).await
    }

    /// Releases this fault's delays.
    pub(crate) async fn speed_up(&self, id: FaultId) -> Result<(), ClusterError> {
        let mut links = self.links.lock().await;
        match links.delays.remove(&id) {
            Some(_) => links.apply_delays(self.network()?).await,
            None => Ok(()),
        }
    }

    /// Breaks connections in these directions, until [`Stage::unspoil`].
    pub(crate) async fn spoil(&self, id: FaultId, on: &Grudge, flaw: Flaw) -> Result<(), ClusterError> {
        let network = self.network()?;
        let mut links = self.links.lock().await;
        links.flaws.insert(id, (on.clone(), flaw));
        links.apply_flaws(network).await
    }

    /// Releases this fault's connection flaws.
    pub(crate) async fn unspoil(&self, id: FaultId) -> Result<(), ClusterError> {
        let mut links = self.links.lock().await;
        match links.flaws.remove(&id) {
            Some(_) => links.apply_flaws(self.network()?).await,
            None => Ok(()),
        }
    }

    /// Impairs the packets in these directions, until [`Stage::unimpair`].
    pub(crate) async fn impair(&self, id: FaultId, on: &Grudge, how: Impairment) -> Result<(), ClusterError> {
        let network = self.network()?;
        let mut links = self.links.lock().await;
        links.impairments.insert(id, (on.clone(), how));
        links.apply_impairments(network).await
    }

    /// Releases this fault's packet impairments.
    pub(crate) async fn unimpair(&self, id: FaultId) -> Result<(), ClusterError> {
        let mut links = self.links.lock().await;
        match links.impairments.remove(&id) {
            Some(_) => links.apply_impairments(self.network()?).await,
            None => Ok(()),
        }
    }

    pub(super) async fn release_links(&self) -> Result<(), ClusterError> {
        let mut links = self.links.lock().await;
        if links.is_free() {
            return Ok(());
        }
        let (had_flaws, had_impairments) = (!links.flaws.is_empty(), !links.impairments.is_empty());
        *links = LinkHolds::default();
        if had_flaws {
            links.apply_flaws(self.network()?).await?;
        }
        if had_impairments {
            links.apply_impairments(self.network()?).await?;
        }
        links.apply_cuts(self.network()?).await?;
        links.apply_delays(self.network()?).await
    }

    /// The network's counters for these directions, and for connects in either direction of a cut pair:
    /// summed over the directions, per counter.
    #[must_use]
    pub(crate) fn counters(&self, on: &Grudge) -> BTreeMap<String, u64> {
        let all = self.cluster.network().map(Network::counters).unwrap_or_default();
        let mut sums = BTreeMap::new();
        let mut add = |direction: String, wanted: &dyn Fn(&str) -> bool| {
            for (name, n) in all.get(&direction).into_iter().flatten().filter(|(name, _)| wanted(name)) {
                *sums.entry(name.clone()).or_default() += n;
            }
        };
        for (from, to) in directions(on) {
            add(format!("{from}->{to}"), &|_| true);
            // A connect needs both directions, and is counted where it was tried.
            if !on.get(from).is_some_and(|cut| cut.contains(to)) {
                add(format!("{to}->{from}"), &|name| name == "connects_held");
            }
        }
        sums
    }
}
