//! Tells a load when nodes leave and return, so that it can aim at those moments.

use std::time::Duration;

use crate::cluster::{CLIENTS, Grudge, NodeName};
use crate::plan::PlannedFault;
use crate::stage::FaultId;

/// How a fault takes nodes out of their cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outage {
    /// Stopped: requests wait until the heal.
    Paused,
    /// Cut off from their peers, but not from clients.
    CutOff,
    /// Dead, or cut off from clients: requests do not arrive.
    Unreachable,
}

impl Outage {
    /// The outage that a fault causes for its whole duration, if any.
    #[must_use]
    pub fn of(fault: &PlannedFault) -> Option<Self> {
        match fault.fault.as_str() {
            "pause" => Some(Self::Paused),
            "kill" | "power-loss" | "corrupt" | "zone" | "cell" | "region" => Some(Self::Unreachable),
            "partition" if cuts_clients(fault) => Some(Self::Unreachable),
            "partition" | "region-partition" => Some(Self::CutOff),
            _ => None,
        }
    }
}

fn cuts_clients(fault: &PlannedFault) -> bool {
    let grudge: Grudge = serde_json::from_value(fault.detail["grudge"].clone()).unwrap_or_default();
    grudge.iter().any(|(to, from)| to == CLIENTS || from.iter().any(|from| from == CLIENTS))
}

/// Follows the outages of a run. No method may block.
pub trait Observer: Send + Sync {
    /// A fault has taken these nodes out.
    fn outage_begins(&self, fault: FaultId, outage: Outage, nodes: &[NodeName]);

    /// How long before a heal [`Observer::heal_is_near`] is called. The nemesis grants 250 ms at most.
    fn notice(&self) -> Duration;

    /// The outage is about to end. Not called if the run is stopped, nor for unreachable nodes.
    fn heal_is_near(&self, fault: FaultId);

    /// How many operations were sent on that notice and are still open, for the plan's evidence. Called just before the heal.
    fn waiting(&self, fault: FaultId) -> Option<u64>;

    /// The fault is healed.
    fn outage_ends(&self, fault: FaultId);

    /// A step of a fault, such as a rolling restart, has started this node again.
    fn restarted(&self, node: &str);
}
