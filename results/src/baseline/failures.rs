//! How cases failed. The cases that failed alike are stored together: a missing operation alone fails thousands.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use growler_checker::internal::IndexSort;
use growler_checker::internal::api::{CaseFailure, StepResult};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::case_set;

/// How a case failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Failure {
    /// The anomaly or warning.
    pub name: String,
    /// The wrong result, without what differs between runs.
    pub result: String,
    /// The step with the wrong result, from 1.
    pub step: usize,
    /// After a warning: the later steps that were wrong too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub later_steps: Vec<StepResult>,
    /// Whether it was only a warning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
}

impl Failure {
    pub(super) fn of(failure: &CaseFailure) -> Self {
        Self {
            step: failure.step,
            name: failure.name.clone(),
            result: failure.result.clone(),
            later_steps: failure.later_steps.clone(),
            warning: !failure.is_violation,
        }
    }

    /// Whether the server did the same. It is `--promise` that makes it a warning or not.
    pub(super) fn matches(&self, other: &Self) -> bool {
        self.begins_like(other) && self.later_steps == other.later_steps
    }

    /// Whether the first wrong step is the same in both, whatever followed it.
    pub(super) fn begins_like(&self, other: &Self) -> bool {
        self.step == other.step && self.name == other.name && self.result == other.result
    }

    /// The first later step with a wrong result that the `other` failure lacks.
    pub(super) fn later_step_not_in(&self, other: &Self) -> Option<usize> {
        let later = self.later_steps.iter().find(|later| !other.later_steps.contains(later))?;
        Some(later.step)
    }

    /// The result of a later step, if it was wrong.
    pub(super) fn later_result(&self, step: usize) -> Option<&str> {
        let later = self.later_steps.iter().find(|later| later.step == step)?;
        Some(&later.result)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at step {}: {}", self.name, self.step, self.result)?;
        for later in &self.later_steps {
            write!(f, "; {later}")?;
        }
        Ok(())
    }
}

/// The cases that failed in one way.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct FailedCases {
    #[serde(flatten)]
    failure: Failure,
    /// The cases, as patterns.
    #[serde(with = "case_set")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    cases: BTreeSet<String>,
}

pub(super) fn serialize<S: Serializer>(
    by_case: &BTreeMap<String, Failure>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut by_failure: BTreeMap<Failure, BTreeSet<String>> = BTreeMap::new();
    for (id, failure) in by_case {
        by_failure.entry(failure.clone()).or_default().insert(id.clone());
    }

    let mut groups: Vec<_> =
        by_failure.into_iter().map(|(failure, cases)| FailedCases { failure, cases }).collect();
    groups.index_sort_by_key(|group| group.failure.warning);
    groups.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, Failure>, D::Error> {
    let mut by_case = BTreeMap::new();
    for FailedCases { failure, cases } in Vec::deserialize(deserializer)? {
        for id in cases {
            // A merge of two branches can cause this.
            if by_case.insert(id.clone(), failure.clone()).is_some_and(|other| other != failure) {
                return Err(D::Error::custom(format!("the case {id} is listed under two failures")));
            }
        }
    }
    Ok(by_case)
}
