//! How cases failed. The cases that failed alike are stored together: a missing operation alone fails thousands.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::internal::IndexSort;
use growler_checker::internal::api::{CaseFailure, FailureSignature};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::case_set;

/// How a case failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Failure {
    /// Its wrong steps.
    #[serde(flatten)]
    pub signature: FailureSignature,
    /// Whether it was only a warning.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub warning: bool,
}

impl Failure {
    pub(super) fn of(failure: &CaseFailure) -> Self {
        Self { signature: failure.signature.clone(), warning: !failure.is_violation }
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
