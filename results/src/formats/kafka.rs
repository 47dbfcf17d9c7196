//! Turns a history of Maelstrom's `kafka` workload into one of the model `log`.
//!
//! There, `send` has the value `[[:send key value]]` and completes with `[[:send key [offset value]]]`. `poll` has `[[:poll]]`
//! and completes with `[[:poll {key [[offset value] …]}]]`. A poll does not record where it started: a process continues
//! after the highest offset that it has polled, and starts at an unknown one after `assign` or a poll that did not succeed.

use std::collections::HashMap;

use growler_checker::history::{Event, Number, Operation, Outcome, POLL, Process, pair};
use serde_json::Value;

use crate::history::ReadHistory;

/// An operation on one log.
struct Call {
    f: &'static str,
    key: String,
    argument: Value,
    result: Value,
}

/// The offset from which each process polls each log next, where that is known.
type Positions = HashMap<Process, HashMap<String, u64>>;

/// Converts the history if it is one of that workload, and otherwise returns it unchanged.
pub(super) fn convert(mut history: ReadHistory) -> ReadHistory {
    if history.events.iter().any(|event| event.f == "send")
        && let Some((events, left_out)) = log_events(&history.events)
    {
        history.events = events;
        history.warnings.push(format!(
            "this is a history of Maelstrom's kafka workload: a send is treated as an `append`, and a poll as one \
             `poll` for each key that it returned, so events are renumbered; operations that show no log (assign, \
             crash, polls without a key) are left out: {left_out}"
        ));
    }
    history
}

/// The new events, and the number of operations that have none.
fn log_events(events: &[Event]) -> Option<(Vec<Event>, usize)> {
    let nemesis = events.iter().cloned().enumerate().filter(|(_, event)| event.process == Process::Nemesis);
    let mut placed: Vec<(usize, Event)> = nemesis.collect();
    let (mut positions, mut processes, mut left_out) = (Positions::new(), 0.., 0);
    for operation in pair(events).ok()? {
        let calls = calls(&operation, &mut positions)?;
        left_out += usize::from(calls.is_empty());
        // The parts of a poll are concurrent, so each needs a process. `client` keeps the original one.
        for (Call { f, key, argument, result }, process) in calls.into_iter().zip(&mut processes) {
            let ends = [(Some(operation.call), argument), (operation.ret, result)];
            for (at, value) in ends.into_iter().filter_map(|(at, value)| Some((at?, value))) {
                let old = &events[at];
                let mut event = Event::new(Process::Client(process), old.kind, f, value);
                event.key = Some(key.as_str().into());
                event.client = old.session().and_then(Number::new);
                event.time = old.time;
                event.error.clone_from(&old.error);
                event.node.clone_from(&old.node);
                placed.push((at, event));
            }
        }
    }
    placed.sort_by_key(|&(at, _)| at);
    let numbered = placed.into_iter().zip(0..).map(|((_, event), index)| Event { index, ..event });
    Some((numbered.collect(), left_out))
}

/// The only step of a value, if it has this function.
fn step<'v>(value: &'v Value, f: &str) -> Option<&'v [Value]> {
    let [step] = value.as_array()?.as_slice() else { return None };
    let (name, rest) = step.as_array()?.split_first()?;
    (name == f).then_some(rest)
}

/// None if the operation is not one of the workload's.
fn calls(operation: &Operation<'_>, positions: &mut Positions) -> Option<Vec<Call>> {
    let process = operation.invocation.process;
    let response = operation.result().filter(|_| operation.outcome() == Outcome::Ok);
    match (operation.f(), response) {
        ("send", _) => {
            let [key, value] = step(operation.argument(), "send")? else { return None };
            let result = match response {
                Some(response) => match step(response, "send")? {
                    [same, pair] if same == key && pair.get(1) == Some(value) => pair,
                    _ => return None,
                },
                None => value,
            };
            let key = key.as_str().map_or_else(|| key.to_string(), str::to_owned);
            Some(vec![Call { f: "append", key, argument: value.clone(), result: result.clone() }])
        }
        (POLL, Some(response)) => {
            let [Value::Object(logs)] = step(response, POLL)? else { return None };
            let next = positions.entry(process).or_default();
            let call = |(key, records): (&String, &Value)| {
                let from = next.get(key).copied();
                let offsets = records.as_array().into_iter().flatten().filter_map(|pair| pair[0].as_u64());
                let after = offsets.max().map(|highest| highest.saturating_add(1));
                next.extend(from.max(after).map(|offset| (key.clone(), offset)));
                Call { f: POLL, key: key.clone(), argument: from.into(), result: records.clone() }
            };
            Some(logs.iter().map(call).collect())
        }
        (POLL | "assign" | "crash", _) => {
            positions.remove(&process);
            Some(Vec::new())
        }
        _ => None,
    }
}
