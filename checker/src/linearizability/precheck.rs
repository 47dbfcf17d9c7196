//! A linear-time check, run before any search for a linearization, for observed values that no operation can have written in
//! time.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect.
//!
//! For each value, find the earliest call of an operation that writes it. A job that observes the value must not return
//! before that call. The check is sound: a job that it reports fits in no order. For example, a read of 7 that returns at
//! 4 is unexplained if the only write of 7 is called at 5.
//!
//! The counterexample is that job and the late writes of its value, since any of them could explain it if it were free to
//! happen earlier.

use std::collections::HashMap;
use std::hash::Hash;

use rustc_hash::FxHashMap;

use super::general::Job;
use crate::history::Moment;

/// A mandatory job that fits in no order, found without a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unexplained {
    /// Its index in the list of jobs.
    pub job: usize,
    /// The indices of the other jobs of the counterexample: those that write the observed value too late.
    pub others: Vec<usize>,
    /// The anomaly, if it is something other than a value without a timely write.
    pub fault: Option<Fault>,
}

/// A model's diagnosis of a violation: the anomaly's name, its explanation, and the job to blame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fault {
    /// The name of the anomaly.
    pub kind: &'static str,
    /// What happened, as the start of a sentence that continues with the operations.
    pub why: &'static str,
    /// The index of the job whose response is considered wrong.
    pub denied: usize,
}

impl Unexplained {
    /// A violation with the anomaly name `kind` and the explanation `why`, blamed on the response of `job`. `others` are the
    /// other jobs of the counterexample.
    pub(crate) fn blaming(job: usize, others: Vec<usize>, kind: &'static str, why: &'static str) -> Self {
        Self { job, others, fault: Some(Fault { kind, why, denied: job }) }
    }

    pub(crate) fn suspects(&self) -> Vec<usize> {
        std::iter::once(self.job).chain(self.others.iter().copied()).collect()
    }
}

/// Finds the first mandatory job to return that observes a value which no job can have written by then, with that value's late
/// writers. `brings` calls its second argument with each value that an operation writes, and `shows` with each that it
/// observes.
pub(crate) fn find_unexplained<O, T: Copy + Eq + Hash>(
    jobs: &[Job<O>],
    brings: impl Fn(&O, &mut dyn FnMut(T)),
    shows: impl Fn(&O, &mut dyn FnMut(T)),
) -> Option<Unexplained> {
    let mut first: FxHashMap<T, Moment> = HashMap::default();
    // A job that must not take effect has an empty interval.
    for job in jobs.iter().filter(|job| job.call <= job.ret) {
        brings(&job.op, &mut |thing| {
            let call = first.entry(thing).or_insert(job.call);
            *call = job.call.min(*call);
        });
    }
    let mut found: Option<(Moment, usize, T)> = None;
    for (index, job) in jobs.iter().enumerate().filter(|(_, job)| job.must) {
        shows(&job.op, &mut |thing| {
            let is_late = first.get(&thing).is_none_or(|&call| call > job.ret);
            if is_late && found.is_none_or(|(ret, ..)| job.ret < ret) {
                found = Some((job.ret, index, thing));
            }
        });
    }
    let (_, job, thing) = found?;
    let is_late = |job: &Job<O>| {
        let mut is_late = false;
        brings(&job.op, &mut |brought| is_late |= brought == thing);
        is_late
    };
    let others = (0..jobs.len()).filter(|&index| index != job && is_late(&jobs[index])).collect();
    Some(Unexplained { job, others, fault: None })
}
