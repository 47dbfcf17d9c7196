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

/// After this many undecided attempts in search of a first proof, the weakened history counts as too hard.
const UNDECIDED: usize = 3;

/// How many members of a long proof are tried to estimate how many are needed.
const ESTIMATE: usize = 8;

/// What some entries prove.
pub(super) enum Nearby {
    Proof(Core),
    NoProof,
    TooHard,
}

/// Finds a certificate among entries with these intervals, which are a proof. The engine got stuck `at` this moment.
pub(super) fn find(
    spans: &[(Moment, Moment)],
    at: Moment,
    search: &mut Minimiser<impl Prove>,
) -> Option<Core> {
    let order = nearest_first(spans, at);
    let count = sufficient(&order, UNDECIDED, search)?;
    Some(reduce(spans, order, count, search))
}

/// Like [`find`], for entries that may prove nothing. It gives up sooner.
pub(super) fn nearby(spans: &[(Moment, Moment)], at: Moment, search: &mut Minimiser<impl Prove>) -> Nearby {
    let order = nearest_first(spans, at);
    let Some(count) = sufficient(&order, 1, search) else { return Nearby::TooHard };
    let is_proof = if count < order.len() { Some(true) } else { search.attempt(&order) };
    match is_proof {
        Some(true) => Nearby::Proof(reduce(spans, order, count, search)),
        Some(false) => Nearby::NoProof,
        None => Nearby::TooHard,
    }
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

/// Doubles the number of entries until they are a proof, or all. None after `patience` undecided attempts.
fn sufficient(order: &[usize], mut patience: usize, search: &mut Minimiser<impl Prove>) -> Option<usize> {
    let mut count = 1;
    while count < order.len() && patience > 0 {
        match search.attempt(&order[..count]) {
            Some(true) => break,
            Some(false) => {}
            None => patience -= 1,
        }
        count *= 2;
    }
    (patience > 0).then_some(count)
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
    let sample = (1..=ESTIMATE).map(|part| part * proof.len() / (ESTIMATE + 1));
    let hits = sample.filter(|&at| !search.proves(&[&proof[..at], &proof[at + 1..]].concat())).count();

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
