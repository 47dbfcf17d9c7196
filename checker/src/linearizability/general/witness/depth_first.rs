//! A depth-first search for a linearization, for models that run in another process, where each distinct *step* (applying an
//! operation in a state) costs a request. It proves nothing if it fails.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. A
//! *candidate* is a prefix of a linearization, and its *level* is the number of the return that it has reached. A *task* is an
//! untried extension. The *witness search* is the best-first alternative in the parent module.
//!
//! The witness search repairs many levels at once, which multiplies the states if a wrong guess stays hidden for long, as
//! at the bottom of a stack. This one revises the latest guess first, and so tries far fewer different steps while few jobs
//! are open. With many open jobs it gets lost, so it runs only while it is cheap.

mod repair;

use std::cmp::Reverse;

use rustc_hash::{FxHashMap, FxHashSet};

use super::super::paths::{PathArena, START};
use super::super::states::{Next, States};
use super::super::{Input, JobId, Limits};
use super::candidate::Candidate;
use super::levels::{Levels, OpenJob};
use crate::collections::ids::Id;
use crate::specification::Model;

/// The search may take `CHEAP` steps for each return that it has passed. It starts with credit for one return per job,
/// up to `HEAD_START`.
const CHEAP: u64 = 64;
const HEAD_START: usize = 2_048;

/// The search is used only if at most about one job in this many is optional.
const JOBS_PER_OPTIONAL: usize = 16;

/// A stuck search will need most of its tasks, so it requests them in batches. A batch grows by one task for each
/// `STEPS_PER_WIDTH` steps without progress, up to `WIDEST`.
const STEPS_PER_WIDTH: u64 = 256;
const WIDEST: u64 = 16;

/// The search backjumps (see `repair`) after this many steps without progress.
const BACKJUMP_AFTER: u64 = 24;
/// After each further `RUN_AFTER` steps without progress, the search tries longer runs of equal indeterminate jobs, up
/// to `LONGEST_RUN` jobs.
const RUN_AFTER: u64 = 128;
const LONGEST_RUN: usize = 4;

/// A candidate that waits for the return of `target`.
struct Node {
    level: usize,
    target: OpenJob,
    candidate: Candidate,
    /// The parent node, and the job that led from there.
    origin: Option<(usize, JobId)>,
}

/// An untried extension: applying the job `open` to the candidate of the node with index `node`.
struct Task {
    node: usize,
    open: OpenJob,
}

struct DepthFirst<'a, M: Model> {
    input: &'a Input<'a, M>,
    states: States<'a, M>,
    paths: PathArena<JobId>,
    levels: Levels,
    nodes: Vec<Node>,
    /// The fewest indeterminate jobs with which each level and fingerprint was reached.
    seen: FxHashMap<(usize, u64), u32>,
    /// The memory of `nodes` and `seen`.
    bytes: usize,
    /// The most promising task is last.
    tasks: Vec<Task>,
    /// What backjumps have learnt: the writes to try before each write, and the states that no indeterminate job may leave.
    predecessors: FxHashMap<JobId, Vec<JobId>>,
    needed_states: FxHashSet<u32>,
    /// `front` is the node at the furthest level, and `lead` the furthest node since the last backjump.
    front: Option<usize>,
    lead: Option<usize>,
    /// `advanced` is the value of `steps` when `lead` last changed, and `repairs` counts the repairs since then.
    advanced: u64,
    repairs: usize,
    order: Option<Vec<JobId>>,
    steps: u64,
}

/// Returns an order, or `None` if the search does not find one cheaply, and the steps used.
pub(in super::super) fn find<M: Model>(input: &Input<'_, M>, limits: Limits) -> (Option<Vec<JobId>>, u64) {
    let mut search = DepthFirst {
        input,
        states: States::new(input.model, input.jobs.len()),
        paths: PathArena::new(),
        levels: Levels::new(usize::MAX),
        nodes: Vec::new(),
        seen: FxHashMap::default(),
        bytes: 0,
        tasks: Vec::new(),
        predecessors: FxHashMap::default(),
        needed_states: FxHashSet::default(),
        front: None,
        lead: None,
        advanced: 0,
        repairs: 0,
        order: None,
        steps: 0,
    };
    search.levels.advance(input);
    for state in input.initial {
        let first = Candidate::new(search.states.number(state.clone()), START);
        search.add(0, first, None);
    }

    while search.order.is_none() && search.is_within(limits) {
        if search.is_repair_due() {
            search.repair();
        } else if search.tasks.is_empty() {
            break;
        } else {
            search.take_tasks();
        }
    }
    (search.order, search.steps)
}

pub(in super::super) fn suits<M: Model>(input: &Input<'_, M>) -> bool {
    let optional = input.jobs.iter().filter(|job| !job.must);
    input.prefetch.is_some() && optional.count() <= input.jobs.len().div_ceil(JOBS_PER_OPTIONAL)
}

