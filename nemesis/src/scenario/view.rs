//! The state of the cluster and the load, as the observations so far show it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_plan::{Change, NodeName};

use super::messages::{LoadState, Observation, Served};

/// A server may name a new partition in each response.
const PARTITIONS_MAX: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct View {
    pub(super) members: Vec<NodeName>,
    pub(super) possible_changes: Vec<(Change, NodeName)>,
    /// The nodes that claim to lead each partition.
    claims: BTreeMap<String, Vec<NodeName>>,
    /// The partitions that have acknowledged a write.
    written: BTreeSet<String>,
    pub(super) load: LoadState,
    /// When the latest complete round of probes began.
    pub(super) probed: Option<Duration>,
    /// The nodes that did not serve in that round, and have acknowledged no write since.
    pub(super) unserving: Vec<NodeName>,
    /// How many rounds in a row the cluster has missed.
    pub(super) missed_recoveries: u32,
    pub(super) catch_up_time: Duration,
}

impl View {
    pub(super) fn new(members: Vec<NodeName>) -> Self {
        Self { members, ..Self::default() }
    }

    pub(super) fn observe(&mut self, observation: Observation) {
        match observation {
            Observation::Served(Served { node, partition, is_write: true, .. }) => {
                self.unserving.retain(|unserving| Some(unserving) != node.as_ref());
                if self.written.len() < PARTITIONS_MAX {
                    self.written.extend(partition);
                }
            }
            Observation::Leads { node, partitions } => {
                self.claims.values_mut().for_each(|claimants| claimants.retain(|other| *other != node));
                self.claims.retain(|_, claimants| !claimants.is_empty());
                for partition in partitions {
                    self.claims.entry(partition).or_default().push(node.clone());
                }
            }
            Observation::Probed { began, has_recovered, unserving } => {
                self.probed = Some(began);
                self.unserving = unserving;
                self.missed_recoveries = if has_recovered { 0 } else { self.missed_recoveries + 1 };
            }
            Observation::CatchUpTime(time) => self.catch_up_time = time,
            Observation::Load(load) => self.load = load,
            Observation::Members(members) => self.members = members,
            Observation::PossibleChanges(changes) => self.possible_changes = changes,
            Observation::Served(_)
            | Observation::Maintaining
            | Observation::DiskCall { .. }
            | Observation::Injected { .. }
            | Observation::Ended { .. } => (),
        }
    }

    /// A removed node may still believe that it leads, so only members count.
    pub(super) fn claimants(&self, partition: &str) -> Vec<&NodeName> {
        self.claims.get(partition).into_iter().flatten().filter(|node| self.members.contains(node)).collect()
    }

    /// The partitions with a leader: those that take writes, if responses show that of any.
    pub(super) fn led_partitions(&self) -> Vec<&String> {
        let led: Vec<_> =
            self.claims.keys().filter(|partition| !self.claimants(partition).is_empty()).collect();
        let written: Vec<_> =
            led.iter().copied().filter(|partition| self.written_name(partition).is_some()).collect();
        if written.is_empty() { led } else { written }
    }

    /// What responses call a partition. Its leader may prefix that with a cell or a region.
    pub(super) fn written_name(&self, partition: &str) -> Option<&String> {
        self.written.get(partition).or_else(|| self.written.get(partition.rsplit('/').next()?))
    }

    pub(super) fn has_undisputed_leaders(&self) -> bool {
        let led = self.led_partitions();
        !led.is_empty() && led.iter().all(|partition| self.claimants(partition).len() == 1)
    }
}
