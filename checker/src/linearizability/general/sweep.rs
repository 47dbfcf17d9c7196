//! The exact search for a linearization: walks the timeline, and keeps every *configuration* that explains it so far.
//!
//! A *job* is an operation, *open* from its call to its return. A configuration is a state and the open jobs that have taken
//! effect, stored as a *row* with one bit (*slot*) per job. The *frontier* is the current set of them. When a job returns, each
//! configuration that lacks it is extended by every sequence of open jobs that ends with it. If none remains, the history is
//! not linearizable. Knossos calls this algorithm `linear`. A *class* is a set of equal indeterminate jobs.
//!
//! Example: write 1 and write 2 are both open, and then both return. Two configurations remain, with states 1 and 2. A later
//! read of 1 keeps only the first; a later read of 3 keeps neither.
//!
//! Three reductions keep the set small for every model:
//!
//! 1. *Eager reads.* An open read that matches the state takes effect at once, since it disables nothing.
//! 2. *Dominance.* Of two configurations with the same state, the one that has applied more reads, or fewer optional
//!    operations, dominates. Equal indeterminate operations are counted rather than distinguished.
//! 3. *Symmetry.* Of equal open operations, the one that returns first takes effect first: in any other run they can be
//!    swapped.
//!
//! The others need knowledge of the object, given as a [`Guide`]:
//!
//! 4. *Dead ends.* A state that cannot come back must not be left before its last observer.
//! 5. *Free operations.* An operation that is better applied than open (such as an unobserved write) is applied as soon
//!    as that costs nothing.
//! 6. *Plenty.* If there are more equal optional operations than any run can use, they are no longer counted.
//!
//! Indeterminate operations stay open for ever, so configurations that used different ones accumulate. A *relaxed* sweep
//! does not record their use, and lets each take effect any number of times after its call. Every real order is also a
//! relaxed one, so if no relaxed order exists, no real one does. A *greedy* sweep keeps only the first configuration that
//! it reaches, by the shortest chain of jobs. If that survives, there is an order.

mod frontier;

use super::configuration::{self, Layout, halves, head};
use super::configuration_set::ConfigurationSet;
use super::open_jobs::{OpenJobs, OpenWrite};
use super::paths::{PathArena, START};
use super::states::{Next, States};
use super::timeline::{JobEvent, Timeline, is_endless};
use super::{Answer, END, Exhausted, Guide, Input, Job, JobId, Limits, Moment, Outcome, Unguided};
use crate::collections::ids::{Id, IdVec};
use crate::specification::Model;

/// The most states that `Outcome::stuck` lists.
const CLUES: usize = 16;

/// This many comparisons of configurations count as one step.
const COMPARISONS: u64 = 16;

/// How many open reads one step may try at no extra cost. Further ones count as comparisons: thousands may be open.
const READS_OF_STEP: u64 = 64;

/// A greedy sweep extends at most this many configurations at one return.
const GREEDY_ROWS: usize = 4_096;

/// The longest chain of jobs that a relaxed sweep tries before it gives up. A repeated append would never run out of states.
const RELAXED_DEPTH: usize = 256;

/// The current breadth-first layer of the rows being extended: its depth, from 1, and the row index at which it ends.
#[derive(Debug, Clone, Copy, Default)]
struct Layer {
    depth: usize,
    end: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Exact,
    /// Its only reliable answer is *not linearizable*.
    Relaxed,
    /// Its only reliable answer is *linearizable*.
    Greedy,
}

