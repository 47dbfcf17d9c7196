//! A depth-first search for an order, for models whose steps are requests. It proves nothing if it fails.
//!
//! The witness search repairs many levels at once, which multiplies the states if a wrong guess stays hidden for long, as
//! at the bottom of a stack. This one revises the latest guess first, and so tries far fewer different steps while few jobs
//! are open. With many open jobs it gets lost, so it runs only while it is cheap.

use super::super::paths::{PathArena, START};
use super::super::states::States;
use super::super::{Input, JobId, Limits, Moment};
use super::candidate::Candidate;
use super::levels::{Levels, OpenJob};
use crate::collections::ids::Id;
use crate::specification::Model;

/// It may take this many steps for each return passed, and for up to `HEAD_START` more.
const CHEAP: u64 = 64;
const HEAD_START: usize = 2_048;

/// It suits problems with at least this many jobs for each optional one.
const JOBS_PER_OPTIONAL: usize = 16;

/// A search that is stuck will need most of its tasks. So it takes one more at a time for this many steps without progress.
const STEPS_PER_WIDTH: u64 = 32;
const WIDEST: u64 = 16;

/// A write to try after a level's candidate.
struct Task {
    level: usize,
    candidate: u32,
    write: OpenJob,
}

struct DepthFirst<'a, M: Model> {
    input: &'a Input<'a, M>,
    states: States<'a, M>,
    paths: PathArena<JobId>,
    levels: Levels,
    /// The most promising task is last.
    tasks: Vec<Task>,
    order: Option<Vec<JobId>>,
    steps: u64,
    /// The steps at which the last level was reached.
    advanced: u64,
}

/// An order, if the problem suits this search and it finds one soon, and the steps used.
pub(in super::super) fn find<M: Model>(input: &Input<'_, M>, limits: Limits) -> (Option<Vec<JobId>>, u64) {
    if !suits(input) {
        return (None, 0);
    }

    let mut search = DepthFirst {
        input,
        states: States::new(input.model, input.jobs.len()),
        paths: PathArena::new(),
        levels: Levels::new(usize::MAX),
        tasks: Vec::new(),
        order: None,
        steps: 0,
        advanced: 0,
    };
    search.levels.advance(input);
    for state in input.initial {
        let first = Candidate::new(search.states.number(state.clone()), START);
        search.add(0, first);
    }

    while search.order.is_none() && !search.tasks.is_empty() && search.is_within(limits) {
        search.take_tasks();
    }
    (search.order, search.steps)
}

fn suits<M: Model>(input: &Input<'_, M>) -> bool {
    let optional = input.jobs.iter().filter(|job| !job.must).count();
    input.prefetch.is_some()
        && input.timeline.classes.is_empty()
        && optional <= input.jobs.len().div_ceil(JOBS_PER_OPTIONAL)
}

/// Twice the middle of a job's interval: the likeliest moment of its effect.
fn middle(job: &OpenJob) -> u64 {
    u64::from(job.call.since(Moment::START)) + u64::from(job.ret.since(Moment::START))
}

impl<M: Model> DepthFirst<'_, M> {
    fn is_within(&self, limits: Limits) -> bool {
        let returns = self.levels.kept().end + self.input.jobs.len().min(HEAD_START);
        let bytes = self.levels.bytes()
            + self.paths.bytes()
            + self.states.bytes()
            + size_of_val(&self.tasks[..]) as u64;
        self.steps <= CHEAP * returns as u64 && limits.exceeded_by(self.steps, bytes).is_none()
    }

    fn candidate(&self, task: &Task) -> &Candidate {
        &self.levels.get(task.level).candidates[task.candidate as usize]
    }

    fn take_tasks(&mut self) {
        let width = WIDEST.min(1 + (self.steps - self.advanced) / STEPS_PER_WIDTH);
        let tasks: Vec<Task> = (0..width).map_while(|_| self.tasks.pop()).collect();
        self.states
            .prefetch(self.input, tasks.iter().map(|task| (self.candidate(task).state, task.write.job)));

        for task in tasks.iter().rev() {
            self.steps += 1;
            let from = self.candidate(task).clone();
            let job = task.write.job;
            let next = self.states.next(
                from.state,
                &self.input.jobs[job.index()].op,
                self.input.timeline.op_of[job],
            );

            let mut choice = 0;
            while let Some(state) = self.states.choice(next, choice) {
                choice += 1;
                let mut extended = from.clone();
                extended.state = state;
                extended.path = self.paths.extend(from.path, job);
                extended.toggle(task.write.slot);
                self.add(task.level, extended);
            }
        }
    }

    /// Moves a candidate past the returns of the jobs that it has applied or may omit, and schedules its writes.
    fn add(&mut self, mut level: usize, mut candidate: Candidate) {
        loop {
            self.apply_reads(level, &mut candidate);
            let Some(target) = self.levels.get(level).target else {
                self.order = Some(self.paths.order(candidate.path));
                return;
            };

            if candidate.has(target.slot) {
                candidate.toggle(target.slot);
            } else {
                self.schedule(level, &candidate);
                if self.input.jobs[target.job.index()].must {
                    return;
                }
            }

            level += 1;
            if level == self.levels.kept().end {
                self.levels.advance(self.input);
                self.advanced = self.steps;
            }
        }
    }

    fn apply_reads(&mut self, level: usize, candidate: &mut Candidate) {
        let reads = &self.levels.get(level).reads;
        let open = reads.iter().filter(|read| !candidate.has(read.slot));
        self.states.prefetch(self.input, open.map(|read| (candidate.state, read.job)));

        for &OpenJob { job, slot, .. } in reads {
            let op = &self.input.jobs[job.index()].op;
            if !candidate.has(slot) && self.states.stays(candidate.state, op, self.input.timeline.op_of[job])
            {
                candidate.toggle(slot);
                candidate.path = self.paths.extend(candidate.path, job);
            }
        }
    }

    fn schedule(&mut self, level: usize, candidate: &Candidate) {
        let Some(index) = self.levels.insert(level, candidate.clone()) else { return };
        let first = self.tasks.len();
        let open = self.levels.get(level).writes.iter().filter(|write| !candidate.has(write.slot));
        self.tasks.extend(open.map(|&write| Task { level, candidate: index, write }));
        self.tasks[first..].sort_by_key(|task| std::cmp::Reverse(middle(&task.write)));
    }
}
