//! Looks for a valid linearization of a counter that only grows.
//!
//! A *job* is an operation with the interval in which it may take effect. A *response* here is a job that reported the sum.
//!
//! Sorting the responses by their sums fixes their order, so it remains to fill each difference with increments. For
//! example, if reads of 2 and 3 overlap a +1 and a +2, the order is +2, read 2, +1, read 3. A depth-first search tries the
//! increment that ends first, and indeterminate ones last. It skips states that differ only in which indeterminate
//! increments were used, so it may miss an order: it proves validity, never a violation.

use std::cmp::Reverse;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use rustc_hash::FxHashSet;
use smallvec::SmallVec;

use crate::history::Moment;
use crate::linearizability::general::{END, Job};
use crate::provenance::causes::counter::bounds::{Span, observations};
use crate::specification::counter::CounterOp;

/// The steps that the search may take for each operation.
const STEPS_EACH: u64 = 60;

/// A *lane*: increments with the same delta that are all required or all optional, sorted by end time.
struct IncrementClass {
    delta: i128,
    must: bool,
    jobs: Vec<usize>,
    /// The earliest invocation in each suffix of `jobs`.
    first_call: Vec<Moment>,
    /// All jobs before this index are placed or have expired.
    front: usize,
}

/// A summary of the linearization built so far.
#[derive(Clone, Copy, Default)]
struct Prefix {
    /// How many of the sorted observations are placed.
    explained: usize,
    sum: i128,
    /// The latest invocation among the placed operations. Nothing else can take effect before it.
    now: Moment,
    /// A hash of the set of placed increments, without the indeterminate ones.
    hash: u64,
}

/// A backtracking point.
struct Frame {
    prefix: Prefix,
    /// The increments left to try, as `(lane, job)`, the best last.
    choices: SmallVec<[(usize, usize); 2]>,
    /// The job being tried, which must be unplaced on backtracking.
    tried: Option<usize>,
    /// The length of [`Search::moved`] when the frame was created. Backtracking undoes the later entries.
    moved: usize,
}

struct Search<'j> {
    jobs: &'j [Job<CounterOp>],
    /// Sorted by sum.
    observations: Vec<Span>,
    /// The earliest response in each suffix of `observations`.
    deadlines: Vec<Moment>,
    lanes: Vec<IncrementClass>,
    is_placed: Vec<bool>,
    /// An undo log of lanes and their previous fronts.
    moved: Vec<(usize, usize)>,
    steps: u64,
}

/// Returns whether a linearization was found, and the steps used. The search stops after `steps`, or `STEPS_EACH` for each job
/// if that is less. It is not tried if a job has a negative delta or is a merged group of increments. `false` proves nothing.
pub(super) fn find(jobs: &[Job<CounterOp>], steps: u64) -> (bool, u64) {
    let mut adds = Vec::new();
    for (at, job) in jobs.iter().enumerate() {
        match job.op {
            CounterOp::Add { delta: ..=-1, .. } | CounterOp::AddOneOf(_) => return (false, 0),
            CounterOp::Add { delta: delta @ 1.., observed: None } => {
                adds.push(((delta, job.must, job.ret == END), job.ret, job.call, at));
            }
            CounterOp::Add { .. } | CounterOp::Read(_) => {}
        }
    }
    adds.sort_unstable();
    let lanes = adds.chunk_by(|one, next| one.0 == next.0).map(|adds| {
        let (delta, must, _) = adds[0].0;
        let first_call = least_from(adds.iter().map(|add| add.2).collect());
        IncrementClass { delta, must, jobs: adds.iter().map(|add| add.3).collect(), first_call, front: 0 }
    });
    let mut observations = observations(jobs);
    observations.sort_by_key(|seen| (seen.value, seen.delta));
    let deadlines = least_from(observations.iter().map(|seen| seen.ret).collect());
    let (lanes, is_placed) = (lanes.collect(), vec![false; jobs.len()]);
    let mut search = Search { jobs, observations, deadlines, lanes, is_placed, moved: Vec::new(), steps: 0 };
    (search.run(steps.min(STEPS_EACH * jobs.len() as u64)), search.steps)
}

