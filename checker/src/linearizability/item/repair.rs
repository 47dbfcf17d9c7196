//! Step 5 of the item algorithm (linearizability of a register with unique values), continued: locally reorders an order that
//! satisfies all but a few opaque refusals.
//!
//! A *job* is an operation with the interval in which it must (*mandatory*) or may (*optional*) take effect. An *opaque
//! refusal* of e is a failed condition that shows only that the value was not e. A *block* is a chain of values linked by
//! conditional writes, with their writes and reads. A *blind* write does not depend on the current value.
//!
//! The fix for a refusal of e is usually nearby: a block was placed before the write of e and could have come after it,
//! or an unobserved indeterminate write was left out and could have replaced e. So the [`general`] engine reorders a
//! *stretch* around the refusal, keeping its initial and final state and satisfying every refusal in it. It may add some
//! writes that were left out. All other jobs keep their positions.
//!
//! Example, as (call, return): write 1 (1, 2), an indeterminate write 2 called at 3, and a refusal of 1 (4, 5). The draft
//! omits write 2, since it was not observed. The repair inserts it before the refusal.
//!
//! **Soundness.** Call the prefix, the stretch and the suffix P, W and Q. The states match by construction. Since P W Q
//! respects real time, no job of W returned before one of P was called, and none of Q before one of W was called, however
//! W is ordered. An added write has no return, so it may follow P; it must be called before the first return in Q.
//!
//! Spare blind writes are offered in call order, since an earlier one fits wherever a later one does. Writes conditional
//! on e are offered too.
//!
//! Stretches grow, and each search is bounded, so the time is proportional to the number of unsatisfied refusals. A
//! failed repair proves nothing. A repaired order is accepted only after it is replayed in full.

use std::collections::BTreeMap;

use super::facts::Facts;
use crate::collections::ids::{Id, IdVec, numbered};
use crate::history::Moment;
use crate::linearizability::general::{self, END, Job, JobId, Limits};
use crate::linearizability::lifetimes::Lifetimes;
use crate::specification::Model;
use crate::specification::register::{ABSENT, Need, Register, RegisterOp, Symbol, symbol};

/// How many jobs on each side of a refusal are reordered, in successive attempts.
const REACHES: [usize; 5] = [6, 16, 40, 100, 250];

/// How many unobserved writes of each kind are offered: blind ones, and those conditional on the refused value.
const SPARE: usize = 3;

/// One attempt may take this many steps, multiplied by its entry of `REACHES`.
const ATTEMPT: u64 = 2_000;

/// All attempts together may use the step limit divided by this.
const SHARE: u64 = 4;

/// Turns a *draft*, an order that contains all refusals but violates some, into an order that satisfies them. Returns
/// `None` if none is found within the limits.
pub(super) fn repair(facts: &Facts<'_>, draft: &[JobId], limits: Limits) -> Option<Vec<JobId>> {
    let mut repair = Repair::new(facts, draft);
    let mut limits = Limits { steps: limits.steps / SHARE, ..limits };
    // Once a reach covers the whole draft, a larger one would repeat the same search.
    let distinct = REACHES.partition_point(|&reach| reach < draft.len()) + 1;
    let mut index = 0;
    while let Some(&at) = draft.get(index) {
        if repair.append(at) {
            index += 1;
            continue;
        }
        let mut reaches = REACHES.iter().take(distinct);
        index = reaches.find_map(|&reach| repair.around(draft, index, reach, &mut limits))?;
    }
    is_order(facts.jobs, &repair.done).then_some(repair.done)
}

/// A repair in progress, from the beginning of the order to its end.
struct Repair<'f> {
    facts: &'f Facts<'f>,
    /// The order so far, all of it satisfied, and the state after each job.
    done: Vec<JobId>,
    states: Vec<Symbol>,
    /// For each index in the draft, the first return among the jobs from that index on.
    first_ret: Vec<Moment>,
    /// Whether a job is in the order or the draft.
    used: IdVec<JobId, bool>,
    /// Unused blind writes without a return, in call order.
    blind: Vec<JobId>,
    next_blind: usize,
    /// Unused conditional writes without a return, sorted by the value that they need.
    conditional: Vec<(Symbol, JobId)>,
}

