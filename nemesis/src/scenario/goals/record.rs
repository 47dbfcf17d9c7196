//! A goal as `plan.json` records it.

use serde::{Deserialize, Serialize};

/// A state that the run set out to reach, and how far it got.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct GoalRecord {
    /// What the summary calls it.
    pub name: String,
    /// The observation that proves it.
    pub kind: GoalKind,
    /// How often it must be reached to be met.
    pub needed: u32,
    /// How often it was reached.
    pub reached: u32,
    /// How many scenarios failed to reach it. After three in a row, it is given up.
    pub failed: u32,
    /// Why it was never reached. Absent if it was.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why_not: Option<String>,
}

/// The observation that proves a goal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum GoalKind {
    /// A scenario was completed.
    Scenario,
    /// A kind of fault, or one of its variants, took effect.
    Fault,
    /// A crash struck at a disk site.
    Site,
    /// A node served again after a long lag.
    Lag,
}
