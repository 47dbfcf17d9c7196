//! What one operation saw and left, and when.

use crate::oracle::history::{Answer, Call, Op, Value};
use crate::oracle::orders::{Meaning, Needs};

/// The value that an operation says was in force.
pub(super) fn saw(op: &Op) -> Option<Value> {
    match (op.call, op.answer()) {
        (_, Answer::Ok(Some(seen)) | Answer::Refused(Some(seen))) => Some(seen),
        (Call::Cas(old, _), Answer::Ok(None)) => Some(old),
        _ => None,
    }
}

/// The value that an operation wrote, or may have written.
pub(super) fn wrote(op: &Op) -> Option<Value> {
    match (op.call, op.answer()) {
        (Call::Write(new) | Call::Cas(_, new), Answer::Ok(_) | Answer::Info) => Some(new),
        _ => None,
    }
}

/// Where it ended, if its answer says that it happened or was refused.
pub(super) fn end(op: &Op) -> Option<usize> {
    op.ended.filter(|(_, answer)| matches!(answer, Answer::Ok(_) | Answer::Refused(_))).map(|(at, _)| at)
}

/// The end of an operation, with another answer.
pub(super) fn at(op: &Op, answer: Answer) -> Option<(usize, Answer)> {
    op.ended.map(|(place, _)| (place, answer))
}

pub(super) fn precedes(one: &Op, other: &Op) -> bool {
    end(one).is_some_and(|end| end < other.called)
}

/// The value that it certainly left or saw in force.
pub(super) fn leaves(op: &Op) -> Option<Value> {
    end(op).and_then(|_| wrote(op).or(saw(op)))
}

pub(super) fn a_write(value: Value, start: usize, end: usize) -> Meaning {
    Meaning { start, end, must: false, needs: Needs::Anything, leaves: Some(value) }
}

pub(super) fn a_look(value: Value, start: usize, end: usize) -> Meaning {
    Meaning { start, end, must: true, needs: Needs::This(value), leaves: None }
}