impl<M: Model> DepthFirst<'_, M> {
    fn is_within(&self, limits: Limits) -> bool {
        let returns = self.levels.kept().end + self.input.jobs.len().min(HEAD_START);
        let bytes = self.levels.bytes()
            + self.paths.bytes()
            + self.states.bytes()
            + (self.bytes + size_of_val(&self.tasks[..])) as u64;
        self.steps <= CHEAP * returns as u64 && limits.exceeded_by(self.steps, bytes).is_none()
    }

    fn is_repair_due(&self) -> bool {
        let patience = BACKJUMP_AFTER + RUN_AFTER * self.repairs as u64;
        self.repairs <= LONGEST_RUN && (self.tasks.is_empty() || self.steps - self.advanced > patience)
    }

    fn repair(&mut self) {
        if self.repairs == 0 {
            if self.lead.is_some_and(|lead| self.backjump(lead)) {
                self.lead = None;
                self.advanced = self.steps;
            }
        } else if let Some(front) = self.front {
            self.try_indeterminate_jobs(front, self.repairs);
        }
        self.repairs += 1;
    }

    fn state(&self, node: usize) -> u32 {
        self.nodes[node].candidate.state
    }

    fn step(&mut self, state: u32, job: JobId) -> Next {
        self.steps += 1;
        self.states.next(state, &self.input.jobs[job.index()].op, self.input.timeline.op_of[job])
    }

    fn prefetch(&self, tasks: &[Task]) {
        self.states.prefetch(self.input, tasks.iter().map(|task| (self.state(task.node), task.open.job)));
    }

    /// A copy of the candidate of `node`, with `job` appended to its path and `state` as its state.
    fn extended(&mut self, node: usize, job: JobId, state: u32) -> Candidate {
        let mut candidate = self.nodes[node].candidate.clone();
        candidate.state = state;
        candidate.path = self.paths.extend(candidate.path, job);
        candidate
    }

    fn take_tasks(&mut self) {
        let width = WIDEST.min(1 + (self.steps - self.advanced) / STEPS_PER_WIDTH);
        let tasks: Vec<Task> = (0..width).map_while(|_| self.tasks.pop()).collect();
        self.prefetch(&tasks);

        for &Task { node, open } in tasks.iter().rev() {
            let next = self.step(self.state(node), open.job);
            let mut choice = 0;
            while let Some(state) = self.states.choice(next, choice) {
                choice += 1;
                let mut extended = self.extended(node, open.job, state);
                extended.toggle(open.slot);
                self.add(self.nodes[node].level, extended, Some((node, open.job)));
            }
        }
    }

    /// Moves a candidate from `level` past the returns of the jobs that it has applied or may omit, and schedules a node
    /// at each return that it has not applied. Sets `self.order` if it passes the last return. `origin` is the parent
    /// node and the job that led from there.
    fn add(&mut self, mut level: usize, mut candidate: Candidate, origin: Option<(usize, JobId)>) {
        loop {
            self.apply_reads(level, &mut candidate);
            let Some(target) = self.levels.get(level).target else {
                self.order = Some(self.paths.order(candidate.path));
                return;
            };

            if candidate.has(target.slot) {
                candidate.toggle(target.slot);
            } else {
                self.visit(Node { level, target, candidate: candidate.clone(), origin });
                if self.input.jobs[target.job.index()].must {
                    return;
                }
            }

            level += 1;
            if level == self.levels.kept().end {
                self.levels.advance(self.input);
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

    /// Stores `node`, schedules its tasks, and records progress if its level is a new furthest. Does nothing if an equal
    /// candidate has reached that level with no more indeterminate jobs.
    fn visit(&mut self, node: Node) {
        let level = node.level;
        let least = self.seen.entry((level, node.candidate.fingerprint())).or_insert(u32::MAX);
        if *least <= node.candidate.spent.total {
            return;
        }
        *least = node.candidate.spent.total;

        let node = self.store(node);
        self.schedule(node);

        if self.lead.is_none_or(|lead| self.nodes[lead].level < level) {
            self.lead = Some(node);
            self.front = self.front.filter(|&front| self.nodes[front].level > level).or(self.lead);
            self.advanced = self.steps;
            self.repairs = 0;
        }
    }

    fn store(&mut self, node: Node) -> usize {
        self.bytes += size_of::<Node>() + node.candidate.bytes();
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    /// Pushes a task for each open write that the node has not applied, to be tried before all older tasks. Earlier interval
    /// midpoints go first, and writes that must wait for another one go last.
    fn schedule(&mut self, node: usize) {
        let Node { level, target, candidate, .. } = &self.nodes[node];
        let open = self.levels.get(*level).writes.iter().filter(|write| !candidate.has(write.slot));
        let is_pending = |&job: &JobId| {
            self.input.jobs[job.index()].call > target.ret || open.clone().any(|write| write.job == job)
        };
        let should_wait =
            |job| self.predecessors.get(&job).is_some_and(|others| others.iter().any(is_pending));

        let first = self.tasks.len();
        self.tasks.extend(open.clone().map(|&open| Task { node, open }));
        self.tasks[first..].sort_by_key(|task| Reverse((should_wait(task.open.job), task.open.middle())));
    }
}
