//! Faults that end early, because the lease of a node that applied them has expired.
//!
//! The faults that depended on that lease end on the other nodes too. The heal's event is written after an agent has
//! confirmed it, so checks never assume too early an end. If none does within `deadline` plus the lease, the run gives
//! `environment`.

use std::time::Instant;

use growler_clock::Moment;
use growler_plan::{FaultEntry, NodeName};
use serde_json::{Value, json};

use crate::agent::plans::leaseholders;
use crate::cluster::lease::LeaseExpiry;
use crate::stage::Stage;

/// The leases on which one fault depends.
pub(super) struct Leases<'a> {
    stage: &'a Stage,
    nodes: Vec<NodeName>,
    /// When the fault's injection began.
    since_ns: u64,
}

impl<'a> Leases<'a> {
    pub(super) fn of(fault: &FaultEntry, stage: &'a Stage, since_ns: u64) -> Self {
        Self { stage, nodes: leaseholders(fault), since_ns }
    }

    pub(super) fn have_expired(&self) -> bool {
        self.expiries().next().is_some()
    }

    /// If a lease has expired, says so in the heal's event. If the hosts have reported when they healed, that is the fault's end.
    pub(super) fn record(&self, fault: &mut FaultEntry, event: &mut Value) {
        let Some(expired_ns) = self.expiries().map(|expiry| self.run_time(expiry.expired)).min() else {
            return;
        };
        event["lease_expired_ns"] = json!(expired_ns);

        let heals: Option<Vec<u64>> = self.nodes.iter().map(|node| self.healed_ns(node)).collect();
        let Some(ended_ns) = heals.into_iter().flatten().max() else { return };

        event["ended_ns"] = json!(ended_ns);
        fault.actual = fault.actual.map(|(begun_ns, _)| (begun_ns.min(ended_ns), Some(ended_ns)));
    }

    fn expiries(&self) -> impl Iterator<Item = LeaseExpiry> {
        self.nodes.iter().filter_map(|node| self.expiry(node))
    }

    fn expiry(&self, node: &str) -> Option<LeaseExpiry> {
        self.stage
            .cluster()
            .leases()?
            .expiry(node)
            .filter(|expiry| self.run_time(expiry.expired) >= self.since_ns)
    }

    /// A node that did not heal by itself was healed by the driver, at the latest with its last change.
    fn healed_ns(&self, node: &str) -> Option<u64> {
        let by_host = self.expiry(node).and_then(|expiry| expiry.healed);
        let moments = by_host.into_iter().chain(self.stage.cluster().leases()?.last_change(node));
        moments.map(|moment| self.run_time(moment)).find(|healed_ns| *healed_ns >= self.since_ns)
    }

    fn run_time(&self, moment: Instant) -> u64 {
        self.stage
            .now()
            .saturating_sub(Moment::of(moment).elapsed().as_nanos().try_into().unwrap_or(u64::MAX))
    }
}
