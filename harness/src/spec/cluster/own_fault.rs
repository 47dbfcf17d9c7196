//! `[faults.NAME]` in a cluster file: a custom fault.

use serde::Deserialize;

use super::template_context::names_node;
use super::{ClusterFile, Condition, Variables};

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnFault {
    pub(crate) begin: String,
    /// Heals it. It may run more than once.
    pub(crate) end: String,
    /// Succeeds while the fault has an effect.
    pub(crate) proof: Condition,
}

impl OwnFault {
    /// Whether its commands depend on a node, and so run once for each target.
    pub(crate) fn is_per_node(&self) -> bool {
        names_node(&self.begin) || names_node(&self.end)
    }

    /// Checks that its templates render for this node.
    pub(super) fn check(&self, place: &Variables) -> anyhow::Result<()> {
        let place = &place.with_duration(1);
        place.fill(&self.begin)?;
        place.fill(&self.end)?;
        // A line stays in the log, so it would also prove every later fault.
        self.proof.check(place, false)
    }
}

impl ClusterFile {
    /// Whether it has a custom fault of this name that runs once for each target.
    pub(crate) fn has_per_node_fault(&self, name: &str) -> bool {
        self.faults.get(name).is_some_and(OwnFault::is_per_node)
    }
}
