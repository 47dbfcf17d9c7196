//! Histories of completed transactions without their invocations, which Elle accepts.
//!
//! Such a history gives the order of each process's transactions, but no real-time order.

use serde_json::Value;

use super::{Event, EventType, Process, TRANSACTION};

/// Whether the history has client events, and all of them are completions of transactions.
#[must_use]
pub fn has_only_completions(events: &[Event]) -> bool {
    let mut of_clients = events.iter().filter(|event| event.process != Process::Nemesis).peekable();
    let is_one = |event: &Event| {
        event.kind != EventType::Invoke && (event.f == TRANSACTION || event.value.is_transaction())
    };
    of_clients.peek().is_some() && of_clients.all(is_one)
}

/// Puts an invocation with the same index before each client's completion, and sets the function of both to `txn`. The
/// invocation copies the completion's value, but with null for the values read unless the completion is `ok`.
///
/// The result claims that the transactions ran one after the other. Only check it against models that ignore real time.
#[must_use]
pub fn with_invocations(completions: Vec<Event>) -> Vec<Event> {
    let mut events = Vec::with_capacity(2 * completions.len());
    for mut completion in completions {
        if completion.process != Process::Nemesis {
            if completion.f != TRANSACTION {
                completion.f = TRANSACTION.into();
            }
            let mut invocation = Event { kind: EventType::Invoke, error: None, ..completion.clone() };
            if completion.kind != EventType::Ok {
                forget_reads(&mut invocation.value);
            }
            events.push(invocation);
        }
        events.push(completion);
    }
    events
}

/// Replaces the value of each read step with null. Only the reads of an `ok` are reliable, and in an invocation a read
/// value would count as a condition of the transaction.
fn forget_reads(steps: &mut Value) {
    for step in steps.as_array_mut().into_iter().flatten().filter_map(Value::as_array_mut) {
        if let [act, _, value] = step.as_mut_slice()
            && matches!(act.as_str(), Some("r" | "read"))
        {
            *value = Value::Null;
        }
    }
}
