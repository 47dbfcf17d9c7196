//! Forwards requests to the client ports of one other cell.
//!
//! A request moves on to the next node only while none of it has been sent. Once it may have arrived, a missing response is
//! an `InternalServerError`: sending it again could apply a write twice.
//!
//! Each cell has a [`Bulkhead`]. Requests beyond it are rejected at once, so those that wait for a dead cell cannot use up the
//! connections and memory that other cells need.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::header::{
    CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, EXPECT, HeaderName, TE, TRAILER, TRANSFER_ENCODING, UPGRADE,
};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Method, Request, Response};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::api::Bounds;
use crate::api::api_error::ApiError;
use crate::api::exception::Exception;
use crate::bugs::{Bug, Bugs};
use crate::world::{Mono, World};

/// Marks a request that a node has forwarded.
pub(super) const FORWARDED_HEADER: &str = "x-growler-forwarded";

/// Headers that describe one connection, or the body as it was before it was unpacked.
const NOT_FORWARDED: [HeaderName; 8] =
    [CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, EXPECT, TE, TRAILER, TRANSFER_ENCODING, UPGRADE];

const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Longer than a node takes to give up on a request by itself.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node that failed a request is tried last.
const SUSPICION: Duration = Duration::from_secs(1);
/// Well below the time after which a node closes an idle connection, so that no request races with that.
const MAX_IDLE: Duration = Duration::from_secs(20);
/// The largest response, in bytes: 16 MB of items, with room for JSON's escapes.
const MAX_RESPONSE: usize = 128 << 20;

type Connection = SendRequest<Full<Bytes>>;

/// What the requests for one cell may hold at a time.
#[derive(Clone, Copy)]
pub(super) struct Bulkhead {
    requests: usize,
    bytes: usize,
}

impl Bulkhead {
    /// All other `cells` together get a quarter of a node's bounds.
    pub(super) fn within(bounds: &Bounds, cells: usize) -> Self {
        let share = |bound: usize, most| (bound / 4 / cells.max(1)).clamp(1, most);
        Self { requests: share(bounds.connections, 1024), bytes: share(bounds.bodies, 32 << 20) }
    }

    /// Connections in use, and as many idle ones.
    pub(super) fn connections(self) -> usize {
        2 * self.requests
    }
}

/// Forwards requests to one other cell.
pub(super) struct Forwarder {
    cell: String,
    nodes: Vec<Node>,
    bulkhead: Bulkhead,
    requests: Semaphore,
    bytes: Semaphore,
    turn: AtomicUsize,
    bugs: Bugs,
    world: World,
}

struct Node {
    name: String,
    state: Mutex<NodeState>,
}

#[derive(Default)]
struct NodeState {
    /// Each with the time of its last use, oldest first.
    idle: Vec<(Mono, Connection)>,
    in_flight: usize,
    suspected_until: Mono,
}

enum Failure {
    NotSent(String),
    Lost(String),
}

/// A request at a node. Unless it succeeds, the node is suspected, also when the client gives up first.
struct Attempt<'a> {
    node: &'a Node,
    world: &'a World,
    succeeded: bool,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        let mut state = self.node.state.lock();
        state.in_flight -= 1;
        if !self.succeeded {
            state.suspected_until = self.world.clock.now() + SUSPICION;
        }
    }
}

impl Forwarder {
    pub(super) fn new(cell: &str, nodes: Vec<String>, bulkhead: Bulkhead, bugs: Bugs, world: &World) -> Self {
        Self {
            cell: cell.to_owned(),
            nodes: nodes.into_iter().map(|name| Node { name, state: Mutex::default() }).collect(),
            bulkhead,
            requests: Semaphore::new(bulkhead.requests),
            bytes: Semaphore::new(bulkhead.bytes),
            turn: AtomicUsize::new(0),
            bugs,
            world: world.clone(),
        }
    }

