//! Queues without an order, empty at first.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `enqueue` e, ok or info | e is inside |
//! | `dequeue`, ok → e; `drain`, ok → a list | these were inside, and are gone |
//! | `dequeue`, ok → null; any `drain`, ok | and then there was nothing |
//! | `dequeue`, `drain`, info | one of those inside is gone; any number of them |
//!
//! A `drain` is as many dequeues, each at a moment of its own (`docs/history.md#queues`).

use serde_json::Value;

use super::{Interpretation, Symbol, Symbols, Weak};
use crate::history::{Operation, Outcome};
use crate::specification::unordered_queue::UnorderedQueueOp;

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<UnorderedQueueOp>> {
    let f = operation.f();
    let taken = match (f, operation.outcome(), operation.result()) {
        ("enqueue", ..) => {
            let element = symbols.of(operation.argument());
            return Some(Interpretation::free(UnorderedQueueOp::Enqueue(element), (element, 0)));
        }
        ("dequeue" | "drain", Outcome::Info, _) => {
            let op = UnorderedQueueOp::TakeAny { several: f == "drain" };
            return Some(Interpretation::in_time(op.clone(), op));
        }
        ("dequeue" | "drain", Outcome::Ok, Some(Value::Null)) => &[],
        ("dequeue", Outcome::Ok, Some(element)) => std::slice::from_ref(element),
        ("drain", Outcome::Ok, Some(Value::Array(elements))) => elements.as_slice(),
        _ => return None,
    };
    let found_nothing = f == "drain" || taken.is_empty();
    let all: Vec<Symbol> = taken.iter().map(|element| symbols.of(element)).collect();
    // Each exclusion removes one occurrence.
    let mut untold = untold.to_vec();
    let mut is_told = |value: &Value| match untold.iter().position(|untold| *untold == value) {
        Some(at) => {
            untold.swap_remove(at);
            false
        }
        None => true,
    };
    let emptied = found_nothing && is_told(&Value::Null);
    let told = taken.iter().zip(&all).filter(|(value, _)| is_told(value));
    let full = UnorderedQueueOp::Take { taken: told.map(|(_, &element)| element).collect(), emptied };
    let weak = (!all.is_empty()).then(|| {
        let op = UnorderedQueueOp::Take { taken: all.into(), emptied: false };
        Weak { op, is_free: true, brings: Vec::new() }
    });
    Some(Interpretation { full, weak })
}
