//! The model `unordered-queue`: a multiset, initially empty, from which a dequeue may return any element.
//!
//! | call | `ok` | `info` | `fail` |
//! |---|---|---|---|
//! | `enqueue` e (not null) | e was put in | e may be put in | nothing |
//! | `dequeue` | the value was taken; null: the queue was empty | anything that is there may be taken | nothing |
//! | `drain` | these were taken, and then the queue was empty; null: it was empty | whatever is there may be taken | nothing |
//!
//! As in Jepsen, a `drain` is not atomic: the client dequeues until it finds nothing. It counts as one dequeue per element
//! and one empty dequeue, in any order within its interval. An acknowledged element that is never dequeued is a violation
//! only if the queue is later found empty, as by a final drain.
//!
//! Elements are independent except at the moments when the queue was empty, so unique elements need no search (`occupancy`).
//!
//! A weakened dequeue takes its own element, at any moment or never. If it could take any, the proof of a lost element would
//! need every dequeue. A drain that is wrong about one element, or about the empty queue, is still trusted for the rest.
//!
//! While a counterexample (a *proof*) is minimised, the operations outside it are *weakened*: their effects become optional.

use std::collections::HashMap;
use std::sync::Arc;

use super::queue::occupancy::Occupancy;
use super::queue::{self, mutations};
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::descriptor::{Descriptor, Initial, ModelKind, Staleness, for_each_element, one};
use crate::history::{Event, Operation, Outcome};
use crate::linearizability::general::Job;
use crate::linearizability::modelled::{
    Modelled, Names, Said, SingleFault, Translated, Unexplained, Vocabulary, Weak,
};
use crate::provenance::ObjectKind;
use crate::specification::register::Symbol;
pub(crate) use crate::specification::unordered_queue::UnorderedQueue;
pub use crate::specification::unordered_queue::UnorderedQueueOp;

/// The symbol that stands for a drain's claim that the queue was empty, in a list with the elements that it returned. It is the
/// symbol of null, which is never an element.
const NOTHING: Symbol = 0;

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    name: "unordered-queue",
    kind: ModelKind::Objects,
    about: "a queue that may return any element next: `enqueue` e, `dequeue` (null if empty), `drain` \
             [e, …] (dequeue until empty)",
    functions: queue::FUNCTIONS,
    is_inferred: |used| used.contains("drain"),
    initial: Initial::Written { calls: |list, _| for_each_element("enqueue", list), values: None },
    validate: |history| Modelled::new(UnorderedQueue).validate(history),
    promises: &["linearizable"],
    default_promise: "linearizable",
    checks: |_| one(Modelled::new(UnorderedQueue)),
    replicated: None,
    provenance: Some(ObjectKind::Queue),
    staleness: Staleness::Checked,
    final_state: queue::FINAL_STATE,
    impossible_result: Descriptor::misshapen_result,
    why_vacuous: |_| None,
    test_needs: "enqueues, and dequeues that succeed",
};

impl Vocabulary for UnorderedQueue {
    const OBJECT_KIND: Option<ObjectKind> = DESCRIPTOR.provenance;

