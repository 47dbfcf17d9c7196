//! Shrinks the search for a register's linearization without changing its result.
//!
//! A *job* is an operation with the interval in which it may take effect. A *mandatory* job must take effect. A job *needs* the
//! value that it read or that its condition required. A *weakened* write is one whose response is ignored while a
//! counterexample is minimised.
//!
//! Weakened and indeterminate writes are *optional*: they may or may not take effect, and trying both for each is
//! exponential. Most can be decided in advance. (Rystsov's and Redpanda's checkers do so for conditional writes; the
//! general form and its proofs are this project's.)
//!
//! *Unneeded* (Lemma 1). An optional write whose value no job needs can be dropped. In an order that contains it, the
//! next job does not depend on its value and writes blindly, so the order stays legal without it. This fails if some job
//! needs a value *not* to be current (an opaque failed condition): any write can help then, so all are kept.
//!
//! *Needed* (Lemma 2). If a mandatory job needs a value with a single writer, that writer must take effect before the
//! first such job returns. It can be delayed until just before the first of them, or to the end of its own interval: the
//! previous value then lasts longer, which affects only jobs that need it *not* to be current. For example, if an
//! indeterminate write of 5 is called at 1 and the only read of 5 spans (8, 9), the write becomes mandatory over (8, 9).
//!
//! *Junk.* Values that no job needs are interchangeable, and share one symbol.
//!
//! *Deletes* all write the same value, so they are not decided here. An optional one is dropped if no job needs absence
//! after its call, or if it ended before any mandatory job began (the item can then still be in its initial state).

use super::problem::Problem;
use crate::collections::groups::Buckets;
use crate::collections::ids::{IdVec, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, Job, JobId};
use crate::linearizability::lifetimes::Lifetimes;
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol, symbol};

/// How to treat jobs that need a value *not* to be current.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reduction {
    /// Keep every optional write that might satisfy one. Both results of the search are reliable.
    Exact,
    /// Drop unneeded optional writes anyway. Only a result of *linearizable* is reliable.
    Aggressive,
}

#[derive(Debug)]
pub(crate) struct Reduced {
    pub(crate) jobs: Vec<Job<RegisterOp>>,
    /// The index of each job in the original problem.
    pub(crate) origins: IdVec<JobId, JobId>,
    pub(crate) lifetimes: Lifetimes,
}

impl Reduced {
    pub(crate) fn new(problem: &Problem, reduction: Reduction) -> Self {
        let mut draft = Draft::new(problem, reduction);
        draft.decide();
        draft.tighten();
        draft.finish()
    }
}

/// What is known of one value during the reduction.
#[derive(Debug, Clone, Copy)]
struct Fact {
    /// How many jobs write it. Being an initial value counts as one.
    writers: u32,
    /// The index of the last job that writes it, or `usize::MAX` if none does.
    writer: usize,
    /// Some job that is kept needs it.
    needed: bool,
    /// Some job that must take effect needs it.
    demanded: bool,
    /// Some job needs it not to be current.
    avoided: bool,
    /// The first return, and the first call, of the jobs that demand it.
    first_ret: Moment,
    first_call: Moment,
    /// How many decided writers (see `Draft::decided`) demand it and do not have their final interval yet.
    pending: u32,
}

impl Fact {
    /// Lowers `first_ret` and `first_call` to those of `job`, a mandatory job that needs the value.
    fn observed_by(&mut self, job: &Job<RegisterOp>) {
        self.first_ret = self.first_ret.min(job.ret);
        self.first_call = self.first_call.min(job.call);
    }
}

struct Draft {
    jobs: Vec<Job<RegisterOp>>,
    kept: Vec<bool>,
    /// The *decided* writers: jobs that were optional, but must have taken effect because a mandatory job needs their
    /// value.
    decided: Vec<usize>,
    facts: Vec<Fact>,
    /// Whether some job needs a value not to be current.
    avoids: bool,
    initial: Vec<Symbol>,
}

impl Draft {
    fn new(problem: &Problem, reduction: Reduction) -> Self {
        let jobs = problem.jobs.clone();
        let fact = Fact {
            writers: 0,
            writer: usize::MAX,
            needed: false,
            demanded: false,
            avoided: false,
            first_ret: END,
            first_call: END,
            pending: 0,
        };
        let mut facts = vec![fact; problem.values];
        for &value in &problem.initial {
            facts[value as usize].writers = 1;
        }
        let mut avoids = false;
        for (at, job) in jobs.iter().enumerate() {
            if let Some(value) = job.op.set {
                let fact = &mut facts[value as usize];
                fact.writers += 1;
                fact.writer = at;
            }
            if let Need::Not(value) = job.op.need {
                facts[value as usize].avoided = true;
                avoids = true;
            }
        }
        let spare = avoids && reduction == Reduction::Exact;
        let kept = jobs.iter().map(|job| job.must || spare).collect();
        Self { jobs, kept, decided: Vec::new(), facts, avoids, initial: problem.initial.clone() }
    }

