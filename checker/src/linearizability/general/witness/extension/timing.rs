//! Extends the candidates of the witness search, which looks for one linearization, by one job, and ranks them by timing.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. A
//! *candidate* is a prefix of a linearization, and a *level* holds the candidates that have reached one return. A lower
//! *penalty* ranks higher.
//!
//! A job most likely takes effect near the middle of its interval. So a write is penalised for each pending job that it
//! overtakes, by how far apart their middles are. For example, of enqueues over 0..10 and 7..9, the first is applied first,
//! although it returns later. The penalty stays after both have returned, since the state may still depend on that guess.

use super::super::super::JobId;
use super::super::candidate::{Candidate, Position};
use super::super::levels::{OpenJob, Reach, Source};
use super::{Candidates, Move};
use crate::collections::ids::Id;
use crate::specification::Model;

/// The penalty for overtaking a job whose interval barely overlaps the write's. It shrinks as their midpoints get closer.
const OVERTAKING: i64 = 100;
/// The reward (a negative penalty) for applying an open read, since a read that matches confirms the guesses before it.
pub(super) const EARLY_READ: i64 = -150;
/// Using an indeterminate job costs `INDETERMINATE`, plus `AGE` for each doubling of the time since its call.
const INDETERMINATE: i64 = 100;
const AGE: i64 = 50;

impl<M: Model> Candidates<'_, M> {
    /// Extends the candidate at `index` in `level`. If it has applied `target`, the returning job, it moves to the next
    /// level. Otherwise each job of `source` is tried after it.
    pub(super) fn extend_by_timing(&mut self, level: usize, source: Source, index: u32, target: OpenJob) {
        let from = self.levels.get(level).candidates[index as usize].clone();
        if from.has(target.slot) {
            self.add(level, from);
            return;
        }
        if source == Source::Indeterminate {
            self.try_indeterminate_jobs(level, &from, target.ret, Reach::Any);
            return;
        }

        if !self.input.timeline.classes.is_empty() {
            self.levels.schedule(level, Source::Indeterminate, (from.penalty, index, Reach::Any));
        }
        self.try_open_jobs(level, &from, Reach::Any);
        if !self.input.jobs[target.job.index()].must {
            self.pass(level, from);
        }
    }

    /// Adds the candidates in which a job follows `from`. They stay at this level, so that the likeliest moves on first.
    pub(super) fn append(&mut self, level: usize, from: &Candidate, (job, slot): Move, target: OpenJob) {
        self.steps += 1;
        let next = self.next(from.state, job);
        let mut choice = 0;
        while let Some(to) = self.states.choice(next, choice) {
            choice += 1;
            if to != from.state && !self.guide.may_leave(self.states.get(from.state), job, target.ret) {
                continue;
            }

            self.steps += 1;
            let mut extended = from.clone();
            extended.state = to;
            extended.path = self.paths.extend(from.path, (job, Position::End));
            if let Some(slot) = slot {
                extended.toggle(slot);
                extended.penalty += self.overtaking_penalty(level, from, job, slot);
            }
            self.apply_reads(level, 0, &mut extended, Position::End);
            self.keep(level, extended);
        }
    }

    /// The penalty for applying the write `job` before the open jobs with earlier midpoints that `from` has not applied.
    fn overtaking_penalty(&mut self, level: usize, from: &Candidate, job: JobId, slot: u32) -> i64 {
        let level = self.levels.get(level);
        self.steps += (level.writes.len() / super::READS_PER_STEP) as u64;

        let placed = &self.input.jobs[job.index()];
        let write = OpenJob { job, slot, call: placed.call, ret: placed.ret };
        let open = level.writes.iter().chain(&level.reads);
        open.filter(|other| other.middle() < write.middle() && !from.has(other.slot))
            .map(|other| OVERTAKING * (write.middle() - other.middle()) / (write.length() + other.length()))
            .sum()
    }

    /// The penalty for using one of `members`, equal indeterminate jobs, at `level`. It grows with the logarithm of the time
    /// since the latest of their calls, since most take effect soon after their call, or never.
    pub(super) fn age_penalty(&self, level: usize, members: &[JobId]) -> i64 {
        let level = self.levels.get(level);
        let Some(target) = level.target else { return INDETERMINATE };
        let call = |job: &JobId| self.input.jobs[job.index()].call;
        let called = &members[..members.partition_point(|job| call(job) <= target.ret)];
        let age = called.last().map_or(0, |latest| target.ret.since(call(latest)));

        // While a typical job is open, each other client calls and returns once.
        let typical_length = 2 * (level.reads.len() + level.writes.len());
        INDETERMINATE + AGE * i64::from((1 + age as usize / typical_length).ilog2())
    }
}