    fn name(&self) -> &'static str {
        DESCRIPTOR.name
    }

    fn say<'h>(&self, operation: &Operation<'h>, names: &mut Names<'h>) -> Translated<UnorderedQueueOp> {
        // Null is interned first, so that it has the number 0.
        names.part(&Value::Null);
        Ok(match (operation.f(), operation.outcome(), operation.result()) {
            ("enqueue", ..) if operation.argument().is_null() => {
                return Err(self.shape(operation, "an element", operation.argument()));
            }
            ("enqueue", outcome, _) => {
                let element = names.part(operation.argument());
                (outcome != Outcome::Fail).then(|| Said::change(UnorderedQueueOp::Enqueue(element)))
            }
            ("dequeue" | "drain", Outcome::Ok, Some(Value::Null)) => {
                Some(Said::look(UnorderedQueueOp::empty()))
            }
            ("dequeue", Outcome::Ok, Some(element)) => {
                Some(Said::change(UnorderedQueueOp::dequeue(names.part(element))))
            }
            ("drain", Outcome::Ok, Some(Value::Array(all))) if !all.contains(&Value::Null) => {
                Some(drained(all.iter().map(|element| names.part(element)).collect()))
            }
            ("drain", Outcome::Ok, Some(other)) => {
                return Err(self.shape(operation, "a list of the dequeued elements", other));
            }
            (f @ ("dequeue" | "drain"), Outcome::Info, _) => {
                Some(Said::change_in_time(UnorderedQueueOp::TakeAny { several: f == "drain" }))
            }
            ("dequeue" | "drain", ..) => None,
            _ => return Err(self.unknown(operation)),
        })
    }

    /// For each call, whether another has the same effect. That is true only of enqueues of the same element.
    fn repeated(&self, calls: &[&UnorderedQueueOp]) -> Vec<bool> {
        let mut times: FxHashMap<Symbol, u32> = HashMap::default();
        let element = |call: &UnorderedQueueOp| match call {
            UnorderedQueueOp::Enqueue(element) => Some(*element),
            UnorderedQueueOp::Take { .. } | UnorderedQueueOp::TakeAny { .. } => None,
        };
        calls.iter().filter_map(|call| element(call)).for_each(|put| *times.entry(put).or_default() += 1);
        calls.iter().map(|call| element(call).is_some_and(|put| times[&put] > 1)).collect()
    }

    fn parts(&self, op: &UnorderedQueueOp, _all: &[&UnorderedQueueOp]) -> Vec<Symbol> {
        match op {
            UnorderedQueueOp::Take { taken, emptied: true } if !taken.is_empty() => {
                std::iter::once(NOTHING).chain(taken.iter().copied()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// The call without the elements in `parts`, each of which removes one occurrence from its result. `NOTHING` removes
    /// the claim that the queue was empty.
    fn without(&self, op: &UnorderedQueueOp, parts: &[Symbol]) -> UnorderedQueueOp {
        let UnorderedQueueOp::Take { taken, emptied } = op else { return op.clone() };
        let mut gone: FxHashMap<Symbol, u32> = HashMap::default();
        parts.iter().for_each(|&part| *gone.entry(part).or_default() += 1);
        let emptied = *emptied && !gone.contains_key(&NOTHING);
        let mut is_left = |element: &Symbol| match gone.get_mut(element) {
            Some(times) if *times > 0 => {
                *times -= 1;
                false
            }
            _ => true,
        };
        UnorderedQueueOp::Take {
            taken: taken.iter().copied().filter(|element| is_left(element)).collect(),
            emptied,
        }
    }

    fn faults(&self, operations: &[Operation<'_>]) -> Vec<SingleFault> {
        mutations::candidates(operations)
    }

    fn answer(
        &self,
        fault: SingleFault,
        operations: &[Operation<'_>],
        operation: &Operation<'_>,
        completion: &mut Event,
    ) {
        mutations::answer(fault, operations, operation, completion);
    }

    fn unexplained(&self, jobs: &[Job<UnorderedQueueOp>]) -> Option<Unexplained> {
        let known = Occupancy::of(jobs);
        known.taken_too_often().or_else(|| known.never_empty())
    }

    fn at_fault(&self, jobs: &[Job<UnorderedQueueOp>], kind: &str) -> Vec<[usize; 2]> {
        Occupancy::of(jobs).at_fault(kind, false)
    }

    /// Returns a test of whether a weakened call names an element that a `strong` (unweakened) call names, or may take any
    /// element. Other calls cannot help: their elements can be removed from any linearization, with the dequeues that took them.
    fn can_help(&self, strong: &[&UnorderedQueueOp]) -> impl Fn(&UnorderedQueueOp) -> bool {
        let named: FxHashSet<Symbol> =
            strong.iter().filter_map(|op| elements(op)).flatten().copied().collect();
        move |op| elements(op).is_none_or(|own| own.iter().any(|element| named.contains(element)))
    }

    fn tighten(&self, jobs: &mut Vec<Job<UnorderedQueueOp>>) {
        *jobs = Occupancy::of(jobs).undecided();
    }
}

/// The elements that a call names. None if it may take any.
fn elements(op: &UnorderedQueueOp) -> Option<&[Symbol]> {
    match op {
        UnorderedQueueOp::Enqueue(element) => Some(std::slice::from_ref(element)),
        UnorderedQueueOp::Take { taken, .. } => Some(taken),
        UnorderedQueueOp::TakeAny { .. } => None,
    }
}

/// The model's operation for a drain that returned the elements `taken` and then found the queue empty, with its weakened form:
/// taking those elements at any moment or never.
fn drained(taken: Arc<[Symbol]>) -> Said<UnorderedQueueOp> {
    let weak = match taken.len() {
        0 => Weak::Nothing,
        _ => Weak::Anytime(UnorderedQueueOp::Take { taken: taken.clone(), emptied: false }),
    };
    Said { op: UnorderedQueueOp::Take { taken, emptied: true }, weak }
}
