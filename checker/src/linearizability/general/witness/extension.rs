//! Extends the candidates of the witness search, which looks for one linearization, by one or two jobs, and ranks the results.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. A
//! *mandatory* job must take effect, and a *blind* one does not depend on the state. A *candidate* is a prefix of a
//! linearization, and a *level* holds the candidates that have reached one return. A *task* is an untried extension. A *class*
//! is a set of equal indeterminate jobs. A job is *hidden* if it is inserted just before the candidate's *overwrite*, a recent
//! write that erases its effect. A lower *penalty* ranks higher.

mod timing;

use super::super::paths::{PathArena, START};
use super::super::states::{Next, States};
use super::super::timeline::number;
use super::super::{Guide, Input, JobId, Moment};
use super::candidate::{Candidate, Overwrite, Position};
use super::levels::{Levels, OpenJob, Reach, Source};
use super::ranking::Ranking;
use crate::collections::ids::Id;
use crate::specification::Model;

/// How many tests of open reads count as one step of the search's budget.
const READS_PER_STEP: usize = 8;

/// What makes a candidate less promising for [`Ranking::JustInTime`]. These values only affect speed, and were tuned on
/// `tools/measure/peers/grid.py`.
mod penalty {
    /// The reward for a read that takes effect before it returns, which leaves one constraint fewer.
    pub(super) const EARLY_READ: i64 = -2;
    /// The penalty for a write that takes effect before it returns, which leaves one choice fewer.
    pub(super) const EARLY_WRITE: i64 = 8;
    pub(super) const INDETERMINATE: i64 = 8;
    /// The penalty for using a blind indeterminate job. It is higher, since such a job fits any state and is more useful later.
    pub(super) const BLIND_INDETERMINATE: i64 = 12;
    /// The penalty for an extension by a job that the returning job does not need.
    pub(super) const DETOUR: i64 = 12;
}

/// The candidates of one run of the witness search from the start of the history, by level, with their states and paths.
pub(super) struct Candidates<'a, M: Model> {
    input: &'a Input<'a, M>,
    guide: &'a dyn Guide<M>,
    ranking: Ranking,
    states: States<'a, M>,
    paths: PathArena<(JobId, Position)>,
    pub(super) levels: Levels,
    /// For each operation, the value of `extensions` when it was last tried, so that one extension tries it only once.
    tried: Vec<u64>,
    extensions: u64,
    /// Whether an indeterminate job was used.
    pub(super) has_spent: bool,
    /// The order of a candidate that reached the end.
    pub(super) order: Option<Vec<JobId>>,
    /// The steps that the witness search has not yet added to its own count.
    pub(super) steps: u64,
}

/// A job, and the index of the bit that records its use in a candidate. An indeterminate job has no bit.
type Move = (JobId, Option<u32>);

impl<'a, M: Model> Candidates<'a, M> {
    pub(super) fn new(
        input: &'a Input<'a, M>,
        guide: &'a dyn Guide<M>,
        ranking: Ranking,
        horizon: usize,
    ) -> Self {
        let mut this = Self {
            input,
            guide,
            ranking,
            states: States::new(input.model, input.jobs.len()),
            paths: PathArena::new(),
            levels: Levels::new(horizon),
            tried: vec![0; input.timeline.ops],
            extensions: 0,
            has_spent: false,
            order: None,
            steps: 0,
        };
        this.levels.advance(input);
        for state in input.initial {
            let mut first = Candidate::new(this.states.number(state.clone()), START);
            this.apply_reads(0, 0, &mut first, Position::End);
            this.add(0, first);
        }
        this
    }

    pub(super) fn bytes(&self) -> u64 {
        self.levels.bytes() + self.paths.bytes() + self.states.bytes()
    }

    /// Frees old levels, and the states and paths that only they referred to.
    pub(super) fn collect(&mut self) {
        self.levels.trim();
        if self.states.is_due() {
            self.states.collect(self.levels.candidates().flat_map(Candidate::states));
            self.levels.rehash();
        }
        if self.paths.is_due() {
            self.paths.collect(self.levels.candidates().map(|candidate| &mut candidate.path).collect());
        }
    }

