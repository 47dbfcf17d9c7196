//! Finds a certificate for a violation of any model.
//!
//! As for registers (`crate::linearizability::counterexample::certificate`), it doubles the number of operations around the
//! moment where the search got stuck until they suffice, takes the shortest sufficient prefix by end time, and minimises
//! that.

use super::super::general::Limits;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::counterexample::minimise::{Core, Minimiser, Prove};

/// The earliest violation is sought among this many times as many operations as first sufficed.
const NEIGHBOURHOOD: usize = 4;

/// More suspects than this are reduced only as far as [`ATTEMPTS`] allow: those of a counter may all be needed.
const MANY: usize = 256;

/// The budget for reducing that many suspects, in passes over the history.
const ATTEMPTS: u64 = 200;

/// If this many evenly spaced suspects are all needed, most of the others are too.
const SAMPLE: usize = 4;

/// Finds a certificate among entries with these intervals, and returns it with the steps used. The engine got stuck `at`
/// this moment. `suspects` are entries known to be a proof, if any.
pub(super) fn find(
    spans: &[(Moment, Moment)],
    at: Moment,
    suspects: &[usize],
    limits: Limits,
    prove: impl Prove,
) -> (Core, u64) {
    let mut search = Minimiser::new(limits, prove);
    let core = among(suspects, spans.len(), &mut search).unwrap_or_else(|| {
        let mut order = around(spans, at, &mut search);
        // The proof depends on those that ended last, so they are removed last.
        order.reverse();
        search.core(&order)
    });
    (core, search.steps())
}

/// Finds a certificate among these suspects alone. `entries` is the object's size.
pub(super) fn among(suspects: &[usize], entries: usize, search: &mut Minimiser<impl Prove>) -> Option<Core> {
    if suspects.is_empty() || !search.proves(suspects) {
        return None;
    }
    if suspects.len() > MANY {
        let steps = ATTEMPTS * entries.max(10_000) as u64;
        search.afford(steps);
        // Showing that a suspect is needed takes at least two passes. A reduction that cannot finish removes nothing.
        let is_too_long = 2 * suspects.len() as u64 * entries as u64 > steps;
        let mut sample = (1..=SAMPLE).map(|part| part * suspects.len() / (SAMPLE + 1));
        if is_too_long && sample.all(|at| !search.proves(&[&suspects[..at], &suspects[at + 1..]].concat())) {
            let mut members = suspects.to_vec();
            members.sort_unstable();
            return Some(Core { members, irreducible: false });
        }
    }
    Some(search.core(&suspects.iter().rev().copied().collect::<Vec<_>>()))
}

/// Entries near `at` that are a proof, sorted by end time.
fn around(spans: &[(Moment, Moment)], at: Moment, search: &mut Minimiser<impl Prove>) -> Vec<usize> {
    let mut order = nearest_first(spans, at);
    let mut count = 1;
    while count < order.len() && !search.proves(&order[..count]) {
        count *= 2;
    }
    order.truncate(count.saturating_mul(NEIGHBOURHOOD));
    order.index_sort_by_key(|&entry| spans[entry].1);
    search.until_refuted(&mut order);
    order
}

/// All entries by distance from `at`. An entry that is open then has distance 0.
fn nearest_first(spans: &[(Moment, Moment)], at: Moment) -> Vec<usize> {
    let mut order: Vec<usize> = (0..spans.len()).collect();
    order.index_sort_by_key(|&entry| {
        let (call, ret) = spans[entry];
        if ret < at { at.since(ret) } else { call.since(at) }
    });
    order
}
