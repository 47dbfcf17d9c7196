//! The *sweep* of the `transfers` check. The search for an order of a bank's transfers and reads is *stuck* at a read that
//! fits none. The sweep finds an assumption that explains each such read, and resumes the search under it.
//!
//! A read of balances that once existed is assumed to be stale and is excluded. Enough correct reads after it confirm this.
//! If a read of balances that never existed comes first, or the history ends, each [suspect](super::suspects) is tried from
//! the excluded reads, and the one that explains the most reads is assumed.
//!
//! A *fault* is a read at which the search was stuck, with its explanation. A *lasting* fault is explained by a faulty
//! transfer that the following reads show too.
//!
//! Example: an account starts with 10, and a debit of 3 is acknowledged. If the next read returns 10 and all later ones 7,
//! that read is stale. If they all return 4, the debit was applied twice.
//!
//! A *suspect* is the assumption that one transfer was lost, applied twice, or applied although it failed. A *state* is a
//! prefix of an order with its balances, and `seeds` are states to resume from. A *late* transfer is an indeterminate one that
//! takes effect after a read that began after its completion.

use std::cmp::Reverse;

use super::problem::{BalanceVector, Problem, Sides};
use super::search::{Limits, Order, search};
use super::state::State;
use super::suspects::{Suspect, suspects};
use super::symptom::Symptom;
use crate::finding::absence::Absence;
use crate::finding::cause::{Cause, Persistence};
use crate::invariants::bank::Transfer;
use crate::verdict::Budget;

/// The number of correct reads that confirm a cause. Fewer may fit by chance, given concurrent transfers.
pub(super) const CONFIRMING: usize = 16;

/// The sweep stops at this many unconfirmed reads without a cause.
const UNEXPLAINED_MAX: usize = 8;

/// The sweep stops after this many faults of transfers.
const LASTING_MAX: usize = 32;

/// Steps without progress after which a search gives up: the main search once the history is known to be invalid, and
/// the trial of one suspect.
pub(super) const STALLED: (u64, u64) = (50_000, 5_000);

/// How many of the latest states are searched for transfers that lead to a stale read's balances. An older state
/// matches only if it has exactly those balances.
const LOOKED_BACK: usize = 20_000;

/// A read at which the search was stuck, as its index in the problem, with its explanation.
#[derive(Debug, Clone)]
pub(super) struct Fault<'h> {
    pub(super) read: usize,
    pub(super) symptom: Symptom<'h>,
    /// Whether no order explains the read, given the earlier faults. Otherwise the search only found none.
    pub(super) is_proven: bool,
    /// The number of correct reads before it.
    right: usize,
    /// The states in which the read may come next. Kept until its cause is confirmed.
    states: Vec<State>,
}

impl<'h> Fault<'h> {
    pub(super) fn new(read: usize, symptom: Symptom<'h>, is_proven: bool) -> Self {
        Self { read, symptom, is_proven, right: 0, states: Vec::new() }
    }
}

/// The result of a sweep.
pub(super) struct Swept<'h> {
    pub(super) faults: Vec<Fault<'h>>,
    pub(super) end: End,
    /// The first read that provably has no order. It shows a violation even if the faults are later revised or dropped.
    pub(super) refuted: Option<usize>,
    /// The transfer that the last reads of the history miss, if lag could explain all the faults too.
    pub(super) absence: Option<Absence>,
}

impl Swept<'_> {
    /// Whether stale reads are all that it found.
    pub(super) fn only_lags(&self) -> bool {
        let are_stale_reads = self.faults.iter().all(|fault| fault.symptom.cause() == Cause::Lag);
        are_stale_reads && matches!(self.end, End::Explained { .. })
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) enum End {
    /// The faults explain all reads. `late` counts the late transfers in the order, and `unseen` the indeterminate ones that it
    /// never applies.
    Explained { late: usize, unseen: usize },
    /// No single cause explains the reads from this one on.
    Unexplained { read: usize, is_proven: bool },
    /// The budget ran out at this read, or there were too many faults.
    Stopped(usize),
}

