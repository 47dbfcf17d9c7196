//! Finds a certificate: a minimal set of operations (its *members*) that proves that a register is not linearizable.
//!
//! To *weaken* an operation is to ignore its response and make its effect optional. An *entry* is an operation that constrains
//! the order. Budgets are counted in search *steps*.
//!
//! The history stays non-linearizable when every operation outside the certificate is weakened, and becomes linearizable
//! when any member is weakened too (`docs/reference/interface.md#certificates`). [`super::minimise`] reduces a
//! sufficient set to one.
//!
//! The search starts from the suspects that the [item](crate::linearizability::item) algorithm names, if they suffice.
//! Otherwise it takes operations that ended near the moment where the engine got stuck, alternating with operations on the
//! values that it was stuck with. It doubles their number until they suffice, adds a margin, and keeps the earliest to end,
//! so that the certificate shows the first wrong response. For example, if the nearest 3 are needed, it tries 1, 2 and 4,
//! takes the nearest 32, and minimises the shortest prefix of those, by end time, that still proves the violation.
//!
//! An irreducible set need not be a smallest one. So, with as many steps as the check took, the search also tries each
//! nearby operation, each pair of them (a violation that two operations prove should not be reported with three) and,
//! while the certificate is large, other orders of removal. Last, it tries to do without a rejection that has no old image.

use super::minimise::{Core, Minimiser};
use super::weaken::Weakening;
use crate::collections::ids::Id;
use crate::collections::index_sort::IndexSort;
use crate::history::Moment;
use crate::linearizability::general::{Answer, END, Limits};
use crate::linearizability::register::object::{Action, Entry, Object};
use crate::linearizability::register::solve::{Engine, Solution};
use crate::specification::register::Symbol;

/// The earliest violation is sought among this many times as many operations as first sufficed.
const NEIGHBOURHOOD: usize = 8;

/// A certificate of at most this size is readable, so no other order of removal is tried.
const READABLE: usize = 6;

/// How many of the nearest entries are tried before all are.
const VICINITY: usize = 4_096;

/// The most alternative orders of removal to try.
const ROUNDS: usize = 4;

/// How many operations near the violation are tried singly and in pairs.
const NEAREST: usize = 12;

/// How many operations with another value are tried in place of a rejection, on each side of it.
const STAND_INS: usize = 4;

/// The minimum budget for finding a smaller certificate, in steps.
const LEAST_EXTRA: u64 = 200_000;

/// Finds a certificate for the violation that `solution`, the result of the failed search of `history`, detected at the moment
/// `at`. `engine` checks each candidate set, within `limits`. Returns the certificate, which may be reducible if the limits ran
/// out, and the steps used.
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
    let direct = search.without_rejection(&smallest);
    (direct.unwrap_or(smallest), search.minimiser.steps())
}

/// A deterministic permutation of the entries for each round.
fn reordered(entries: &[usize], round: usize) -> Vec<usize> {
    let mut order = entries.to_vec();
    // The sort is stable, so ties keep their order.
    order.index_sort_by_key(|at| (at * (2 * round + 1)) % entries.len().max(1));
    order
}

struct Search<'o, 'h, P> {
    object: &'o Object<'h>,
    minimiser: Minimiser<P>,
}

impl<P: FnMut(&[usize], Limits) -> (Answer, u64)> Search<'_, '_, P> {
    /// Looks for a certificate smaller than `found`: first one or two operations near `at`, then other orders of removal
    /// from `enough`, the set that `found` was reduced from. Returns `found` if none is smaller.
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

    /// A certificate in which a write or a read takes the place of the rejection in `found` that has no old image. Such a rejection
    /// may be right, and only show that another value was stored, which the response that knows that value shows better.
    fn without_rejection(&mut self, found: &Core) -> Option<Core> {
        let entries = &self.object.entries;
        let (rejection, required) = found.members.iter().find_map(|&at| match entries[at].action {
            Action::Refused { old, met: None, .. } => Some((at, old)),
            _ => None,
        })?;
        let has_other_value = |&at: &usize| {
            let Entry { action, ret, .. } = entries[at];
            ret.is_some() && action.wrote().or(action.saw()).is_some_and(|value| value != required)
        };

        let begun = entries.partition_point(|entry| Some(entry.call) < entries[rejection].ret);
        let earlier = (0..begun).rev().filter(has_other_value).take(STAND_INS);
        earlier.chain((begun..entries.len()).filter(has_other_value).take(STAND_INS)).find_map(|stand_in| {
            let others = found.members.iter().copied().filter(|&at| at != rejection && at != stand_in);
            let members = Vec::from_iter(others.chain([stand_in]));
            self.minimiser
                .proves(&members)
                .then(|| self.minimiser.core(&members))
                .filter(|core| core.irreducible)
        })
    }

    /// A certificate of one or two operations, chosen from those near `at` and the first few of `enough`. Pairs are tried
    /// only if `others`, the size of the best certificate so far, is more than two.
    fn one_or_two(&mut self, at: Moment, enough: &[usize], others: usize) -> Option<Core> {
        let mut near = self.nearest(at, NEAREST);
        near.extend(enough.iter().copied().take(NEAREST));
        near.sort_unstable();
        near.dedup();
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

    /// The indexes of the `count` entries that ended nearest to the moment `at`, the nearest first. An indeterminate entry counts
    /// by its invocation.
    fn nearest(&self, at: Moment, count: usize) -> Vec<usize> {
        let entries = &self.object.entries;
        let distance = |entry: &Entry| {
            let end = entry.ret.unwrap_or(entry.call);
            end.since(at).max(at.since(end))
        };
        let mut nearest: Vec<(u32, usize)> =
            entries.iter().enumerate().map(|(index, entry)| (distance(entry), index)).collect();
        if nearest.len() > count {
            nearest.select_nth_unstable(count);
            nearest.truncate(count);
        }
        nearest.sort_unstable();
        nearest.into_iter().map(|(_, index)| index).collect()
    }

    /// Selects entries near `at`, or on the values in `clues`, that prove the violation with all others weakened. Returns
    /// all entries if no smaller set is shown to suffice.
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

    /// The indexes of the `count` entries that ended nearest to `at`, nearest first, but alternating with those of them that saw
    /// or wrote one of the values in `clues`. Each appears once.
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

    /// The shortest prefix of `entries`, sorted by end time, that proves the violation. It is returned reversed, the last to end
    /// first.
    fn until_refuted(&mut self, mut entries: Vec<usize>) -> Vec<usize> {
        let end = |&entry: &usize| self.object.entries[entry].ret.unwrap_or(END);
        entries.index_sort_by_key(end);
        self.minimiser.until_refuted(&mut entries);
        // The proof depends on those that ended last, so they are removed last.
        entries.reverse();
        entries
    }
}
