//! Translates the operations of Maelstrom's `kafka` workload into appends and polls on logs, and tracks each consumer's offsets.
//!
//! `send` has the value `[[:send key value]]` and completes with `[[:send key [offset value]]]`. `poll` has `[[:poll]]` and
//! completes with `[[:poll {key [[offset value] …]}]]`. It does not record where it started:
//!
//! | after | a process polls a key from |
//! |---|---|
//! | a poll | the offset after the highest that it has polled |
//! | an `assign` with `:seek-to-beginning? true` | 0 |
//! | an `assign` that keeps the key, or fails | the same offset as before |
//! | an `assign` that adds the key; a poll whose records the history lacks | an unknown offset |

use std::collections::{BTreeSet, HashMap};

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::{Operation, Outcome, POLL, Process};
use serde_json::Value;

pub(super) const SEND: &str = "send";
pub(super) const ASSIGN: &str = "assign";
pub(super) const CRASH: &str = "crash";

const MALFORMED_POLL: &str =
    "a poll should complete with [[:poll {key [[offset value] …]}]], with offsets from 0";

/// An operation on one log.
pub(super) struct Call {
    pub(super) f: &'static str,
    pub(super) key: String,
    pub(super) argument: Value,
    pub(super) result: Value,
    pub(super) is_final: bool,
}

/// An operation of the workload, and what it does to each log.
pub(super) struct Translated<'o, 'h> {
    pub(super) operation: &'o Operation<'h>,
    pub(super) calls: Vec<Call>,
}

/// The position of an event that does not fit the workload, and why.
pub(super) type Misfit = (usize, String);

/// The offset from which each process polls each log next, where that is known.
#[derive(Default)]
pub(super) struct Consumers(HashMap<Process, HashMap<String, u64>>);

impl Consumers {
    pub(super) fn translate(
        &mut self,
        operation: &Operation<'_>,
        rewinds: bool,
    ) -> Result<Vec<Call>, Misfit> {
        let offsets = self.0.entry(operation.invocation.process).or_default();
        let response = operation.result().zip(operation.ret).filter(|_| operation.outcome() == Outcome::Ok);
        match (operation.f(), response) {
            (SEND, _) => return Ok(vec![append(operation, response)?]),
            (POLL, Some((response, at))) if !is_bare_poll(operation) => {
                return polls(response, offsets).ok_or_else(|| (at, MALFORMED_POLL.to_owned()));
            }
            (ASSIGN, Some(_)) if rewinds => {
                *offsets = assigned_keys(operation).into_iter().map(|key| (key, 0)).collect();
            }
            (ASSIGN, Some(_)) => {
                let kept = assigned_keys(operation);
                offsets.retain(|key, _| kept.contains(key));
            }
            (ASSIGN, None) if operation.outcome() == Outcome::Fail => {}
            _ => offsets.clear(),
        }
        Ok(Vec::new())
    }
}

/// Whether a poll is `ok` with `[[:poll]]`. Maelstrom writes its last polls like that in `history.edn`, whatever they returned.
pub(super) fn is_bare_poll(operation: &Operation<'_>) -> bool {
    operation.outcome() == Outcome::Ok
        && matches!(operation.result().and_then(|value| step(value, POLL)), Some([]))
}

pub(super) fn assigned_keys(assign: &Operation<'_>) -> BTreeSet<String> {
    assign.argument().as_array().into_iter().flatten().map(name).collect_tree()
}

/// The key and the offset of an acknowledged send.
pub(super) fn acknowledged(send: &Operation<'_>) -> Option<(String, u64)> {
    let response = send.result().filter(|_| send.outcome() == Outcome::Ok)?;
    let [key, record] = step(response, SEND)? else { return None };
    Some((name(key), record.get(0)?.as_u64()?))
}

/// The arguments of a value's only step, if that step has the function `f`: `[[:send k v]]` gives `[k v]`.
pub(super) fn step<'v>(value: &'v Value, f: &str) -> Option<&'v [Value]> {
    let [step] = value.as_array()?.as_slice() else { return None };
    let (name, rest) = step.as_array()?.split_first()?;
    (name == f).then_some(rest)
}

/// A key as a string, the form that it has in the response to a poll.
fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

fn append(send: &Operation<'_>, response: Option<(&Value, usize)>) -> Result<Call, Misfit> {
    let Some([key, value]) = step(send.argument(), SEND) else {
        return Err((send.call, "a send should have the value [[:send key value]]".to_owned()));
    };
    let is_record = |pair: &Value| match pair.as_array().map(Vec::as_slice) {
        Some([offset, same]) => same == value && (offset.is_u64() || offset.is_null()),
        _ => false,
    };
    let result = match response.map(|(response, at)| (step(response, SEND), at)) {
        None => value,
        Some((Some([same, pair]), _)) if same == key && is_record(pair) => pair,
        Some((_, at)) => {
            let reason = "a send should complete with [[:send key [offset value]]], with the key and value of its \
                          invocation and an offset from 0";
            return Err((at, reason.to_owned()));
        }
    };
    Ok(Call { f: "append", key: name(key), argument: value.clone(), result: result.clone(), is_final: false })
}

/// Splits a poll's response into one poll for each key, and advances the process's offsets in `next`. `None` if the response is
/// malformed.
fn polls(response: &Value, next: &mut HashMap<String, u64>) -> Option<Vec<Call>> {
    let logs = match step(response, POLL)? {
        [Value::Object(logs)] => logs,
        [Value::Null] => return Some(Vec::new()),
        _ => return None,
    };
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
        Some(Call {
            f: POLL,
            key: key.clone(),
            argument: from.into(),
            result: records.into(),
            is_final: false,
        })
    };
    logs.iter().map(poll).collect()
}
