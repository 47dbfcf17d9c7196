//! The exact search for an order of a bank's transfers and reads.
//!
//! Transfers commute, so only the reads are ordered, and [`Subsets`] finds the transfers between two of them. An
//! indeterminate transfer that no read has shown stays available forever, and a pool of such *late* transfers can explain
//! almost any wrong choice. So the search is best-first: a state is first expanded with little effort and no indeterminate
//! transfer, and again with more once the search is stuck nearby. It fails only after every state was expanded without
//! hitting a limit.
//!
//! Example: from balances (10, 10), transfers of 3 and 5 from the first account to the second overlap two reads. Reads of
//! (7, 13) and (2, 18) have an order. Reads of (7, 13) and (5, 15) have none: each saw a transfer that the other missed.
//!
//! This is the core of the `transfers` check. A *problem* holds the transfers (*moves*) and reads to order. A *state* is a
//! prefix of an order, with its balances, and its *position* is the part that ignores indeterminate transfers. A
//! `Step` applies some transfers and orders one read, whereas the budget's steps are units of work. *Effort* sets how many
//! subsets and indeterminate transfers are tried.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use super::affordable;
use super::problem::{BalanceVector, Move, Problem, RealTime, gained};
use super::state::{Position, State};
use super::subsets::{Step, Subsets};
use crate::verdict::Budget;

/// The search backtracks over this many reads before it spends more effort on a state.
const PATIENCE: usize = 16;

/// The limit on nodes per read in the subset search. It grows fourfold with each further optional transfer that the
/// effort allows.
const NODES: u64 = 64;

/// Steps without progress after which the search for a strict order gives up.
const STRICT_STALLED: u64 = 2_000_000;
/// The search for a strict order may use the step budget divided by this.
const STRICT_SHARE: u64 = 8;

/// The result of a search. `Impossible` and `GaveUp` hold the index of the read at which it was stuck: the earliest to
/// complete that no order got past.
#[derive(Debug)]
pub(super) enum Order {
    /// An order exists. `late` counts the indeterminate transfers that it applies only after a read that began after
    /// they completed, and `unseen` those that it never applies. `origin` holds the initial balances that the order
    /// implies, if they were unknown.
    Found {
        late: usize,
        unseen: usize,
        origin: Option<BalanceVector>,
    },
    Impossible(usize),
    GaveUp(usize),
}

/// The limits at which a search ends early.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// The search needs to order only the reads that complete by this position in the history.
    pub(super) until: usize,
    /// It gives up after this many steps without progress, plus four times those that it needed to get there.
    pub(super) stalled: u64,
}

struct Search<'p, 'h> {
    problem: &'p Problem<'h>,
    states: Vec<State>,
    /// For each position, the sets of applied indeterminate transfers (`State::used`) with which it was reached.
    seen: FxHashMap<Rc<Position>, Vec<Rc<Vec<u64>>>>,
    /// Priority, the number of ordered reads, the number of transfers in the last step, the state, and the effort.
    queue: BinaryHeap<(usize, usize, Reverse<usize>, usize, usize)>,
    spent: Budget,
}

/// Searches for an order of the problem's reads and transfers that extends one of the starting states `seeds`, and deducts the
/// steps taken from `budget`. Returns the result and all states that were reached, from which the caller can resume.
pub(super) fn search(
    problem: &Problem<'_>,
    seeds: Vec<State>,
    limits: Limits,
    budget: &mut Budget,
) -> (Order, Vec<State>) {
    let (states, seen, queue) = Default::default();
    let mut search = Search { problem, states, seen, queue, spent: Budget { steps: 0, bytes: 0 } };
    seeds.into_iter().for_each(|seed| search.add(seed, 0, 0));
    let order = search.run(limits, budget);
    budget.steps = budget.steps.saturating_sub(search.spent.steps);
    (order, search.states)
}

/// Whether a search with a fraction of `budget` finds an order in which all transfers and reads follow real time, across
/// accounts too. `false` proves nothing. Deducts the steps taken from `budget`.
///
/// Each step applies a transfer together with all that completed before its invocation. So sorting each step's transfers by
/// invocation gives a strictly serial order. If the problem needs funds, [`affordable`] orders them.
pub(super) fn finds_strict_order(problem: &Problem<'_>, budget: &mut Budget) -> bool {
    let mut strict = problem.clone();
    strict.real_time = RealTime::Global;

    let limits = Limits { until: usize::MAX, stalled: STRICT_STALLED };
    let start = vec![State::start(&strict)];
    let (order, _) = budget.lend(budget.steps / STRICT_SHARE, |share| search(&strict, start, limits, share));
    matches!(order, Order::Found { .. })
}

