//! A proxy on loopback that mutates one response when it is told to.

use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::mutations::Mutations;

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
pub(super) async fn start(upstream: &str, state: &Arc<Mutex<State>>) -> String {
    let _ = rustls::crypto::ring::default_provider().install_default();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let (upstream, state) = (upstream.to_owned(), Arc::clone(state));
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(serve(BufReader::new(stream), http.post(&upstream), Arc::clone(&state)));
        }
    });
    url
}

async fn serve(
    mut stream: BufReader<TcpStream>,
    upstream: reqwest::RequestBuilder,
    state: Arc<Mutex<State>>,
) -> Option<()> {
    loop {
        let (mut forward, mut api, mut body, mut line) =
            (upstream.try_clone()?, String::new(), Vec::new(), String::new());
        while line != "\r\n" {
            line.clear();
            stream.read_line(&mut line).await.ok().filter(|read| *read > 0)?;
            match line.trim_end().split_once(": ") {
                Some(("content-length", length)) => body.resize(length.parse().unwrap(), 0),
                Some((name, value)) => forward = forward.header(name, value),
                None => {}
            }
            if line.starts_with("x-amz-target") {
                api = line.trim_end().rsplit('.').next()?.to_owned();
            }
        }
        stream.read_exact(&mut body).await.ok()?;
        let (status, response) = respond(forward, &api, serde_json::from_slice(&body).unwrap(), &state).await;
        let response = response.to_string();
        let response = format!("HTTP/1.1 {status} -\r\ncontent-length: {}\r\n\r\n{response}", response.len());
        stream.write_all(response.as_bytes()).await.ok()?;
    }
}

async fn respond(
    forward: reqwest::RequestBuilder,
    api: &str,
    mut request: Value,
    state: &Mutex<State>,
) -> (u16, Value) {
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
            let (status, mut response) = send(&forward, &request).await;
            response.as_object_mut().unwrap().extend(unprocessed);
            state.lock().writes.extend(is_write.then(|| (status, response.clone())));
            (status, response)
        }
    };
    if let Some(cursor) = response.get("LastEvaluatedKey").filter(|_| state.lock().armed) {
        request["ExclusiveStartKey"] = cursor.clone();
        let is_last = send(&forward, &request).await.1["Count"] == 0;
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

async fn send(upstream: &reqwest::RequestBuilder, request: &Value) -> (u16, Value) {
    let response = upstream.try_clone().unwrap().body(request.to_string()).send().await.unwrap();
    (response.status().as_u16(), serde_json::from_slice(&response.bytes().await.unwrap()).unwrap())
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
