//! How a case of the check `api` failed, in the form that two runs compare and a baseline stores.
//!
//! A *case* is a short sequence of requests, its *steps*. An *attempt* is one execution of it. A *violation* is a failure with
//! wrong data; any other failure is a *warning*. A *baseline* stores the outcomes of cases, for comparison with later runs.

use std::collections::BTreeSet;
use std::{fmt, iter};

use serde::{Deserialize, Serialize};

use crate::api::mismatch::is_warning_name;

/// The wrong result of one step of a case.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StepResult {
    /// The name of the anomaly or warning.
    pub name: String,
    /// A description of the wrong result, without the details that vary between runs.
    pub result: String,
    /// The step's number in the case, from 1.
    pub step: usize,
}

/// The wrong steps of a case. They are the same in every run on an unchanged server that responds in time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailureSignature {
    /// The first violation, or else the first warning.
    #[serde(flatten)]
    pub primary: StepResult,
    /// The other wrong steps. They are all warnings, because a case stops at its first violation. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_steps: Vec<StepResult>,
    /// The numbers of the steps before the violation that had no result, such as a write that timed out. Absent if there are
    /// none.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub steps_without_result: BTreeSet<usize>,
}

/// How a case failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FailureRecord {
    /// The case's wrong steps.
    #[serde(flatten)]
    pub signature: FailureSignature,
    /// True if the failure is only a warning, and otherwise absent. For an index or a stream, it means that it did not catch up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
    /// The correct result of the step `step`, if recorded. It is for information, and is not compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// Text that a user added, such as a link to an issue. `--baseline-update` keeps it while the case fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// Joins with semicolons the descriptions in `wrong`, and then `no result at step N` for each number in `without_result`.
pub fn step_list<'a>(
    wrong: impl IntoIterator<Item = impl fmt::Display>,
    without_result: impl IntoIterator<Item = &'a usize>,
) -> String {
    let mut steps: Vec<_> = wrong.into_iter().map(|step| step.to_string()).collect();
    steps.extend(without_result.into_iter().map(|step| format!("no result at step {step}")));
    steps.join("; ")
}

impl FailureSignature {
    /// The number, from 1, of the step whose violation ended the attempt. None if the case had only warnings.
    #[must_use]
    pub fn violation_step(&self) -> Option<usize> {
        (!is_warning_name(&self.primary.name)).then_some(self.primary.step)
    }

    /// All wrong steps, the primary one first.
    pub fn steps(&self) -> impl Iterator<Item = &StepResult> {
        iter::once(&self.primary).chain(&self.other_steps)
    }

    /// Whether one of the wrong steps has the same number, name and result as `step`.
    #[must_use]
    pub fn contains(&self, step: &StepResult) -> bool {
        self.steps().any(|own| own == step)
    }

    /// The wrong steps that `other` does not have with the same number, name and result.
    #[must_use]
    pub fn steps_not_in(&self, other: &Self) -> Vec<&StepResult> {
        self.steps().filter(|step| !other.contains(step)).collect()
    }

    /// The numbers of the steps that have no result in this failure, but have one in `other`.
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
