//! A small sample of a long history, from which its model is inferred and its checks are chosen.
//!
//! The *plan* is that choice of checks. A *footprint* estimates the memory that checking some events takes.
//!
//! The sample has the operations at the start of the history, and the first and last operation of each kind. A kind is
//! a function together with its `traits`.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::accounting::accesses::{load_end_ns, writes};
use crate::dynamodb::pagination::is_paged;
use crate::dynamodb::ttl::sets_expiry;
use crate::evaluation::plan::Plan;
use crate::history::binary::footprint;
use crate::history::key_groups::has_keys_in_steps;
use crate::history::{Event, LazyValue, Name, Operation, TRANSACTION};
use crate::model::descriptor::FinalState;
use crate::model::descriptor_of;

/// How much of the start of the history is kept, as a footprint.
const HEAD_BYTES: u64 = 1 << 20;
/// Beyond so many kinds, further functions are treated as one. No built-in model has that many.
const KINDS_MAX: usize = 4_096;

/// A sample under construction: the start of a history, and the first and last operation of each kind so far.
#[derive(Debug, Default)]
pub struct Sample {
    head: Vec<Event>,
    head_bytes: u64,
    /// By function and traits: the events of the first operation, and of the last.
    kinds: BTreeMap<(Option<Name>, u32), [Vec<Event>; 2]>,
}

impl Sample {
    /// Updates the sample with further operations, which must be in order of invocation.
    pub fn add(&mut self, operations: &[Operation<'_>]) {
        let mut kinds: FxHashMap<_, [&Operation<'_>; 2]> = FxHashMap::default();
        for operation in operations {
            if self.head_bytes < HEAD_BYTES {
                let events = events_of(operation);
                self.head_bytes += events.iter().map(footprint).sum::<u64>();
                self.head.extend(events);
            }
            kinds.entry((&operation.invocation.f, traits(operation))).or_insert([operation; 2])[1] =
                operation;
        }

        for ((f, traits), [first, last]) in kinds {
            let kind = (Some(f.clone()), traits);
            let has_room = self.kinds.len() < KINDS_MAX || self.kinds.contains_key(&kind);
            let kind = if has_room { kind } else { (None, traits) };
            let [earliest, latest] = self.kinds.entry(kind).or_default();
            if earliest.first().is_none_or(|event| first.index < event.index) {
                *earliest = events_of(first);
            }
            if latest.first().is_none_or(|event| last.index > event.index) {
                *latest = events_of(last);
            }
        }
    }

    /// The sample's events in history order, each once.
    #[must_use]
    pub fn into_events(self) -> Vec<Event> {
        let mut events = self.head;
        events.extend(self.kinds.into_values().flatten().flatten());
        events.sort_by_key(|event| (event.index, event.kind));
        events.dedup_by_key(|event| (event.index, event.kind));
        events
    }
}

impl Plan {
    /// Whether the writes in `part` reach into the last tenth of the load, which runs from the history's first write to
    /// its last. `part` is some of the history's operations, and `sample` must contain those two writes.
    #[must_use]
    pub fn reaches_end_of_load(&self, sample: &[Operation<'_>], part: &[Operation<'_>]) -> bool {
        let state = descriptor_of(&self.model).final_state;
        let start_ns =
            sample.iter().find(|operation| writes(state, operation)).map_or(0, Operation::start_ns);
        let end_ns = load_end_ns(state, sample);
        load_end_ns(state, part) >= end_ns - end_ns.saturating_sub(start_ns) / 10
    }
}

pub(super) fn events_of(operation: &Operation<'_>) -> Vec<Event> {
    std::iter::once(operation.invocation).chain(operation.completion).cloned().collect()
}

/// The properties of an operation, other than its function, that may affect the plan. They are packed into bits.
fn traits(operation: &Operation<'_>) -> u32 {
    let flags = [
        operation.key().is_some(),
        has_keys_in_steps(operation.invocation),
        operation.api().is_some(),
        operation.is_eventual(),
        operation.is_marked_final(),
        operation.condition_failed(),
        operation.f() == TRANSACTION && writes(FinalState::Transactions, operation),
        operation.written().is_some_and(Value::is_array),
        is_paged(operation),
        sets_expiry(operation),
    ];
    let result = operation.completion.map_or(0, |event| json_type(&event.value));
    let types = (operation.outcome() as u32) << 6 | json_type(&operation.invocation.value) << 3 | result;
    flags.into_iter().fold(types, |bits, flag| bits << 1 | u32::from(flag))
}

fn json_type(value: &LazyValue) -> u32 {
    if value.steps().is_some() || value.is_text() {
        return 7;
    }
    match &**value {
        Value::Null => 0,
        Value::Bool(_) => 1,
        Value::Number(number) => 2 + u32::from(number.is_f64()),
        Value::String(_) => 4,
        Value::Array(_) => 5,
        Value::Object(_) => 6,
    }
}
