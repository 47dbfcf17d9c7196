//! Which features a server has served, and which only ever fail.

use std::collections::BTreeMap;

use super::feature::{Feature, Features};

/// Failures after which a feature that was never served counts as unsupported.
const FAILURES: u64 = 3;

#[derive(Debug, Default)]
pub struct Support {
    /// The requests with each feature that were served, and those that failed.
    counts: BTreeMap<Feature, [u64; 2]>,
}

impl Support {
    /// Whether an error's name in a history is the server's own answer, and not about load or the network.
    #[must_use]
    pub fn is_server_error(name: &str) -> bool {
        const PASSING: [&str; 6] = ["Throttl", "Exceeded", "Conflict", "InProgress", "503", "429"];
        (name.starts_with("http-") || name.starts_with(char::is_uppercase))
            && !PASSING.iter().any(|part| name.contains(part))
    }

    pub fn count(&mut self, features: Features, is_served: bool) {
        features
            .iter()
            .for_each(|feature| self.counts.entry(feature).or_default()[usize::from(!is_served)] += 1);
    }

    pub fn served(&self) -> impl Iterator<Item = (Feature, u64)> {
        self.counts
            .iter()
            .filter(|(_, [served, _])| *served > 0)
            .map(|(feature, [served, _])| (*feature, *served))
    }

    /// The features that only ever failed, and how often.
    pub fn failing(&self) -> impl Iterator<Item = (Feature, u64)> {
        let failing = self.counts.iter().filter(|(_, [served, failed])| *served == 0 && *failed >= FAILURES);
        failing.map(|(feature, [_, failed])| (*feature, *failed))
    }
}
