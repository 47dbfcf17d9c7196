//! Step 5 of the item algorithm (linearizability of a register with unique values): opaque refusals, the failed conditions that
//! do not report the value they observed.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. A *conflict* is a
//! few jobs that are suspected to contradict each other.
//!
//! A refusal of e shows only that the value differed from e at some moment of its interval. The earlier steps ignore
//! refusals, so their conflicts remain valid. If they find an order, each refusal is inserted where the state is not e.
//!
//! In an order, a job may take effect at any moment between the last call up to it and the first return from it onward.
//! Two schedules are tried, the earliest and the latest; with fixed moments, the refusals are independent. The earliest
//! works wherever the client had observed e before it sent the condition, and usually elsewhere. A remaining refusal is
//! either *impossible* (Lemma 3, at [`impossible`]), which is a conflict, or is left to [`repair`].
//!
//! Example, as (call, return): write 1 (1, 2), write 2 (3, 6), a refusal of 1 (4, 5). The earliest schedule puts the
//! writes at 1 and 3, so the refusal follows both and observes 2.

use super::facts::Facts;
use super::{Conflict, repair};
use crate::collections::ids::{Id, numbered};
use crate::history::Moment;
use crate::linearizability::general::{END, Job, JobId, Limits};
use crate::specification::register::{ABSENT, Need, RegisterOp, Symbol};

/// Inserts all opaque refusals into `order`, reordering nearby jobs within `limits` if necessary. Returns `None` if no position
/// was found for one of them, and a conflict if no order can satisfy it.
pub(super) fn insert(
    facts: &Facts<'_>,
    order: Vec<JobId>,
    limits: Limits,
) -> Result<Option<Vec<JobId>>, Conflict> {
    let jobs = facts.jobs;
    if !jobs.iter().any(is_refusal) {
        return Ok(Some(order));
    }
    let mut earliest = Vec::with_capacity(order.len());
    let mut latest = vec![END; order.len()];
    let mut moment = Moment::START;
    for &at in &order {
        moment = facts.job(at).call.max(moment);
        earliest.push(moment);
    }
    let mut moment = END;
    for (index, &at) in order.iter().enumerate().rev() {
        moment = facts.job(at).ret.min(moment);
        latest[index] = moment;
    }
    let (draft, missed) = with_moments(jobs, &order, &earliest);
    if missed.is_empty() {
        return Ok(Some(draft));
    }
    let (other, missed_late) = with_moments(jobs, &order, &latest);
    if missed_late.is_empty() {
        return Ok(Some(other));
    }
    match missed.into_iter().find_map(|at| impossible(facts, at)) {
        Some(conflict) => Err(conflict),
        None => {
            let half = Limits { steps: limits.steps / 2, ..limits };
            Ok(repair::repair(facts, &draft, half).or_else(|| repair::repair(facts, &other, half)))
        }
    }
}

/// Whether `job` is a mandatory opaque refusal.
pub(super) fn is_refusal(job: &Job<RegisterOp>) -> bool {
    job.must && matches!(job.op.need, Need::Not(_))
}

/// Inserts the refusals into `order`, whose jobs take effect at `moments`. Returns the new order, and the refusals that
/// it does not satisfy, which are placed at the start of their intervals.
fn with_moments(jobs: &[Job<RegisterOp>], order: &[JobId], moments: &[Moment]) -> (Vec<JobId>, Vec<JobId>) {
    // The state before the job at each position, and after the last.
    let mut states: Vec<Symbol> = Vec::with_capacity(order.len() + 1);
    let mut state = ABSENT;
    states.push(state);
    for &at in order {
        state = jobs[at.index()].op.set.unwrap_or(state);
        states.push(state);
    }
    // For each position, the next one with a different state.
    let mut changes = vec![states.len(); states.len()];
    for index in (0..states.len() - 1).rev() {
        changes[index] = if states[index] == states[index + 1] { changes[index + 1] } else { index + 1 };
    }
    let (mut additions, mut missed): (Vec<(usize, JobId)>, Vec<JobId>) = (Vec::new(), Vec::new());
    for (at, job) in numbered(jobs).filter(|(_, job)| is_refusal(job)) {
        let Need::Not(value) = job.op.need else { continue };
        // The refusal may be inserted at any index in `first..=last`: after every job that takes effect before its
        // call, and before every job that takes effect after its return.
        let first = moments.partition_point(|&moment| moment < job.call);
        let last = moments.partition_point(|&moment| moment <= job.ret);
        let index = if states[first] == value { changes[first] } else { first };
        if index > last {
            missed.push(at);
            additions.push((first, at));
        } else {
            additions.push((index, at));
        }
    }
    additions.sort_unstable_by_key(|&(index, at)| (index, jobs[at.index()].call));
    let mut additions = additions.into_iter().peekable();
    let mut result = Vec::with_capacity(order.len());
    for index in 0..states.len() {
        while let Some((_, at)) = additions.next_if(|&(before, _)| before == index) {
            result.push(at);
        }
        result.extend(order.get(index));
    }
    (result, missed)
}

/// The conflict of a refusal of e, if e was certainly current from the refusal's call to its return.
///
/// **Lemma 3.** Let e, not absence, have one writer, which certainly took effect. Let b be the first return among the
/// writer and the mandatory plain reads of e, and d the last call among them and the job that certainly replaced e. If b
/// is before the call of a refusal of e, and d after its return, there is no order. *Proof.* In any order e is current
/// during one stretch, since it is written once. The job that returned at b wrote or read e, so the stretch began by b.
/// The job called at d wrote, read or replaced e, so the stretch had not ended before d. The refusal took effect between
/// b and d, within the stretch. Optional jobs cannot help: if one ended the stretch before d, the job called at d would
/// be impossible. An indeterminate write has no return, so it never gives b; it counts as the writer or gives d only if
/// it certainly took effect (Lemma 2). [`Facts::new`] rejects values with several writers, and the lemma uses neither
/// absence nor optional deletes.
fn impossible(facts: &Facts<'_>, at: JobId) -> Option<Conflict> {
    let refusal = facts.job(at);
    let Need::Not(value) = refusal.op.need else { return None };
    let fact = facts.value(value);
    let write = fact.writer.filter(|&writer| value != ABSENT && facts.taken[writer])?;
    let writer = facts.job(write);
    let from = fact.first_ret.min(writer.ret);
    let seen = fact.last_call.max(writer.call);
    let replaced = fact.heir.map_or(Moment::START, |heir| facts.job(heir).call);
    if from >= refusal.call || seen.max(replaced) <= refusal.ret {
        return None;
    }
    let mut suspects = facts.with_observer(write);
    suspects.push(at);
    if let Some(heir) = fact.heir.filter(|_| seen <= refusal.ret) {
        suspects.extend(facts.with_observer(heir));
    }
    let is_end = |&at: &JobId| {
        let job = facts.job(at);
        let reads = job.op == RegisterOp { need: Need::Is(value), set: None };
        facts.taken[at] && reads && (job.ret == from || job.call == seen)
    };
    suspects.extend(facts.taken.ids().filter(is_end));
    Some(Conflict::between(facts.jobs, &suspects))
}