impl<'f> Repair<'f> {
    fn new(facts: &'f Facts<'f>, draft: &[JobId]) -> Self {
        let mut first_ret = vec![END; draft.len() + 1];
        let mut used = IdVec::from(vec![false; facts.jobs.len()]);
        for (index, &at) in draft.iter().enumerate().rev() {
            first_ret[index] = first_ret[index + 1].min(facts.job(at).ret);
            used[at] = true;
        }
        let (mut blind, mut conditional) = (Vec::new(), Vec::new());
        for (at, job) in numbered(facts.jobs) {
            match job.op {
                _ if used[at] || job.must || job.ret != END => {}
                RegisterOp { need: Need::Any, set: Some(_) } => blind.push(at),
                RegisterOp { need: Need::Is(value), set: Some(_) } => conditional.push((value, at)),
                _ => {}
            }
        }
        blind.sort_by_key(|&at| facts.job(at).call);
        conditional.sort_unstable();
        let (done, states) = (Vec::with_capacity(draft.len()), Vec::with_capacity(draft.len()));
        Self { facts, done, states, first_ret, used, blind, next_blind: 0, conditional }
    }

    /// Appends the job `at` to the repaired order. Returns false, and does nothing, if it is illegal in the current state.
    fn append(&mut self, at: JobId) -> bool {
        let state = self.states.last().copied().unwrap_or(ABSENT);
        let Some(state) = Register.step(&state, &self.facts.job(at).op).next() else { return false };
        self.done.push(at);
        self.states.push(state);
        true
    }

    /// Reorders up to `reach` jobs on each side of `draft[index]`, a violated refusal, possibly adding unused writes, and
    /// deducts the steps from `limits`. On success, extends the repaired order and returns the index in `draft` at which to
    /// continue.
    fn around(&mut self, draft: &[JobId], index: usize, reach: usize, limits: &mut Limits) -> Option<usize> {
        let from = self.done.len().saturating_sub(reach);
        let to = (index + reach).min(draft.len());
        let before = from.checked_sub(1).map_or(ABSENT, |last| self.states[last]);
        let mut after = self.states.last().copied().unwrap_or(ABSENT);
        for &at in &draft[index..to] {
            after = self.facts.job(at).op.set.unwrap_or(after);
        }
        let mut among: Vec<JobId> = [&self.done[from..], &draft[index..to]].concat();
        among.extend(self.spare(&draft[index..to], self.first_ret[to]));
        among.sort_unstable_by_key(|&at| self.facts.job(at).call);
        let goal = (to < draft.len()).then_some(after);
        let attempt = Limits { steps: limits.steps.min(reach as u64 * ATTEMPT), ..*limits };
        let (found, steps) = self.stretch(&among, before, goal, attempt);
        limits.steps = limits.steps.saturating_sub(steps);
        let found = found?;
        let mut states = Vec::with_capacity(found.len());
        let mut state = before;
        for &at in &found {
            let next = Register.step(&state, &self.facts.job(at).op).next()?;
            state = next;
            states.push(state);
            self.used[at] = true;
        }
        self.done.truncate(from);
        self.states.truncate(from);
        self.done.extend(found);
        self.states.extend(states);
        Some(to)
    }

    /// A few unused indeterminate writes, called by `until`, that may satisfy the refusal `jobs[0]`: blind ones, and those
    /// conditional on the refused value.
    fn spare(&mut self, jobs: &[JobId], until: Moment) -> Vec<JobId> {
        let may_come = |at: &JobId| !self.used[*at] && self.facts.job(*at).call <= until;
        while self.blind.get(self.next_blind).is_some_and(|&at| self.used[at]) {
            self.next_blind += 1;
        }
        let blind = self.blind[self.next_blind..].iter().copied().take(2 * SPARE);
        let mut found: Vec<JobId> = blind.filter(may_come).take(SPARE).collect();
        // The first of `jobs` is the refusal that is not satisfied.
        if let Some(&refusal) = jobs.first()
            && let Need::Not(value) = self.facts.job(refusal).op.need
        {
            let first = self.conditional.partition_point(|&(needed, _)| needed < value);
            let same = self.conditional[first..].iter().take_while(|&&(needed, _)| needed == value);
            found.extend(same.map(|&(_, at)| at).filter(may_come).take(SPARE));
        }
        found
    }

