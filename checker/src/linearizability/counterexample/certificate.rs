//! Certificates: the few operations that prove a violation.
//!
//! What a certificate is, `docs/contract.md#certificates` says: the history stays non-linearizable when every
//! operation outside it is weakened, and becomes linearizable when any member is weakened too. So operations
//! that are enough are left out by halves, as long as the rest is enough ([`super::minimise`]).
//!
//! Where the [item](crate::linearizability::item) algorithm names suspects, the search starts with them. Elsewhere it starts
//! where the engine got stuck. A violation is mostly between operations that ended around that moment and
//! operations, from whatever time, that concern the values that the engine was stuck with. So operations of
//! both sorts are taken alternately, the nearest first, twice as many each time, until they are enough. Of
//! those and some more, what ended last is left out first: the story is that of the first answer that was
//! wrong, not of the confusion after it.
//!
//! An irreducible set is not always a smallest one. So a smaller one is looked for, with as much work as the check
//! itself took: every operation nearest to the violation by itself, every pair of them (what two operations can show
//! should never be shown by three), and, while there are many members, other orders in which to leave out.

use super::minimise::{Core, Minimiser};
use super::weaken::Weakening;
use crate::collections::ids::Id;
use crate::history::Moment;
use crate::linearizability::general::{Answer, END, Limits};
use crate::linearizability::register::object::{Entry, Object};
use crate::linearizability::register::solve::{Engine, Solution};
use crate::model::register::Symbol;

/// Among this many times as many operations as were enough, those that are refuted first are looked for.
const NEIGHBOURHOOD: usize = 8;

/// A certificate of this size is small enough to be read: no other order of leaving out is tried.
const READABLE: usize = 6;

/// How many entries are looked at before all are.
const VICINITY: usize = 4_096;

/// How many other orders of leaving out are tried at most.
const ROUNDS: usize = 4;

/// Among how many operations nearest to the violation a smaller certificate is looked for.
const NEAREST: usize = 12;

/// The least that is spent on a smaller certificate, in steps.
const LEAST_EXTRA: u64 = 200_000;

/// Finds a certificate for a history that is not linearizable, and says how many steps that took. It was found out `at`
/// this moment.
pub(crate) fn find(
    history: &mut Weakening<'_, '_>,
    at: Moment,
    solution: &Solution,
    engine: Engine,
    limits: Limits,
) -> (Core, u64) {
    let object = history.object;
    let minimiser = Minimiser::new(limits, |members: &[usize], limits| {
        let Solution { answer, steps, .. } = history.problem(members).solve(engine, limits);
        (answer, steps)
    });
    let mut search = Search { object, minimiser };
    let suspects: Vec<usize> = solution.suspects.iter().map(|job| job.index()).collect();
    let mut enough = suspects;
    if enough.is_empty() || !search.minimiser.proves(&enough) {
        enough = search.enough(at, &solution.clues);
    }
    let found = search.minimiser.core(&enough);
    search.minimiser.afford(solution.steps.max(LEAST_EXTRA));
    let smallest = search.smaller(at, &enough, found);
    (smallest, search.minimiser.steps())
}

/// The entries in another order for each round, the same in every run.
fn reordered(entries: &[usize], round: usize) -> Vec<usize> {
    let mut order = entries.to_vec();
    // A stride through the list; what is equally far stays in order.
    order.sort_by_key(|at| (at * (2 * round + 1)) % entries.len().max(1));
    order
}

/// The search for a certificate of one object.
struct Search<'o, 'h, P> {
    object: &'o Object<'h>,
    minimiser: Minimiser<P>,
}

