//! The run's sensitivity: a bar for each kind of mutation, and the reasons why some were not detected.

use growler_checker::sensitivity::{Tally, reason};
use serde::Serialize;

use crate::files::contents::Contents;
use crate::text::words::{count, share};
use crate::verdict::{by_kind, within};

#[derive(Debug, Serialize)]
pub(super) struct Row {
    kind: String,
    share: String,
    /// The bar's length, in percent.
    percent: f64,
    of: String,
    rest: Vec<Undetected>,
}

/// The mutations that went undetected for one reason.
#[derive(Debug, Serialize)]
struct Undetected {
    count: String,
    name: String,
    about: &'static str,
}

/// A row for each kind of mutation. Empty if nothing was measured.
pub(super) fn rows(contents: &Contents<'_>) -> Vec<Row> {
    let Some(results) = &contents.results else { return Vec::new() };
    let row = |(kind, tally): (&str, &Tally)| {
        let mut rest: Vec<_> = tally.rest.iter().collect();
        rest.sort_by_key(|&(name, &count)| (std::cmp::Reverse(count), name));
        let hidden = |(name, &n): (&String, &u64)| Undetected {
            count: count(n),
            name: name.clone(),
            about: reason(name).map_or("", |reason| reason.about),
        };
        Row {
            kind: format!("{kind}{}", results.allowance(kind)),
            share: share(tally.refuted, tally.injected),
            percent: tally.share() * 100.0,
            of: format!(
                "{} of {} tried, {} candidate positions{}",
                count(tally.refuted),
                count(tally.injected),
                count(tally.places),
                within(tally.interval())
            ),
            rest: rest.into_iter().map(hidden).collect(),
        }
    };
    by_kind(&results.sensitivity_details).into_iter().map(row).collect()
}
