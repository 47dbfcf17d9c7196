//! The fault schedule of a run, as stored in `plan.json`.
//!
//! A plan is generated from a seed ([`crate::planner`]) or read from a file. The run fills in each fault's targets, actual times
//! and evidence, and the completed plan can be executed again. It must contain only what is needed to understand or repeat the
//! faults.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cluster::NodeName;

#[allow(deprecated)]
pub use crate::compat::{Capabilities, PlanError, PlanRequest};

/// The faults of a run.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Plan {
    /// The seed from which the plan was made.
    #[serde(default)]
    pub seed: u64,
    /// The faults, in the order in which they are planned to begin.
    pub faults: Vec<PlannedFault>,
}

/// One fault: what is planned, and once the run is over, what happened.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PlannedFault {
    /// The kind of fault, a name from `growler list faults`.
    pub fault: String,
    /// The nodes that it breaks. Empty before the run where the target is a role; see `detail`.
    #[serde(default)]
    pub targets: Vec<NodeName>,
    /// What exactly is done: `docs/reference/faults.md#timed-faults` has the fields of each kind.
    #[serde(default)]
    pub detail: Value,
    /// When it should begin and end, in nanoseconds since the run began.
    pub planned: [u64; 2],
    /// What must be so before it begins, if anything: it waits for that until its time is over, and is skipped then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub when: Option<Condition>,
    /// When it was in place, and when it was fully healed; null if it never was.
    #[serde(default)]
    pub actual: Option<[u64; 2]>,
    /// What became of it; null until the run is over.
    #[serde(default)]
    pub outcome: Option<Outcome>,
    /// Why it was skipped or is indeterminate.
    #[serde(default)]
    pub reason: Option<String>,
    /// What shows that it took effect; null if nothing was measured.
    #[serde(default)]
    pub evidence: Value,
}

/// What a fault waits for.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// This node leads a partition.
    Leads(NodeName),
}

/// The kind and event name of an external fault that `growler mark` reported.
pub const TOLD: &str = "told";

/// What became of a planned fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It was in force, with evidence that it took effect.
    Installed,
    /// It was not injected.
    Skipped,
    /// It was requested, but nothing shows that it took effect.
    Indeterminate,
}
