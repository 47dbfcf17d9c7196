//! Groups the failures of the check `api` for the reader, so that one defect is one finding. No verdict depends on it.
//!
//! A *case* is a short sequence of requests, and the *sweep* is the fixed list of cases; the others are random. A case's *traits*
//! are the API features that it uses and the parts of its id. A failure's *symptom* is how it shows, such as a wrong condition
//! result. A failure is *minimal* if none of its requests can be left out.
//!
//! The sweep's failures are grouped by the [rules](super::rules) that distinguish them from its passing cases. A random
//! case has no neighbours (cases whose id differs in one part) to compare with, so it joins the group with the most
//! similar failure.

use super::failure::Failure;
use super::ledger::Ledger;
use super::record::{CaseRecord, Standing};
use super::rules::{Failing, cover};
use super::traits::{Symptom, Trait, Traits, are_neighbours};
use crate::api::feature::{Feature, Features};
use crate::api::mismatch::Kind;
use crate::api::role::RANDOM;
use crate::api::value::Text;
use crate::collections::index_sort::IndexSort;

/// Failures that seem to have one cause.
#[derive(Debug)]
pub struct Group<'a> {
    pub example: &'a Failure,
    /// The ids of its cases, that of the example first.
    pub cases: Vec<&'a Text>,
    /// The traits that distinguish these cases from the passing ones.
    pub traits: Vec<String>,
    /// A passing case whose id differs from the example's in one part.
    pub neighbour: Option<&'a Text>,
    /// The failure of the example's case, before shrinking.
    pub failure: &'a Failure,
}

#[derive(Clone, Copy)]
struct Member<'a> {
    id: &'a Text,
    record: &'a CaseRecord,
    failure: &'a Failure,
    example: &'a Failure,
}

impl Member<'_> {
    /// The sort key for choosing a group's example; lower is better. Among kinds, wrong items come first, because they
    /// explain wrong responses.
    fn rank(&self) -> impl Ord + use<> {
        let Failure { is_reproduced, is_minimal, kind, features, requests, irregular, .. } = self.example;
        (!is_reproduced, !is_minimal, irregular.len(), *kind, features.iter().count(), requests.len())
    }

    /// Whether the kind of the failure is all that is known of its cause, so that traits cannot help to group it.
    fn is_grouped_by_kind(&self) -> bool {
        self.record.is_transient
            || matches!(
                self.failure.kind,
                Kind::InvalidRequestAccepted(_) | Kind::MissingTable | Kind::ServerCrash
            )
    }
}

/// A group of failures that is still being built. Its first member is its example.
struct Cluster<'a> {
    traits: Vec<Trait<'a>>,
    members: Vec<Member<'a>>,
}

#[must_use]
pub fn group_cases(ledger: &Ledger) -> Vec<Group<'_>> {
    let mut members = Vec::new();
    let mut passing = Vec::new();
    for (id, record, standing) in ledger.cases() {
        if let Some(failure) = standing.failure().filter(|failure| !failure.is_overdue) {
            members.push(Member { id, record, failure, example: record.example(failure) });
        } else if matches!(standing, Standing::Passed) && !id.starts_with(RANDOM) {
            passing.push((id, record.traits));
        }
    }

    let (violations, warnings) = members.into_iter().partition(|member| member.failure.kind.is_violation());
    let clusters = [violations, warnings].into_iter().flat_map(|members| clusters(members, &passing));
    clusters.map(|cluster| cluster.into_group(&passing)).collect()
}