/// The result of assuming one effect of a faulty transfer, starting at the read of `faults[fault]`.
struct Trial<'h> {
    /// See `Sweep::score`. Greater is better.
    score: (usize, Reverse<usize>),
    fault: usize,
    sides: Sides,
    suspects: Vec<Suspect<'h>>,
    /// If the effect undoes an earlier lasting fault instead of being a new one, the index of that fault.
    ends: Option<usize>,
}

struct Sweep<'a, 'h> {
    problem: &'a Problem<'h>,
    attempts: &'a [Transfer<'h>],
    budget: &'a mut Budget,
    /// The completions of the reads, sorted.
    ends: Vec<usize>,
    faults: Vec<Fault<'h>>,
    /// The number of faults whose cause is confirmed.
    confirmed: usize,
    /// The indexes in `faults` of the lasting faults.
    lasting: Vec<usize>,
    is_left_out: Vec<bool>,
    /// The states reached so far, oldest first.
    past: Vec<State>,
    refuted: Option<usize>,
}

/// Searches for an order, and explains each read at which there is none. `attempts` holds all transfers, including
/// failed ones.
///
/// Pass `is_invalid` if the history is already known to be invalid: the search may then treat a read as wrong without
/// proving it. `on_refuted` is called as soon as the first read is proven to have no order.
pub(super) fn sweep<'h>(
    problem: &Problem<'h>,
    attempts: &[Transfer<'h>],
    is_invalid: bool,
    on_refuted: &dyn Fn(usize),
    budget: &mut Budget,
) -> Swept<'h> {
    let mut ends: Vec<_> = problem.reads.iter().map(|read| read.ret).collect();
    ends.sort_unstable();
    let (faults, confirmed, lasting, past) = Default::default();
    let is_left_out = vec![false; ends.len()];
    let mut sweep = Sweep {
        problem,
        attempts,
        budget,
        ends,
        faults,
        confirmed,
        lasting,
        is_left_out,
        past,
        refuted: None,
    };
    let end = sweep.run(is_invalid, on_refuted);
    Swept { faults: sweep.faults, end, refuted: sweep.refuted, absence: None }
}

