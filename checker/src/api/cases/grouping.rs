//! Groups failures for the reader, so that one defect is one finding. No verdict depends on it.

use std::collections::BTreeMap;

use super::failure::Failure;
use super::ledger::Ledger;
use crate::api::mismatch::Kind;
use crate::api::value::Text;
use crate::collections::index_sort::IndexSort;

/// Failures that seem to have one cause.
#[derive(Debug)]
pub struct Group<'a> {
    pub example: &'a Failure,
    /// The ids of its cases, that of the example first.
    pub cases: Vec<&'a Text>,
    /// A passing case whose id differs from the example's in one part.
    pub neighbour: Option<&'a Text>,
}

#[must_use]
pub fn group_cases(ledger: &Ledger) -> Vec<Group<'_>> {
    let mut topics: BTreeMap<_, Group<'_>> = BTreeMap::new();
    for (id, record, standing) in ledger.cases() {
        let Some(failure) = standing.failure().filter(|failure| !failure.is_overdue) else { continue };
        let group = Group { example: record.example(failure), cases: Vec::new(), neighbour: None };
        topics.entry((failure.kind, id.split('/').next())).or_insert(group).cases.push(id);
    }
    topics.into_values().collect()
}

/// The simplest of the failures that have all of its features, and their number. It serves where there are no cases.
#[must_use]
pub fn group_by_features<'a>(failures: impl Iterator<Item = &'a Failure>) -> Vec<(&'a Failure, u64)> {
    let mut failures: Vec<_> = failures.collect();
    failures.index_sort_by_key(|one| (!one.is_reproduced, one.features.iter().count(), one.requests.len()));

    let mut groups: Vec<(&Failure, u64)> = Vec::new();
    for failure in failures {
        match groups.iter_mut().find(|(example, _)| stands_for(example, failure)) {
            Some((_, count)) => *count += 1,
            None => groups.push((failure, 1)),
        }
    }
    groups
}

fn stands_for(example: &Failure, other: &Failure) -> bool {
    match other.kind {
        // After a wrong record or item, the model may expect the wrong records.
        Kind::WrongStreamContent if !other.is_reproduced => {
            matches!(example.kind, Kind::WrongStreamContent | Kind::WrongItem | Kind::RejectedRequestApplied)
        }
        kind if kind != example.kind => false,
        Kind::InvalidRequestAccepted(_) | Kind::WrongErrorType(Some(_)) | Kind::MissingTable => true,
        _ if example.is_reproduced => other.features.includes(example.features),
        // Wrong data that comes and goes is about faults or timing, not about the request's details.
        kind => kind.is_violation() || other.features.operations() == example.features.operations(),
    }
}
