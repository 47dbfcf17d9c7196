//! Turns a history of Maelstrom's `kafka` workload into one of the model `log`.
//!
//! There, `send` has the value `[[:send key value]]` and completes with `[[:send key [offset value]]]`. `poll` has `[[:poll]]`
//! and completes with `[[:poll {key [[offset value] …]}]]`. A poll does not record where it started: a process continues
//! after the highest offset that it has polled, and at 0 after an `assign` with `:seek-to-beginning? true`. After another
//! `assign`, or a poll that did not succeed, its offset is unknown.

use std::collections::HashMap;

use growler_checker::history::{Event, Number, Operation, Outcome, POLL, Process};
use serde_json::Value;

/// An operation on one log.
struct Call {
    f: &'static str,
    key: String,
    argument: Value,
    result: Value,
}

/// The offset from which each process polls each log next, where that is known.
type Positions = HashMap<Process, HashMap<String, u64>>;

/// The position of an event that does not fit the workload, and why.
type Misfit = (usize, String);

/// Whether these are the workload's functions, and a `send` has its form.
pub(super) fn is_recognised(operations: &[Operation<'_>]) -> bool {
    operations.iter().all(|operation| matches!(operation.f(), "send" | POLL | "assign" | "crash"))
        && operations.iter().any(|operation| step(operation.argument(), "send").is_some())
}

/// The new events, and a warning that says what changed. `rewinds` has the positions of the events that seek to the beginning.
pub(super) fn as_logs(
    events: &[Event],
    operations: &[Operation<'_>],
    rewinds: &[usize],
) -> Result<(Vec<Event>, String), Misfit> {
    let nemesis = events.iter().cloned().enumerate().filter(|(_, event)| event.process == Process::Nemesis);
    let mut placed: Vec<(usize, Event)> = nemesis.collect();
    let (mut positions, mut processes, mut left_out) = (Positions::new(), 0.., 0);
    for operation in operations {
        let calls = calls(operation, rewinds.binary_search(&operation.call).is_ok(), &mut positions)?;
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
    let mut warning = format!(
        "this is a history of Maelstrom's kafka workload: a send is treated as an `append`, and a poll as one `poll` \
         for each key that it returned, so events are renumbered; operations that show no log (assign, crash, polls \
         without a key) are left out: {left_out}"
    );
    if rewinds.is_empty() {
        warning += "; no assign has :seek-to-beginning?, which only history.edn records, so the loss of a log's first \
                    records may go unnoticed";
    }
    Ok((numbered.collect(), warning))
}

/// The only step of a value, if it has this function.
fn step<'v>(value: &'v Value, f: &str) -> Option<&'v [Value]> {
    let [step] = value.as_array()?.as_slice() else { return None };
    let (name, rest) = step.as_array()?.split_first()?;
    (name == f).then_some(rest)
}

/// A key, as it appears in the response to a poll.
fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

fn calls(operation: &Operation<'_>, rewinds: bool, positions: &mut Positions) -> Result<Vec<Call>, Misfit> {
    let process = operation.invocation.process;
    let response = operation.result().zip(operation.ret).filter(|_| operation.outcome() == Outcome::Ok);
    match (operation.f(), response) {
        ("send", _) => Ok(vec![append(operation, response)?]),
        (POLL, Some((response, at))) => {
            polls(response, positions.entry(process).or_default()).ok_or_else(|| {
                (
                    at,
                    "a poll should complete with [[:poll {key [[offset value] …]}]], with offsets from 0"
                        .to_owned(),
                )
            })
        }
        ("assign", Some(_)) if rewinds => {
            let keys = operation.argument().as_array().into_iter().flatten();
            positions.insert(process, keys.map(|key| (name(key), 0)).collect());
            Ok(Vec::new())
        }
        _ => {
            positions.remove(&process);
            Ok(Vec::new())
        }
    }
}

fn append(send: &Operation<'_>, response: Option<(&Value, usize)>) -> Result<Call, Misfit> {
    let Some([key, value]) = step(send.argument(), "send") else {
        return Err((send.call, "a send should have the value [[:send key value]]".to_owned()));
    };
    let is_record = |pair: &Value| match pair.as_array().map(Vec::as_slice) {
        Some([offset, same]) => same == value && (offset.is_u64() || offset.is_null()),
        _ => false,
    };
    let result = match response.map(|(response, at)| (step(response, "send"), at)) {
        None => value,
        Some((Some([same, pair]), _)) if same == key && is_record(pair) => pair,
        Some((_, at)) => {
            let reason = "a send should complete with [[:send key [offset value]]], with the key and value of its \
                          invocation and an offset from 0";
            return Err((at, reason.to_owned()));
        }
    };
    Ok(Call { f: "append", key: name(key), argument: value.clone(), result: result.clone() })
}

/// One poll for each key of a response, and moves the process on. None if the response is malformed.
fn polls(response: &Value, next: &mut HashMap<String, u64>) -> Option<Vec<Call>> {
    let [Value::Object(logs)] = step(response, POLL)? else { return None };
    let poll = |(key, records): (&String, &Value)| {
        // Maelstrom accepts null for no records, which is how Go writes an empty slice.
        let records = if records.is_null() { Vec::new() } else { records.as_array()?.clone() };
        let from = next.get(key).copied();
        let mut after = from;
        for record in &records {
            let [offset, _] = record.as_array()?.as_slice() else { return None };
            after = after.max(Some(offset.as_u64()?.saturating_add(1)));
        }
        next.extend(after.map(|offset| (key.clone(), offset)));
        Some(Call { f: POLL, key: key.clone(), argument: from.into(), result: records.into() })
    };
    logs.iter().map(poll).collect()
}
