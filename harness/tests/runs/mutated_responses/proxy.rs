//! A proxy on loopback that mutates one response when it is told to.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::mutations::Mutations;
use crate::support::http::{self, Connection, Message};

#[derive(Default)]
pub(super) struct State {
    pub(super) mutations: Mutations,
    /// Mutate the next response that has a new mutation.
    pub(super) armed: bool,
    pub(super) applied: Option<String>,
    /// The responses to the writes of the current operation.
    pub(super) writes: Vec<(u16, Value)>,
    /// Answer writes from `writes`, starting here, so that a repeated operation has no effect.
    pub(super) replay: Option<usize>,
}

/// Starts it in front of a server, and returns its URL.
pub(super) fn start(upstream: &str, state: &Arc<Mutex<State>>) -> String {
    let state = Arc::clone(state);
    http::proxy(upstream, move |request, upstream| {
        let (status, response) = respond(upstream, request, &state);
        Some(Message::response(status, &response.to_string()))
    })
}

fn respond(upstream: &mut Connection, original: &Message, state: &Mutex<State>) -> (u16, Value) {
    let api = original.operation();
    let mut request = original.json();
    let is_write = ["Put", "Update", "Delete", "Write"].iter().any(|verb| api.contains(verb));
    let replayed = {
        let State { writes, replay, .. } = &mut *state.lock();
        let next = replay.as_mut().filter(|_| is_write).map(|at| std::mem::replace(at, *at + 1));
        next.map(|at| writes.get(at).cloned().unwrap_or((500, json!({}))))
    };
    let (status, mut response) = match replayed {
        Some(response) => response,
        None => {
            let unprocessed = withhold(&mut request);
            let (status, mut response) = send(upstream, original, &request);
            response.as_object_mut().unwrap().extend(unprocessed);
            state.lock().writes.extend(is_write.then(|| (status, response.clone())));
            (status, response)
        }
    };
    if let Some(cursor) = response.get("LastEvaluatedKey").filter(|_| state.lock().armed) {
        request["ExclusiveStartKey"] = cursor.clone();
        let is_last = send(upstream, original, &request).1["Count"] == 0;
        state.lock().mutations.is_last_page = is_last;
    }
    let mut state = state.lock();
    if state.armed {
        // What is legal depends on these parts of the request.
        let kinds = [
            (status != 200, "(error)"),
            (request["IndexName"] == "lsi", "(local)"),
            (request["ConsistentRead"] == false, "(eventual)"),
            (request.get("FilterExpression").is_some(), "(filtered)"),
            (request.get("ProjectionExpression").is_some(), "(projected)"),
        ];
        let kinds: String = kinds.iter().filter(|(applies, _)| *applies).map(|(_, name)| *name).collect();
        state.applied = state.mutations.next(&format!("{api}{kinds}"), &mut response);
        state.armed = state.applied.is_none();
    }
    (status, response)
}

/// Forwards a request with another body.
fn send(upstream: &mut Connection, original: &Message, body: &Value) -> (u16, Value) {
    let response = upstream.exchange(&Message { body: body.to_string(), ..original.clone() }).unwrap();
    (response.status(), response.json())
}

/// Leaves two items of some batches unprocessed, as a busy server may. Returns the response's member that says so.
fn withhold(request: &mut Value) -> Option<(String, Value)> {
    let (table, batch) = request.get_mut("RequestItems")?.as_object_mut()?.iter_mut().next()?;
    let is_read = batch.is_object();
    let items = if is_read { &mut batch["Keys"] } else { batch }
        .as_array_mut()
        .filter(|all| (4..9).contains(&all.len()))?;
    let left = items.split_off(items.len() - 2);
    Some(if is_read {
        ("UnprocessedKeys".to_owned(), json!({table: {"Keys": left, "ConsistentRead": true}}))
    } else {
        ("UnprocessedItems".to_owned(), json!({table: left}))
    })
}