/// Whether an order without an overdraft is found for the acknowledged transfers that `state` has not applied yet. It may use
/// unapplied indeterminate ones. `true` if the balances are unknown; `false` proves nothing. Adds its steps to `work`.
fn can_afford_rest(problem: &Problem<'_>, state: &State, work: &mut u64) -> bool {
    let Some(held) = &state.position.balances else { return true };
    let open = state.position.open.iter().map(|&at| &problem.moves[at]);
    let later = problem.moves[state.next_move..].iter().filter(|transfer| transfer.doubt.is_none());
    let unused = problem.doubtful.iter().map(|&at| &problem.moves[at]).filter(|it| !state.has_applied(it));
    affordable::finds_order(held, open.chain(later).collect(), unused.collect(), work)
}

impl Search<'_, '_> {
    fn run(&mut self, limits: Limits, budget: &Budget) -> Order {
        let problem = self.problem;
        let ret = |read: usize| problem.reads[read].ret;
        let (mut furthest, mut limit) = (None, budget.steps);
        while let Some((.., at, effort)) = self.queue.pop() {
            let state = &self.states[at];
            let Some(due) = state.due(problem).filter(|&due| ret(due) <= limits.until) else {
                if problem.needs_funds && !can_afford_rest(problem, state, &mut self.spent.steps) {
                    return Order::GaveUp(furthest.unwrap_or_default());
                }
                let used: usize = state.used.iter().map(|bits| bits.count_ones() as usize).sum();
                let (late, origin) = (state.applied_late, state.origin.clone());
                return Order::Found { late, unseen: problem.doubtful.len() - used, origin };
            };
            if furthest.is_none_or(|furthest| ret(furthest) < ret(due)) {
                furthest = Some(due);
                limit = budget.steps.min(self.spent.steps.saturating_mul(5).saturating_add(limits.stalled));
            }
            if self.spent.steps >= limit || self.spent.bytes >= budget.bytes {
                return Order::GaveUp(furthest.unwrap_or(due));
            }
            if self.expand(at, effort, limit - self.spent.steps) {
                self.enqueue(at, effort + 1, 0);
            }
        }
        furthest.map_or(Order::Found { late: 0, unseen: 0, origin: None }, Order::Impossible)
    }

    fn enqueue(&mut self, at: usize, effort: usize, transfers: usize) {
        let position = &self.states[at].position;
        let ordered = position.next_read - position.reads.len();
        // Measure progress by the oldest read that is not ordered yet. An order that wrongly skips a slow read can
        // continue until that read completes, which must not count as progress.
        let oldest = position.reads.first().copied().unwrap_or(position.next_read);
        self.queue.push((
            usize::MAX / 2 + oldest - PATIENCE * effort,
            ordered,
            Reverse(transfers),
            at,
            effort,
        ));
    }

    /// Extends the state with the reads and transfers that real time allows to come next, and queues it. The state is dropped if
    /// the same position was reached with a subset of its indeterminate transfers, since that leaves at least the same choices.
    ///
    /// `since` is the history position at which the read that led here was invoked, and `transfers` the number of transfers
    /// applied in that step.
    fn add(&mut self, mut state: State, since: usize, transfers: usize) {
        let Problem { reads, moves, .. } = self.problem;
        let position = Rc::make_mut(&mut state.position);
        let mut due = position.reads.iter().map(|&read| reads[read].ret).min().unwrap_or(usize::MAX);
        while let Some(read) = reads.get(position.next_read).filter(|read| read.operation.call < due) {
            due = due.min(read.ret);
            position.reads.push(position.next_read);
            position.next_read += 1;
        }
        while let Some(next) = moves.get(state.next_move).filter(|next| next.call < due) {
            if next.doubt.is_some() { &mut state.recent } else { &mut position.open }.push(state.next_move);
            state.available += usize::from(next.doubt.is_some());
            state.next_move += 1;
        }
        state.recent.retain(|&at| moves[at].ret > since);
        let words = position.reads.len() + position.open.len() + state.recent.len();
        let others = self.seen.entry(Rc::clone(&state.position)).or_default();
        self.spent.steps += 8 + (words + others.len() * (1 + state.used.len())) as u64 / 8;
        let is_within =
            |other: &Rc<Vec<u64>>| other.iter().zip(&*state.used).all(|(other, own)| other & !own == 0);
        if others.iter().any(is_within) {
            return;
        }
        let own = if Rc::strong_count(&state.used) == 1 { state.used.len() } else { 0 };
        others.push(Rc::clone(&state.used));
        self.spent.bytes += 512 + 16 * (words + own) as u64;
        self.states.push(state);
        self.enqueue(self.states.len() - 1, 0, transfers);
    }

