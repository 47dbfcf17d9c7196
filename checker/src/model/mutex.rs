//! The model `mutex`: a lock, initially free. A numeric *fencing token* must exceed all earlier ones.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `acquire` | the lock was free, and is held under the value, its fencing token, if there is one | it may become held, under an unknown token | with `condition-failed`: it was held |
//! | `release` t | it was held under t (by any holder, if no token is given), and is free | it may become free | nothing |
//!
//! The token of a release is its argument, or else its result.
//!
//! The injectable fault is `two-holders`: a rejected acquire succeeds instead, with the previous holder's token.
//!
//! The search for a linearization orders *jobs*: operations with the intervals in which they may take effect. A *grant* is an
//! acknowledged `acquire`.

use std::collections::BTreeSet;

use serde_json::Value;

use super::descriptor::{
    ANY, Access, Descriptor, FinalState, Function, Initial, ModelKind, Shape, Staleness, one, replica_read,
};
use super::fencing_token::{self, Fenced};
use crate::anomaly::NONLINEARIZABLE;
use crate::history::payload::LEASE_MS;
use crate::history::{Event, EventType, History, Moment, Operation, Outcome};
use crate::linearizability::general::{END, Job};
use crate::linearizability::modelled::{
    Modelled, Names, Said, SingleFault, Translated, Unexplained, Vocabulary, Weak,
};
use crate::provenance::ObjectKind;
use crate::specification::mutex::{Attempt, TryLock};
pub use crate::specification::mutex::{Lock, Mutex, MutexOp, Token};

/// The shape of an `acquire` argument: anything without a lease. This model's lock never expires, so it would report a
/// correct grant after an expired lease as a violation.
const NO_LEASE: Shape = Shape {
    expected: "no lease (the model `leased-mutex` has leases)",
    fits: |_, value| value.get(LEASE_MS).is_none(),
};

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "mutex",
    kind: ModelKind::Objects,
    about: "a lock: `acquire`, `release`, with the holder's fencing token",
    functions: &[
        Function { name: "acquire", access: Access::Conditional, argument: NO_LEASE, result: ANY },
        Function { name: "release", access: Access::Conditional, argument: ANY, result: ANY },
        replica_read(ANY),
    ],
    is_inferred: |_| true,
    initial: Initial::Unsupported,
    validate: |history| Modelled::new(TryLock).validate(history),
    promises: &["linearizable", "dynamodb-region"],
    default_promise: "linearizable",
    checks: |_| one(Fenced(Modelled::new(TryLock))),
    replicated: None,
    provenance: Some(ObjectKind::Lock),
    staleness: Staleness::Checked,
    final_state: FinalState::MarkedRequests,
    impossible_result: |_, _| None,
    why_vacuous: |history| {
        (!has_second_acquire(history)).then_some("no lock had two acquires that got a response")
    },
    test_needs: "clients that compete for a lock",
};

/// Whether two acquires of one lock got a response. Mutual exclusion cannot be violated with fewer.
fn has_second_acquire(history: &History<'_>) -> bool {
    let mut locks = BTreeSet::new();
    let mut answered =
        history.operations().iter().filter(|op| op.f() == "acquire" && op.outcome() != Outcome::Info);
    answered.any(|acquire| !locks.insert(acquire.key()))
}