pub(super) struct Sweep<'a, M: Model> {
    input: &'a Input<'a, M>,
    guide: &'a dyn Guide<M>,
    jobs: &'a [Job<M::Op>],
    timeline: &'a Timeline,
    pub(super) mode: Mode,
    states: States<'a, M>,
    paths: PathArena<JobId>,
    open_jobs: OpenJobs,
    slot_of: IdVec<JobId, u32>,
    /// The configurations, one row after another.
    frontier: Vec<u64>,
    /// The intermediate configurations of an extension; `reached` holds those of the next frontier.
    seen: ConfigurationSet,
    reached: ConfigurationSet,
    /// The row being extended, and its successor.
    base: Vec<u64>,
    next: Vec<u64>,
    /// The jobs that take effect in the current step, in order.
    placed: Vec<JobId>,
    /// For each operation, the last row in which a mandatory job tried it, and the last in which any job did.
    passed: Vec<(u64, u64)>,
    rows: u64,
    /// The next event of the timeline.
    at: usize,
    /// The next row of `seen` to extend, while the extension at a return is unfinished.
    extending: Option<usize>,
    layer: Layer,
    /// The last moment at which nothing was open.
    cut: Moment,
    pub(super) steps: u64,
}

impl<'a, M: Model> Sweep<'a, M> {
    pub(super) fn new(mode: Mode, input: &'a Input<'a, M>, guide: &'a dyn Guide<M>) -> Self {
        // A guide's claims are about real orders.
        let guide = if mode == Mode::Relaxed { &Unguided } else { guide };
        let &Input { model, initial, jobs, ref timeline, .. } = input;
        let mut states = States::new(model, jobs.len());
        let frontier = initial.iter().map(|state| head(states.number(state.clone()), START)).collect();
        Self {
            input,
            guide,
            jobs,
            timeline,
            mode,
            states,
            paths: PathArena::new(),
            slot_of: vec![0; jobs.len()].into(),
            frontier,
            seen: ConfigurationSet::default(),
            reached: ConfigurationSet::default(),
            open_jobs: OpenJobs::default(),
            base: Vec::new(),
            next: Vec::new(),
            placed: Vec::new(),
            passed: vec![(0, 0); timeline.ops],
            rows: 0,
            at: 0,
            extending: None,
            layer: Layer::default(),
            cut: Moment::START,
            steps: 0,
        }
    }

    /// Runs until it has an answer or exceeds a limit. It can be resumed after `Unknown`; step counts are cumulative.
    pub(super) fn run(&mut self, limits: Limits) -> Outcome<M::State> {
        let timeline = self.timeline;
        while let Some(&(now, event)) = timeline.moments.get(self.at) {
            match event {
                JobEvent::Call(job) => self.call(job),
                JobEvent::Return(job) => {
                    if let Err(why) = self.extend_to(job, now, limits) {
                        let answer = Answer::Unknown { from: self.cut, to: now, why };
                        return Outcome { answer, steps: self.steps, stuck: None, order: None };
                    }
                    if self.frontier.is_empty() {
                        return self.stuck(job, now);
                    }
                    self.retire(job);
                }
            }
            self.at += 1;
            if self.open_jobs.bounded == 0 && now != END {
                self.cut = now;
            }
        }
        let order = (!self.is_relaxed()).then(|| self.order(configuration::path(&self.frontier)));
        Outcome { answer: Answer::Linearizable, steps: self.steps, stuck: None, order }
    }

    fn is_relaxed(&self) -> bool {
        self.mode == Mode::Relaxed
    }

    pub(super) fn events_passed(&self) -> usize {
        self.at
    }

    /// Estimates the total steps that the sweep needs to reach the moment `to`, at its pace so far.
    pub(super) fn projected_steps(&self, to: Moment) -> u64 {
        let events = self.timeline.moments.partition_point(|&(moment, _)| moment <= to);
        self.steps.saturating_mul(events as u64) / (self.at as u64 + 1)
    }

    /// The memory in use, in bytes.
    pub(super) fn bytes(&self) -> u64 {
        self.seen.bytes() + self.reached.bytes() + self.paths.bytes() + self.states.bytes()
    }

    /// The index of the class in which `job` is counted. `None` if it has none or, unless the sweep is relaxed, is alone in it.
    fn class_of(&self, job: JobId) -> Option<usize> {
        let class = self.timeline.class_of(job, self.jobs);
        class.filter(|&class| self.is_relaxed() || self.timeline.classes[class].len() > 1)
    }

