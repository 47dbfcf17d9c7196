//! The calls and returns of the jobs in real-time order, which the searches for a linearization walk.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. A *class* is a set
//! of equal optional jobs that never return, and so are interchangeable.

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use super::{END, Job, JobId, Moment};
use crate::collections::ids::{Id, IdVec, numbered};
use crate::specification::Model;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum JobEvent {
    Call(JobId),
    Return(JobId),
}

/// The calls and returns of a problem's jobs in real-time order, with equal operations numbered and grouped into classes.
#[derive(Debug)]
pub(super) struct Timeline {
    pub(super) moments: Vec<(Moment, JobEvent)>,
    /// The number of each job's operation: equal operations have the same.
    pub(super) op_of: IdVec<JobId, u32>,
    /// How many different operations there are.
    pub(super) ops: usize,
    /// The class of each operation that has one.
    class_of: Vec<Option<u32>>,
    /// The members of each class. A class is a set of equal optional jobs without a return. Both lists are in call order.
    pub(super) classes: Vec<SmallVec<[JobId; 2]>>,
    /// An upper bound on how many members of a class a run can need, if the class's operation always leaves the same
    /// state. Between two jobs that return, a minimal run visits no state twice, since the loop could be removed. So
    /// the bound is the number of such jobs plus one.
    pub(super) plenty: u32,
}

impl Timeline {
    pub(super) fn of<M: Model>(model: &M, jobs: &[Job<M::Op>]) -> Self {
        let mut by_op: FxHashMap<&M::Op, u32> = FxHashMap::default();
        let mut op_of = Vec::with_capacity(jobs.len());
        let mut moments = Vec::with_capacity(jobs.len() * 2);
        let mut others = 0;
        for (at, job) in numbered(jobs) {
            let fresh = number(by_op.len());
            op_of.push(*by_op.entry(&job.op).or_insert(fresh));
            if !job.must && (model.is_read(&job.op) || job.ret < job.call) {
                // An optional read constrains nothing, and a job with an empty interval cannot take effect.
                continue;
            }
            moments.push((job.call, JobEvent::Call(at)));
            if !is_endless(job) {
                others += 1;
                moments.push((job.ret, JobEvent::Return(at)));
            }
        }
        // Calls come before returns at ties: intervals are closed.
        moments.sort_by_key(|&(at, event)| (at, matches!(event, JobEvent::Return(_))));
        let mut classes: Vec<SmallVec<_>> = Vec::new();
        let mut class_of = vec![None; by_op.len()];
        for &(_, event) in &moments {
            if let JobEvent::Call(job) = event
                && is_endless(&jobs[job.index()])
            {
                let class = class_of[op_of[job.index()] as usize].get_or_insert_with(|| {
                    classes.push(SmallVec::new());
                    number(classes.len() - 1)
                });
                classes[*class as usize].push(job);
            }
        }
        Self { moments, ops: by_op.len(), op_of: op_of.into(), class_of, classes, plenty: number(others + 1) }
    }

    /// The index of the job's class. `None` unless the job is optional, has no return and is not a read.
    pub(super) fn class_of<O>(&self, job: JobId, jobs: &[Job<O>]) -> Option<usize> {
        let class = self.class_of[self.op_of[job] as usize];
        class.filter(|_| is_endless(&jobs[job.index()])).map(|class| class as usize)
    }
}

/// Whether the job may take effect at any moment after its call, or never.
pub(super) fn is_endless<O>(job: &Job<O>) -> bool {
    !job.must && job.ret == END
}

pub(super) fn number(at: usize) -> u32 {
    u32::try_from(at).unwrap_or(u32::MAX)
}