impl Vocabulary for Mutex {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<MutexOp> {
        let answer = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
        let mut token = |value: Option<&'h Value>| {
            value.filter(|value| !value.is_null()).map(|value| {
                let number = fencing_token::token(value);
                Token { name: names.value(value), number }
            })
        };
        let said = match operation.f() {
            "acquire" => {
                Said { op: MutexOp::Acquire(token(answer)), weak: Weak::InTime(MutexOp::Acquire(None)) }
            }
            "release" => {
                let token = token(Some(operation.argument())).or_else(|| token(answer));
                Said::change_in_time(MutexOp::Release(token))
            }
            _ => return Err(self.unknown(operation)),
        };
        Ok(Some(said).filter(|_| operation.outcome() != Outcome::Fail))
    }

    fn faults(&self, operations: &[Operation<'_>]) -> Vec<SingleFault> {
        let acquisitions =
            || operations.iter().enumerate().filter(|(_, operation)| operation.f() == "acquire");
        let taken = acquisitions().filter(|(_, operation)| operation.outcome() == Outcome::Ok);
        let mut taken: Vec<(usize, usize)> =
            taken.filter_map(|(at, holder)| Some((holder.ret?, at))).collect();
        taken.sort_unstable();
        let refused = acquisitions().filter(|(_, operation)| operation.condition_failed());
        let fault = |(at, refused): (usize, &Operation<'_>)| {
            let before = taken.partition_point(|&(ret, _)| ret < refused.call);
            let (_, other) = taken[before.checked_sub(1)?];
            Some(SingleFault { kind: "two-holders", at, other, amid_writes: false })
        };
        refused.filter_map(fault).collect()
    }

    fn answer(
        &self,
        fault: SingleFault,
        operations: &[Operation<'_>],
        operation: &Operation<'_>,
        completion: &mut Event,
    ) {
        if operation.index == operations[fault.at].index {
            completion.kind = EventType::Ok;
            completion.value = operations[fault.other].result().cloned().unwrap_or_default().into();
            completion.error = None;
        }
    }
}

impl Vocabulary for TryLock {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        Mutex.name()
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<Attempt> {
        if !(NO_LEASE.fits)(operation, operation.argument()) {
            return Err(self.shape(operation, NO_LEASE.expected, operation.argument()));
        }
        if operation.f() == "acquire" && operation.condition_failed() {
            return Ok(Some(Said::look(Attempt::Rejected)));
        }
        Ok(Mutex.say(operation, names)?.map(|said| said.map(Attempt::Applied)))
    }

    fn unexplained(&self, jobs: &[Job<Attempt>]) -> Option<Unexplained> {
        let grants = grants(jobs);
        // In order of tokens, look for a token that was granted twice, or for a grant that was invoked after one with a
        // greater token had returned.
        let (job, other) = grants.windows(2).find_map(|pair| {
            let (lower, higher) = (pair[0], pair[1]);
            let is_late = jobs[lower.job].call > higher.first_end.0;
            let twice = (lower.number == higher.number).then_some((higher.job, lower.job));
            twice.or(is_late.then_some((lower.job, higher.first_end.1)))
        })?;
        let why = "The lock was granted under a fencing token that was no greater than an earlier one";
        Some(Unexplained::blaming(job, vec![other], NONLINEARIZABLE, why))
    }

    /// Ends the interval of each indeterminate release when a greater token is granted, since its token releases nothing
    /// after that.
    fn tighten(&self, jobs: &mut Vec<Job<Attempt>>) {
        let grants = grants(jobs);
        for job in jobs.iter_mut().filter(|job| !job.must) {
            if let Attempt::Applied(MutexOp::Release(Some(Token { number: Some(number), .. }))) = job.op
                && let Some(greater) = grants.get(grants.partition_point(|grant| grant.number <= number))
            {
                job.ret = job.ret.min(greater.first_end.0);
            }
        }
    }

    fn faults(&self, operations: &[Operation<'_>]) -> Vec<SingleFault> {
        Mutex.faults(operations)
    }

    fn answer(
        &self,
        fault: SingleFault,
        operations: &[Operation<'_>],
        operation: &Operation<'_>,
        completion: &mut Event,
    ) {
        Mutex.answer(fault, operations, operation, completion);
    }
}

/// An acknowledged acquire whose token is a number.
#[derive(Clone, Copy)]
struct Grant {
    number: i128,
    job: usize,
    /// The first response among this grant and those with greater tokens, and its job.
    first_end: (Moment, usize),
}

/// The grants that must take effect and have an integer token, in ascending order of token.
fn grants(jobs: &[Job<Attempt>]) -> Vec<Grant> {
    let grant = |(job, acquire): (usize, &Job<Attempt>)| match acquire.op {
        Attempt::Applied(MutexOp::Acquire(Some(token))) if acquire.must => {
            Some(Grant { number: token.number?, job, first_end: (acquire.ret, job) })
        }
        _ => None,
    };
    let mut grants: Vec<Grant> = jobs.iter().enumerate().filter_map(grant).collect();
    grants.sort_unstable_by_key(|grant| (grant.number, grant.first_end));
    let mut first_end = (END, usize::MAX);
    for grant in grants.iter_mut().rev() {
        first_end = first_end.min(grant.first_end);
        grant.first_end = first_end;
    }
    grants
}
