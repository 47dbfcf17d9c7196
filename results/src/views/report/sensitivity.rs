//! The run's sensitivity: a bar for each kind of mutation, and the reasons why some were not detected.
//!
//! A *mutation* is an error injected into a copy of the history. *Sensitivity* is the fraction that the checks detect.

use growler_checker::collections::index_sort::IndexSort;
use growler_checker::sensitivity::{Tally, reason};
use minijinja::{Value, context};

use crate::files::contents::Contents;
use crate::text::words::{count, share};
use crate::verdict::{by_kind, within};

/// A row for each kind of mutation. Empty if the sensitivity was not measured.
pub(super) fn rows(contents: &Contents<'_>) -> Vec<Value> {
    let Some(results) = &contents.results else { return Vec::new() };
    let undetected = |(name, &n): (&String, &u64)| {
        context! { count => count(n), name, about => reason(name).map(|reason| reason.about) }
    };
    let row = |(kind, tally): (&str, &Tally)| {
        let mut rest: Vec<_> = tally.rest.iter().collect();
        rest.index_sort_by_key(|&(name, &count)| (std::cmp::Reverse(count), name));
        let [detected, tried, positions] = [tally.refuted, tally.injected, tally.places].map(count);
        context! {
            kind => format!("{kind}{}", results.allowance(kind)),
            share => share(tally.refuted, tally.injected),
            percent => tally.share() * 100.0,
            of => format!("{detected} of {tried} tried, {positions} candidate positions{}", within(tally.interval())),
            rest => rest.into_iter().map(undetected).collect::<Value>(),
        }
    };
    by_kind(&results.sensitivity_details).into_iter().map(row).collect()
}
