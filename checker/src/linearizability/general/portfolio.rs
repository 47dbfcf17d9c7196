//! Divides the budget of the linearizability search among the witness searches and the sweeps.
//!
//! A *sweep* walks the history in real-time order. The *exact* one keeps every partial order; the relaxed and greedy ones
//! approximate it. A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. A
//! *step* is the unit of work: about one attempt to apply an operation in a state.
//!
//! A *witness* is an order that proves the history linearizable. A witness search looks only for such an order, whereas
//! the exact sweep can also prove that there is none.
//!
//! The exact sweep starts alone, and continues while it is cheap, as it is with few concurrent writes. Then the witness
//! search runs alone while it advances, which settles most linearizable histories. When it is stuck, the sweeps take
//! turns with it, each in proportion to the steps that it has been stuck for.
//!
//! If the witness search stays stuck, a second witness search joins, which ranks partial orders by timing. Of the two,
//! only the one with the better *pace* (fewer steps per return passed) runs for as long as it advances. The other gets
//! as many steps as a sweep, so it costs little where it does not suit the model.
//!
//! To follow the search for an order, read this module, `general/witness.rs`, `general/witness/ranking.rs`,
//! `general/witness/depth_first.rs`, `general/sweep.rs`.

use super::sweep::{Mode, Sweep};
use super::witness::{Progress, Ranking, WitnessSearch, depth_first};
use super::{Answer, Exhausted, Guide, Input, JobId, Limits, Moment, Outcome};
use crate::collections::index_sort::IndexSort;
use crate::specification::Model;

/// The exact sweep counts as cheap while it has taken at most `HEAD_START` steps plus `CHEAP` for each event passed.
const HEAD_START: u64 = 1_024;
const CHEAP: u64 = 6;

/// The most steps for which the witness search may be stuck before the sweeps take a turn.
const GRACE: u64 = 4_096;

/// The first turn is limited to this many steps per job, so that the sweeps soon find a violation in a small problem.
const GRACE_PER_JOB: u64 = 8;

/// The exact sweep's allowance of steps in a turn, as a multiple of that of another sweep.
const EXACT_SHARE: u64 = 2;

/// The divisor that shortens the turn of a sweep that is too slow to catch up within the budget (see
/// `Portfolio::should_yield`).
const YIELDING: u64 = 4;

/// Timing says little about optional jobs, so the ranking by timing is used only if at most one job in this many is
/// optional.
const JOBS_PER_OPTIONAL: usize = 4;

pub(super) fn solve<M: Model>(
    input: &Input<'_, M>,
    guide: &dyn Guide<M>,
    limits: Limits,
) -> Outcome<M::State> {
    let mut exact = Sweep::new(Mode::Exact, input, guide);
    // Start with the exact sweep. If steps are requests, it gets only its head start: only distinct steps cost a
    // request, and the other searches try fewer of them.
    let cheap = if input.prefetch.is_some() { 0 } else { CHEAP };
    let outcome = run_while_cheap(&mut exact, cheap, Limits { steps: limits.steps / 4, ..limits });
    let Answer::Unknown { from, to, why } = outcome.answer else { return outcome };

    // Try the depth-first search, if it suits the problem.
    let share = Limits { steps: limits.steps / 2, bytes: limits.bytes.saturating_sub(exact.bytes()) };
    let (order, steps) = if depth_first::suits(input) { depth_first::find(input, share) } else { (None, 0) };
    let steps = outcome.steps + steps;
    if order.is_some() {
        return Outcome { answer: Answer::Linearizable, steps, stuck: None, order };
    }

    // Let the witness searches and the sweeps take turns, each turn half as long again as the last.
    let mut sweeps = Vec::from_iter((why == Exhausted::Steps).then_some(exact));
    if !input.timeline.classes.is_empty() {
        sweeps.extend([Mode::Greedy, Mode::Relaxed].map(|mode| Sweep::new(mode, input, guide)));
    }
    let witness_searches = vec![WitnessSearch::new(input, guide, Ranking::JustInTime)];
    let mut reserve = suits_timing(input).then_some(Ranking::Timing);
    let mut portfolio = Portfolio { witness_searches, sweeps, limits, steps, from, to };
    let mut turn = GRACE.min(GRACE_PER_JOB * input.jobs.len() as u64).min(limits.steps / 8).max(1);
    loop {
        if let Some(outcome) = portfolio.take_turns(turn) {
            return outcome;
        }
        turn = turn.saturating_add(turn.div_ceil(2));
        if let Some(ranking) = reserve.take_if(|_| turn > GRACE) {
            portfolio.witness_searches.push(WitnessSearch::new(input, guide, ranking));
        }
    }
}

