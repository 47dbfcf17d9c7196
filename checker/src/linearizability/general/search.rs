//! The walk over the timeline: one configuration set, extended at every return.

use super::beam::{Beam, Checkpoint};
use super::configuration::{self, Layout, head};
use super::configuration_set::ConfigurationSet;
use super::open_jobs::{OpenJobs, OpenWrite};
use super::paths::{PathArena, START};
use super::states::{Next, States};
use super::timeline::{JobEvent, Timeline, is_endless};
use super::{Answer, END, Exhausted, Guide, Job, JobId, Limits, Moment, Outcome};
use crate::collections::ids::{Id, IdVec};
use crate::specification::Model;

/// How many states are named as clues where a search gets stuck.
const CLUES: usize = 16;

/// This many comparisons of configurations count as one step.
const COMPARISONS: u64 = 16;

pub(super) struct Search<'a, M: Model, G> {
    model: &'a M,
    guide: &'a G,
    jobs: &'a [Job<M::Op>],
    timeline: &'a Timeline,
    limits: Limits,
    states: States<'a, M>,
    paths: PathArena,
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
    beam: Beam,
    /// The last moment at which nothing was open and the beam had dropped nothing.
    cut: Moment,
    steps: u64,
}

impl<'a, M: Model, G: Guide<M>> Search<'a, M, G> {
    pub(super) fn new(
        model: &'a M,
        initial: &[M::State],
        guide: &'a G,
        jobs: &'a [Job<M::Op>],
        timeline: &'a Timeline,
        limits: Limits,
        beam: Beam,
    ) -> Self {
        let mut states = States::new(model, jobs.len());
        let frontier = initial.iter().map(|state| head(states.number(state.clone()), START)).collect();
        Self {
            model,
            guide,
            jobs,
            timeline,
            limits,
            states,
            paths: PathArena::default(),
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
            beam,
            cut: Moment::START,
            steps: 0,
        }
    }

    pub(super) fn run(mut self) -> Outcome<M::State> {
        let timeline = self.timeline;
        let mut at = 0;
        while let Some(&(now, event)) = timeline.moments.get(at) {
            match event {
                JobEvent::Call(job) => self.call(job),
                JobEvent::Return(job) => {
                    if let Err(why) = self.extend_to(job, at, now) {
                        let answer = Answer::Unknown { from: self.cut, to: now, why };
                        return Outcome { answer, steps: self.steps, stuck: None, order: None };
                    }
                    if self.frontier.is_empty() {
                        let Some(back) = self.beam.widen() else { return self.stuck(job, now) };
                        (at, self.open_jobs, self.frontier) = (back.at, back.open_jobs, back.frontier);
                        continue;
                    }
                    self.retire(job);
                }
            }
            at += 1;
            if self.open_jobs.bounded == 0 && now != END && self.beam.is_complete() {
                self.cut = now;
            }
        }
        let order = self.order(configuration::path(&self.frontier));
        Outcome { answer: Answer::Linearizable, steps: self.steps, stuck: None, order: Some(order) }
    }

