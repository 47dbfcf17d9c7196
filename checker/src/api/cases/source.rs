//! Where a finding comes from.

use serde::{Deserialize, Serialize};

use super::signature::StepResult;
use crate::api::value::Text;

/// The cases that a counterexample stands for.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Source {
    /// Their ids. It comes from the first.
    pub cases: Vec<Text>,
    /// What tells them from the passing cases.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub traits: Vec<String>,
    /// A case that passed, and whose id differs from the first in one part.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub neighbour: Option<Text>,
    /// The other steps of the first case that were wrong too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_steps: Vec<StepResult>,
}
