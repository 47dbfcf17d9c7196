//! One item: a register with reads, writes, deletes and conditional writes.
//!
//! Every operation on an item has a *need* (a precondition on the current value) and an *effect* (the new value):
//!
//! | call and response | need | effect |
//! |---|---|---|
//! | `read` → v | is v | none |
//! | `write` v, old value not reported | anything | v |
//! | `write` v, replaced e | is e | v |
//! | `cas` [e, v] applied | is e | v |
//! | `cas` [e, v] rejected, observed o | is o, and o ≠ e | none |
//! | `cas` [e, v] rejected, value not reported | is not e | none |
//!
//! A delete is a write of [`ABSENT`]. Values are interned ([`Symbol`]), so a state is one number.

use super::Model;

/// An interned value of one object.
pub type Symbol = u32;

/// The symbol of a new value, given the number of values interned before it. It equals that number.
pub(crate) fn symbol(others: usize) -> Symbol {
    crate::collections::ids::number(others).get() - 1
}

/// No item: JSON null, and the state before the first write.
pub const ABSENT: Symbol = 0;

/// An operation's precondition on the current value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Need {
    /// Any value.
    Any,
    /// Exactly this value.
    Is(Symbol),
    /// Any value but this.
    Not(Symbol),
    /// The response contradicts itself, so no state satisfies it.
    Never,
}

/// A call on a register with its response, as a precondition and an effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RegisterOp {
    /// The precondition.
    pub need: Need,
    /// The new value; none if it is unchanged.
    pub set: Option<Symbol>,
}

impl RegisterOp {
    /// The same operation with each symbol mapped through `name`, which is called for the precondition first, then for the
    /// effect.
    pub(crate) fn renamed(self, mut name: impl FnMut(Symbol) -> Symbol) -> Self {
        let need = match self.need {
            Need::Is(value) => Need::Is(name(value)),
            Need::Not(value) => Need::Not(name(value)),
            need @ (Need::Any | Need::Never) => need,
        };
        Self { need, set: self.set.map(name) }
    }
}

/// The model of one item, absent at first.
#[derive(Debug, Clone, Copy, Default)]
pub struct Register;

impl Model for Register {
    type State = Symbol;
    type Op = RegisterOp;

    fn initial(&self) -> Symbol {
        ABSENT
    }

    fn step(&self, state: &Symbol, op: &RegisterOp) -> impl Iterator<Item = Symbol> {
        let possible = match op.need {
            Need::Any => true,
            Need::Is(value) => *state == value,
            Need::Not(value) => *state != value,
            Need::Never => false,
        };
        possible.then(|| op.set.unwrap_or(*state)).into_iter()
    }

    fn is_read(&self, op: &RegisterOp) -> bool {
        op.set.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_follow_the_table() {
        let step = |state, need, set| Register.step(&state, &RegisterOp { need, set }).next();
        assert_eq!(step(ABSENT, Need::Any, Some(3)), Some(3));
        assert_eq!(step(3, Need::Is(3), None), Some(3));
        assert_eq!(step(3, Need::Is(ABSENT), Some(4)), None);
        assert_eq!(step(3, Need::Is(3), Some(ABSENT)), Some(ABSENT));
        assert_eq!(step(3, Need::Not(3), None), None);
        assert_eq!(step(4, Need::Not(3), None), Some(4));
        assert_eq!(step(3, Need::Never, None), None);
    }
}
