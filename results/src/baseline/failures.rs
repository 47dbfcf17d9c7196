//! Serializes the failures of cases, grouped by how they failed, because one missing operation can fail thousands alike.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::api::FailureRecord;
use growler_checker::collections::index_sort::IndexSort;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::case_set;

/// The cases that failed in one way.
#[derive(Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub(super) struct FailedCases {
    #[serde(flatten)]
    failure: FailureRecord,
    /// The ids of the cases, as patterns: `a/{b,c}` means `a/b` and `a/c`.
    #[serde(with = "case_set")]
    #[cfg_attr(feature = "schema", schemars(with = "Vec<String>"))]
    cases: BTreeSet<String>,
}

pub(super) fn serialize<S: Serializer>(
    by_case: &BTreeMap<String, FailureRecord>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut by_failure: BTreeMap<FailureRecord, BTreeSet<String>> = BTreeMap::new();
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
) -> Result<BTreeMap<String, FailureRecord>, D::Error> {
    let mut by_case = BTreeMap::new();
    for FailedCases { failure, cases } in Vec::deserialize(deserializer)? {
        for id in cases {
            // A merge of two branches can cause this.
            if by_case
                .insert(id.clone(), failure.clone())
                .is_some_and(|other| other.signature != failure.signature)
            {
                return Err(D::Error::custom(format!("the case {id} is listed under two failures")));
            }
        }
    }
    Ok(by_case)
}