impl<P: FnMut(&[usize], Limits) -> (Answer, u64)> Search<'_, '_, P> {
    /// A smaller certificate close by, if one is found, or else what was found.
    fn smaller(&mut self, at: Moment, enough: &[usize], found: Core) -> Core {
        if found.members.len() <= 1 {
            return found;
        }
        if let Some(few) = self.one_or_two(at, enough, found.members.len()) {
            return few;
        }
        let mut best = found;
        for round in 0..ROUNDS {
            if best.members.len() <= READABLE || self.minimiser.is_spent() {
                break;
            }
            let other = self.minimiser.core(&reordered(enough, round));
            if other.irreducible && other.members.len() < best.members.len() {
                best = other;
            }
        }
        best
    }

    /// One or two operations that are enough too, if there are such close by and they are fewer than `others`.
    fn one_or_two(&mut self, at: Moment, enough: &[usize], others: usize) -> Option<Core> {
        let mut near = self.nearest(at, NEAREST);
        near.extend(enough.iter().copied().take(NEAREST));
        near.sort_unstable();
        near.dedup();
        // What the single ones show, pairs show as well: first of all, whether they all together show anything.
        if let Some(&single) = near.iter().find(|&&entry| self.minimiser.proves(&[entry])) {
            return Some(Core { members: vec![single], irreducible: true });
        }
        if others <= 2 {
            return None;
        }
        let pairs = near.iter().enumerate().flat_map(|(n, &a)| near[n + 1..].iter().map(move |&b| [a, b]));
        let pair = { pairs }.find(|pair| self.minimiser.proves(pair))?;
        let core = self.minimiser.core(&pair);
        core.irreducible.then_some(core)
    }

    /// The entries that ended nearest to a moment, the nearest first.
    fn nearest(&self, at: Moment, count: usize) -> Vec<usize> {
        let entries = &self.object.entries;
        let distance = |entry: &Entry| {
            let end = entry.ret.unwrap_or(entry.call);
            end.since(at).max(at.since(end))
        };
        let mut nearest: Vec<(u32, usize)> =
            entries.iter().enumerate().map(|(place, entry)| (distance(entry), place)).collect();
        if nearest.len() > count {
            nearest.select_nth_unstable(count);
            nearest.truncate(count);
        }
        nearest.sort_unstable();
        nearest.into_iter().map(|(_, place)| place).collect()
    }

    /// Entries that are refuted with everything else weakened.
    fn enough(&mut self, at: Moment, clues: &[Symbol]) -> Vec<usize> {
        let all = self.object.entries.len();
        let mut order = self.by_nearness(at, clues, VICINITY);
        let mut count = 1;
        while !self.minimiser.proves(&order[..count.min(order.len())]) {
            if count >= order.len() {
                if order.len() == all {
                    return order;
                }
                order = self.by_nearness(at, clues, all);
            }
            count *= 2;
        }
        order.truncate(count.saturating_mul(NEIGHBOURHOOD));
        self.until_refuted(order)
    }

    /// The entries that ended nearest to a moment and, in between, those of them that concern the clues.
    fn by_nearness(&self, at: Moment, clues: &[Symbol], count: usize) -> Vec<usize> {
        let entries = &self.object.entries;
        let nearest = self.nearest(at, count);
        let concerns = |&&entry: &&usize| {
            let action = entries[entry].action;
            [action.saw(), action.wrote()].into_iter().flatten().any(|value| clues.contains(&value))
        };
        let mut related = nearest.iter().filter(concerns);
        let mut listed = vec![false; entries.len()];
        let mut order = Vec::with_capacity(nearest.len());
        for &near in &nearest {
            for entry in [Some(near), related.next().copied()].into_iter().flatten() {
                if !std::mem::replace(&mut listed[entry], true) {
                    order.push(entry);
                }
            }
        }
        order
    }

    /// Of entries that are enough, the shortest run of those that ended first.
    fn until_refuted(&mut self, mut entries: Vec<usize>) -> Vec<usize> {
        let end = |&entry: &usize| self.object.entries[entry].ret.unwrap_or(END);
        entries.sort_by_key(end);
        self.minimiser.until_refuted(&mut entries);
        // Those that ended last are what it hangs on: they are the last to be left out.
        entries.reverse();
        entries
    }
}
