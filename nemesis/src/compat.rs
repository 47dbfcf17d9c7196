//! Names from earlier releases, re-exported at their old paths. See docs/upgrading.md.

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
