//! Queues, empty at first: what went in first comes out first.
//!
//! | operation and outcome | what it did |
//! |---|---|
//! | `enqueue` e, ok or info | e is the last |
//! | `dequeue`, ok → e | e was the first, and is gone |
//! | `dequeue`, ok → null | there was nothing |
//! | `dequeue`, info | whatever was the first is gone |
//! | `drain`, ok → a list | a `dequeue` of each, in this order, and then one that found nothing |
//! | `drain`, info | any number of the first are gone |

use std::collections::HashSet;

use serde_json::Value;

use super::{Interpretation, Symbol, Symbols, Weak};
use crate::history::{Operation, Outcome};
use crate::specification::queue::QueueOp;

/// What an operation did to a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in super::super) enum QueueEffect {
    /// These steps in this order, and perhaps it took the other elements at any moment.
    Steps(Vec<QueueOp>, Vec<Symbol>),
    /// Any number of dequeues.
    AnyNumber,
}

fn one(op: QueueOp) -> QueueEffect {
    QueueEffect::Steps(vec![op], Vec::new())
}

pub(in super::super) fn read<'h>(
    operation: &Operation<'h>,
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<QueueEffect>> {
    let full = match (operation.f(), operation.outcome(), operation.result()) {
        ("enqueue", ..) => {
            let element = symbols.of(operation.argument());
            return Some(Interpretation::free(one(QueueOp::Enqueue(element)), (element, 0)));
        }
        ("drain", Outcome::Ok, Some(Value::Array(all))) if !all.is_empty() => {
            return Some(drain(all, untold, symbols));
        }
        ("dequeue", Outcome::Ok, Some(Value::Null)) | ("drain", Outcome::Ok, _) => {
            return Some(Interpretation::look(one(QueueOp::Empty)));
        }
        ("drain", Outcome::Info, _) => {
            return Some(Interpretation::in_time(QueueEffect::AnyNumber, QueueEffect::AnyNumber));
        }
        ("dequeue", Outcome::Ok, Some(element)) => QueueOp::Dequeue(symbols.of(element)),
        ("dequeue", Outcome::Info, _) => QueueOp::DequeueAny,
        _ => return None,
    };
    Some(Interpretation::in_time(one(full), one(QueueOp::DequeueAny)))
}

fn drain<'h>(
    elements: &'h [Value],
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Interpretation<QueueEffect> {
    let untold: HashSet<&Value> = untold.iter().copied().collect();
    let (mut steps, mut loose, mut all) = (Vec::new(), Vec::new(), Vec::new());
    for element in elements {
        let symbol = symbols.of(element);
        all.push(symbol);
        if untold.contains(element) { loose.push(symbol) } else { steps.push(QueueOp::Dequeue(symbol)) }
    }
    steps.extend((!untold.contains(&Value::Null)).then_some(QueueOp::Empty));
    let weak = Weak { op: QueueEffect::Steps(Vec::new(), all), is_free: true, brings: Vec::new() };
    Interpretation { full: QueueEffect::Steps(steps, loose), weak: Some(weak) }
}

/// Like `read`, but a weakened dequeue removes its own element, at any moment.
pub(in super::super) fn read_unique<'h>(
    operation: &Operation<'h>,
    untold: &[&'h Value],
    symbols: &mut Symbols<'h>,
) -> Option<Interpretation<QueueEffect>> {
    let mut said = read(operation, untold, symbols)?;
    if operation.f() == "dequeue" && operation.outcome() == Outcome::Ok && said.weak.is_some() {
        said.weak = Some(Weak { op: said.full.clone(), is_free: true, brings: Vec::new() });
    }
    Some(said)
}

/// Whether no two enqueues that may have happened have the same element.
pub(in super::super) fn are_unique(operations: &[Operation<'_>]) -> bool {
    let mut elements = HashSet::new();
    let mut enqueues = operations.iter().filter(|put| put.f() == "enqueue" && put.outcome() != Outcome::Fail);
    enqueues.all(|put| elements.insert(put.argument()))
}
