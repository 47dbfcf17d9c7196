//! Locks, free at first.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `acquire`, ok → t | it was free, and is held under the fencing token t, if that is not null |
//! | `acquire`, info | the same, under an unknown token |
//! | `acquire`, `condition-failed` | it saw that it was held |
//! | `release` t, ok or info | it was held under t, and is free |
//!
//! The token of a release is its argument or else its result; one without a token gives back whatever is held.

use serde_json::Value;

use super::{Interpretation, Symbols, answer, whole};
use crate::history::Operation;
use crate::specification::mutex::{Attempt, MutexOp, Token};

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<Attempt>> {
    let mut token = |value: Option<&'h Value>| {
        let value = value.filter(|value| !value.is_null())?;
        Some(Token { name: symbols.of(value), number: whole(value) })
    };
    let (full, weak) = match operation.f() {
        "acquire" if operation.condition_failed() => return Some(Interpretation::look(Attempt::Rejected)),
        "acquire" => (MutexOp::Acquire(token(answer(operation))), MutexOp::Acquire(None)),
        "release" => {
            let asked = Some(operation.argument()).filter(|argument| !argument.is_null());
            let release = MutexOp::Release(token(asked.or(answer(operation))));
            (release, release)
        }
        _ => return None,
    };
    Some(Interpretation::in_time(Attempt::Applied(full), Attempt::Applied(weak)))
}