    /// Searches for an order of the jobs `among` from the state `before` to the state `after` (any state if `None`). Returns
    /// it, if found, and the steps used. Jobs already in the draft or the repaired order are mandatory, and the others
    /// optional.
    fn stretch(
        &self,
        among: &[JobId],
        before: Symbol,
        after: Option<Symbol>,
        limits: Limits,
    ) -> (Option<Vec<JobId>>, u64) {
        let mut names = BTreeMap::from([(ABSENT, ABSENT)]);
        let mut name = |value: Symbol| {
            let next = symbol(names.len());
            *names.entry(value).or_insert(next)
        };
        let mut jobs = Vec::with_capacity(among.len() + 2);
        let start = RegisterOp { need: Need::Any, set: Some(name(before)) };
        jobs.push(Job { op: start, call: Moment::START, ret: Moment::START, must: true });
        // The read that enforces the final state comes at `last`. Returns are capped below it, so that it follows every
        // other job.
        let last = END.previous();
        for &at in among {
            let Job { op, call, ret, .. } = *self.facts.job(at);
            let op = op.renamed(&mut name);
            jobs.push(Job { op, call, ret: ret.min(last.previous()), must: self.used[at] });
        }
        if let Some(after) = after {
            let goal = RegisterOp { need: Need::Is(name(after)), set: None };
            jobs.push(Job { op: goal, call: last, ret: last, must: true });
        }
        let lifetimes = Lifetimes::new(&jobs, &[ABSENT], symbol(names.len()), true);
        let outcome = general::search(&Register, &lifetimes, &jobs, limits);
        let own = |job: JobId| job.index().checked_sub(1).and_then(|job| among.get(job)).copied();
        (outcome.order.map(|order| order.into_iter().filter_map(own).collect()), outcome.steps)
    }
}

/// Whether `order` is a linearization: it is legal, respects real time, repeats no job, and contains every mandatory job.
fn is_order(jobs: &[Job<RegisterOp>], order: &[JobId]) -> bool {
    let mut placed = IdVec::from(vec![false; jobs.len()]);
    let (mut state, mut last_call) = (ABSENT, Moment::START);
    for &at in order {
        let job = &jobs[at.index()];
        last_call = job.call.max(last_call);
        let Some(next) = Register.step(&state, &job.op).next() else { return false };
        if job.ret < last_call || std::mem::replace(&mut placed[at], true) {
            return false;
        }
        state = next;
    }
    // A job that needs nothing and changes nothing fits anywhere, so it may be omitted.
    let says_nothing = |job: &Job<RegisterOp>| job.op == RegisterOp { need: Need::Any, set: None };
    jobs.iter().zip(placed.iter()).all(|(job, &placed)| placed || !job.must || says_nothing(job))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER: u32 = u32::MAX;

    fn job(need: Need, set: Option<Symbol>, call: u32, ret: u32) -> Job<RegisterOp> {
        Job { op: RegisterOp { need, set }, call: call.into(), ret: ret.into(), must: ret != NEVER }
    }

    fn job_ids(indexes: &[usize]) -> Vec<JobId> {
        indexes.iter().copied().map(JobId::new).collect()
    }

    #[test]
    fn a_replay_lets_only_orders_pass() {
        let jobs = [
            job(Need::Any, Some(1), 1, 2),
            job(Need::Any, Some(2), 3, 6),
            job(Need::Not(1), None, 4, 5),
            job(Need::Is(2), Some(3), 7, NEVER),
        ];
        assert!(is_order(&jobs, &job_ids(&[0, 1, 2])));
        assert!(is_order(&jobs, &job_ids(&[0, 1, 2, 3])), "what is optional may take effect");
        assert!(!is_order(&jobs, &job_ids(&[0, 2, 1])), "1 is in force");
        assert!(!is_order(&jobs, &job_ids(&[2, 0, 1])), "0 ended before 2 was called");
        assert!(!is_order(&jobs, &job_ids(&[0, 1, 3, 2])), "2 ended before 3 was called");
        assert!(!is_order(&jobs, &job_ids(&[0, 1, 2, 2])), "2 comes twice");
        assert!(!is_order(&jobs, &job_ids(&[0, 1])), "a refusal is missing");
        assert!(!is_order(&jobs, &job_ids(&[1, 2])), "a write is missing");
    }

    #[test]
    fn a_write_that_nobody_saw_lets_a_refusal_be_true() {
        let limits = Limits { steps: 1_000_000, bytes: 1 << 20 };
        let mut jobs = vec![
            job(Need::Any, Some(1), 1, 2),
            job(Need::Any, Some(2), 3, NEVER),
            job(Need::Not(1), None, 4, 5),
        ];
        let facts = Facts::new(&jobs, 3).expect("they do not contradict each other");
        assert_eq!(repair(&facts, &job_ids(&[0, 2]), limits), Some(job_ids(&[0, 1, 2])));
        // A write that is called after the refusal returned cannot explain it.
        jobs.swap(1, 2);
        jobs[2].call = 6.into();
        let facts = Facts::new(&jobs, 3).expect("they do not contradict each other");
        assert_eq!(repair(&facts, &job_ids(&[0, 1]), limits), None);
    }
}