impl<'h> Sweep<'_, 'h> {
    fn run(&mut self, mut is_invalid: bool, on_refuted: &dyn Fn(usize)) -> End {
        let (mut seeds, mut is_proven) = (vec![State::start(self.problem)], true);
        loop {
            let limits = Limits { until: usize::MAX, stalled: if is_invalid { STALLED.0 } else { u64::MAX } };
            let (order, mut states) = search(self.problem, seeds, limits, self.budget);
            let next = match order {
                Order::Found { late, unseen, .. } => self.finish(End::Explained { late, unseen }),
                Order::GaveUp(read) if !is_invalid || self.budget.steps == 0 => Err(self.stop(read)),
                Order::GaveUp(read) | Order::Impossible(read) => {
                    is_invalid = true;
                    is_proven &= matches!(order, Order::Impossible(_));
                    if is_proven && self.refuted.is_none() {
                        self.refuted = Some(read);
                        on_refuted(read);
                    }

                    states.sort_by_key(|state| state.position.next_read);
                    self.stuck(read, is_proven, states)
                }
            };
            match next {
                Ok(next) => seeds = next,
                Err(end) => return end,
            }
        }
    }

    fn ret(&self, read: usize) -> usize {
        self.problem.reads[read].ret
    }

    /// The number of reads that complete before this one.
    fn rank(&self, read: usize) -> usize {
        self.ends.partition_point(|&end| end < self.ret(read))
    }

    /// Records a fault for a read that none of the `reached` states gets past, and looks for its cause. `is_proven` says that the
    /// search tried every order. Returns the states from which to resume, or as the error how the sweep ends. If other initial
    /// balances explain the read, restarts from those without a fault.
    fn stuck(&mut self, read: usize, is_proven: bool, reached: Vec<State>) -> Result<Vec<State>, End> {
        let states: Vec<_> =
            reached.iter().filter(|state| state.position.reads.contains(&read)).cloned().collect();
        // If the initial balances are unknown, those that the orders imply are past states too.
        let start = reached.first().filter(|start| start.position.balances.is_none()).cloned();
        if let Some(start) = &start {
            let mut origins: Vec<BalanceVector> =
                states.iter().filter_map(|state| state.origin.clone()).collect();
            origins.sort_unstable();
            origins.dedup();
            self.past.extend(origins.into_iter().map(|origin| start.holding(Some(origin))));
        }
        self.past.extend(reached);
        self.is_left_out[read] = true;
        let stale = self.once_held(read);
        if let Some(start) = start.filter(|_| stale.is_none() && self.faults.is_empty())
            && let Some(start) = self.start_of_stale_reads(&start, read)
        {
            self.is_left_out[read] = false;
            self.past.clear();
            return Ok(vec![start]);
        }
        // Count the correct reads so far, and confirm the faults that enough of them have followed.
        let last = self.faults.last().map_or(0, |last| self.rank(last.read) + 1 - last.right);
        let right = self.rank(read).saturating_sub(last);
        while let Some(fault) =
            self.faults.get_mut(self.confirmed).filter(|fault| fault.right + CONFIRMING <= right)
        {
            fault.states = Vec::new();
            self.confirmed += 1;
        }
        // Skip the read. It is stale if its balances once existed; otherwise look for a faulty transfer.
        let seeds: Vec<_> = states.iter().map(|state| state.without(read, self.problem)).collect();
        let symptom = stale.map_or(Symptom::Unknown, |state| {
            let missed = state.lacks(self.problem.reads[read].operation.call, self.problem);
            let first = match self.faults[self.confirmed..].last() {
                Some(Fault { symptom: Symptom::OldState { first, .. }, .. }) => *first,
                _ => read,
            };
            Symptom::old_state(missed, first, Persistence::Temporary)
        });
        let is_stale = matches!(symptom, Symptom::OldState { .. });
        self.faults.push(Fault { read, symptom, is_proven, right, states });
        if is_stale { Ok(seeds) } else { self.blame(read, seeds) }
    }

    /// The latest past state that had the balances of this read, or reaches them by applying transfers that were pending in it.
    /// The state is returned with those transfers applied. `None` if none is found.
    fn once_held(&mut self, read: usize) -> Option<State> {
        let (problem, mut work) = (self.problem, 0);
        let (old, recent) = self.past.split_at(self.past.len().saturating_sub(LOOKED_BACK));
        let found = recent.iter().rev().find_map(|state| {
            let stale = state.showing(read, problem, &mut work)?;
            // Two reads may each show one of two concurrent transfers. Then only one of them shows what existed.
            let next = state.due(problem).filter(|&next| !self.is_left_out[next]);
            next.is_none_or(|next| stale.showing(next, problem, &mut work).is_some()).then_some(stale)
        });
        let is_equal =
            |state: &&State| state.position.balances.as_ref() == Some(&problem.reads[read].balances);
        work += if found.is_none() { old.len() as u64 / 8 } else { 0 };
        self.budget.steps = self.budget.steps.saturating_sub(work);
        found.or_else(|| old.iter().rfind(is_equal).cloned())
    }

    /// Unknown initial balances are inferred from the first reads, which goes wrong if those reads are stale. This
    /// infers them from `read` and the later reads instead. Returns the new start state if it explains all earlier
    /// reads as stale.
    fn start_of_stale_reads(&mut self, start: &State, read: usize) -> Option<State> {
        let (problem, ret) = (self.problem, self.ret(read));
        let mut later = problem.clone();
        later.reads.retain(|other| other.ret >= ret);
        let limits = Limits { until: self.horizon(read), stalled: STALLED.0 };
        let (Order::Found { origin, .. }, _) =
            search(&later, vec![State::start(&later)], limits, self.budget)
        else {
            return None;
        };
        let start = start.holding(origin);
        let mut earlier = (0..problem.reads.len()).filter(|&other| self.ret(other) < ret);
        earlier.all(|other| start.showing(other, problem, &mut 0).is_some()).then_some(start)
    }

    /// The history position by which enough reads have followed this one to confirm its cause: the completion of the next read
    /// after `CONFIRMING` later ones. `usize::MAX` if the history has too few.
    fn horizon(&self, read: usize) -> usize {
        let reads = &self.problem.reads;
        let later = reads.partition_point(|other| other.operation.call < self.ret(read));
        reads.get(later + CONFIRMING).map_or(usize::MAX, |last| last.ret)
    }

    /// Rates how far the search gets from `seeds`; greater is better. If it orders all reads that complete by the position
    /// `until`, the score is `usize::MAX` and the number of further late transfers needed. Otherwise it is the completion of the
    /// read at which the search is stuck, and 0.
    fn score(&mut self, seeds: Vec<State>, until: usize) -> (usize, Reverse<usize>) {
        let before = seeds.iter().map(|state| state.applied_late).min().unwrap_or(0);
        match search(self.problem, seeds, Limits { until, stalled: STALLED.1 }, self.budget).0 {
            Order::Found { late, .. } => (usize::MAX, Reverse(late - before)),
            Order::Impossible(read) | Order::GaveUp(read) => (self.ret(read), Reverse(0)),
        }
    }

    /// Scores each suspect, and the end of each ongoing lasting fault, as the explanation of each of `faults` (indexes into
    /// `self.faults`). Returns these trials with the best first. Stops early if one explains all reads up to the position `until`
    /// without a late transfer, or if the budget runs out.
    fn try_suspects(&mut self, faults: &[usize], until: usize) -> Vec<Trial<'h>> {
        let mut trials = Vec::new();
        'faults: for &fault in faults {
            let Fault { read, states, .. } = self.faults[fault].clone();
            let ending = self.lasting.iter().rev().filter_map(|&at| match &self.faults[at].symptom {
                Symptom::Lasting { suspects, until: None } => {
                    Some((self.problem.sides(&suspects[0].effect.reversed())?, Vec::new(), Some(at)))
                }
                _ => None,
            });
            let new = suspects(self.problem, self.attempts, read, &states).into_iter();
            let all: Vec<_> = ending.chain(new.map(|(sides, suspects)| (sides, suspects, None))).collect();
            for (sides, suspects, ends) in all {
                let score = self.score(states.iter().map(|state| state.shifted(sides)).collect(), until);
                trials.push(Trial { score, fault, sides, suspects, ends });
                if score == (usize::MAX, Reverse(0)) || self.budget.steps == 0 {
                    break 'faults;
                }
            }
        }
        trials.sort_by_key(|trial| Reverse(trial.score));
        trials
    }

    /// The unconfirmed faults at which a lasting fault may have begun: the first, the last, and the starts of the
    /// latest series. A series is a run of faults with no correct read between them. Returns at most four indexes into
    /// `faults`.
    fn beginnings(&self) -> Vec<usize> {
        let (first, last) = (self.confirmed, self.faults.len() - 1);
        let begins =
            |&at: &usize| at == first || at == last || self.faults[at - 1].right < self.faults[at].right;
        let mut all: Vec<usize> = (first..=last).filter(begins).collect();
        all.drain(1..all.len().saturating_sub(3).max(1));
        all
    }

    /// Tries to explain the last fault, a read of balances that never existed, by a faulty transfer. Returns the states from
    /// which to resume, which are `seeds` (those that skip the read) if no lasting fault fits, or as the error how the sweep
    /// ends.
    fn blame(&mut self, read: usize, seeds: Vec<State>) -> Result<Vec<State>, End> {
        if self.lasting.len() == LASTING_MAX {
            return Err(self.stop(read));
        }
        let (until, ret, last) = (self.horizon(read), self.ret(read), self.faults.len() - 1);
        let trials = self.try_suspects(&self.beginnings(), until);
        // A lasting fault must explain the reads that overlap this one, and more than leaving it out does.
        let overlapping = self.problem.reads.iter().take_while(|other| other.operation.call < ret);
        let needed = overlapping.map(|other| other.ret).fold(self.score(seeds.clone(), until).0, usize::max);
        if let Some(best) = trials.first().filter(|best| best.score.0 == usize::MAX || best.score.0 > needed)
        {
            return Ok(self.assume(best));
        }
        let passing = trials.into_iter().filter(|trial| trial.fault == last && trial.score.0 > ret);
        if let Some(failed) =
            passing.flat_map(|trial| trial.suspects).find(|suspect| suspect.assumption == Cause::FailedWrite)
        {
            self.faults[last].symptom = Symptom::Passing(vec![failed]);
        }
        let unconfirmed = &self.faults[self.confirmed..];
        match unconfirmed.iter().filter(|fault| matches!(fault.symptom, Symptom::Unknown)).count() {
            _ if self.budget.steps == 0 => Err(self.stop(read)),
            UNEXPLAINED_MAX.. => Err(self.unexplained(self.confirmed)),
            _ => Ok(seeds),
        }
    }

    /// Accepts the trial's explanation: turns its fault into a lasting one or, if the trial ends an earlier lasting fault,
    /// records that end instead. Drops all later faults, whose reads are checked again, and confirms the rest. Returns the states
    /// from which to resume, with the effect applied.
    fn assume(&mut self, trial: &Trial<'h>) -> Vec<State> {
        self.faults[trial.fault..].iter().for_each(|fault| self.is_left_out[fault.read] = false);
        let fault = &mut self.faults[trial.fault];
        let (read, states) = (fault.read, std::mem::take(&mut fault.states));
        fault.symptom = Symptom::Lasting { suspects: trial.suspects.clone(), until: None };
        self.faults.truncate(trial.fault + usize::from(trial.ends.is_none()));
        self.confirmed = self.faults.len();
        match trial.ends.map(|at| &mut self.faults[at].symptom) {
            Some(Symptom::Lasting { until, .. }) => *until = Some(read),
            _ => self.lasting.push(trial.fault),
        }
        states.iter().map(|state| state.shifted(trial.sides)).collect()
    }

    /// Once the search has reached the end, decides whether the wrong reads after the last correct one show a permanent
    /// fault. Returns the states from which to resume if a faulty transfer is assumed, or as the error how the sweep
    /// ends.
    fn finish(&mut self, end: End) -> Result<Vec<State>, End> {
        let last_right = self.is_left_out.iter().rposition(|&is_left_out| !is_left_out);
        let trailing: Vec<usize> = (self.confirmed..self.faults.len())
            .filter(|&at| Some(self.faults[at].read) > last_right)
            .collect();
        let Some(&last) = trailing.iter().max_by_key(|&&at| self.faults[at].read) else { return Err(end) };
        if trailing.iter().any(|&at| matches!(self.faults[at].symptom, Symptom::Unknown)) {
            return Err(self.unexplained(trailing[0]));
        }
        let Symptom::OldState { missed, .. } = self.faults[last].symptom else { return Err(end) };
        let misses = |&at: &usize| {
            missed.is_none_or(|missed| missed.ret < self.problem.reads[self.faults[at].read].operation.call)
        };
        let missing: Vec<usize> = trailing.into_iter().filter(misses).collect();
        let persistence = Persistence::without_recovery(missing.len(), false);

        let mut faults = if persistence == Persistence::Permanent { self.beginnings() } else { Vec::new() };
        faults.push(missing[0]);
        faults.sort_unstable();
        faults.dedup();
        faults.retain(|&at| at <= missing[0]);
        let best = self
            .try_suspects(&faults, usize::MAX)
            .into_iter()
            .next()
            .filter(|best| best.score.0 == usize::MAX);

        match (best, &mut self.faults[last].symptom) {
            (best, Symptom::OldState { persistence: known, suspects, .. })
                if persistence == Persistence::Unknown =>
            {
                *known = persistence;
                suspects.extend(best.into_iter().flat_map(|best| best.suspects));
            }
            (Some(best), _) => return Ok(self.assume(&best)),
            (None, _) => {
                let first = self.faults[missing[0]].read;
                for at in missing {
                    self.faults[at].symptom = Symptom::old_state(missed, first, persistence);
                }
            }
        }
        Err(end)
    }

    /// Ends the sweep at `faults[fault]`, which no assumption explains, and drops that fault and all later ones.
    fn unexplained(&mut self, fault: usize) -> End {
        let Fault { read, is_proven, .. } = self.faults[fault];
        self.faults.truncate(fault);
        End::Unexplained { read, is_proven }
    }

    /// Ends the sweep early at `read`. Trailing unconfirmed faults that no correct read follows may be losses, so they are
    /// dropped, and the sweep then ends at the first of them instead.
    fn stop(&mut self, read: usize) -> End {
        let right = self.faults.last().map(|last| last.right);
        let open = (self.confirmed..self.faults.len()).find(|&at| Some(self.faults[at].right) == right);
        let Some(open) = open else { return End::Stopped(read) };

        let read = self.faults[open].read;
        self.faults.truncate(open);
        End::Stopped(read)
    }
}