fn clusters<'a>(mut members: Vec<Member<'a>>, passing: &[(&'a Text, Traits)]) -> Vec<Cluster<'a>> {
    let mut of_kinds: Vec<_> = members.extract_if(.., |member| member.is_grouped_by_kind()).collect();
    let mut random: Vec<_> = members.extract_if(.., |member| member.id.starts_with(RANDOM)).collect();
    of_kinds.index_sort_by_key(Member::rank);
    random.index_sort_by_key(Member::rank);

    let mut clusters = of_sweep(&members, passing);
    for member in random {
        let similarities =
            clusters.iter().enumerate().filter_map(|(at, cluster)| Some((cluster.similarity(&member)?, at)));
        let closest = similarities.max().map(|(_, at)| at);
        join(&mut clusters, closest, member);
    }

    let described = clusters.len();
    for member in of_kinds {
        let same = (described..clusters.len())
            .find(|at| clusters[*at].members[0].failure.kind == member.failure.kind);
        join(&mut clusters, same, member);
    }
    clusters
}

fn join<'a>(clusters: &mut Vec<Cluster<'a>>, at: Option<usize>, member: Member<'a>) {
    match at {
        Some(at) => clusters[at].members.push(member),
        None => clusters.push(Cluster { traits: Vec::new(), members: vec![member] }),
    }
}

fn of_sweep<'a>(members: &[Member<'a>], passing: &[(&'a Text, Traits)]) -> Vec<Cluster<'a>> {
    let failing = members.iter().map(|member| Failing {
        traits: member.record.traits.with_id(member.id),
        symptom: Symptom::of(member.failure),
    });
    let rules = cover(&Vec::from_iter(failing), passing.iter().map(|&(id, traits)| traits.with_id(id)));

    let mut clusters: Vec<Cluster<'a>> = Vec::new();
    for rule in rules {
        let mut cluster =
            Cluster { traits: rule.traits, members: rule.members.iter().map(|at| members[*at]).collect() };
        cluster.members.index_sort_by_key(Member::rank);

        match clusters
            .iter_mut()
            .find(|earlier| earlier.shrinks_like(&cluster) || earlier.borders_on(&cluster))
        {
            Some(earlier) => {
                earlier.members.append(&mut cluster.members);
                earlier.members.index_sort_by_key(Member::rank);
            }
            None => clusters.push(cluster),
        }
    }
    clusters
}

impl<'a> Cluster<'a> {
    fn shrinks_like(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|cluster| cluster.members[0].example);
        own.is_minimal
            && other.is_minimal
            && own.kind == other.kind
            && Traits::of_failure(own) == Traits::of_failure(other)
    }

    /// Whether each case of `other` has a neighbour in this cluster that fails with the same symptom.
    fn borders_on(&self, other: &Self) -> bool {
        other.members.iter().all(|outer| {
            self.members.iter().any(|own| {
                are_neighbours(own.id, outer.id) && Symptom::of(own.failure) == Symptom::of(outer.failure)
            })
        })
    }

    /// How well a random case fits this cluster: `usize::MAX` if it has all of the cluster's traits, or else the most features
    /// that it shares with a member that has its symptom. None if no member is similar enough.
    fn similarity(&self, random: &Member<'_>) -> Option<usize> {
        let Traits { keys, tested, stored } = Traits::of_failure(random.example);
        let has_trait = |one: &Trait<'_>| match one {
            Trait::Key(feature) => keys.has(*feature),
            Trait::Tested(feature) => tested.has(*feature),
            Trait::Stored(feature) => stored.has(*feature),
            Trait::Area(_) | Trait::Part(_) => false,
        };
        if !self.traits.is_empty() && self.traits.iter().all(has_trait) {
            return Some(usize::MAX);
        }

        let alike =
            self.members.iter().filter(|member| Symptom::of(member.example) == Symptom::of(random.example));
        alike.filter_map(|member| overlap(member.example, random.example)).max()
    }

    fn into_group(self, passing: &[(&'a Text, Traits)]) -> Group<'a> {
        let Member { id, example, failure, .. } = self.members[0];
        let neighbours = passing.iter().map(|(other, _)| *other).filter(|other| are_neighbours(id, other));

        Group {
            example,
            failure,
            cases: self.members.iter().map(|member| member.id).collect(),
            traits: self.traits.iter().map(ToString::to_string).collect(),
            neighbour: neighbours
                .max_by_key(|other| id.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count()),
        }
    }
}

/// The number of details (API features other than the most common) that two failures share. `known` is already in a group.
/// None if the random failure is minimal and the two are still unlike: they share fewer than half of the details of either or,
/// if it has no details, use different operations.
fn overlap(known: &Failure, random: &Failure) -> Option<usize> {
    let [known_details, own_details] = [known, random].map(|failure| details(failure.features));
    let shared = own_details.iter().filter(|feature| known_details.contains(feature)).count();
    let is_alike = match own_details.len() {
        0 => known.features.operations() == random.features.operations(),
        all => 2 * shared >= all.max(known_details.len()),
    };

    (is_alike || !random.is_minimal).then_some(shared)
}

/// The features of a request, without those too common to identify a defect: operations, and the mere presence of a
/// condition, a filter or a number.
fn details(features: Features) -> Vec<Feature> {
    let details = features.without_operations().iter();
    details
        .filter(|feature| !matches!(feature, Feature::Condition | Feature::Filter | Feature::Number))
        .collect()
}

/// Groups the failures of a history without cases, by their kinds and features. Returns the simplest failure of each
/// group, with the size of the group.
#[must_use]
pub(crate) fn group_by_features<'a>(failures: impl Iterator<Item = &'a Failure>) -> Vec<(&'a Failure, u64)> {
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