    /// The outcome "not linearizable" when no configuration can apply `job` by `now`, with some of the states tried.
    fn stuck(&self, job: JobId, now: Moment) -> Outcome<M::State> {
        let frontier = self.frontier.chunks_exact(self.open_jobs.layout.stride());
        let tried =
            self.seen.iter().chain(frontier).map(|row| self.states.get(configuration::state(row)).clone());
        let stuck = Some((job, tried.take(CLUES).collect()));
        Outcome { answer: Answer::Not { at: now }, steps: self.steps, stuck, order: None }
    }

    /// The jobs of a path, with each class representative replaced by an actual member, in call order.
    ///
    /// A path may use more members of a class with plenty than exist. Removing the loops that return to the same state
    /// leaves few enough.
    fn order(&self, path: u32) -> Vec<JobId> {
        let class_of = |job: JobId| self.class_of(job);
        let mut order: Vec<JobId> = Vec::new();
        for job in self.paths.order(path) {
            let class = class_of(job);
            if class.is_some_and(|class| self.guide.is_constant(self.timeline.classes[class][0])) {
                let since =
                    order.len() - order.iter().rev().take_while(|&&job| class_of(job).is_some()).count();
                let before = order[since..].iter().position(|&other| other == job);
                order.truncate(before.map_or(order.len(), |before| since + before));
            }
            order.push(job);
        }
        let mut members: Vec<_> = self.timeline.classes.iter().map(|class| class.iter().copied()).collect();
        for job in &mut order {
            if let Some(class) = class_of(*job) {
                *job = members[class].next().unwrap_or(*job);
            }
        }
        order
    }

    /// Opens `job`. A mandatory read or free job is applied at once in every configuration whose state it leaves unchanged.
    fn call(&mut self, job: JobId) {
        let before = self.open_jobs.layout;
        if let Some(class) = self.class_of(job) {
            let lane = self.open_jobs.supply(class, !self.is_relaxed());
            self.fit(before);
            if !self.is_relaxed() && self.has_plenty(lane) {
                // No run can use up this class, so stop counting its uses.
                for row in self.frontier.chunks_exact_mut(self.open_jobs.layout.stride()) {
                    self.open_jobs.layout.set_count(row, lane, 0);
                }
            }
            return;
        }
        let slot = self.open_jobs.take_slot(job);
        self.fit(before);
        self.slot_of[job] = slot;
        let Job { op, ret, must, .. } = &self.jobs[job.index()];
        let name = self.timeline.op_of[job];
        self.open_jobs.bounded += usize::from(!is_endless(&self.jobs[job.index()]));
        let is_read = self.input.model.is_read(op);
        if !is_read {
            self.open_jobs.add_write(OpenWrite { job, op: name, slot, ret: *ret, must: *must });
        }
        let roles = &mut self.open_jobs.roles;
        let free = *must && (is_read || self.guide.is_free(job));
        let role = if !must {
            &mut roles.optional
        } else if free {
            &mut roles.free
        } else {
            &mut roles.contested
        };
        role[slot as usize / 64] |= 1 << (slot % 64);
        if free {
            self.prefetch_call(job);
            for row in self.frontier.chunks_exact_mut(self.open_jobs.layout.stride()) {
                if self.states.stays(configuration::state(row), op, name) {
                    configuration::insert(row, slot);
                    row[0] =
                        head(configuration::state(row), self.paths.extend(configuration::path(row), job));
                }
            }
        }
    }

    /// Widens the frontier's rows from the layout `before` to the current one.
    fn fit(&mut self, before: Layout) {
        let layout = self.open_jobs.layout;
        if layout != before {
            self.frontier = before.widen(&self.frontier, layout);
        }
    }

    fn has_plenty(&self, lane: usize) -> bool {
        let (class, supply) = self.open_jobs.lanes[lane];
        supply >= self.timeline.plenty && self.guide.is_constant(self.timeline.classes[class][0])
    }