    /// The cell's response, whatever its status.
    ///
    /// # Errors
    /// `ServiceUnavailable` if the request was not sent, `InternalServerError` if its outcome is unknown.
    pub(super) async fn forward(&self, head: &Parts, body: &[u8]) -> Result<Response<Bytes>, ApiError> {
        let cell = &self.cell;
        let unavailable = |why: &str| {
            let message = format!("cell {cell} is unavailable, and the request had no effect: {why}");
            ApiError::new(Exception::ServiceUnavailable, message)
        };
        let bytes = u32::try_from(body.len().min(self.bulkhead.bytes)).unwrap_or(u32::MAX);
        let (Ok(_request), Ok(_bytes)) = (self.requests.try_acquire(), self.bytes.try_acquire_many(bytes))
        else {
            return Err(unavailable("too many requests are waiting for it"));
        };
        let (body, mut last) = (Bytes::copy_from_slice(body), String::new());
        for node in self.by_preference() {
            match self.attempt(node, request(head, body.clone())).await {
                Ok(response) => return Ok(response),
                Err(Failure::Lost(why)) if !self.bugs.has(Bug::ForwarderResends) => {
                    let message = format!("no response from node {} of cell {cell}: {why}", node.name);
                    return Err(ApiError::new(Exception::InternalServerError, message));
                }
                Err(Failure::NotSent(why) | Failure::Lost(why)) => {
                    last = format!("node {}: {why}", node.name);
                }
            }
        }
        Err(unavailable(&last))
    }

    /// Unsuspected nodes first, then the least busy; equal ones take turns.
    fn by_preference(&self) -> Vec<&Node> {
        let (mut nodes, now) = (Vec::from_iter(&self.nodes), self.world.clock.now());
        nodes.rotate_left(self.turn.fetch_add(1, Ordering::Relaxed) % self.nodes.len());
        nodes.sort_by_cached_key(|node| {
            let state = node.state.lock();
            (state.suspected_until > now, state.in_flight)
        });
        nodes
    }

    async fn attempt(&self, node: &Node, request: Request<Full<Bytes>>) -> Result<Response<Bytes>, Failure> {
        node.state.lock().in_flight += 1;
        let mut attempt = Attempt { node, world: &self.world, succeeded: false };
        let mut connection = tokio::select! {
            biased;
            connection = self.connection(node) => connection.map_err(Failure::NotSent)?,
            () = self.world.clock.sleep(CONNECT_TIMEOUT) => return Err(Failure::NotSent("timed out".to_owned())),
        };
        let response = tokio::select! {
            biased;
            response = exchange(&mut connection, request) => response,
            () = self.world.clock.sleep(RESPONSE_TIMEOUT) => Err(Failure::Lost("timed out".to_owned())),
        };
        attempt.succeeded = response.as_ref().is_ok_and(|response| !response.status().is_server_error());
        let mut state = node.state.lock();
        if response.is_err() {
            // Whatever broke this connection has probably broken the others.
            state.idle.clear();
        } else if state.idle.len() < self.bulkhead.requests / self.nodes.len() {
            state.idle.push((self.world.clock.now(), connection));
        }
        response
    }

    /// An idle connection that is still open, or a new one.
    async fn connection(&self, node: &Node) -> Result<Connection, String> {
        loop {
            let idle = node.state.lock().idle.pop();
            let Some((used, mut connection)) = idle else { break };
            if self.world.clock.now() - used < MAX_IDLE && connection.ready().await.is_ok() {
                return Ok(connection);
            }
        }
        let stream = self.world.net.connect_as_client(&node.name).await.map_err(|error| error.to_string())?;
        let (connection, driver) =
            handshake(TokioIo::new(stream)).await.map_err(|error| error.to_string())?;
        // It ends when the connection is dropped. Its errors reach the request too.
        self.world.spawn.task(Box::pin(async move { drop(driver.await) }));
        Ok(connection)
    }
}

async fn exchange(
    connection: &mut Connection,
    request: Request<Full<Bytes>>,
) -> Result<Response<Bytes>, Failure> {
    let response =
        connection.try_send_request(request).await.map_err(|mut error| match error.take_message() {
            Some(_) => Failure::NotSent(error.into_error().to_string()),
            None => Failure::Lost(error.into_error().to_string()),
        })?;
    let (mut head, body) = response.into_parts();
    let body =
        Limited::new(body, MAX_RESPONSE).collect().await.map_err(|error| Failure::Lost(error.to_string()))?;
    strip(&mut head.headers);
    Ok(Response::from_parts(head, body.to_bytes()))
}

fn request(head: &Parts, body: Bytes) -> Request<Full<Bytes>> {
    let mut request = Request::new(Full::new(body));
    *request.method_mut() = Method::POST;
    *request.uri_mut() = head.uri.clone();
    *request.headers_mut() = head.headers.clone();
    strip(request.headers_mut());
    request.headers_mut().insert(FORWARDED_HEADER, HeaderValue::from_static("1"));
    request
}

fn strip(headers: &mut HeaderMap) {
    for name in NOT_FORWARDED {
        headers.remove(name);
    }
}
