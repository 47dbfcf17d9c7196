//! Verifies linearizability counterexamples of locks, which are free at first.
//!
//! The *members* (the counterexample's operations) are *strong*: they count as recorded. All others are *weak*: optional, and
//! without their responses.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `acquire`, ok → t | it was free, and is held under the fencing token t, if that is not null |
//! | `acquire`, info | the same, under an unknown token |
//! | `acquire`, `condition-failed` | it saw that it was held |
//! | `release` t, ok or info | it was held under t, and is free |
//!
//! The token of a release is its argument or else its result; one without a token gives back whatever is held.
//!
//! Two acquires whose fencing tokens cannot increase have no linearization.

use serde_json::Value;

use super::super::search::Exhausted;
use super::super::semantics::Interpretation;
use super::super::symbols::Symbols;
use super::generic;
use crate::evidence::{integer, ok_result};
use crate::history::Operation;
use crate::specification::Job;
use crate::specification::mutex::{Attempt, MutexOp, Token, TryLock};

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<Attempt>> {
    let mut token = |value: Option<&'h Value>| {
        let value = value.filter(|value| !value.is_null())?;
        Some(Token { name: symbols.of(value), number: integer(value) })
    };
    let (full, weak) = match operation.f() {
        "acquire" if operation.condition_failed() => return Some(Interpretation::look(Attempt::Rejected)),
        "acquire" => (MutexOp::Acquire(token(ok_result(operation))), MutexOp::Acquire(None)),
        "release" => {
            let asked = Some(operation.argument()).filter(|argument| !argument.is_null());
            let release = MutexOp::Release(token(asked.or(ok_result(operation))));
            (release, release)
        }
        _ => return None,
    };
    Some(Interpretation::in_time(Attempt::Applied(full), Attempt::Applied(weak)))
}

/// Whether the strong operations have a linearization, with any of the weak ones between them. Deducts its work from the budget
/// `steps`, and fails if that runs out.
pub(in super::super) fn can_be_ordered(
    strong: &[&Job<Attempt>],
    weak: &[&Job<Attempt>],
    steps: &mut u64,
) -> Result<bool, Exhausted> {
    let number = |job: &Job<Attempt>| match job.op {
        Attempt::Applied(MutexOp::Acquire(Some(token))) if job.must => token.number,
        _ => None,
    };
    if let [one, other] = strong
        && let (Some(first), Some(second)) = (number(one), number(other))
        && !(first < second && one.call <= other.ret || second < first && other.call <= one.ret)
    {
        return Ok(false);
    }
    generic::can_be_ordered(&TryLock, strong, weak, steps)
}
