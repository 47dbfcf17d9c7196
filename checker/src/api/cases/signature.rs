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
    /// The steps before a violation that had no result, such as a write that timed out.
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
    /// The right result of that step. It is only for the reader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The maintainer's own text, such as a link to an issue. An update keeps it while the case fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// Lists the wrong steps, and then those without a result.
pub fn step_list<'a>(
    wrong: impl IntoIterator<Item = impl fmt::Display>,
    without_result: impl IntoIterator<Item = &'a usize>,
) -> String {
    let mut steps: Vec<_> = wrong.into_iter().map(|step| step.to_string()).collect();
    steps.extend(without_result.into_iter().map(|step| format!("no result at step {step}")));
    steps.join("; ")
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

    /// The steps that lack a result in this failure, and have one in the `other`.
    pub fn results_only_in<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a usize> {
        self.steps_without_result.difference(&other.steps_without_result).filter(|step| other.reaches(**step))
    }

    fn reaches(&self, step: usize) -> bool {
        self.violation_step().is_none_or(|last| step <= last)
    }

    /// Whether every wrong step of `other` is also wrong in this failure, with the same name and result.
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
        f.write_str(&step_list(self.steps(), &self.steps_without_result))
    }
}
