//! Searches for a serial order of a bank's transfers and snapshots, one transfer at a time.
//!
//! This is a beam search. A *job* is a transfer or a snapshot, and a state is the set of jobs ordered so far. A
//! snapshot is placed as soon as the balances match it, which can never be wrong. Most databases commit in real time
//! even if their snapshots lag, so such orders are tried first, keeping only the most promising states at each depth.
//! Only a search that dropped no state proves that there is no order. Without real time, that is feasible only for
//! short histories.
//!
//! The bank's checks of isolation levels, overdrafts and lagging reads use it. A *snapshot* is a read of all accounts at one
//! point in time. A job is *certain* unless it is an indeterminate transfer. An *origin* is a vector of initial balances.

use std::cell::Cell;
use std::cmp::Reverse;

use rustc_hash::{FxHashMap, FxHashSet};

use super::problem::{BalanceVector, Move, Problem, RealTime, Sides, gained};
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::order::Respects;
use crate::history::Operation;
use crate::verdict::Budget;

/// The beam width of each successive attempt: how many states it keeps at each depth.
const WIDTHS: [usize; 5] = [8, 64, 512, 4096, usize::MAX];

/// How many of the `WIDTHS` a search with lagging reads tries. Its failure proves nothing, so it should be brief.
const LAG_ATTEMPTS: usize = 3;
/// The search steps that setting up costs for each transfer and snapshot.
const SET_UP: u64 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Ordered,
    Impossible,
    Unknown,
}