    /// The outcome when no configuration can place `job` by `now`.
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
        let class_of = |job: JobId| self.timeline.class_of(job, self.jobs);
        let mut order: Vec<JobId> = Vec::new();
        for job in self.paths.order(path) {
            let class = class_of(job);
            if class.is_some_and(|class| self.guide.is_constant(self.timeline.classes[class])) {
                let since =
                    order.len() - order.iter().rev().take_while(|&&job| class_of(job).is_some()).count();
                let before = order[since..].iter().position(|&other| other == job);
                order.truncate(before.map_or(order.len(), |before| since + before));
            }
            order.push(job);
        }
        let mut members: Vec<_> =
            self.timeline.members(self.jobs).into_iter().map(IntoIterator::into_iter).collect();
        for job in &mut order {
            if let Some(class) = class_of(*job) {
                *job = members[class].next().unwrap_or(*job);
            }
        }
        order
    }

    /// Opens a job. It takes effect at once only where it is free and leaves the state unchanged.
    fn call(&mut self, job: JobId) {
        let before = self.open_jobs.layout;
        if let Some(class) = self.timeline.class_of(job, self.jobs) {
            let lane = self.open_jobs.supply(class);
            self.fit(before);
            if self.has_plenty(lane) {
                // The class is no longer counted.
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
        let is_read = self.model.is_read(op);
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
            for row in self.frontier.chunks_exact_mut(self.open_jobs.layout.stride()) {
                if self.states.stays(configuration::state(row), op, name) {
                    configuration::insert(row, slot);
                    row[0] =
                        head(configuration::state(row), self.paths.extend(configuration::path(row), job));
                }
            }
        }
    }

    /// Widens the rows to the current layout.
    fn fit(&mut self, before: Layout) {
        let layout = self.open_jobs.layout;
        if layout != before {
            self.frontier = before.widen(&self.frontier, layout);
        }
    }

    fn has_plenty(&self, lane: usize) -> bool {
        let (class, supply) = self.open_jobs.lanes[lane];
        supply >= self.timeline.plenty && self.guide.is_constant(self.timeline.classes[class])
    }

    /// Frees the slot of a job that has returned.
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
        for row in self.reached.iter() {
            self.frontier.extend_from_slice(row);
        }
    }

    /// Replaces the frontier by the configurations in which `target` has taken effect, extending each only as far as
    /// `target`. If `target` is optional, configurations without it are kept too.
    fn extend_to(&mut self, target: JobId, at: usize, now: Moment) -> Result<(), Exhausted> {
        let (slot, must) = (self.slot_of[target], self.jobs[target.index()].must);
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
        let mut from = 0;
        let mut goes_on = true;
        while goes_on && from < self.seen.len() {
            if self.seen.is_alive(from) {
                self.base.clear();
                self.base.extend_from_slice(self.seen.row(from));
                goes_on = self.expand(slot, now);
                let compared =
                    std::mem::take(&mut self.seen.compared) + std::mem::take(&mut self.reached.compared);
                self.steps += compared / COMPARISONS;
                self.within_limits()?;
            }
            from += 1;
        }
        let left_out = !goes_on || self.beam.is_exceeded_by(self.reached.alive());
        if left_out && self.beam.is_complete() {
            let (open_jobs, frontier) = (self.open_jobs.clone(), self.frontier.clone());
            self.beam.leave_out(Checkpoint { at, open_jobs, frontier });
        }
        self.take_reached();
        self.beam.truncate(&mut self.frontier, &self.open_jobs);
        if !self.frontier.is_empty() {
            self.collect();
        }
        Ok(())
    }

    fn collect(&mut self) {
        let stride = self.open_jobs.layout.stride();
        // The numbers that it holds are about to change.
        self.seen.reset(self.open_jobs.layout);
        let rows = self.frontier.chunks_exact_mut(stride).map(|row| &mut row[0]);
        self.states.collect(rows.chain(self.beam.heads()));
        let rows = self.frontier.chunks_exact_mut(stride).map(|row| &mut row[0]);
        self.paths.collect(rows.chain(self.beam.heads()));
    }

    fn within_limits(&self) -> Result<(), Exhausted> {
        if self.steps > self.limits.steps {
            return Err(Exhausted::Steps);
        }
        let sets = self.seen.bytes() + self.reached.bytes() + self.beam.bytes();
        if sets + self.paths.bytes() + self.states.bytes() > self.limits.bytes {
            return Err(Exhausted::Bytes);
        }
        Ok(())
    }

    /// Tries each job that can take effect next. Returns whether the extension should continue.
    ///
    /// Of equal open jobs, the one that returns first goes first (and a mandatory one before an optional one that returns
    /// no earlier): in any other run they can be swapped.
    fn expand(&mut self, target: u32, now: Moment) -> bool {
        self.rows += 1;
        let this = self.rows;
        for at in 0..self.open_jobs.writes.len() {
            let OpenWrite { job, op, slot, must, .. } = self.open_jobs.writes[at];
            if configuration::has(&self.base, slot) {
                continue;
            }
            if !self.beam.goes_on(self.seen.len(), self.reached.alive()) {
                return false;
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
            let job = self.timeline.classes[class];
            let op = self.timeline.op_of[job];
            if self.passed[op as usize].1 == this {
                continue;
            }
            let used = self.open_jobs.layout.count(&self.base, lane);
            let plenty = self.has_plenty(lane);
            if plenty || used < supply {
                self.next.clone_from(&self.base);
                self.open_jobs.layout.set_count(&mut self.next, lane, if plenty { 0 } else { used + 1 });
                self.place(job, op, now, target);
            }
        }
        self.beam.goes_on(self.seen.len(), self.reached.alive())
    }

    /// Lets a job take effect in the current row; `next` has it marked already.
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

    /// Applies every closed job and its reads, which costs nothing just before a blind job.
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

    /// Applies every open free job that leaves this state unchanged.
    fn settle(&mut self, state: u32) {
        for word in 0..self.open_jobs.layout.mask {
            let mut left = self.open_jobs.roles.free[word] & !self.next[1 + word];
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
    }
}
