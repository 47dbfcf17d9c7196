//! Sets, empty at first.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `add` e, ok or info | e is in |
//! | `remove` e, ok or info | e is out |
//! | `read`, ok → a list | these were in, and nothing else; null is nothing |
//!
//! A list that names an element twice is no set.

use serde_json::Value;

use super::{Interpretation, Symbol, Symbols, answer};
use crate::history::Operation;

/// What an operation did to the set, or saw of it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(in super::super) enum SetOp {
    /// The element is in from then on, or out.
    Put(Symbol, bool),
    /// Exactly these elements were present, sorted.
    Read {
        shown: Vec<Symbol>,
        /// Excluded elements, which may or may not have been present.
        untold: Vec<Symbol>,
    },
    /// It returned a duplicate element, which no set has.
    Never,
}

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<SetOp>> {
    match operation.f() {
        "add" => {
            let element = symbols.of(operation.argument());
            Some(Interpretation::free(SetOp::Put(element, true), (element, 0)))
        }
        "remove" => {
            let op = SetOp::Put(symbols.of(operation.argument()), false);
            Some(Interpretation::in_time(op.clone(), op))
        }
        "read" if !operation.is_eventual() => {
            let elements = match answer(operation)? {
                Value::Array(elements) => elements.as_slice(),
                _ => &[],
            };
            let mut shown: Vec<Symbol> = elements.iter().map(|element| symbols.of(element)).collect();
            shown.sort_unstable();
            let mut untold: Vec<Symbol> = untold.iter().map(|element| symbols.of(element)).collect();
            untold.sort_unstable();
            shown.retain(|element| untold.binary_search(element).is_err());
            if shown.windows(2).any(|pair| pair[0] == pair[1]) {
                return Some(Interpretation::look(SetOp::Never));
            }
            Some(Interpretation::look(SetOp::Read { shown, untold }))
        }
        _ => None,
    }
}
