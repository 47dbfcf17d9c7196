//! The single fault that can be injected into the history of a queue, with or without an order, to measure how often its check
//! detects it.
//!
//! | kind | fault | injected at |
//! |---|---|---|
//! | `lost-enqueue` | the dequeue of an element fails instead, or its drain omits it | each acknowledged enqueue of an element that was dequeued |
//!
//! Each indeterminate dequeue that took nothing can hide one such loss, at any later time.

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::anomaly::LOST_ENQUEUE;
use crate::history::{Event, EventType, Operation, Outcome, elements};
use crate::linearizability::modelled::SingleFault;

/// All faults that can be injected into a queue's history. In each, `at` is the enqueue, and `other` is the last dequeue or
/// drain that returned its element, both as indices into `operations`.
pub(in crate::model) fn candidates(operations: &[Operation<'_>]) -> Vec<SingleFault> {
    let acknowledged = || operations.iter().enumerate().filter(|(_, one)| one.outcome() == Outcome::Ok);

    let mut takers: FxHashMap<&Value, usize> = FxHashMap::default();
    for (at, operation) in acknowledged() {
        takers.extend(taken(operation).iter().map(|element| (element, at)));
    }

    let enqueues = acknowledged().filter(|(_, operation)| operation.f() == "enqueue");
    let sites = enqueues.filter_map(|(at, enqueue)| Some((at, *takers.get(enqueue.argument())?)));
    sites.map(|(at, other)| SingleFault { kind: LOST_ENQUEUE, at, other, amid_writes: false }).collect()
}

fn taken<'h>(operation: &Operation<'h>) -> &'h [Value] {
    match (operation.f(), operation.result()) {
        ("dequeue", Some(element)) => std::slice::from_ref(element),
        ("drain", Some(all)) => elements(all),
        _ => &[],
    }
}

/// Rewrites `completion`, the response of `operation`, if that is the one which returned the element that `fault` loses: a
/// dequeue fails instead, and a drain omits the element. `fault` holds indices into `operations`.
pub(in crate::model) fn answer(
    fault: SingleFault,
    operations: &[Operation<'_>],
    operation: &Operation<'_>,
    completion: &mut Event,
) {
    if operation.index != operations[fault.other].index {
        return;
    }

    if operation.f() == "dequeue" {
        completion.kind = EventType::Fail;
        completion.value = Value::Null.into();
    } else if let Some(drained) = completion.value.as_array_mut() {
        drained.retain(|element| element != operations[fault.at].argument());
    }
}