    /// Performs the task with the lowest penalty among those of `level` for `source` (open or indeterminate jobs). Returns
    /// whether there was one.
    pub(super) fn extend(&mut self, level: usize, source: Source) -> bool {
        let Some((index, reach)) = self.levels.take(level, source) else { return false };
        let Some(target) = self.levels.get(level).target else { return false };
        self.steps += 1;
        if self.ranking == Ranking::Timing {
            self.extend_by_timing(level, source, index, target);
            return true;
        }

        let from = self.levels.get(level).candidates[index as usize].clone();
        // Try the returning job itself, and queue the other extensions for later. Other jobs are tried at once only if
        // the returning job is mandatory and the current state rejects it.
        if reach == Reach::Direct {
            self.levels.schedule(level, source, (from.penalty + penalty::DETOUR, index, Reach::Any));
            let is_optional = !self.input.jobs[target.job.index()].must;
            if source == Source::Open {
                if !self.input.timeline.classes.is_empty() {
                    self.levels.schedule(level, Source::Indeterminate, (from.penalty, index, reach));
                }
                if is_optional {
                    self.pass(level, from);
                    return true;
                }
                self.try_job(level, &from, (target.job, Some(target.slot)), Reach::Any);
            }
            if is_optional || self.next(from.state, target.job) != Next::Nowhere {
                return true;
            }
        }
        match source {
            Source::Open => self.try_open_jobs(level, &from, reach),
            Source::Indeterminate => self.try_indeterminate_jobs(level, &from, target.ret, reach),
        }
        true
    }

    /// Extends `from` by each open write that it has not applied. Of equal writes, only the first to return is tried.
    fn try_open_jobs(&mut self, level: usize, from: &Candidate, reach: Reach) {
        let open = self.levels.get(level).writes.iter().filter(|write| !from.has(write.slot));
        self.states.prefetch(self.input, open.map(|write| (from.state, write.job)));

        self.extensions += 1;
        for at in 0..self.levels.get(level).writes.len() {
            let OpenJob { job, slot, .. } = self.levels.get(level).writes[at];
            let tried = &mut self.tried[self.input.timeline.op_of[job] as usize];
            if !from.has(slot) && std::mem::replace(tried, self.extensions) != self.extensions {
                self.try_job(level, from, (job, Some(slot)), reach);
            }
        }
    }

    /// Extends `from` by the next unused member of each class, if it was called by `now`, the newest classes first.
    fn try_indeterminate_jobs(&mut self, level: usize, from: &Candidate, now: Moment, reach: Reach) {
        let Input { timeline, jobs, .. } = self.input;
        let called = timeline.classes.partition_point(|members| jobs[members[0].index()].call <= now);
        let counts = from.spent.counts();
        self.levels.charge(level, size_of_val(&counts[..]));
        let mut spender = from.clone();
        for (class, members) in timeline.classes[..called].iter().enumerate().rev() {
            let used = counts.get(class).map_or(0, |&used| used as usize);
            self.steps += 1;
            let Some(&job) = members.get(used).filter(|job| jobs[job.index()].call <= now) else { continue };
            spender.spent = from.spent.and(&counts, number(class));
            let cost = match self.ranking {
                Ranking::Timing => self.age_penalty(level, members),
                Ranking::JustInTime if self.guide.is_blind(job) => penalty::BLIND_INDETERMINATE,
                Ranking::JustInTime => penalty::INDETERMINATE,
            };
            spender.penalty = from.penalty + cost;
            self.has_spent = true;
            self.try_job(level, &spender, (job, None), reach);
        }
    }

