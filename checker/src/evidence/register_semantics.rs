//! The semantics of registers (`docs/reference/interface.md#functions-and-values`), and the weak form of each operation
//! (`docs/reference/interface.md#certificates`).
//!
//! The verifiers use this. The *weak form* is what remains of an operation outside a counterexample. `observed` is the old
//! image in a response, and "met o" means that a failed `cas` returned the old image o.
//!
//! | operation and outcome | needs | sets |
//! |---|---|---|
//! | `read`, ok → v | v | nothing |
//! | `write` v, ok or info | anything; what it `observed`, where an ok one says so | v |
//! | `cas` [e, v], ok or info | e; and what it `observed`, where an ok one says so | v |
//! | `cas` [e, v], fail, met o | o, which must not be e | nothing |
//! | `cas` [e, v], fail, `condition-failed` and nothing observed | anything but e | nothing |
//! | anything else that failed, a read without a response, an eventual read | says nothing | |
//!
//! Indeterminate operations are optional; all others with an effect or an observation are required. A validated history has
//! no other functions or argument shapes, and any that appear are ignored.

use serde_json::Value;

use crate::history::{Operation, Outcome};

/// An operation's precondition on the register's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need<V> {
    /// Anything will do.
    Any,
    /// Exactly this.
    Is(V),
    /// Anything but this.
    Not(V),
    /// No value satisfies it: the response contradicts itself.
    Never,
}

impl Need<&Value> {
    /// Whether `state` satisfies the precondition.
    pub(super) fn is_met(self, state: &Value) -> bool {
        match self {
            Self::Any => true,
            Self::Is(value) => state == value,
            Self::Not(value) => state != value,
            Self::Never => false,
        }
    }
}

/// What an operation does to the object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Effect<'h> {
    /// Its precondition.
    pub(super) need: Need<&'h Value>,
    /// The value that it writes, if any.
    pub(super) sets: Option<&'h Value>,
}

/// An operation's precondition and written value as recorded, by the table in the header. `None` if it has no effect and no
/// observation.
pub(super) fn recorded<'h>(operation: &Operation<'h>) -> Option<Effect<'h>> {
    let outcome = operation.outcome();
    let observed = operation.observed();
    let replaced = observed.filter(|_| outcome == Outcome::Ok);
    match (operation.f(), outcome) {
        ("read", Outcome::Ok) if !operation.is_eventual() => {
            Some(Effect { need: Need::Is(operation.result()?), sets: None })
        }
        ("write", Outcome::Ok | Outcome::Info) => {
            Some(Effect { need: replaced.map_or(Need::Any, Need::Is), sets: Some(operation.argument()) })
        }
        ("cas", Outcome::Ok | Outcome::Info) => {
            let (old, new) = condition(operation)?;
            let agrees = replaced.is_none_or(|replaced| replaced == old);
            Some(Effect { need: if agrees { Need::Is(old) } else { Need::Never }, sets: Some(new) })
        }
        ("cas", Outcome::Fail) => {
            let (old, _) = condition(operation)?;
            let need = match observed {
                Some(met) if met == old => Need::Never,
                Some(met) => Need::Is(met),
                None if operation.condition_failed() => Need::Not(old),
                None => return None,
            };
            Some(Effect { need, sets: None })
        }
        _ => None,
    }
}

/// An operation's weak form: a write keeps its effect and its condition, but loses what it observed. `None` for a read or a
/// failed operation.
pub(super) fn weakened<'h>(operation: &Operation<'h>) -> Option<Effect<'h>> {
    match (operation.f(), operation.outcome()) {
        ("write", Outcome::Ok | Outcome::Info) => {
            Some(Effect { need: Need::Any, sets: Some(operation.argument()) })
        }
        ("cas", Outcome::Ok | Outcome::Info) => {
            let (old, new) = condition(operation)?;
            Some(Effect { need: Need::Is(old), sets: Some(new) })
        }
        _ => None,
    }
}

fn condition<'h>(operation: &Operation<'h>) -> Option<(&'h Value, &'h Value)> {
    match operation.argument().as_array().map(Vec::as_slice) {
        Some([old, new]) => Some((old, new)),
        _ => None,
    }
}
