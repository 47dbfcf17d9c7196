//! How a planned fault takes nodes out of their cluster.

use growler_plan::{CLIENTS, FaultEntry, FaultFacts, Grudge};

use super::kind::{OnData, OnLinks, OnProcesses};
use super::registry::find;
use crate::network::grudge::directions;

/// How a fault takes nodes out of their cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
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
    pub fn of(fault: &FaultEntry) -> Option<Self> {
        let effects = find(&fault.fault)?.effects;
        match (effects.processes, effects.links) {
            (OnProcesses::Paused, _) => Some(Self::Paused),
            (OnProcesses::Down, _) => Some(Self::Unreachable),
            (_, OnLinks::Cut) if cuts_clients(fault) => Some(Self::Unreachable),
            (_, OnLinks::Cut) => Some(Self::CutOff),
            _ => None,
        }
    }
}

fn cuts_clients(fault: &FaultEntry) -> bool {
    grudge(fault).iter().any(|(to, from)| to == CLIENTS || from.iter().any(|from| from == CLIENTS))
}

fn cuts_peers(fault: &FaultEntry) -> bool {
    directions(&grudge(fault)).any(|(from, to)| from != CLIENTS && to != CLIENTS)
}

fn grudge(fault: &FaultEntry) -> Grudge {
    FaultFacts::of_detail(&fault.detail).links.unwrap_or_default()
}

/// Which nodes of a fault count against `max-unavailable`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unavailability {
    None,
    Targets,
    /// The fault chooses them, within the limit: a zone, or one node after the other.
    Unnamed,
}

impl Unavailability {
    pub(crate) fn of(fault: &FaultEntry, counts_isolated: bool) -> Self {
        let Some(kind) = find(&fault.fault) else { return Self::None };
        match kind.effects.processes {
            OnProcesses::None if counts_isolated && cuts_peers(fault) => Self::Targets,
            OnProcesses::None => Self::None,
            OnProcesses::Restarted if kind.effects.data == OnData::None => Self::Unnamed,
            _ if fault.targets.is_empty() => Self::Unnamed,
            _ => Self::Targets,
        }
    }
}
