//! One fault of a scenario, from the order to inject it until its end.

use std::time::Duration;

use growler_plan::{FaultEntry, FaultFacts, NodeName};

use super::Context;
use crate::fault::outage::{Outage, Unavailability};
use crate::scenario::messages::Served;
use crate::scenario::step::Nodes;

#[derive(Debug)]
pub(in crate::scenario) struct Fault {
    pub(in crate::scenario) kind: String,
    pub(in crate::scenario) facts: FaultFacts,
    pub(super) step: usize,
    pub(super) nodes: Option<Nodes>,
    pub(in crate::scenario) targets: Vec<NodeName>,
    pub(in crate::scenario) is_outage: bool,
    pub(super) unavailability: Unavailability,
    pub(super) ordered: Duration,
    pub(in crate::scenario) injected: Option<Duration>,
    pub(super) heal_ordered: Option<Duration>,
    /// Known once it has ended.
    pub(in crate::scenario) took_effect: Option<bool>,
    /// How many writes the other nodes acknowledged while it kept its targets out.
    pub(in crate::scenario) missed_writes: u64,
    /// Whether it was held for a long lag.
    pub(in crate::scenario) is_long_lag: bool,
}

impl Fault {
    /// The fault that a step orders now, on these nodes of the step.
    pub(super) fn ordered(
        planned: &FaultEntry,
        step: usize,
        nodes: Option<Nodes>,
        context: &Context<'_>,
    ) -> Self {
        Self {
            kind: planned.fault.clone(),
            facts: planned.facts(),
            step,
            nodes,
            targets: planned.targets.clone(),
            is_outage: Outage::of(planned).is_some(),
            unavailability: Unavailability::of(planned, context.settings.is_external),
            ordered: context.now,
            injected: None,
            heal_ordered: None,
            took_effect: None,
            missed_writes: 0,
            is_long_lag: false,
        }
    }

    pub(super) fn observe(&mut self, served: &Served) {
        let is_during = self.is_held() && self.injected.is_some_and(|injected| served.invoked >= injected);
        let is_elsewhere = served.node.as_ref().is_none_or(|node| !self.targets.contains(node));
        self.missed_writes += u64::from(self.is_outage && served.is_write && is_during && is_elsewhere);
    }

    pub(super) fn has_ended(&self) -> bool {
        self.took_effect.is_some()
    }

    /// Whether it stays until a step heals it.
    pub(super) fn is_held(&self) -> bool {
        self.heal_ordered.is_none() && !self.has_ended()
    }

    pub(in crate::scenario) fn healing_since(&self) -> Option<Duration> {
        self.heal_ordered.filter(|_| !self.has_ended())
    }
}