    /// Adds the candidates in which `job` joins `from`, at the end or (unless the ranking is by timing) hidden before the
    /// overwrite. With [`Reach::Direct`], the returning job must follow it.
    fn try_job(&mut self, level: usize, from: &Candidate, (job, slot): Move, reach: Reach) {
        let Some(target) = self.levels.get(level).target else { return };
        if self.ranking == Ranking::Timing {
            self.append(level, from, (job, slot), target);
            return;
        }

        let was_called = |job: JobId, at| self.input.jobs[job.index()].call <= at;
        let hiding = from.overwrite.filter(|overwrite| {
            was_called(job, overwrite.at) && (reach == Reach::Any || was_called(target.job, overwrite.at))
        });
        let end = Some((Position::End, from.state, target.ret));
        let hidden = hiding.map(|overwrite| (Position::Hidden, overwrite.before, overwrite.at));
        for (position, state, now) in [end, hidden].into_iter().flatten() {
            self.steps += 1;
            let next = self.next(state, job);
            let mut choice = 0;
            while let Some(to) = self.states.choice(next, choice) {
                choice += 1;
                let is_idle = to == state && slot.is_none() && position == Position::Hidden;
                if is_idle || (reach == Reach::Direct && self.next(to, target.job) == Next::Nowhere) {
                    continue;
                }
                if to != state && !self.guide.may_leave(self.states.get(state), job, now) {
                    continue;
                }
                let Some(extended) = self.apply(level, from, (job, slot), position, to) else { continue };
                if reach == Reach::Direct && !extended.has(target.slot) {
                    self.try_job(level, &extended, (target.job, Some(target.slot)), Reach::Any);
                } else {
                    self.absorb(level, &extended);
                    self.add(level, extended);
                }
            }
        }
    }

    /// Adds the candidates in which the `Overwrite` of `from`, if it is blind, also hides the mandatory conditional
    /// writes that fit before it. This is tried at once because their conditions may never hold again.
    fn absorb(&mut self, level: usize, from: &Candidate) {
        let Some(Overwrite { job, at, before, .. }) = from.overwrite else { return };
        if !self.guide.is_blind(job) {
            return;
        }
        for index in 0..self.levels.get(level).writes.len() {
            let OpenJob { job, slot, call, .. } = self.levels.get(level).writes[index];
            if call <= at
                && !from.has(slot)
                && self.is_obligation(job)
                && let Next::To(to) = self.next(before, job)
                && let Some(extended) = self.apply(level, from, (job, Some(slot)), Position::Hidden, to)
            {
                self.absorb(level, &extended);
                self.add(level, extended);
                return;
            }
        }
    }

    /// Whether a job is a mandatory conditional write.
    fn is_obligation(&self, job: JobId) -> bool {
        self.input.jobs[job.index()].must && self.guide.is_constant(job) && !self.guide.is_blind(job)
    }

    /// The candidate in which a job joins `from` at `position` and leads to the state `to`. `None` if the job is to be
    /// hidden, but the overwrite cannot lead from `to` to its own result.
    fn apply(
        &mut self,
        level: usize,
        from: &Candidate,
        (job, slot): Move,
        mut position: Position,
        to: u32,
    ) -> Option<Candidate> {
        let (mut state, mut overwrite) = (from.state, from.overwrite);
        if let (Position::Hidden, Some(write)) = (position, &mut overwrite) {
            let (op, name) = (&self.input.jobs[write.job.index()].op, self.input.timeline.op_of[write.job]);
            if !self.states.leads(to, op, name, write.after)
                || (to != write.after && !self.guide.may_leave(self.states.get(to), write.job, write.at))
            {
                return None;
            }
            write.before = to;
        } else {
            // Without a guide, a job seems blind if it has the same result in two states.
            let other = overwrite.map(|write| write.before).filter(|&other| other != state && to != state);
            let seems_blind =
                self.guide.is_blind(job) || other.is_some_and(|other| self.next(other, job) == Next::To(to));
            if seems_blind || (to != state && !overwrite.is_some_and(|write| write.seems_blind)) {
                let at = self.levels.get(level).target?.ret;
                overwrite = Some(Overwrite { job, at, before: state, after: to, seems_blind });
                position = Position::Overwrite;
            }
            state = to;
        }
        self.steps += 1;
        let mut extended = from.clone();
        (extended.state, extended.overwrite) = (state, overwrite);
        extended.path = self.paths.extend(from.path, (job, position));
        if let Some(slot) = slot {
            extended.toggle(slot);
            extended.penalty += self.penalty(job);
        }
        self.apply_reads(level, 0, &mut extended, position);
        Some(extended)
    }