    /// The late transfers that `state` has not applied, as indexes into the problem's moves, sorted by effect and then by
    /// invocation. Of those with the same effect, only the first `most` are returned.
    fn late(&mut self, state: &State, most: usize) -> Vec<usize> {
        if most == 0 {
            return Vec::new();
        }
        let Problem { moves, doubtful, .. } = self.problem;
        let invoked = doubtful.iter().copied().take_while(|&at| at < state.next_move).enumerate();
        let unused = invoked.filter(|(bit, _)| state.used[bit / 64] >> (bit % 64) & 1 == 0).map(|(_, at)| at);
        let mut late: Vec<usize> = unused.filter(|at| state.recent.binary_search(at).is_err()).collect();
        self.spent.steps += (late.len() + doubtful.len() / 16) as u64;
        late.sort_by_key(|&at| moves[at].sides);
        let equal = late.chunk_by(|&one, &other| moves[one].sides == moves[other].sides);
        equal.flat_map(|equal| equal.iter().take(most)).copied().collect()
    }

    /// Queues the successors of `states[at]` that this `effort` finds, using about `steps_left` steps at most. Each applies some
    /// transfers and orders one more read. Returns whether a greater effort could find more of them.
    fn expand(&mut self, at: usize, effort: usize, steps_left: u64) -> bool {
        let (problem, state) = (self.problem, self.states[at].clone());
        let Position { reads, open, balances, .. } = &*state.position;
        // An indeterminate transfer can be used only once, so such transfers are tried last: recent ones from effort 1,
        // and late ones at greater efforts.
        let recent = if effort == 0 { &[] } else { &state.recent[..] };
        let optional = if balances.is_some() { effort.saturating_sub(1) } else { effort };
        let candidates = [&open[..], recent, &self.late(&state, optional)].concat();
        let first_late = open.len() + recent.len();
        let moves = candidates.iter().map(|&at| &problem.moves[at]).collect();
        let mut subsets = Subsets::new(moves, open.len(), first_late, problem.real_time);
        subsets.lists_all = problem.needs_funds && effort > 0;
        let from = balances.as_deref();
        let to = |read: usize| &problem.reads[read].balances[..];
        // The nearest read first: its step prunes those of the others.
        let mut nearest = reads.clone();
        nearest.sort_by_cached_key(|&read| {
            from.into_iter().flatten().zip(to(read)).map(|(from, to)| from.abs_diff(*to)).sum::<u128>()
        });
        // If the balances are unknown, every node yields a new state, so allow fewer nodes to save memory.
        let most = if from.is_some() { steps_left } else { steps_left / 256 };
        let nodes = (NODES << (2 * optional).min(40))
            .min(1 + most / (reads.len() * (1 + candidates.len() / 8)) as u64);
        for read in nearest {
            subsets.reach((read, problem.reads[read].operation.call), (from, to(read)), optional, nodes);
        }
        self.spent.steps += subsets.work;
        // A step that applies no transfer is at least as good as any other, so more effort cannot help.
        let is_free = !problem.needs_funds && subsets.steps.iter().any(|step| step.applied.is_empty());
        let omits_some = candidates.len() - open.len() < state.available;
        let is_cut = if from.is_some() { !is_free && (subsets.is_cut || omits_some) } else { subsets.is_cut };
        for step in subsets.steps {
            if !problem.needs_funds || self.can_afford(&step, &candidates) {
                self.follow(&state, &step, &candidates, first_late);
            }
        }
        is_cut || (problem.needs_funds && effort == 0)
    }

    fn can_afford(&mut self, step: &Step, candidates: &[usize]) -> bool {
        let Problem { reads, moves, .. } = self.problem;
        let applied: Vec<&Move> = step.applied.iter().map(|&at| &moves[candidates[at]]).collect();
        let before =
            gained(&reads[step.read].balances, applied.iter().flat_map(|transfer| transfer.reversed()));
        affordable::finds_order(&before, applied, Vec::new(), &mut self.spent.steps)
    }

    /// Adds the state that results from applying a step's transfers and ordering its read. `candidates` are indexes into the
    /// problem's moves, and those from `first_late` on are late transfers.
    fn follow(&mut self, state: &State, step: &Step, candidates: &[usize], first_late: usize) {
        let Problem { reads, moves, .. } = self.problem;
        let (read, mut next) = (&reads[step.read], state.clone());
        if state.position.balances.is_none() {
            let gains = step.applied.iter().flat_map(|&at| moves[candidates[at]].sides);
            next.origin = Some(gained(&read.balances, gains.map(|(account, gain)| (account, -gain))));
            self.spent.bytes += 16 * read.balances.len() as u64;
        }
        let position = Rc::make_mut(&mut next.position);
        position.balances = Some(Rc::clone(&read.balances));
        position.reads.retain(|&other| other != step.read);
        // The open and the recent transfers are the first candidates, in this order.
        let mut stays = (0..).map(|at| step.applied.binary_search(&at).is_err());
        position.open.retain(|_| stays.next() == Some(true));
        next.recent.retain(|_| stays.next() == Some(true));
        for &at in &step.applied {
            let Some(bit) = moves[candidates[at]].doubt else { continue };
            Rc::make_mut(&mut next.used)[bit / 64] |= 1 << (bit % 64);
            next.available -= 1;
            next.applied_late += usize::from(at >= first_late);
        }
        self.add(next, read.operation.call, step.applied.len());
    }
}
