//! Counters, 0 at first.
//!
//! | operation and outcome | the sum before it | what it adds |
//! |---|---|---|
//! | `add` d, ok | what it `observed`, if anything | d |
//! | `add` d, info | any | d |
//! | `read`, ok → n | n; null is 0 | nothing |

use serde_json::Value;

use super::{Interpretation, Symbols, answer, whole};
use crate::history::{Operation, Outcome};

/// What an operation did to the sum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in super::super) struct Count {
    /// What it found, where that is known.
    pub(in super::super) found: Option<i128>,
    pub(in super::super) adds: i128,
}

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    _: &mut Symbols<'h>,
) -> Option<Interpretation<Count>> {
    let sum = |value: &Value| if value.is_null() { Some(0) } else { whole(value) };
    match operation.f() {
        "add" => {
            let adds = whole(operation.argument())?;
            let found = operation.observed().filter(|_| operation.outcome() == Outcome::Ok).and_then(sum);
            let weak = Count { found: None, adds };
            Some(Interpretation::in_time(Count { found, adds }, weak))
        }
        "read" if !operation.is_eventual() => answer(operation)
            .and_then(sum)
            .map(|sum| Interpretation::look(Count { found: Some(sum), adds: 0 })),
        _ => None,
    }
}
