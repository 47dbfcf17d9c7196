//! What a history says of a lock.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `acquire` | the lock was free, and is held under the value, its fencing token, if there is one | it may become held, under a token that nobody knows | with `condition-failed`: it was held |
//! | `release` t | it was held under t (by whomever, where no token is named), and is free | it may become free | nothing |
//!
//! The token of a release is its argument, or else its result.
//!
//! What a store could do wrong is to let somebody take the lock who was refused it: `two-holders`, with the token that the last
//! holder had got.

use serde_json::Value;

use super::{Names, Said, SingleFault, Vocabulary, VocabularyError, Weak};
use crate::history::{Event, EventType, Operation, Outcome};
use crate::model::mutex::{Attempt, Mutex, MutexOp, Token, TryLock};

impl Vocabulary for Mutex {
    fn name(&self) -> &'static str {
        "mutex"
    }

    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        names: &mut Names<'h>,
    ) -> Result<Option<Said<MutexOp>>, VocabularyError> {
        let answer = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
        let mut token = |value: Option<&'h Value>| {
            value.filter(|value| !value.is_null()).map(|value| {
                let number = value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from));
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
    fn name(&self) -> &'static str {
        Mutex.name()
    }

    fn say<'h>(
        &self,
        operation: &Operation<'h>,
        names: &mut Names<'h>,
    ) -> Result<Option<Said<Attempt>>, VocabularyError> {
        if operation.f() == "acquire" && operation.condition_failed() {
            return Ok(Some(Said::look(Attempt::Rejected)));
        }
        Ok(Mutex.say(operation, names)?.map(|Said { op, weak }| {
            let weak = match weak {
                Weak::Nothing => Weak::Nothing,
                Weak::Anytime(op) => Weak::Anytime(Attempt::Applied(op)),
                Weak::InTime(op) => Weak::InTime(Attempt::Applied(op)),
            };
            Said { op: Attempt::Applied(op), weak }
        }))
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
