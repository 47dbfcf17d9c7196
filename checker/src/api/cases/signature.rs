//! How a case failed, in the form that two runs compare and a baseline stores.

use std::collections::BTreeSet;
use std::{fmt, iter};

use serde::{Deserialize, Serialize};

use crate::api::mismatch::is_warning_name;

/// The wrong result of one step of a case.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StepResult {
    /// The anomaly or warning.
    pub name: String,
    /// The wrong result, without what differs between runs.
    pub result: String,
    /// The step, from 1.
    pub step: usize,
}

/// The wrong steps of a case. They are the same in every run on an unchanged server that responds in time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailureSignature {
    /// The first violation, or else the first warning.
    #[serde(flatten)]
    pub primary: StepResult,
    /// The other steps with a warning. An attempt ends at a violation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_steps: Vec<StepResult>,
    /// The steps before a violation that timed out, or that the server declined.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub steps_without_result: BTreeSet<usize>,
}

/// How a case failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailureRecord {
    /// Its wrong steps.
    #[serde(flatten)]
    pub signature: FailureSignature,
    /// Whether it was only a warning. For an index or a stream, that means that it did not catch up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
}

pub fn step_list(steps: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let steps: Vec<_> = steps.into_iter().map(|step| step.to_string()).collect();
    steps.join("; ")
}

/// Lists the wrong steps, and then those without a result.
pub(super) fn full_step_list<'a>(
    wrong: impl Iterator<Item = &'a StepResult>,
    without_result: &BTreeSet<usize>,
) -> String {
    let without_result = without_result.iter().map(|step| format!("no result at step {step}"));
    step_list(wrong.map(StepResult::to_string).chain(without_result))
}

impl FailureSignature {
    /// The step of the violation that ended the attempt, if one did.
    #[must_use]
    pub fn violation_step(&self) -> Option<usize> {
        (!is_warning_name(&self.primary.name)).then_some(self.primary.step)
    }

    pub fn steps(&self) -> impl Iterator<Item = &StepResult> {
        iter::once(&self.primary).chain(&self.other_steps)
    }

    #[must_use]
    pub fn contains(&self, step: &StepResult) -> bool {
        self.steps().any(|own| own == step)
    }

    #[must_use]
    pub fn steps_not_in(&self, other: &Self) -> Vec<&StepResult> {
        self.steps().filter(|step| !other.contains(step)).collect()
    }

    /// Whether nothing is wrong in the `other` failure that is not wrong in this one, in the same way.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        other.steps_not_in(self).is_empty()
    }
}

impl fmt::Display for StepResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at step {}: {}", self.name, self.step, self.result)
    }
}

impl fmt::Display for FailureSignature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&full_step_list(self.steps(), &self.steps_without_result))
    }
}