/// Searches for a serial order of the problem's transfers that leads through every snapshot, and deducts the steps from `budget`.
/// `respects` is the order that it must keep: none, each client's, or real time. `operations` are those of the history, and
/// supply the clients.
pub(super) fn search(
    problem: &Problem<'_>,
    operations: &[Operation<'_>],
    respects: Respects,
    budget: &mut Budget,
) -> Answer {
    if !pay_set_up(problem, budget) {
        return Answer::Unknown;
    }
    let search = Search::new(problem, operations, respects);
    let in_real_time = search.decide_in_real_time(budget);
    if respects == Respects::RealTime { in_real_time } else { search.or_overtaking(in_real_time, budget) }
}

/// Deducts the cost of setting up a search from the budget. Returns whether any steps remain.
fn pay_set_up(problem: &Problem<'_>, budget: &mut Budget) -> bool {
    budget.steps = budget.steps.saturating_sub(SET_UP * (problem.moves.len() + problem.reads.len()) as u64);
    budget.steps > 0
}

/// Whether some serial order overdraws no account.
pub(super) enum Funds {
    Sufficient,
    /// Every order overdraws an account. This transfer lacked funds in the order that got furthest.
    Lacking(Move),
    /// Every real-time order overdraws an account, and the search of the other orders gave up.
    Doubtful,
    Unknown,
}

/// Searches for a serial order that overdraws no account, and deducts the steps from `budget`. The problem must have
/// `needs_funds` set. Without initial balances and snapshots, the result is `Sufficient`.
pub(super) fn search_with_funds(
    problem: &Problem<'_>,
    operations: &[Operation<'_>],
    respects: Respects,
    budget: &mut Budget,
) -> Funds {
    if problem.initial.is_none() && problem.reads.is_empty() {
        return Funds::Sufficient;
    }
    if !pay_set_up(problem, budget) {
        return Funds::Unknown;
    }

    let search = Search::new(problem, operations, respects);
    let may_overtake = respects != Respects::RealTime || problem.real_time == RealTime::PerAccount;
    let in_real_time = search.decide_in_real_time(budget);
    let answer = if may_overtake { search.or_overtaking(in_real_time, budget) } else { in_real_time };
    match (answer, search.unfunded.get()) {
        (Answer::Ordered, _) => Funds::Sufficient,
        (Answer::Impossible, Some((_, transfer))) => Funds::Lacking(transfer),
        (Answer::Unknown, Some(_)) if in_real_time == Answer::Impossible => Funds::Doubtful,
        (Answer::Impossible | Answer::Unknown, _) => Funds::Unknown,
    }
}

/// An order of transfers that leads from `origin` through the balances of every snapshot.
pub(super) struct TransferOrder {
    pub(super) origin: BalanceVector,
    pub(super) order: Vec<Move>,
}

/// Searches for an order in which the transfers follow real time, and so does the snapshot at index `current` of `problem.reads`,
/// if any. Other snapshots may lag. `origin` is `None` if the initial balances are unknown. The search is brief, so `None` proves
/// nothing. Deducts its steps from `budget`.
pub(super) fn search_with_lag(
    problem: &Problem<'_>,
    origin: Option<BalanceVector>,
    current: Option<usize>,
    budget: &mut Budget,
) -> Option<TransferOrder> {
    budget.steps = budget.steps.saturating_sub(SET_UP * (problem.moves.len() + problem.reads.len()) as u64);
    let current = current.map(|current| problem.reads[current].operation.call);
    let search = Search { origin, current, ..Search::new(problem, &[], Respects::Nothing) };

    for &width in &WIDTHS[..LAG_ATTEMPTS] {
        let mut trail = Trail::default();
        match search.attempt(true, width, Some(&mut trail), budget) {
            Answer::Ordered => return search.transfer_order(trail),
            Answer::Impossible => break,
            Answer::Unknown => {}
        }
    }
    None
}

/// The parent links of one beam search, from which the order that it found is reconstructed.
#[derive(Default)]
struct Trail {
    /// For each depth and each state kept there: the index of its parent at the previous depth, and the job added.
    steps: Vec<Vec<(usize, usize)>>,
    /// The final state, and its index at the last depth.
    end: Option<(State, usize)>,
}

/// A transfer or a snapshot.
struct Job {
    call: usize,
    ret: usize,
    /// False for an indeterminate transfer, which the order may omit.
    is_certain: bool,
    transfer: Option<Move>,
    /// What a snapshot shows.
    balances: Option<BalanceVector>,
    session: Option<u64>,
    /// The jobs that its session puts before it.
    after: Vec<usize>,
}

/// A bit set of job numbers. Jobs are mostly added in ascending order, so leading words that are full are only counted.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Done {
    /// The number of full words that are not stored.
    skipped: usize,
    words: Vec<u64>,
}

impl Done {
    fn has(&self, at: usize) -> bool {
        let Some(word) = (at / 64).checked_sub(self.skipped) else { return true };
        self.words.get(word).is_some_and(|word| word >> (at % 64) & 1 == 1)
    }

    fn add(&mut self, at: usize) {
        let word = at / 64 - self.skipped;
        self.words.resize(self.words.len().max(word + 1), 0);
        self.words[word] |= 1 << (at % 64);
        let full = self.words.iter().take_while(|&&word| word == u64::MAX).count();
        self.skipped += self.words.drain(..full).count();
    }

    fn len(&self) -> usize {
        64 * self.skipped + self.words.iter().map(|word| word.count_ones() as usize).sum::<usize>()
    }

    fn first_missing(&self) -> usize {
        64 * self.skipped + self.words.first().map_or(0, |word| word.trailing_ones() as usize)
    }
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct State {
    /// The jobs ordered so far: the certain ones in the first set, and the indeterminate ones in the second.
    done: [Done; 2],
    /// The current balances. If the initial balances are unknown, this is `None` until a snapshot is placed.
    balances: Option<BalanceVector>,
    snapshots: usize,
    /// While the balances are unknown, a lower bound on each, assuming that no account has been overdrawn.
    least: Option<BalanceVector>,
}

impl State {
    fn len(&self) -> usize {
        self.done[0].len() + self.done[1].len()
    }
}

struct Search<'p> {
    /// The certain jobs by completion, and then the indeterminate ones by invocation.
    jobs: Vec<Job>,
    certain: usize,
    /// For each certain job, the earliest invocation among it and the later ones.
    earliest: Vec<usize>,
    snapshots: FxHashMap<BalanceVector, Vec<usize>>,
    problem: &'p Problem<'p>,
    respects: Respects,
    origin: Option<BalanceVector>,
    /// The invocation of one snapshot that must follow real time even if the others may lag.
    current: Option<usize>,
    /// The greatest number of ordered jobs after which a transfer lacked funds, and that transfer.
    unfunded: Cell<Option<(usize, Move)>>,
}

impl<'p> Search<'p> {
    fn new(problem: &'p Problem<'p>, operations: &[Operation<'_>], respects: Respects) -> Self {
        let job = |call: usize, ret| {
            let operation = operations.get(operations.partition_point(|operation| operation.call < call));
            let session = operation.and_then(Operation::session).filter(|_| respects == Respects::Sessions);
            Job { call, ret, is_certain: true, transfer: None, balances: None, session, after: Vec::new() }
        };
        let moves = problem.moves.iter();
        let moves = moves.map(|it| Job {
            is_certain: it.doubt.is_none(),
            transfer: Some(*it),
            ..job(it.call, it.ret)
        });
        let reads = problem.reads.iter();
        let reads =
            reads.map(|it| Job { balances: Some(it.balances.clone()), ..job(it.operation.call, it.ret) });
        let mut jobs: Vec<Job> = moves.chain(reads).collect();
        jobs.sort_by_key(|job| (!job.is_certain, if job.is_certain { job.ret } else { job.call }));
        order_sessions(&mut jobs);
        let certain = jobs.partition_point(|job| job.is_certain);
        let mut earliest: Vec<usize> = jobs[..certain].iter().map(|job| job.call).collect();
        (1..certain).rev().for_each(|at| earliest[at - 1] = earliest[at - 1].min(earliest[at]));
        let mut snapshots = FxHashMap::<_, Vec<usize>>::default();
        for (at, job) in jobs.iter().enumerate() {
            job.balances.iter().for_each(|balances| snapshots.entry(balances.clone()).or_default().push(at));
        }
        Self {
            jobs,
            certain,
            earliest,
            snapshots,
            problem,
            respects,
            origin: problem.initial.clone(),
            current: None,
            unfunded: Cell::new(None),
        }
    }

    /// Searches the orders in which the transfers follow real time, with ever wider beams until one gives a definite answer.
    fn decide_in_real_time(&self, budget: &mut Budget) -> Answer {
        let mut answers = WIDTHS.into_iter().map(|width| self.attempt(true, width, None, budget));
        answers.find(|&answer| answer != Answer::Unknown).unwrap_or(Answer::Unknown)
    }

    /// Returns `in_real_time`, the result for real-time orders, unless it is `Impossible`. In that case, also searches
    /// the orders in which a transfer precedes one that completed before it began.
    fn or_overtaking(&self, in_real_time: Answer, budget: &mut Budget) -> Answer {
        match in_real_time {
            Answer::Impossible => self.attempt(false, usize::MAX, None, budget),
            Answer::Ordered | Answer::Unknown => in_real_time,
        }
    }

    fn transfer_order(&self, trail: Trail) -> Option<TransferOrder> {
        let (end, mut position) = trail.end?;
        let mut order = Vec::new();
        for steps in trail.steps.iter().rev() {
            let (before, job) = steps[position];
            order.extend(self.jobs[job].transfer);
            position = before;
        }
        order.reverse();
        let origin = gained(&end.balances?, order.iter().flat_map(Move::reversed));

        let unread = (0..self.certain).filter(|&at| !end.done[0].has(at));
        order.extend(unread.filter_map(|at| self.jobs[at].transfer));
        Some(TransferOrder { origin, order })
    }

    /// Runs one beam search that keeps `width` states at each depth. With `is_timed`, the transfers must follow real time. The
    /// result is `Impossible` only if no state was dropped, and `Unknown` if `budget` runs out. `trail`, if given, records what
    /// is needed to reconstruct the order.
    fn attempt(
        &self,
        is_timed: bool,
        width: usize,
        mut trail: Option<&mut Trail>,
        budget: &mut Budget,
    ) -> Answer {
        let mut start = State { balances: self.origin.clone(), ..State::default() };
        self.place_snapshots(&mut start);
        // Each entry is a state, a penalty, and its step for the trail. The penalty sums how late the state applies its
        // indeterminate transfers, because most of those take effect soon or never.
        let mut states = vec![(start, 0, (0, 0))];
        let mut is_complete = true;
        while !states.is_empty() {
            let (mut next, mut seen, mut bytes) = (Vec::new(), FxHashSet::default(), 0);
            for (position, (state, delay, _)) in states.iter().enumerate() {
                if self.is_finished(state) {
                    if let Some(trail) = trail {
                        trail.end = Some((state.clone(), position));
                    }
                    return Answer::Ordered;
                }
                let deadline = if is_timed { self.deadline(state) } else { usize::MAX };
                let certain = (state.done[0].first_missing()..self.certain)
                    .take_while(|&at| self.earliest[at] < deadline);
                let doubtful =
                    (self.certain..self.jobs.len()).take_while(|&at| self.jobs[at].call < deadline);
                for at in certain.chain(doubtful) {
                    let mut work = 1;
                    if let Some((after, looked)) = self.after(state, at, deadline) {
                        let words = after.done[0].words.len() + after.done[1].words.len();
                        let size = words + 2 * after.balances.as_ref().map_or(0, |balances| balances.len());
                        work += 8 + (size + looked) as u64 / 4;
                        let job = &self.jobs[at];
                        let late =
                            if job.is_certain { 0 } else { 1 + self.deadline(state).saturating_sub(job.ret) };
                        if seen.insert(after.clone()) {
                            bytes += 512 + 16 * size as u64;
                            next.push((after, delay + late, (position, at)));
                        }
                    }
                    budget.steps = budget.steps.saturating_sub(work);
                    if budget.steps == 0 || 2 * bytes > budget.bytes {
                        return Answer::Unknown;
                    }
                }
            }
            next.sort_by_key(|(state, delay, _)| {
                (Reverse(state.snapshots), *delay, Reverse(state.done[0].first_missing()))
            });
            is_complete &= next.len() <= width;
            next.truncate(width);
            if let Some(trail) = &mut trail {
                trail.steps.push(next.iter().map(|&(.., step)| step).collect());
            }
            states = next;
        }
        if is_complete { Answer::Impossible } else { Answer::Unknown }
    }

    fn is_finished(&self, state: &State) -> bool {
        if self.problem.needs_funds {
            state.done[0].first_missing() == self.certain
        } else {
            state.snapshots == self.problem.reads.len()
        }
    }

    /// The earliest completion among the certain jobs that are not ordered yet. In real time, only a job that was
    /// invoked before this can come next.
    fn deadline(&self, state: &State) -> usize {
        self.jobs[..self.certain].get(state.done[0].first_missing()).map_or(usize::MAX, |job| job.ret)
    }

    /// Locates job `at` in [`State::done`]: the index of its set (0 for certain jobs, 1 for the others), and its number in
    /// that set.
    fn slot(&self, at: usize) -> (usize, usize) {
        at.checked_sub(self.certain).map_or((0, at), |at| (1, at))
    }

    fn may_follow(&self, state: &State, at: usize, deadline: usize) -> bool {
        let (job, (set, number)) = (&self.jobs[at], self.slot(at));
        job.call < deadline
            && !state.done[set].has(number)
            && job.after.iter().all(|&at| state.done[0].has(at))
    }

    /// Appends job `at` to the order, followed by the snapshots that then match. Returns the new state and the number of
    /// snapshots examined. `None` if the job cannot come next: it was not invoked before the position `deadline`, is already
    /// ordered, lacks a predecessor, or lacks funds that the problem requires. A snapshot is a step of its own only while the
    /// balances are unknown.
    fn after(&self, state: &State, at: usize, deadline: usize) -> Option<(State, usize)> {
        let job = &self.jobs[at];
        if (job.transfer.is_none() && state.balances.is_some()) || !self.may_follow(state, at, deadline) {
            return None;
        }
        if self.problem.needs_funds && (self.overtakes_in_account(state, job) || !self.has_funds(state, job))
        {
            return None;
        }

        let mut next = state.clone();
        if let Some(Move { sides, .. }) = job.transfer {
            let (set, number) = self.slot(at);
            next.done[set].add(number);
            next.balances = state.balances.as_ref().map(|held| gained(held, sides));
            if self.problem.needs_funds && state.balances.is_none() {
                next.least = Some(self.least_after(state, sides));
            }
        } else {
            next.least = None;
            next.balances.clone_from(&job.balances);
        }
        let looked = self.place_snapshots(&mut next);
        Some((next, looked))
    }

    /// Whether ordering `job` next would break real time, because a pending job completed before it began. Two transfers count
    /// only if they share an account. Always false unless the search respects real time.
    fn overtakes_in_account(&self, state: &State, job: &Job) -> bool {
        let pending = (state.done[0].first_missing()..self.certain).filter(|&at| !state.done[0].has(at));
        let mut earlier = pending.map(|at| &self.jobs[at]).take_while(|other| other.ret < job.call);
        let precedes = |other: &Job| match other.transfer.zip(job.transfer) {
            Some((other, own)) => other.precedes(&own, RealTime::PerAccount),
            None => true,
        };
        self.respects == Respects::RealTime && earlier.any(precedes)
    }

    /// Whether this job can come next without an overdraft. For the snapshot that first reveals the balances, checks the
    /// transfers before it. Records the transfer that lacks funds in `unfunded`, unless an order at least as long already did.
    fn has_funds(&self, state: &State, job: &Job) -> bool {
        let unfunded = match (job.transfer, &state.balances, state.least.as_ref().zip(job.balances.as_ref()))
        {
            (Some(transfer), Some(held), _) => (!transfer.has_funds(held)).then_some(transfer),
            (None, _, Some((least, shown))) => {
                let Some(account) = least.iter().zip(shown.iter()).position(|(least, shown)| shown < least)
                else {
                    return true;
                };
                // The account was negative before its deposits.
                let Some(transfer) = self.last_transfer_of(account, state) else { return false };
                Some(transfer)
            }
            _ => None,
        };

        let Some(transfer) = unfunded else { return true };
        if self.unfunded.get().is_none_or(|(jobs, _)| jobs < state.len()) {
            self.unfunded.set(Some((state.len(), transfer)));
        }
        false
    }

    /// Among the transfers that `state` has ordered, the last withdrawal from `account`, or else the last other transfer on it.
    fn last_transfer_of(&self, account: usize, state: &State) -> Option<Move> {
        let is_done = |&at: &usize| {
            let (set, number) = self.slot(at);
            state.done[set].has(number)
        };
        let transfers = (0..self.jobs.len()).filter(is_done).filter_map(|at| self.jobs[at].transfer);
        let gains =
            transfers.filter_map(|it| Some((it, it.sides.into_iter().find(|side| side.0 == account)?.1)));
        gains.max_by_key(|&(_, gain)| gain < 0).map(|(transfer, _)| transfer)
    }

    fn least_after(&self, state: &State, sides: Sides) -> BalanceVector {
        let accounts = self.problem.reads[0].balances.len();
        let mut least = state.least.as_ref().map_or_else(|| vec![0; accounts], |least| least.to_vec());
        for (account, gain) in sides {
            least[account] = (least[account] + gain).max(0);
        }
        least.into()
    }

    /// Appends to the order in `state` the snapshots that show its balances and may come next. Returns how many it examined.
    fn place_snapshots(&self, state: &mut State) -> usize {
        let Some(equal) = state.balances.as_ref().and_then(|balances| self.snapshots.get(balances)) else {
            return 0;
        };
        let open = &equal[equal.partition_point(|&at| at < state.done[0].first_missing())..];
        for &at in open {
            let is_timed = self.respects == Respects::RealTime || self.current == Some(self.jobs[at].call);
            let deadline = if is_timed { self.deadline(state) } else { usize::MAX };
            if self.may_follow(state, at, deadline) {
                state.done[0].add(at);
                state.snapshots += 1;
            }
        }
        open.len()
    }
}

/// Sets each job's `after` to the certain jobs of its session that completed before it began, omitting those that follow
/// transitively. Does not reorder `jobs`.
fn order_sessions(jobs: &mut [Job]) {
    let mut by_call: Vec<usize> = (0..jobs.len()).collect();
    by_call.index_sort_by_key(|&at| jobs[at].call);
    let mut latest = FxHashMap::<u64, Vec<usize>>::default();
    for at in by_call {
        let Some(session) = jobs[at].session else { continue };
        let latest = latest.entry(session).or_default();
        let is_over = |other: &usize| jobs[*other].ret < jobs[at].call;
        // Drop the jobs that precede another predecessor of this job, since their order follows transitively.
        let implied = latest.iter().copied().filter(is_over).map(|other| jobs[other].call).max();
        latest.retain(|&other| Some(jobs[other].ret) > implied);
        let after = latest.iter().copied().filter(is_over).collect();
        latest.extend(jobs[at].is_certain.then_some(at));
        jobs[at].after = after;
    }
}