    /// Frees the slot of a returned job. If it is optional, merges the configurations that differed only in it.
    fn retire(&mut self, job: JobId) {
        let slot = self.slot_of[job];
        self.open_jobs.bounded -= 1;
        self.open_jobs.leave_slot(slot);
        let layout = self.open_jobs.layout;
        for row in self.frontier.chunks_exact_mut(layout.stride()) {
            configuration::remove(row, slot);
        }
        if !self.jobs[job.index()].must && self.frontier.len() > layout.stride() {
            // Merge configurations that differed only in this job.
            self.reached.reset(layout);
            for row in self.frontier.chunks_exact(layout.stride()) {
                self.reached.insert(row, &self.open_jobs.roles);
            }
            self.take_reached();
        }
    }

    fn take_reached(&mut self) {
        self.frontier.clear();
        for row in self.reached.iter().take(if self.mode == Mode::Greedy { 1 } else { usize::MAX }) {
            self.frontier.extend_from_slice(row);
        }
    }

    /// Replaces the frontier by the configurations in which `target` has taken effect, extending each only as far as `target`.
    /// If `target` is optional, those without it are kept too. After `Err` (a limit was exceeded), another call resumes.
    fn extend_to(&mut self, target: JobId, now: Moment, limits: Limits) -> Result<(), Exhausted> {
        let (slot, must) = (self.slot_of[target], self.jobs[target.index()].must);
        if self.extending.is_none() {
            self.layer = Layer::default();
            let layout = self.open_jobs.layout;
            self.seen.reset(layout);
            let mut rows = self.frontier.chunks_exact(layout.stride());
            if must && rows.all(|row| configuration::has(row, slot)) {
                return Ok(());
            }
            self.reached.reset(layout);
            for row in self.frontier.chunks_exact(layout.stride()) {
                let has = configuration::has(row, slot);
                if has || !must {
                    self.reached.insert(row, &self.open_jobs.roles);
                }
                if !has {
                    self.seen.insert(row, &self.open_jobs.roles);
                }
            }
        }
        let mut from = self.extending.take().unwrap_or(0);
        let mut announced = from;
        while from < self.seen.len() {
            if from == self.layer.end {
                self.layer = Layer { depth: self.layer.depth + 1, end: self.seen.len() };
            }
            match self.mode {
                Mode::Greedy if self.reached.len() > 0 || from > GREEDY_ROWS => break,
                Mode::Relaxed if self.layer.depth > RELAXED_DEPTH => return Err(Exhausted::Bytes),
                _ => {}
            }
            if from == announced {
                announced = self.prefetch_rows(from);
            }
            from += 1;
            if !self.seen.is_alive(from - 1) {
                continue;
            }
            self.base.clear();
            self.base.extend_from_slice(self.seen.row(from - 1));
            self.expand(slot, now);
            let compared =
                std::mem::take(&mut self.seen.compared) + std::mem::take(&mut self.reached.compared);
            self.steps += compared / COMPARISONS;
            if let Some(why) = limits.exceeded_by(self.steps, self.bytes()) {
                self.extending = Some(from);
                return Err(why);
            }
        }
        self.take_reached();
        if !self.frontier.is_empty() && (self.states.is_due() || self.paths.is_due()) {
            self.collect();
        }
        Ok(())
    }

    /// Frees the states and paths that no configuration refers to.
    fn collect(&mut self) {
        let stride = self.open_jobs.layout.stride();
        // `seen` holds numbers of states and paths, which are about to change.
        self.seen.reset(self.open_jobs.layout);
        let mut heads: Vec<_> = self.frontier.iter().step_by(stride).map(|&head| halves(head)).collect();
        if self.states.is_due() {
            self.states.collect(heads.iter_mut().map(|[state, _]| state));
        }
        if self.paths.is_due() {
            self.paths.collect(heads.iter_mut().map(|[_, path]| path).collect());
        }
        for (word, [state, path]) in self.frontier.iter_mut().step_by(stride).zip(heads) {
            *word = head(state, path);
        }
    }