    /// Marks as kept the optional writes whose values a kept job needs. The only writer of a value that a mandatory job
    /// needs becomes mandatory too.
    fn decide(&mut self) {
        let optional = self.optional_writers();
        let mut raised = Vec::new();
        for at in 0..self.jobs.len() {
            if self.kept[at] {
                self.need(at, &mut raised);
            }
        }
        while let Some(value) = raised.pop() {
            let fact = self.facts[value as usize];
            for &at in optional.of(value) {
                let decided = fact.demanded && fact.writers == 1 && !self.jobs[at].must;
                if decided {
                    self.jobs[at].must = true;
                    self.decided.push(at);
                }
                if decided || !self.kept[at] {
                    self.kept[at] = true;
                    self.need(at, &mut raised);
                }
            }
        }
    }

    /// Marks the value that the job `at` needs as needed, and as demanded if the job is mandatory. Pushes the value to `raised`
    /// if either mark is new.
    fn need(&mut self, at: usize, raised: &mut Vec<Symbol>) {
        let Job { op: RegisterOp { need: Need::Is(value), .. }, must, .. } = self.jobs[at] else { return };
        let fact = &mut self.facts[value as usize];
        if !fact.needed || (must && !fact.demanded) {
            raised.push(value);
        }
        fact.needed = true;
        fact.demanded |= must;
    }

    fn optional_writers(&self) -> Buckets {
        let writes = |job: &Job<RegisterOp>| if job.must { None } else { job.op.set };
        Buckets::of_indexes(self.facts.len(), self.jobs.iter().map(writes))
    }

    /// Narrows the interval of each optional write that was made mandatory to that in which its value is first needed. The call
    /// stays if some job needs a value not to be current. Writes are narrowed after those that need their value; those in a
    /// cycle are skipped, and cannot take effect anyway.
    fn tighten(&mut self) {
        let mut is_decided = vec![false; self.jobs.len()];
        for &at in &self.decided {
            is_decided[at] = true;
        }
        for (job, &decided) in self.jobs.iter().zip(&is_decided) {
            let Need::Is(value) = job.op.need else { continue };
            let fact = &mut self.facts[value as usize];
            if decided {
                fact.pending += 1;
            } else if job.must {
                fact.observed_by(job);
            }
        }
        let value_of = |job: &Job<RegisterOp>| job.op.set.unwrap_or(ABSENT) as usize;
        let mut ready: Vec<usize> = self
            .decided
            .iter()
            .copied()
            .filter(|&at| self.facts[value_of(&self.jobs[at])].pending == 0)
            .collect();
        while let Some(at) = ready.pop() {
            let fact = self.facts[value_of(&self.jobs[at])];
            let job = &mut self.jobs[at];
            if !self.avoids {
                job.call = job.call.max(fact.first_call.min(job.ret));
            }
            job.ret = job.ret.min(fact.first_ret);
            let Need::Is(value) = job.op.need else { continue };
            let fact = &mut self.facts[value as usize];
            fact.observed_by(job);
            fact.pending -= 1;
            if fact.pending == 0 && fact.writer < is_decided.len() && is_decided[fact.writer] {
                ready.push(fact.writer);
            }
        }
    }

    /// Returns the reduced problem: without useless optional deletes and the jobs that are not kept, and with one symbol for
    /// all values that no job needs to be current or not current.
    fn finish(mut self) -> Reduced {
        self.drop_idle_deletes();
        let junk = symbol(self.facts.len());
        let mut jobs = Vec::with_capacity(self.jobs.len());
        let mut origins = IdVec::default();
        for (at, (mut job, kept)) in numbered(self.jobs.into_iter().zip(self.kept)) {
            if !kept {
                continue;
            }
            if let Some(value) = job.op.set {
                let fact = &self.facts[value as usize];
                if !fact.needed && !fact.avoided {
                    job.op.set = Some(junk);
                }
            }
            jobs.push(job);
            origins.push(at);
        }
        let lifetimes = Lifetimes::new(&jobs, &self.initial, junk, self.avoids);
        Reduced { jobs, origins, lifetimes }
    }

    /// Leaves out optional deletes that come too early or too late to be of use.
    fn drop_idle_deletes(&mut self) {
        let (mut first_call, mut last_ret, mut last_need) = (END, Moment::START, Moment::START);
        let mut for_others = self.avoids;
        for (job, _) in self.jobs.iter().zip(&self.kept).filter(|&(_, &kept)| kept) {
            let needs = job.op.need == Need::Is(ABSENT);
            if job.must {
                first_call = first_call.min(job.call);
                last_ret = last_ret.max(job.ret);
                last_need = if needs { last_need.max(job.ret) } else { last_need };
            } else {
                for_others |= needs;
            }
        }
        if for_others {
            last_need = last_ret;
        }
        for (job, kept) in self.jobs.iter().zip(&mut self.kept) {
            if !job.must && job.op.set == Some(ABSENT) {
                *kept &= job.call <= last_need && job.ret >= first_call;
            }
        }
    }
}
