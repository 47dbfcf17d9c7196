//! Finds a certificate for a violation of any model.
//!
//! As for registers (`crate::linearizability::counterexample::certificate`), it doubles the number of operations around the
//! moment where the search got stuck until they suffice, takes the shortest sufficient prefix by end time, and minimises
//! that.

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

/// Fewer suspects than this are reduced without a sample.
const FEW: usize = 64;

/// How many members of a long proof are tried to estimate how many are needed.
const ESTIMATE: usize = 8;

/// Finds a certificate among entries with these intervals, which are a proof. The engine got stuck `at` this moment.
/// None if `patience` attempts are undecided before the first proof.
pub(super) fn find(
    spans: &[(Moment, Moment)],
    at: Moment,
    mut patience: usize,
    search: &mut Minimiser<impl Prove>,
) -> Option<Core> {
    let order = nearest_first(spans, at);
    let mut count = 1;
    while count < order.len() {
        match search.attempt(&order[..count]) {
            Some(true) => break,
            Some(false) => {}
            None if patience > 1 => patience -= 1,
            None => return None,
        }
        count *= 2;
    }
    Some(reduce(spans, order, count, search))
}

/// Like [`find`], for entries that may prove nothing. An undecided attempt ends the search for a first proof.
pub(super) fn nearby(
    spans: &[(Moment, Moment)],
    at: Moment,
    search: &mut Minimiser<impl Prove>,
) -> Option<Core> {
    let order = nearest_first(spans, at);
    let mut count = 1;
    while !search.attempt(&order[..count.min(order.len())])? {
        if count >= order.len() {
            return None;
        }
        count *= 2;
    }
    Some(reduce(spans, order, count, search))
}

/// Finds a certificate among these suspects alone. `entries` is the object's size.
pub(super) fn among(suspects: &[usize], entries: usize, search: &mut Minimiser<impl Prove>) -> Option<Core> {
    if suspects.is_empty() || !search.proves(suspects) {
        return None;
    }
    if suspects.len() > MANY {
        search.afford(ATTEMPTS * entries.max(10_000) as u64);
    }
    if suspects.len() >= FEW && is_too_long(suspects, entries, search) {
        let mut members = suspects.to_vec();
        members.sort_unstable();
        return Some(Core { members, irreducible: false });
    }
    Some(search.core(&suspects.iter().rev().copied().collect::<Vec<_>>()))
}

/// Whether most suspects seem needed, and the budget cannot show that. A reduction that cannot finish removes nothing.
fn is_too_long(suspects: &[usize], entries: usize, search: &mut Minimiser<impl Prove>) -> bool {
    let before = search.steps();
    if samples(suspects, SAMPLE).any(|rest| search.proves(&rest)) {
        return false;
    }

    // Showing that a suspect is needed takes such an attempt, and at least two passes.
    let steps_each = ((search.steps() - before) / SAMPLE as u64).max(2 * entries as u64);
    suspects.len() as u64 * steps_each > search.steps_left()
}

/// A proof without each of `count` evenly spaced members in turn.
fn samples(proof: &[usize], count: usize) -> impl Iterator<Item = Vec<usize>> {
    let places = (1..=count).map(move |part| part * proof.len() / (count + 1));
    places.map(|at| [&proof[..at], &proof[at + 1..]].concat())
}

/// Minimises the earliest proof near the first `count` entries, which are one.
fn reduce(
    spans: &[(Moment, Moment)],
    mut order: Vec<usize>,
    count: usize,
    search: &mut Minimiser<impl Prove>,
) -> Core {
    order.truncate(count.saturating_mul(NEIGHBOURHOOD));
    order.index_sort_by_key(|&entry| spans[entry].1);
    search.until_refuted(&mut order);

    if count > MANY && order.len() > MANY && needs_too_many(&order, search) {
        order.sort_unstable();
        return Core { members: order, irreducible: false };
    }

    // The proof depends on those that ended last, so they are removed last.
    order.reverse();
    search.core(&order)
}

/// Whether a sample suggests that the budget cannot pay two attempts for each needed member. One hit may be chance.
fn needs_too_many(proof: &[usize], search: &mut Minimiser<impl Prove>) -> bool {
    let before = search.steps();
    let hits = samples(proof, ESTIMATE).filter(|rest| search.attempt(rest) == Some(false)).count();

    let needed = (proof.len() * hits / ESTIMATE) as u64;
    let steps_each = (search.steps() - before) / ESTIMATE as u64;
    hits > 1 && 2 * needed * steps_each > search.steps_left()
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