    /// Extends the row `base` by each job that can take effect next. `target` is the slot of the returning job.
    ///
    /// Of equal open jobs, the one that returns first goes first (and a mandatory one before an optional one that returns
    /// no earlier): in any other run they can be swapped.
    fn expand(&mut self, target: u32, now: Moment) {
        self.rows += 1;
        let this = self.rows;
        for at in 0..self.open_jobs.writes.len() {
            let OpenWrite { job, op, slot, must, .. } = self.open_jobs.writes[at];
            if configuration::has(&self.base, slot) {
                continue;
            }
            let (by_must, by_any) = &mut self.passed[op as usize];
            if *by_must == this || (!must && *by_any == this) {
                continue;
            }
            *by_any = this;
            if must {
                *by_must = this;
            }
            self.next.clone_from(&self.base);
            configuration::insert(&mut self.next, slot);
            self.place(job, op, now, target);
        }
        for lane in 0..self.open_jobs.lanes.len() {
            let (class, supply) = self.open_jobs.lanes[lane];
            let job = self.timeline.classes[class][0];
            let op = self.timeline.op_of[job];
            if self.passed[op as usize].1 == this {
                continue;
            }
            self.next.clone_from(&self.base);
            if !self.is_relaxed() && !self.has_plenty(lane) {
                let used = self.open_jobs.layout.count(&self.base, lane);
                if used == supply {
                    continue;
                }
                self.open_jobs.layout.set_count(&mut self.next, lane, used + 1);
            }
            self.place(job, op, now, target);
        }
    }

    /// Applies `job`, whose operation has the number `op`, to the row `base`. Stores each result in `reached` if it has
    /// applied the slot `target`, and otherwise in `seen`. The caller must already have marked the job in `next`.
    fn place(&mut self, job: JobId, op: u32, now: Moment, target: u32) {
        self.steps += 1;
        let from = configuration::state(&self.base);
        let path = configuration::path(&self.base);
        let next = self.states.next(from, &self.jobs[job.index()].op, op);
        let several = matches!(next, Next::Choice(..));
        let marked = several.then(|| self.next.clone());
        let mut at = 0;
        while let Some(to) = self.states.choice(next, at) {
            at += 1;
            if to != from && !self.guide.may_leave(self.states.get(from), job, now) {
                continue;
            }
            if let Some(marked) = &marked {
                self.next.clone_from(marked);
            }
            self.placed.clear();
            if self.guide.is_blind(job) {
                self.absorb(from, now);
            }
            self.placed.push(job);
            self.settle(to);
            self.next[0] = head(to, path);
            let store =
                if configuration::has(&self.next, target) { &mut self.reached } else { &mut self.seen };
            if let Some(new) = store.insert(&self.next, &self.open_jobs.roles) {
                let path = self.placed.iter().fold(path, |path, &job| self.paths.extend(path, job));
                store.set_head(new, head(to, path));
            }
        }
    }

    /// Applies to the row `next` each `Guide::is_closed` job and its reads, ahead of a blind write over the state `before`.
    fn absorb(&mut self, before: u32, now: Moment) {
        for at in 0..self.open_jobs.writes.len() {
            let OpenWrite { job, op, slot, .. } = self.open_jobs.writes[at];
            if configuration::has(&self.next, slot) || !self.guide.is_closed(job, now) {
                continue;
            }
            self.steps += 1;
            configuration::insert(&mut self.next, slot);
            self.placed.push(job);
            let next = self.states.next(before, &self.jobs[job.index()].op, op);
            if let Some(between) = self.states.choice(next, 0) {
                self.settle(between);
            }
        }
    }

    /// Applies to the row `next` every open read or free job that leaves `state` unchanged.
    fn settle(&mut self, state: u32) {
        let mut tried: u64 = 0;
        for word in 0..self.open_jobs.layout.mask {
            let mut left = self.open_jobs.roles.free[word] & !self.next[1 + word];
            tried += u64::from(left.count_ones());
            while left != 0 {
                let bit = left.trailing_zeros();
                left &= left - 1;
                let Some(job) = self.open_jobs.job_of[word * 64 + bit as usize] else { continue };
                let op = self.timeline.op_of[job];
                if self.states.stays(state, &self.jobs[job.index()].op, op) {
                    self.next[1 + word] |= 1 << bit;
                    self.placed.push(job);
                }
            }
        }
        self.steps += tried.saturating_sub(READS_OF_STEP) / COMPARISONS;
    }
}