fn suits_timing<M: Model>(input: &Input<'_, M>) -> bool {
    input.jobs.iter().filter(|job| !job.must).count() <= input.jobs.len() / JOBS_PER_OPTIONAL
}

/// The searches that are still running, with their shared budget and the steps that they have used.
struct Portfolio<'a, M: Model> {
    /// The witness searches. The one with the fewest steps per return is first.
    witness_searches: Vec<WitnessSearch<'a, M>>,
    sweeps: Vec<Sweep<'a, M>>,
    limits: Limits,
    steps: u64,
    /// The part of the history that is undecided.
    from: Moment,
    to: Moment,
}

impl<M: Model> Portfolio<'_, M> {
    /// Gives each search a turn. `turn` sets how many steps a sweep may have taken in total by the end of it. Returns the
    /// outcome if there is an answer or a limit is reached, and `None` if more turns are needed.
    fn take_turns(&mut self, turn: u64) -> Option<Outcome<M::State>> {
        if let Some(order) = self.run_witness_searches(turn) {
            return Some(Outcome {
                answer: Answer::Linearizable,
                steps: self.steps,
                stuck: None,
                order: Some(order),
            });
        }
        if let Some(outcome) =
            [Mode::Greedy, Mode::Exact, Mode::Relaxed].into_iter().find_map(|mode| self.run_sweep(mode, turn))
        {
            return Some(outcome);
        }
        let is_empty = self.witness_searches.is_empty() && self.sweeps.is_empty();
        let why = self.limits.exceeded_by(self.steps, 0).or(is_empty.then_some(Exhausted::Bytes))?;
        let answer = Answer::Unknown { from: self.from, to: self.to, why };
        Some(Outcome { answer, steps: self.steps, stuck: None, order: None })
    }

    /// Runs the slower witness search up to a total of `turn` steps, and then the faster one until it has been stuck for `turn`
    /// steps. Which is faster is decided again every `GRACE` steps. Returns the order, if either finds one.
    fn run_witness_searches(&mut self, turn: u64) -> Option<Vec<JobId>> {
        if let Some(order) = self.run_witness_search(1, turn, turn) {
            return Some(order);
        }

        loop {
            self.witness_searches.index_sort_by_key(WitnessSearch::pace);
            let before = self.steps;
            let most = self.witness_searches.first()?.steps.saturating_add(GRACE);
            let order = self.run_witness_search(0, turn, most);
            if order.is_some() || self.steps - before <= GRACE || self.steps > self.limits.steps {
                return order;
            }
        }
    }

    /// Runs the witness search at index `at`, if any, until it has been stuck for `patience` steps or has taken `most` steps in
    /// total. Returns the order, if it finds one. Drops it if it gives up, and drops some search if memory runs out.
    fn run_witness_search(&mut self, at: usize, patience: u64, most: u64) -> Option<Vec<JobId>> {
        let (before, bytes) =
            self.witness_searches.get(at).map(|witness| (witness.steps, witness.bytes()))?;
        let limits = self.share(before, bytes);
        let witness = &mut self.witness_searches[at];
        let progress = witness.run(patience, Limits { steps: limits.steps.min(most), ..limits });
        self.steps += witness.steps - before;
        self.to = self.to.max(witness.furthest());
        match progress {
            Progress::Found(order) => return Some(order),
            Progress::Paused => {}
            Progress::OutOfMemory => self.free_memory(),
            Progress::GaveUp => drop(self.witness_searches.remove(at)),
        }
        None
    }

    /// Runs the sweep of this mode, if any, up to a step total derived from `turn`. Returns its outcome if that is conclusive.
    /// A relaxed sweep that finds an order, or a greedy one that finds none, proves nothing and is dropped.
    fn run_sweep(&mut self, mode: Mode, turn: u64) -> Option<Outcome<M::State>> {
        let at = self.sweeps.iter().position(|sweep| sweep.mode == mode)?;
        let before = self.sweeps[at].steps;
        let limits = self.share(before, self.sweeps[at].bytes());
        let turn = turn.saturating_mul(if mode == Mode::Exact { EXACT_SHARE } else { 1 });
        let turn = if self.should_yield(&self.sweeps[at]) { turn / YIELDING } else { turn };

        let outcome = self.sweeps[at].run(Limits { steps: limits.steps.min(turn), ..limits });
        self.steps += outcome.steps - before;
        match (outcome.answer, mode) {
            (Answer::Linearizable, Mode::Relaxed) | (Answer::Not { .. }, Mode::Greedy) => {
                self.sweeps.remove(at);
            }
            (Answer::Linearizable | Answer::Not { .. }, _) => {
                return Some(Outcome { steps: self.steps, ..outcome });
            }
            (Answer::Unknown { from, to, why }, _) => {
                if mode == Mode::Exact {
                    (self.from, self.to) = (from, self.to.max(to));
                }
                if why == Exhausted::Bytes {
                    self.free_memory();
                }
            }
        }
        None
    }

    /// Whether a sweep's turn is shortened to make room for the second witness search. It is if, at the sweep's pace,
    /// the budget would run out before it reaches the furthest moment that any search has reached.
    fn should_yield(&self, sweep: &Sweep<'_, M>) -> bool {
        self.witness_searches.len() > 1 && sweep.projected_steps(self.to) > self.limits.steps
    }

    /// Drops one search: the second witness search if there is one, else a relaxed or greedy sweep. Of the last two, the exact
    /// sweep is kept unless it uses at least eight times the memory of the witness search.
    fn free_memory(&mut self) {
        if self.witness_searches.len() > 1 {
            self.witness_searches.pop();
            return;
        }

        let exact = self.sweeps.first().filter(|sweep| sweep.mode == Mode::Exact).map(Sweep::bytes);
        let is_witness_next = |witness: &mut WitnessSearch<'_, M>| match exact {
            Some(bytes) => self.sweeps.len() == 1 && witness.bytes() > bytes / 8,
            None => self.sweeps.is_empty(),
        };
        if self.witness_searches.pop_if(is_witness_next).is_none() {
            self.sweeps.pop();
        }
    }

    /// The limits for a search that has taken `steps` and holds `bytes`: what it has used, plus all that no search has
    /// used.
    fn share(&self, steps: u64, bytes: u64) -> Limits {
        let held = self
            .sweeps
            .iter()
            .map(Sweep::bytes)
            .chain(self.witness_searches.iter().map(WitnessSearch::bytes));
        Limits {
            steps: steps.saturating_add(self.limits.steps.saturating_sub(self.steps)),
            bytes: self.limits.bytes.saturating_sub(held.sum::<u64>() - bytes),
        }
    }
}

fn run_while_cheap<M: Model>(sweep: &mut Sweep<'_, M>, cheap: u64, limits: Limits) -> Outcome<M::State> {
    let allowed = |sweep: &Sweep<'_, M>| limits.steps.min(HEAD_START + cheap * sweep.events_passed() as u64);
    loop {
        let outcome = sweep.run(Limits { steps: allowed(sweep), ..limits });
        let is_paused = matches!(outcome.answer, Answer::Unknown { why: Exhausted::Steps, .. });
        if !is_paused || sweep.steps > allowed(sweep) {
            return outcome;
        }
    }
}
