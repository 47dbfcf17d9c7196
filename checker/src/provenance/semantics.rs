//! For the check `provenance`: the values that each model's operations write (*bring*), and those that their responses observe
//! (*show*).
//!
//! | model | brings | shows |
//! |---|---|---|
//! | `register`, `cas-register` | `write` v, `cas` [e, v]: v | `read`, `replica-read`; `observed`; e, where a `cas` was applied |
//! | `set`, `cart` | `add` e: e | each element of `read`, `replica-read` and `observed` |
//! | `queue`, `unordered-queue` | `enqueue` e: e | `dequeue`; each element of `drain` and `replica-read` |
//! | `multi-register` | `txn`: what its `w` steps write | what its `r` steps found |
//! | `mutex` | `acquire`: its token, unknown if it is indeterminate | the token under which a `release` found the lock held |
//!
//! Only responses observe values, including those of failed conditions. Null means absence and needs no writer, except as an
//! element of a list, where it is an ordinary value.

use serde_json::Value;

use crate::history::{Operation, Outcome, REPLICA_READ};

/// The kinds of objects that provenance distinguishes. Several models may share one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ObjectKind {
    /// One value at a time, optionally with versions.
    Register,
    /// A set or a cart.
    Elements,
    /// A queue, ordered or not.
    Queue,
    /// Several registers behind one object.
    Registers,
    /// Fencing tokens.
    Lock,
    /// A sum.
    Counter,
    /// A string that grows.
    Text,
    /// Account balances.
    Bank,
}

/// The part of a response that observes a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Facet {
    /// The result.
    Read,
    /// The old image.
    Image,
    /// The value that a successful condition required.
    Condition,
}

/// The part of the object (none if it has no parts), and a value written to it or observed in it.
pub(super) type PartValue<'h> = (Option<&'h Value>, &'h Value);

/// Visits the values that an operation writes, or would have written had it not failed. Null stands for the unknown token of
/// an acquire that is indeterminate or returned none. A failed acquire writes nothing.
pub(super) fn brought<'h>(kind: ObjectKind, operation: &Operation<'h>, mut each: impl FnMut(PartValue<'h>)) {
    match (kind, operation.f()) {
        (ObjectKind::Register, _) => {
            let written = operation.written().filter(|value| !value.is_null());
            written.into_iter().for_each(|value| each((None, value)));
        }
        (ObjectKind::Elements, "add") | (ObjectKind::Queue, "enqueue") => each((None, operation.argument())),
        (ObjectKind::Registers, "txn") => {
            let writes = steps(operation.argument()).filter(|step| step.0 == "w" && !step.2.is_null());
            writes.for_each(|(_, register, value)| each((Some(register), value)));
        }
        (ObjectKind::Lock, "acquire") => match (operation.outcome(), operation.result()) {
            (Outcome::Ok, Some(token)) => each((None, token)),
            (Outcome::Fail, _) => {}
            _ => each((None, &Value::Null)),
        },
        _ => {}
    }
}

/// Visits the values that a response observes, except the elements of a list that a read returned (see [`listed`]). An
/// indeterminate operation observes nothing. Null (absence) is visited only for register reads, where it may carry a version.
pub(super) fn shown<'h>(
    kind: ObjectKind,
    operation: &Operation<'h>,
    mut each: impl FnMut(Facet, PartValue<'h>),
) {
    let outcome = operation.outcome();
    if outcome == Outcome::Info {
        return;
    }
    let result = operation.result().filter(|_| outcome == Outcome::Ok);
    let mut whole = |facet, value: Option<&'h Value>| {
        value.into_iter().for_each(|value| each(facet, (None, value)));
    };
    match (kind, operation.f()) {
        (ObjectKind::Register, "read" | REPLICA_READ) => whole(Facet::Read, result),
        (ObjectKind::Register, "write" | "cas") => {
            whole(Facet::Image, operation.observed().filter(|observed| !observed.is_null()));
            if outcome == Outcome::Ok && operation.f() == "cas" {
                let old = operation.argument().get(0).filter(|old| !old.is_null());
                whole(Facet::Condition, old.filter(|&old| operation.observed() != Some(old)));
            }
        }
        (ObjectKind::Elements, "add" | "remove") => {
            let elements = operation.observed().and_then(Value::as_array).into_iter().flatten();
            elements.for_each(|element| each(Facet::Image, (None, element)));
        }
        (ObjectKind::Queue, "dequeue") => whole(Facet::Read, result.filter(|element| !element.is_null())),
        (ObjectKind::Registers, "txn") => {
            let reads = result.into_iter().flat_map(steps).filter(|step| step.0 == "r" && !step.2.is_null());
            reads.for_each(|(_, register, value)| each(Facet::Read, (Some(register), value)));
        }
        (ObjectKind::Lock, "release") => {
            let token = Some(operation.argument()).filter(|token| !token.is_null()).or(result);
            whole(Facet::Condition, token.filter(|token| outcome == Outcome::Ok && !token.is_null()));
        }
        _ => {}
    }
}

/// The elements that a successful read of a set, cart or queue returned; null is an empty list. `None` for any other operation.
/// The error holds a result that should be a list and is not.
pub(super) fn listed<'h>(
    kind: ObjectKind,
    operation: &Operation<'h>,
) -> Option<Result<&'h [Value], &'h Value>> {
    let is_list = match (kind, operation.f()) {
        (ObjectKind::Elements, f) => f == "read" || f == REPLICA_READ,
        (ObjectKind::Queue, f) => f == "drain" || f == REPLICA_READ,
        _ => false,
    };
    let result = operation.result().filter(|_| is_list && operation.outcome() == Outcome::Ok)?;
    Some(match result {
        Value::Null => Ok(&[]),
        Value::Array(elements) => Ok(elements),
        other => Err(other),
    })
}

/// The steps of a transaction: `r` or `w`, the register, the value. Malformed steps are skipped.
fn steps(value: &Value) -> impl Iterator<Item = (&str, &Value, &Value)> {
    value.as_array().into_iter().flatten().filter_map(parts)
}

fn parts(step: &Value) -> Option<(&str, &Value, &Value)> {
    match step.as_array()?.as_slice() {
        [Value::String(kind), register, value] => Some((kind, register, value)),
        _ => None,
    }
}
