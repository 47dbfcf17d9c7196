//! Released names that growler no longer uses, re-exported at their old paths. See CHANGELOG.md.
//!
//! These signatures of 6af20ac cannot coexist with later ones, which use the same names:
//!
//! - `Fault::{name, heal_name, requirements}` are the fields `name`, `heal` and `needs` of `FaultKind`; `needs` holds
//!   `Capability` values. `fault::build` also returns the kind.

use std::sync::Arc;

use crate::cluster::{Cluster, Grudge, NodeName};
use crate::network::grudge::add;
use crate::roster::Roster;
use crate::stage::{RunClock, Stage};
use crate::{fault, planner};

/// An entry of the fault catalogue.
#[deprecated(note = "use `FaultKind`")]
pub type FaultDescription = fault::FaultKind;

/// The faults that a cluster supports.
#[deprecated(note = "use `planner::Capabilities`")]
pub type Capabilities = planner::Capabilities;

/// The parameters of a random plan.
#[deprecated(note = "use `planner::PlanRequest`")]
pub type PlanRequest = planner::PlanRequest;

/// Why no plan can be made.
#[deprecated(note = "use `planner::PlanError`")]
pub type PlanError = planner::PlanError;

impl Stage {
    /// A stage on which nothing is held yet. `clock` gives nanoseconds since the run began.
    #[must_use]
    pub fn new(cluster: Arc<dyn Cluster>, clock: RunClock) -> Self {
        let roster = Roster::of(&*cluster);
        Self::with_roster(cluster, roster, clock)
    }
}

/// Everything that this grudge, among these nodes, does not cut.
#[must_use]
pub fn complement(grudge: &Grudge, nodes: &[NodeName]) -> Grudge {
    let mut rest = Grudge::new();
    for node in nodes {
        let cut = grudge.get(node);
        let kept = nodes.iter().filter(|other| *other != node && !cut.is_some_and(|c| c.contains(*other)));
        add(&mut rest, node, kept);
    }
    rest
}
