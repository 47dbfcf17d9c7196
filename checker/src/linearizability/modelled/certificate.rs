//! The few operations that prove a violation, whatever the model.
//!
//! The way is that of registers (`crate::linearizability::counterexample::certificate`): operations around the moment where the search
//! got stuck, twice as many each time, until they are enough with everything else weakened; of those, the
//! shortest run that ended first; and of that, whatever can be left out is.

use super::super::general::{Answer, Limits};
use crate::history::Moment;
use crate::linearizability::counterexample::minimise::{Core, Minimiser};

/// Among this many times as many operations as were enough, those that are refuted first are looked for.
const NEIGHBOURHOOD: usize = 4;

/// More suspects than this are reduced only as far as [`ATTEMPTS`] allow: those of a counter may all be needed.
const MANY: usize = 256;

/// So many passes over a long history may that take.
const ATTEMPTS: u64 = 200;

/// If so many evenly spaced suspects are all needed, most of the others are too.
const SAMPLE: usize = 4;

/// Finds a certificate among entries with these calls and returns. The engine got stuck `at` this moment; entries that
/// are a proof, if they are known, are `suspects`. `prove` answers for a set of members what is left when everything
/// else is weakened, and its cost in steps; the sum of these costs comes with the certificate.
pub(super) fn find(
    spans: &[(Moment, Moment)],
    at: Moment,
    suspects: &[usize],
    limits: Limits,
    prove: impl FnMut(&[usize], Limits) -> (Answer, u64),
) -> (Core, u64) {
    let mut search = Minimiser::new(limits, prove);
    let core = reduced(suspects, spans.len(), &mut search).unwrap_or_else(|| {
        let mut order = around(spans, at, &mut search);
        // Those that ended last are what it hangs on: they are the last to be left out.
        order.reverse();
        search.core(&order)
    });
    (core, search.steps())
}

/// Finds a certificate among these suspects alone, in an object of so many entries.
pub(super) fn among(
    suspects: &[usize],
    entries: usize,
    limits: Limits,
    prove: impl FnMut(&[usize], Limits) -> (Answer, u64),
) -> (Option<Core>, u64) {
    let mut search = Minimiser::new(limits, prove);
    (reduced(suspects, entries, &mut search), search.steps())
}

fn reduced<P: FnMut(&[usize], Limits) -> (Answer, u64)>(
    suspects: &[usize],
    entries: usize,
    search: &mut Minimiser<P>,
) -> Option<Core> {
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

/// Entries near a moment that are a proof, those that ended first.
fn around<P: FnMut(&[usize], Limits) -> (Answer, u64)>(
    spans: &[(Moment, Moment)],
    at: Moment,
    search: &mut Minimiser<P>,
) -> Vec<usize> {
    let mut order = nearest_first(spans, at);
    let mut count = 1;
    while count < order.len() && !search.proves(&order[..count]) {
        count *= 2;
    }
    order.truncate(count.saturating_mul(NEIGHBOURHOOD));
    first_ended_first(&mut order, spans);
    search.until_refuted(&mut order);
    order
}

/// All entries, by how far they are from a moment. What is open at that moment is near, however long it takes.
fn nearest_first(spans: &[(Moment, Moment)], at: Moment) -> Vec<usize> {
    let mut order: Vec<usize> = (0..spans.len()).collect();
    order.sort_by_key(|&entry| {
        let (call, ret) = spans[entry];
        if ret < at { at.since(ret) } else { call.since(at) }
    });
    order
}

fn first_ended_first(order: &mut [usize], spans: &[(Moment, Moment)]) {
    order.sort_by_key(|&entry| spans[entry].1);
}