/// Replaces each moment by the minimum of the suffix that starts at it.
fn least_from(mut moments: Vec<Moment>) -> Vec<Moment> {
    for at in (1..moments.len()).rev() {
        moments[at - 1] = moments[at - 1].min(moments[at]);
    }
    moments
}

impl Search<'_> {
    fn run(&mut self, limit: u64) -> bool {
        let Some(first) = self.frame(Prefix::default()) else { return true };
        let (mut stack, mut visited) = (vec![first], FxHashSet::default());
        while let Some(frame) = stack.last_mut().filter(|_| self.steps <= limit) {
            for (lane, front) in self.moved.drain(frame.moved..).rev() {
                self.lanes[lane].front = front;
            }
            if let Some(job) = frame.tried.take() {
                self.is_placed[job] = false;
            }
            let Some((lane, job)) = frame.choices.pop() else {
                stack.pop();
                continue;
            };
            let (Job { call, ret, .. }, mut next) = (&self.jobs[job], frame.prefix);
            (next.sum, next.now) = (next.sum + self.lanes[lane].delta, next.now.max(*call));
            if *ret != END {
                next.hash ^= BuildHasherDefault::<DefaultHasher>::default().hash_one(job);
            }
            if visited.insert((next.hash, next.sum)) {
                (frame.tried, self.is_placed[job]) = (Some(job), true);
                let Some(frame) = self.frame(next) else { return true };
                stack.push(frame);
            }
        }
        false
    }

    /// Extends `prefix` by the responses that report its current sum, and returns a frame with the increments that can come
    /// next. Also advances each class of increments past its used and expired jobs, and logs that for undoing. `None` if all
    /// responses are explained, which means that the search has succeeded.
    fn frame(&mut self, mut prefix: Prefix) -> Option<Frame> {
        self.steps += 1 + self.lanes.len() as u64;
        // Advance each lane past its placed and expired jobs. `due` is the first response among the required increments
        // that remain.
        let mut due = END;
        for (at, lane) in self.lanes.iter_mut().enumerate() {
            let is_gone = |&&job: &&usize| self.is_placed[job] || self.jobs[job].ret < prefix.now;
            let gone = lane.jobs[lane.front..].iter().take_while(is_gone).count();
            if gone > 0 {
                self.moved.push((at, lane.front));
                lane.front += gone;
            }
            if let Some(&job) = lane.jobs.get(lane.front).filter(|_| lane.must) {
                due = due.min(self.jobs[job].ret);
            }
        }
        // Place the observations that return the current sum. `room` is the difference to the next observed sum.
        // `deadline` is the first response among the operations that must still be placed: an operation invoked after
        // it cannot come next.
        let (room, deadline) = loop {
            let seen = self.observations.get(prefix.explained)?;
            let deadline = due.min(self.deadlines[prefix.explained]);
            if seen.value != prefix.sum || seen.call > deadline {
                break (seen.value - prefix.sum, deadline);
            }
            prefix.explained += 1;
            (prefix.sum, prefix.now) = (prefix.sum + seen.delta, prefix.now.max(seen.call));
        };
        // From each lane whose delta fits in `room`, offer the available job that ends first.
        let mut choices: SmallVec<[(usize, usize); 2]> = SmallVec::new();
        for (at, lane) in self.lanes.iter().enumerate().take_while(|(_, lane)| lane.delta <= room) {
            let mut open = (lane.front..lane.jobs.len()).take_while(|&at| lane.first_call[at] <= deadline);
            let found = open.find_map(|at| {
                self.steps += 1;
                let job = lane.jobs[at];
                let Job { call, ret, .. } = self.jobs[job];
                (!self.is_placed[job] && call <= deadline && ret >= prefix.now).then_some(job)
            });
            choices.extend(found.map(|job| (at, job)));
        }
        choices.sort_unstable_by_key(|&(lane, job)| (Reverse(self.jobs[job].ret), lane));
        Some(Frame { prefix, choices, tried: None, moved: self.moved.len() })
    }
}