    /// The ranking penalty for applying `job` before it returns: negative for a read, and zero or positive for a write.
    fn penalty(&self, job: JobId) -> i64 {
        if self.input.model.is_read(&self.input.jobs[job.index()].op) {
            self.early_read()
        } else if self.ranking == Ranking::Timing || self.is_obligation(job) {
            0
        } else {
            penalty::EARLY_WRITE
        }
    }

    fn early_read(&self) -> i64 {
        match self.ranking {
            Ranking::JustInTime => penalty::EARLY_READ,
            Ranking::Timing => timing::EARLY_READ,
        }
    }

    /// Applies to `candidate` those open reads of `level`, from index `first` on, that match its state at `position`: the state
    /// before the overwrite if that is `Hidden`, else the last state. Each lowers the candidate's penalty.
    fn apply_reads(&mut self, level: usize, first: usize, candidate: &mut Candidate, position: Position) {
        let (position, state, now) = match (position, candidate.overwrite) {
            (Position::Hidden, Some(overwrite)) => (position, overwrite.before, overwrite.at),
            _ => (Position::End, candidate.state, Moment::END),
        };
        let reads = &self.levels.get(level).reads[first..];
        self.steps += (reads.len() / READS_PER_STEP) as u64;
        let open = reads.iter().filter(|read| read.call <= now && !candidate.has(read.slot));
        self.states.prefetch(self.input, open.map(|read| (state, read.job)));

        for &OpenJob { job, slot, .. } in reads.iter().take_while(|read| read.call <= now) {
            let (op, name) = (&self.input.jobs[job.index()].op, self.input.timeline.op_of[job]);
            if !candidate.has(slot) && self.states.stays(state, op, name) {
                candidate.toggle(slot);
                candidate.penalty += self.early_read();
                candidate.path = self.paths.extend(candidate.path, (job, position));
            }
        }
    }

    /// Moves `candidate` from `level` past the returns of the jobs that it has applied, and schedules it at the level reached.
    /// Sets `self.order` instead if it passes the last return.
    fn add(&mut self, mut level: usize, mut candidate: Candidate) {
        loop {
            let Some(target) = self.levels.get(level).target else {
                self.order = Some(self.order_of(&candidate));
                return;
            };
            if !candidate.has(target.slot) {
                break;
            }
            candidate.toggle(target.slot);
            candidate.penalty -= self.penalty(target.job);
            level = self.enter_next(level, &mut candidate);
        }
        self.keep(level, candidate);
    }

    /// Schedules a candidate at a level, unless it is a duplicate.
    fn keep(&mut self, level: usize, candidate: Candidate) {
        let penalty = candidate.penalty;
        if let Some(index) = self.levels.insert(level, candidate) {
            self.levels.schedule(level, Source::Open, (penalty, index, Reach::Direct));
        }
    }

    /// Moves `candidate` past the return at `level` without applying that job, which must be optional, and schedules it.
    fn pass(&mut self, level: usize, mut candidate: Candidate) {
        let level = self.enter_next(level, &mut candidate);
        self.add(level, candidate);
    }

    /// Applies to `candidate` the matching reads that are new at the next level, creating that level if needed. Returns `level
    /// + 1`.
    fn enter_next(&mut self, level: usize, candidate: &mut Candidate) -> usize {
        if level + 1 == self.levels.kept().end {
            self.levels.advance(self.input);
        }
        self.apply_reads(level + 1, self.levels.get(level + 1).new_reads, candidate, Position::End);
        level + 1
    }

    fn next(&mut self, state: u32, job: JobId) -> Next {
        self.states.next(state, &self.input.jobs[job.index()].op, self.input.timeline.op_of[job])
    }

    /// The jobs of a candidate in linearization order, with each hidden one before its overwrite.
    fn order_of(&self, candidate: &Candidate) -> Vec<JobId> {
        let (mut order, mut since_overwrite) = (Vec::new(), Vec::new());
        for (job, position) in self.paths.order(candidate.path) {
            if position == Position::Overwrite {
                order.append(&mut since_overwrite);
            }
            if position == Position::Hidden { &mut order } else { &mut since_overwrite }.push(job);
        }
        order.append(&mut since_overwrite);
        order
    }
}
