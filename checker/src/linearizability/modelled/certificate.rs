//! Finds a certificate for a linearizability violation of any model.
//!
//! An *entry* is an operation that constrains the order. To *weaken* an operation is to ignore its response and make its effect
//! optional. *Suspects* are entries that are likely to show the violation.
//!
//! A *proof* is a set of entries that has no order even when all other entries are weakened. A *certificate* is a proof
//! that has been minimised, as far as the budget allows. An *attempt* tests whether a set is a proof.
//!
//! As for registers (`crate::linearizability::counterexample::certificate`), it doubles the number of operations around the
//! moment where the search got stuck until they suffice, takes the shortest sufficient prefix by end time, and minimises
//! that.

use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::counterexample::minimise::{Core, Minimiser, Prove};

/// Once the n nearest operations form a proof, the earliest violation is sought among the nearest `NEIGHBOURHOOD * n`.
const NEIGHBOURHOOD: usize = 4;

/// The number of suspects above which the budget for minimising is capped (see [`ATTEMPTS`]), since a counter's proof may need
/// them all.
const MANY: usize = 256;

/// The budget for minimising more than `MANY` suspects, in passes over the object's entries.
const ATTEMPTS: u64 = 200;

/// How many evenly spaced suspects are tested before minimising. If all are needed, most of the others are too.
const SAMPLE: usize = 4;

/// The number of suspects from which a sample is tested first, to see whether minimising can finish.
const FEW: usize = 64;

/// How many members of a long proof are tried to estimate how many are needed.
const ESTIMATE: usize = 8;

/// Finds a certificate among all entries, whose calls and returns are `spans`. Together they must be a proof, and `at` is the
/// moment at which the search for an order got stuck. `None` if `patience` attempts are undecided before one finds a proof.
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

/// Finds a certificate among the entries nearest to the moment `at`, whose calls and returns are in `spans`. Unlike for
/// [`find`], they need not be a proof. `None` if they are not, or if an attempt is undecided before a proof is found.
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

/// Finds a certificate among `suspects`, or returns `None` if they cannot be shown to be a proof. A long list caps the budget
/// of `search`, and may be returned unminimised. `entries` is the number of entries in the object.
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

/// Whether minimising is futile: every sampled suspect is needed, and the budget is too small to test them all. A
/// reduction that cannot finish removes nothing.
fn is_too_long(suspects: &[usize], entries: usize, search: &mut Minimiser<impl Prove>) -> bool {
    let before = search.steps();
    if samples(suspects, SAMPLE).any(|rest| search.proves(&rest)) {
        return false;
    }

    // Testing one suspect costs about as much as one sample did, and at least two passes over the object.
    let steps_each = ((search.steps() - before) / SAMPLE as u64).max(2 * entries as u64);
    suspects.len() as u64 * steps_each > search.steps_left()
}

/// Returns `count` copies of a proof, each without one member. The omitted members are evenly spaced.
fn samples(proof: &[usize], count: usize) -> impl Iterator<Item = Vec<usize>> {
    let omitted = (1..=count).map(move |part| part * proof.len() / (count + 1));
    omitted.map(|at| [&proof[..at], &proof[at + 1..]].concat())
}

/// Minimises the proof that ends earliest among the first `NEIGHBOURHOOD * count` entries of `order`, or returns it unminimised
/// if it is too long for the budget. The first `count` entries must be a proof. `spans` holds each entry's call and return.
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

    // The proof depends on the entries that returned last, so put them first, where `core` prefers to keep them.
    order.reverse();
    search.core(&order)
}

/// Whether a sample suggests that the remaining budget is less than two attempts for each member that the proof needs.
/// A single needed member in the sample may be chance, so it takes at least two.
fn needs_too_many(proof: &[usize], search: &mut Minimiser<impl Prove>) -> bool {
    let before = search.steps();
    let hits = samples(proof, ESTIMATE).filter(|rest| search.attempt(rest) == Some(false)).count();

    let needed = (proof.len() * hits / ESTIMATE) as u64;
    let steps_each = (search.steps() - before) / ESTIMATE as u64;
    hits > 1 && 2 * needed * steps_each > search.steps_left()
}

/// The indexes into `spans` (calls and returns), nearest to the moment `at` first. An entry that is open then has distance 0.
fn nearest_first(spans: &[(Moment, Moment)], at: Moment) -> Vec<usize> {
    let mut order: Vec<usize> = (0..spans.len()).collect();
    order.index_sort_by_key(|&entry| {
        let (call, ret) = spans[entry];
        if ret < at { at.since(ret) } else { call.since(at) }
    });
    order
}
