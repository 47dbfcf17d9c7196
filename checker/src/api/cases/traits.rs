//! The *traits* of a case: the API features that its requests use, and the parts of its id.
//!
//! A *case* is a short sequence of requests, and its id is a path whose first part is its *area*. The check `api` groups its
//! failures by the traits that distinguish failing cases from passing ones.

use std::collections::BTreeSet;
use std::fmt;

use super::failure::Failure;
use crate::api::feature::{Feature, Features};
use crate::api::mismatch::{Aspect, Kind};
use crate::api::request::{Call, Change, Request, Syntax, Write};
use crate::api::role::{GENERATED, RANDOM};

/// The API features of a case's requests: those of its keys, those that it tests, and those of the items that it only stores.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Traits {
    pub(super) keys: Features,
    /// The features of the requests that do more than store or read back an item.
    pub(super) tested: Features,
    pub(super) stored: Features,
}

/// One property of a case. If two traits fit a group equally well, the earlier variant describes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trait<'a> {
    Key(Feature),
    Tested(Feature),
    Stored(Feature),
    Area(&'a str),
    /// Another part of the id, or a word in one.
    Part(&'a str),
}

impl Traits {
    pub(super) fn of<'a>(requests: impl Iterator<Item = &'a Request>) -> Self {
        let mut traits = Self::default();
        for request in requests {
            let keys = request
                .writes()
                .iter()
                .map(|write| &write.key)
                .chain(request.gets().iter().map(|get| &get.key));
            traits.keys = keys.map(Features::of_values).fold(traits.keys, Features::union);

            match &request.call {
                Call::Write(Write { change: Change::Put(item), condition: None, returns: None, .. })
                    if request.syntax != Syntax::Partiql =>
                {
                    traits.stored = traits.stored.union(Features::of_values(item));
                }
                _ if request.is_plain_read() => {}
                _ => traits.tested = traits.tested.union(Features::of(request)),
            }
        }
        traits
    }

    pub(super) fn of_failure(failure: &Failure) -> Self {
        Self::of(failure.requests.iter().map(|request| &**request))
    }

    pub(super) fn with_id(self, id: &str) -> BTreeSet<Trait<'_>> {
        let (area, rest) = id.split_once('/').unwrap_or((id, ""));
        let mut all = BTreeSet::from([Trait::Area(area)]);

        all.extend(
            rest.split('/')
                .chain(rest.split(['/', '-', '+']))
                .filter(|part| !part.is_empty())
                .map(Trait::Part),
        );
        all.extend(self.keys.iter().map(Trait::Key));
        all.extend(self.tested.iter().map(Trait::Tested));
        all.extend(self.stored.iter().map(Trait::Stored));
        all
    }
}

/// Whether two ids are in the same area and differ in exactly one part. Randomly drawn cases have no neighbours,
/// because their ids say nothing about their requests.
pub(super) fn are_neighbours(one: &str, other: &str) -> bool {
    let pairs = || one.split('/').zip(other.split('/'));
    !one.starts_with(RANDOM)
        && !one.starts_with(GENERATED)
        && pairs().take(1).all(|(a, b)| a == b)
        && pairs().filter(|(a, b)| a != b).count() == 1
        && one.split('/').count() == other.split('/').count()
}

impl fmt::Display for Trait<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(feature) => write!(f, "{} in a key", feature.name()),
            Self::Tested(feature) => f.write_str(feature.name()),
            Self::Stored(feature) => write!(f, "stored {}", feature.name()),
            Self::Area(part) | Self::Part(part) => write!(f, "{part:?} in the id"),
        }
    }
}

/// A coarse classification of a failure by what was wrong in the response. Failures with one cause tend to share it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Symptom<'a> {
    /// A condition or a filter was decided wrongly.
    Decision,
    /// The data is right, but this aspect of the response is wrong, such as its order or a count.
    Paging(Aspect),
    Error(&'a str),
    Other(Kind),
}

impl<'a> Symptom<'a> {
    pub(super) fn of(failure: &'a Failure) -> Self {
        match (failure.kind, failure.difference.aspect, failure.difference.actual.as_str()) {
            (Kind::WrongConditionResult, ..) => Self::Decision,
            (Kind::WrongReadResult, Aspect::Items, _) if failure.features.has(Feature::Filter) => {
                Self::Decision
            }
            (Kind::WrongReadResult, aspect, _) if !matches!(aspect, Aspect::Item | Aspect::Items) => {
                Self::Paging(aspect)
            }
            (Kind::ValidRequestRejected | Kind::WrongErrorType(_), _, Some(error)) => Self::Error(error),
            (Kind::WrongResponseShape, aspect, _) => Self::Paging(aspect),
            (kind, ..) => Self::Other(kind),
        }
    }
}
