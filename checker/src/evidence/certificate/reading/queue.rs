//! Queues, empty at first: what went in first comes out first.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `enqueue` e, ok or info | e is the last |
//! | `dequeue`, ok → e | e was the first, and is gone |
//! | `dequeue`, ok → null | there was nothing |
//! | `dequeue`, info | whatever was the first is gone |

use std::collections::HashSet;

use serde_json::Value;

use super::{Said, Symbols, Weak};
use crate::history::{Operation, Outcome};
use crate::model::queue::QueueOp;

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    _: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Said<QueueOp>> {
    let full = match (operation.f(), operation.outcome(), operation.result()) {
        ("enqueue", ..) => {
            let element = symbols.of(operation.argument());
            return Some(Said::free(QueueOp::Enqueue(element), (element, 0)));
        }
        ("dequeue", Outcome::Ok, Some(Value::Null)) => return Some(Said::look(QueueOp::Empty)),
        ("dequeue", Outcome::Ok, Some(element)) => QueueOp::Dequeue(symbols.of(element)),
        ("dequeue", Outcome::Info, _) => QueueOp::DequeueAny,
        _ => return None,
    };
    Some(Said::in_time(full, QueueOp::DequeueAny))
}

/// The same where a weakened dequeue takes its own element, at any moment.
pub(in super::super) fn read_unique<'h>(
    operation: &Operation<'h>,
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Said<QueueOp>> {
    let mut said = read(operation, untold, symbols)?;
    if let QueueOp::Dequeue(_) = said.full {
        said.weak = Some(Weak { op: said.full, is_free: true, brings: Vec::new() });
    }
    Some(said)
}

/// Whether no two enqueues that may have happened have the same element.
pub(in super::super) fn are_unique(operations: &[Operation<'_>]) -> bool {
    let mut elements = HashSet::new();
    let mut enqueues = operations.iter().filter(|put| put.f() == "enqueue" && put.outcome() != Outcome::Fail);
    enqueues.all(|put| elements.insert(put.argument()))
}
