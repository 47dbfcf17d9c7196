//! Which features of DynamoDB's API a server has served in the workload `api`, and which only ever fail.
//!
//! A *feature* is an operation or something that a request uses, such as a filter. A request is *served* if the server evaluated
//! it, even if its condition was false.

use std::collections::BTreeMap;

use super::feature::{Feature, Features};

/// The number of failures after which a feature that was never served counts as unsupported.
const FAILURES: u64 = 3;

#[derive(Debug, Default)]
pub struct Support {
    /// The numbers of served and of failed requests, by operation and feature. The key `(operation, operation)` counts
    /// all requests of an operation.
    counts: BTreeMap<(Feature, Feature), [u64; 2]>,
}

impl Support {
    /// Whether the error `name` in a history denotes an error response from the server (an exception name, `http-…` or
    /// `garbled-answer`) that is not transient. False for throttling, conflicts, HTTP 429 and 503, and network errors.
    #[must_use]
    pub fn is_server_error(name: &str) -> bool {
        const PASSING: [&str; 6] = ["Throttl", "Exceeded", "Conflict", "InProgress", "503", "429"];
        (name.starts_with("http-") || name == "garbled-answer" || name.starts_with(char::is_uppercase))
            && !PASSING.iter().any(|part| name.contains(part))
    }

    pub fn count(&mut self, features: Features, is_served: bool) {
        let Some(operation) = features.iter().next() else { return };
        for feature in features.iter() {
            self.counts.entry((operation, feature)).or_default()[usize::from(!is_served)] += 1;
        }
    }

    /// For each feature, the number of requests with it that the server served. Features that were never served are left out.
    #[must_use]
    pub fn served(&self) -> BTreeMap<Feature, u64> {
        let mut all = BTreeMap::new();
        for ((_, feature), [served, _]) in self.counts.iter().filter(|(_, [served, _])| *served > 0) {
            *all.entry(*feature).or_default() += served;
        }
        all
    }

    /// The operations that always failed, and the features that always failed in an operation that otherwise works.
    /// Each comes as the set of the operation and the feature, with its number of failures, which is at least `FAILURES`.
    pub fn failing(&self) -> impl Iterator<Item = (Features, u64)> {
        let works = |operation: Feature| self.counts[&(operation, operation)][0] > 0;
        let failing = self.counts.iter().filter(move |((operation, feature), [served, failed])| {
            *served == 0 && *failed >= FAILURES && (operation == feature || works(*operation))
        });
        failing.map(|((operation, feature), [_, failed])| (vec![*operation, *feature].into(), *failed))
    }
}
