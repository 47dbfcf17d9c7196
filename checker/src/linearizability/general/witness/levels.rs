//! The recent levels of the witness search, which looks for one linearization.
//!
//! A *job* is an operation with the interval in which it may take effect, and is *open* from its call to its return. A
//! *candidate* is a prefix of a linearization, and a *level* holds the candidates that have reached one return. A *task* is an
//! untried extension of a candidate. Candidates with the same *fingerprint* (a hash that ignores indeterminate jobs) are
//! duplicates.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use rustc_hash::FxHashMap;

use super::super::timeline::{JobEvent, is_endless, number};
use super::super::{Input, JobId, Moment};
use super::candidate::Candidate;
use crate::collections::ids::Id;
use crate::specification::Model;

/// An open job that will return.
#[derive(Debug, Clone, Copy)]
pub(super) struct OpenJob {
    pub(super) job: JobId,
    pub(super) slot: u32,
    pub(super) call: Moment,
    pub(super) ret: Moment,
}

impl OpenJob {
    /// The midpoint of the job's interval, which is the likeliest moment of its effect, doubled so that it is an integer.
    pub(super) fn middle(&self) -> i64 {
        i64::from(self.call.since(Moment::START)) + i64::from(self.ret.since(Moment::START))
    }

    /// The number of moments in its interval.
    pub(super) fn length(&self) -> i64 {
        i64::from(self.ret.since(self.call)) + 1
    }
}

/// The kind of job with which a candidate is extended: an open one that will return, or an indeterminate one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Open,
    Indeterminate,
}

/// Which extensions of a candidate are tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    /// The returning job, after one other job if it needs one.
    Direct,
    /// Any one job.
    Any,
}

/// A pending extension: its penalty, the candidate's index and what to try. The lowest penalty is taken first.
type Task = Reverse<(i64, u32, Reach)>;

#[derive(Debug, Default)]
pub(super) struct Level {
    /// The job that returns. `None` at the end of the timeline.
    pub(super) target: Option<OpenJob>,
    /// Open reads in call order, and the index of the first that was called after the previous level.
    pub(super) reads: Vec<OpenJob>,
    pub(super) new_reads: usize,
    /// The other open jobs, in the order of their returns.
    pub(super) writes: Vec<OpenJob>,
    pub(super) candidates: Vec<Candidate>,
    /// The fewest indeterminate jobs with which each fingerprint was reached.
    seen: FxHashMap<u64, u32>,
    /// The tasks of each [`Source`].
    tasks: [BinaryHeap<Task>; 2],
    bytes: usize,
}

#[derive(Debug, Default)]
pub(super) struct Levels {
    levels: VecDeque<Level>,
    /// The number of the oldest level that is kept.
    first: usize,
    /// How many levels are kept.
    horizon: usize,
    /// The next event of the timeline.
    at: usize,
    slots: u32,
    vacant: Vec<u32>,
    /// The size of the levels' contents.
    bytes: usize,
}

impl Levels {
    pub(super) fn new(horizon: usize) -> Self {
        Self { horizon, ..Self::default() }
    }

    /// The numbers of the levels that are kept.
    pub(super) fn kept(&self) -> std::ops::Range<usize> {
        self.first..self.first + self.levels.len()
    }

    pub(super) fn get(&self, level: usize) -> &Level {
        &self.levels[level - self.first]
    }

    /// Advances the timeline to the next return and appends its level, with the jobs that are open then and no candidates yet.
    /// After the last return, the new level has no `target`.
    pub(super) fn advance<M: Model>(&mut self, input: &Input<'_, M>) {
        let mut level = Level::default();
        if let Some(Level { target: Some(returned), reads, writes, .. }) = self.levels.back() {
            let remaining = |jobs: &[OpenJob]| {
                let mut remaining = Vec::with_capacity(jobs.len() + 2);
                remaining.extend(jobs.iter().filter(|open| open.job != returned.job));
                remaining
            };
            (level.reads, level.writes) = (remaining(reads), remaining(writes));
            self.vacant.push(returned.slot);
        }
        level.new_reads = level.reads.len();
        while let Some(&(_, event)) = input.timeline.moments.get(self.at) {
            self.at += 1;
            match event {
                JobEvent::Call(job) if is_endless(&input.jobs[job.index()]) => {}
                JobEvent::Call(job) => {
                    let slot = self.vacant.pop().unwrap_or(self.slots);
                    self.slots = self.slots.max(slot + 1);
                    let called = &input.jobs[job.index()];
                    let open = OpenJob { job, slot, call: called.call, ret: called.ret };
                    if input.model.is_read(&called.op) {
                        level.reads.push(open);
                    } else {
                        level
                            .writes
                            .insert(level.writes.partition_point(|other| other.ret <= open.ret), open);
                    }
                }
                JobEvent::Return(job) => {
                    level.target =
                        level.writes.iter().chain(&level.reads).find(|open| open.job == job).copied();
                    break;
                }
            }
        }
        level.bytes = size_of::<Level>() + size_of_val(&level.reads[..]) + size_of_val(&level.writes[..]);
        self.bytes += level.bytes;
        self.levels.push_back(level);
    }

    /// Drops the oldest levels until at most `horizon` remain.
    pub(super) fn trim(&mut self) {
        while self.levels.len() > self.horizon {
            self.bytes -= self.levels.pop_front().map_or(0, |level| level.bytes);
            self.first += 1;
        }
    }

    /// Adds a candidate to a level and returns its index. Returns `None` instead if the level has a duplicate that used
    /// no more indeterminate jobs.
    pub(super) fn insert(&mut self, level: usize, candidate: Candidate) -> Option<u32> {
        let own = &mut self.levels[level - self.first];
        let least = own.seen.entry(candidate.fingerprint()).or_insert(u32::MAX);
        if *least <= candidate.spent.total {
            return None;
        }
        *least = candidate.spent.total;
        let (index, bytes) = (number(own.candidates.len()), candidate.bytes() + 3 * size_of::<Task>());
        own.candidates.push(candidate);
        self.charge(level, bytes);
        Some(index)
    }

    /// Adds `bytes` to the memory counted for a level. They are subtracted again when the level is dropped.
    pub(super) fn charge(&mut self, level: usize, bytes: usize) {
        self.levels[level - self.first].bytes += bytes;
        self.bytes += bytes;
    }

    pub(super) fn schedule(&mut self, level: usize, source: Source, task: (i64, u32, Reach)) {
        self.levels[level - self.first].tasks[source as usize].push(Reverse(task));
    }

    /// Removes the task with the lowest penalty from a level's queue for `source`. Returns the index of the task's
    /// candidate in the level, and which extensions to try. `None` if the queue is empty.
    pub(super) fn take(&mut self, level: usize, source: Source) -> Option<(u32, Reach)> {
        let Reverse((_, index, reach)) = self.levels[level - self.first].tasks[source as usize].pop()?;
        Some((index, reach))
    }

    pub(super) fn has_tasks(&self) -> bool {
        self.levels.iter().flat_map(|level| &level.tasks).any(|tasks| !tasks.is_empty())
    }

    pub(super) fn candidates(&mut self) -> impl Iterator<Item = &mut Candidate> {
        self.levels.iter_mut().flat_map(|level| &mut level.candidates)
    }

    /// Computes the fingerprints again, after states were renumbered.
    pub(super) fn rehash(&mut self) {
        for Level { seen, candidates, .. } in &mut self.levels {
            seen.clear();
            seen.extend(candidates.iter().map(|candidate| (candidate.fingerprint(), candidate.spent.total)));
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes as u64
    }
}
