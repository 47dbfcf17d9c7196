//! Decides whether the linearizability check of a register detects an injected fault, and if not, why.
//!
//! The *mutated history* has the responses that the fault would have caused. The *linearization* is the order that explains the
//! recorded one. A *job* is an operation with the interval in which it may take effect.
//!
//! The first rule that matches applies:
//!
//! 1. No response differs. If the state differed until the end, nothing observed it (`no-later-read`), or the observations
//!    fit both states (`indistinguishable`: a rejection without an old image). If a write erased the difference, that write
//!    was `indeterminate` or blind (`next-write-is-blind`), since an old image would have differed.
//! 2. Responses differ, and the check rejects the mutated history.
//! 3. It would reject it if every indeterminate operation had the effect and the moment that the linearization gives
//!    it: `indeterminate`.
//! 4. Otherwise `concurrent`. The mutated history is always invalid in the linearization's order, since the two states
//!    differ from the fault to the first changed response. So another order explains it, which needs overlapping
//!    operations.

use super::super::general::{Answer, Job, Limits};
use super::mutations::Mutation;
use super::{Outcome, Subject};
use crate::collections::ids::{Id, IdVec};
use crate::history::Moment;
use crate::linearizability::register::object::{Action, Entry};
use crate::linearizability::register::problem::{Problem, as_recorded};
use crate::sensitivity::{
    CONCURRENT, INDETERMINATE, INDISTINGUISHABLE, NEXT_WRITE_IS_BLIND, NO_LATER_READ, Reason, UNDECIDED,
};
use crate::specification::register::RegisterOp;

/// The limits for checking one mutated history. The specialized register algorithm needs far less; these bound the general
/// search on histories that it cannot decide.
const LIMITS: Limits = Limits { steps: 200_000, bytes: 64 << 20 };

/// Checks the mutated history. Returns `Ok` if the fault is detected, or else the reason why not.
pub(super) fn of(subject: &Subject<'_, '_>, mutation: &Mutation) -> Outcome {
    if mutation.changes.is_empty() {
        return Err(unseen(subject, mutation));
    }
    let copy = changed(subject, mutation);
    match solve(subject, copy.clone()) {
        Answer::Not { .. } => return Ok(()),
        Answer::Unknown { .. } => return Err(&UNDECIDED),
        Answer::Linearizable => {}
    }
    if copy.iter().all(|job| job.must) {
        return Err(&CONCURRENT);
    }
    match solve(subject, settled(subject, mutation, &copy)) {
        Answer::Not { .. } => Err(&INDETERMINATE),
        Answer::Unknown { .. } => Err(&UNDECIDED),
        Answer::Linearizable => Err(&CONCURRENT),
    }
}

/// The reason why a fault that changes no response goes undetected (rule 1 in the header).
fn unseen(subject: &Subject<'_, '_>, mutation: &Mutation) -> &'static Reason {
    match mutation
        .until
        .map(|position| &subject.object.entries[subject.linearization.order[position].index()])
    {
        None if mutation.looked => &INDISTINGUISHABLE,
        None => &NO_LATER_READ,
        Some(Entry { ret: None, .. }) => &INDETERMINATE,
        Some(Entry { action: Action::Write { .. }, .. }) => &NEXT_WRITE_IS_BLIND,
        Some(_) => &INDISTINGUISHABLE,
    }
}

/// The jobs of the mutated history.
pub(super) fn changed(subject: &Subject<'_, '_>, mutation: &Mutation) -> Vec<Job<RegisterOp>> {
    let mut jobs = subject.whole.jobs.clone();
    for &(at, action) in &mutation.changes {
        jobs[at.index()] = as_recorded(&Entry { action, ..subject.object.entries[at.index()] });
    }
    jobs
}

fn solve(subject: &Subject<'_, '_>, jobs: Vec<Job<RegisterOp>>) -> Answer {
    Problem::new(jobs, subject.whole.values).solve(subject.engine, LIMITS).answer
}

/// The mutated history with each indeterminate operation fixed: it takes effect at its moment in the linearization, or
/// never. Moments are doubled, so that these fall between the others.
fn settled(subject: &Subject<'_, '_>, mutation: &Mutation, copy: &[Job<RegisterOp>]) -> Vec<Job<RegisterOp>> {
    let doubled = |moment: Moment| u32::from(moment) * 2;
    let mut at_moment = IdVec::from(vec![None; copy.len()]);
    for (&at, &moment) in subject.linearization.order.iter().zip(&subject.linearization.moments) {
        at_moment[at] = Some(Moment::from(doubled(moment) + 1));
    }
    for &at in &mutation.unapplied {
        at_moment[at] = None;
    }
    let settle = |(job, &moment): (&Job<RegisterOp>, &Option<Moment>)| {
        let whole = || (doubled(job.call).into(), doubled(job.ret).into());
        let (call, ret) = if job.must { whole() } else { (moment?, moment?) };
        Some(Job { op: job.op, call, ret, must: true })
    };
    let mut jobs: Vec<_> = copy.iter().zip(at_moment.iter()).filter_map(settle).collect();
    jobs.sort_by_key(|job| job.call);
    jobs
}
