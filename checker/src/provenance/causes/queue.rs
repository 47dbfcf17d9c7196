//! Traces one kind of anomaly in a queue to its cause: elements that were enqueued once and dequeued more often.
//!
//! The check of linearizability names its findings after these causes.
//!
//! The other anomalies of a queue concern several elements, and are left to its check.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::{Cause, Exclusion, call, cite, end};
use crate::anomaly::{DOUBLE_APPLY, DOUBLE_DEQUEUE};
use crate::collections::index_sort::IndexSort;
use crate::finding::facts::object::{ObjectFacts, Proof};
use crate::history::{Operation, Outcome, ValueKey};

pub(super) fn scan<'h>(operations: &[Operation<'h>]) -> Vec<Cause<'h>> {
    // The enqueues and the dequeues of each element.
    let mut elements: FxHashMap<ValueKey<'h>, [Vec<usize>; 2]> = FxHashMap::default();
    for (position, operation) in operations.iter().enumerate() {
        let (side, values) = match (operation.f(), operation.outcome(), operation.result()) {
            ("enqueue", Outcome::Ok | Outcome::Info, _) => (0, std::slice::from_ref(operation.argument())),
            ("dequeue", Outcome::Ok, Some(element)) => (1, std::slice::from_ref(element)),
            ("drain", Outcome::Ok, Some(Value::Array(all))) => (1, all.as_slice()),
            _ => continue,
        };
        values.iter().for_each(|value| elements.entry(value.into()).or_default()[side].push(position));
    }
    let cause = |[enqueues, mut dequeues]: [Vec<usize>; 2]| {
        dequeues.index_sort_by_key(|&position| operations[position].ret);
        let (&[enqueue], &[first, second, ..]) = (&enqueues[..], &dequeues[..]) else { return None };
        if call(&operations[enqueue]) > end(&operations[first]) {
            return None;
        }
        let element = operations[enqueue].argument();
        let mut indexes = vec![operations[first.min(second)].index, operations[first.max(second)].index];
        indexes.dedup();
        let proof = Proof::new(&indexes, vec![element.clone()]);
        let facts = ObjectFacts::DoubleDequeue { dequeue: cite(operations, second), proof };
        let exclusion = |&position: &usize| match operations[position].f() {
            "drain" => Exclusion::Part(position, element),
            _ => Exclusion::Whole(position),
        };
        let (proof, exclusions) = (vec![first], dequeues[1..].iter().map(exclusion).collect());
        let cause = Cause::new(DOUBLE_DEQUEUE, facts, enqueue, second);
        Some(Cause {
            also_fits: vec![DOUBLE_APPLY],
            responses: dequeues.split_off(1),
            proof,
            exclusions,
            ..cause
        })
    };
    let mut causes: Vec<Cause<'h>> = elements.into_values().filter_map(cause).collect();
    causes.index_sort_by_key(|cause| (operations[cause.responses[0]].ret, cause.culprit));
    causes
}
