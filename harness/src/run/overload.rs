//! Classifies the errors of a reachable system: overload (timeouts, 5xx), throttling, or a missing table. They are neither
//! consistency violations nor crashes.

use std::collections::BTreeMap;

use growler_checker::internal::ErrorClass::{self, MissingTable, ServerError, Throttled, TimedOut};
use growler_checker::internal::IndexSort;

/// How often each error occurred, by its name in the history.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Refusals(BTreeMap<String, u64>);

impl Refusals {
    pub(crate) fn note(&mut self, error: &str) {
        *self.0.entry(error.to_owned()).or_default() += 1;
    }

    /// Whether more than half of the requests had one of these causes.
    fn are_mostly(&self, causes: &[ErrorClass]) -> bool {
        let matching = self.0.iter().filter(|(error, _)| causes.contains(&ErrorClass::of(error)));
        2 * matching.map(|(_, count)| count).sum::<u64>() > self.0.values().sum()
    }

    pub(crate) fn are_throttling(&self) -> bool {
        self.are_mostly(&[Throttled])
    }

    /// What more than half of the requests met, if anything, as the start of a sentence.
    pub(crate) fn headline(&self) -> &'static str {
        match () {
            () if self.are_throttling() => "the endpoint throttles growler",
            () if self.are_mostly(&[Throttled, TimedOut, ServerError]) => {
                "the endpoint is overloaded or stuck"
            }
            () if self.are_mostly(&[MissingTable]) => {
                "the endpoint has lost growler's table and its acknowledged writes, or the table was deleted"
            }
            () => "the endpoint stopped serving",
        }
    }

    /// The counts as text, most frequent first.
    pub(crate) fn counts(&self) -> String {
        let mut all: Vec<_> = self.0.iter().collect();
        all.index_sort_by_key(|(error, count)| (std::cmp::Reverse(**count), *error));
        all.iter().map(|(error, count)| format!("{count} {error}")).collect::<Vec<_>>().join(", ")
    }

    /// A sentence about a system that responds but has lost the table.
    pub(crate) fn of_loss(&self) -> Option<String> {
        self.are_mostly(&[MissingTable]).then(|| {
            format!("{}: requests after the last heal ended with {}", self.headline(), self.counts())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusals(counts: &[(&str, u64)]) -> Refusals {
        Refusals(counts.iter().map(|(error, count)| ((*error).to_owned(), *count)).collect())
    }

    #[test]
    fn the_headline_is_what_most_requests_met() {
        for (counts, headline) in [
            (
                &[("timeout", 6), ("http-503", 3), ("AccessDeniedException", 8)][..],
                "the endpoint is overloaded or stuck",
            ),
            (&[("ThrottlingException", 9), ("timeout", 3)], "the endpoint throttles growler"),
            (&[("http-503", 3), ("RequestLimitExceeded", 3)], "the endpoint is overloaded or stuck"),
            (&[("AccessDeniedException", 5), ("timeout", 5)], "the endpoint stopped serving"),
            (&[], "the endpoint stopped serving"),
            (
                &[("ResourceNotFoundException", 9), ("timeout", 3)],
                "the endpoint has lost growler's table and its acknowledged writes, or the table was deleted",
            ),
        ] {
            assert_eq!(refusals(counts).headline(), headline, "{counts:?}");
        }
        let counts = refusals(&[("http-500", 2), ("timeout", 7)]).counts();
        assert_eq!(counts, "7 timeout, 2 http-500");
        assert_eq!(refusals(&[("http-500", 2), ("timeout", 7)]).of_loss(), None);
        let lost = refusals(&[("ResourceNotFoundException", 9), ("timeout", 3)]).of_loss().unwrap();
        assert!(
            lost.starts_with("the endpoint has lost growler's table") && lost.ends_with("3 timeout"),
            "{lost}"
        );
    }
}
