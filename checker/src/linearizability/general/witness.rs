//! The search for a *witness*: an order that proves the history linearizable. It is fast on linearizable histories, and
//! proves nothing if it fails.
//!
//! A *job* is an operation with the interval in which it may take effect. A *step* is the unit of work: about one attempt to
//! apply an operation in a state.
//!
//! A *candidate* is a partial order. Each return in the timeline has a *level*, which holds the candidates that have
//! got as far as that return. A *task* is a way of extending a candidate that has not been tried yet.
//!
//! The search follows the most promising candidate from one level to the next, and leaves the others where they are.
//! When it is stuck, it revisits the recent levels in *rounds*. Each round goes back further and extends more
//! candidates per level. Once a candidate gets further than any before, the search again follows only the best. A
//! [`Ranking`] says what is promising.
//!
//! Indeterminate jobs are tried only after some rounds have failed without them, since one that is used needlessly may
//! be missing later. Candidates that differ only in which ones they used count as duplicates, so those choices do not
//! multiply. If the search stays stuck, it starts a new *attempt* from the beginning, which keeps more levels and waits
//! more rounds before it uses an indeterminate job.

mod candidate;
pub(super) mod depth_first;
mod extension;
mod levels;
mod ranking;

use extension::Candidates;
use levels::Source;
pub(super) use ranking::Ranking;

use super::{Exhausted, Guide, Input, JobId, Limits, Moment};
use crate::specification::Model;

/// How many levels the first attempt keeps.
const HORIZON: usize = 512;

/// The minimum number of steps for which the first attempt must be stuck before a restart. If it took more steps to get that
/// far, it waits that many.
const PATIENCE: u64 = 1 << 16;

/// The maximum number of new attempts. Each keeps four times as many levels, and may be stuck four times as long.
const RESTARTS: u32 = 8;

/// The first attempt tries indeterminate jobs after this many rounds. Each restart adds as many.
const THRIFT: u32 = 2;

/// Why the search stopped.
#[derive(Debug)]
pub(super) enum Progress {
    Found(Vec<JobId>),
    /// It is stuck or out of steps, and can be resumed.
    Paused,
    OutOfMemory,
    /// It has nothing left to try.
    GaveUp,
}

/// The search's position within the current round.
#[derive(Debug, Clone, Copy)]
struct Round {
    /// Counts from 0, and starts again whenever the search reaches a new level.
    number: u32,
    level: usize,
    /// How many tasks of each source were taken from the level.
    taken: [u64; 2],
}

pub(super) struct WitnessSearch<'a, M: Model> {
    input: &'a Input<'a, M>,
    guide: &'a dyn Guide<M>,
    ranking: Ranking,
    candidates: Candidates<'a, M>,
    round: Round,
    /// The number of restarts.
    attempt: u32,
    /// The furthest level of this attempt. `started` and `advanced` are the values of `steps` when the attempt began
    /// and when it reached that level.
    front: usize,
    started: u64,
    advanced: u64,
    /// The furthest level of any attempt, the moment of its return, and the value of `steps` when it was reached.
    record: (usize, Moment, u64),
    pub(super) steps: u64,
}

impl<'a, M: Model> WitnessSearch<'a, M> {
    pub(super) fn new(input: &'a Input<'a, M>, guide: &'a dyn Guide<M>, ranking: Ranking) -> Self {
        Self {
            input,
            guide,
            ranking,
            candidates: Candidates::new(input, guide, ranking, HORIZON),
            round: Round { number: 0, level: 0, taken: [0; 2] },
            attempt: 0,
            front: 0,
            started: 0,
            advanced: 0,
            record: (0, Moment::START, 0),
            steps: 0,
        }
    }

    /// The moment of the latest return that a candidate of any attempt has reached.
    pub(super) fn furthest(&self) -> Moment {
        self.record.1
    }

    /// The average number of steps per level reached. Lower is faster.
    pub(super) fn pace(&self) -> u64 {
        self.steps / (self.record.0 as u64 + 1)
    }

    pub(super) fn bytes(&self) -> u64 {
        self.candidates.bytes()
    }

    /// Continues the search until it finds an order, runs out of tasks, has been stuck for `patience` steps, or exceeds a limit.
    pub(super) fn run(&mut self, patience: u64, limits: Limits) -> Progress {
        loop {
            self.steps += std::mem::take(&mut self.candidates.steps);
            if let Some(order) = self.candidates.order.take() {
                return Progress::Found(order);
            }
            self.candidates.collect();
            self.follow_front();
            match limits.exceeded_by(self.steps, self.bytes()) {
                Some(Exhausted::Bytes) => return Progress::OutOfMemory,
                Some(Exhausted::Steps) => return Progress::Paused,
                None if self.steps - self.record.2 > patience => return Progress::Paused,
                None => {}
            }
            if !self.extend_next() && !self.next_round() {
                return Progress::GaveUp;
            }
        }
    }

    /// If a candidate has reached a new level, records the progress and restarts the rounds at that level.
    fn follow_front(&mut self) {
        let last = self.candidates.levels.kept().end - 1;
        if last > self.front {
            (self.front, self.advanced) = (last, self.steps);
            self.round = Round { number: 0, level: last, taken: [0; 2] };
            if last > self.record.0 {
                let now = self.candidates.levels.get(last).target.map_or(Moment::END, |target| target.ret);
                self.record = (last, now, self.steps);
            }
        }
    }

    /// Performs the next task of the round. Returns whether there was one.
    fn extend_next(&mut self) -> bool {
        let thrift = THRIFT * (self.attempt + 1);
        while self.round.level <= self.front {
            let Round { number, level, taken } = &mut self.round;
            for (source, round) in
                [(Source::Open, Some(*number)), (Source::Indeterminate, number.checked_sub(thrift))]
            {
                let is_due = |round| {
                    self.front - *level <= self.ranking.depth(round)
                        && taken[source as usize] < self.ranking.width(round)
                };
                if round.is_some_and(is_due) && self.candidates.extend(*level, source) {
                    taken[source as usize] += 1;
                    return true;
                }
            }
            (*level, *taken) = (*level + 1, [0; 2]);
        }
        false
    }

    /// Starts the next round, or the next attempt. Returns whether anything is left to try.
    fn next_round(&mut self) -> bool {
        let levels = &self.candidates.levels;
        let number = self.round.number + 1;
        let level = self.front.saturating_sub(self.ranking.depth(number)).max(levels.kept().start);
        let is_exhausted = level == levels.kept().start && !levels.has_tasks();
        let patience = (self.advanced - self.started).max(PATIENCE << (2 * self.attempt));
        // Another attempt would do the same if this one has used no indeterminate job and forgotten no level.
        let may_differ = self.candidates.has_spent || (level > 0 && level == levels.kept().start);
        if may_differ && self.attempt < RESTARTS && (is_exhausted || self.steps - self.advanced > patience) {
            self.attempt += 1;
            self.candidates =
                Candidates::new(self.input, self.guide, self.ranking, HORIZON << (2 * self.attempt));
            (self.front, self.started, self.advanced) = (0, self.steps, self.steps);
            self.round = Round { number: 0, level: 0, taken: [0; 2] };
            return true;
        }
        self.steps += (self.front - level) as u64 / 8;
        self.round = Round { number, level, taken: [0; 2] };
        !is_exhausted
    }
}
