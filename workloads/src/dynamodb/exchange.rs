//! Captures the requests that a task sends and the responses that it gets.
//!
//! Capture is per task, so it works for any [`Executor`](crate::workload::Executor), and background requests on a shared
//! client stay out of it. Of the headers only the request id is kept: no credential or signature can reach an artifact.

use std::cell::RefCell;
use std::time::Instant;

use bytes::Bytes;
use http::{HeaderName, Response};
use serde_json::Value;

use super::extension::header;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");

/// DynamoDB's request ids have 52 characters.
const REQUEST_ID_BYTES_MAX: usize = 128;

/// Response bytes held between two calls of [`take`]. No operation on a correct server comes close.
const CAPTURE_BYTES_MAX: usize = 16 << 20;

/// One request and what came back.
#[derive(Debug, Clone)]
pub struct Exchange {
    /// The API call, such as `PutItem`.
    pub api: &'static str,
    /// The index of the node that it was sent to.
    pub node: usize,
    /// When it was sent.
    pub sent: Instant,
    /// When the response arrived, or the client gave up.
    pub received: Instant,
    /// The request's body.
    pub request: Bytes,
    /// The response, if one arrived.
    pub response: Option<RawResponse>,
    /// The error's name as the history has it, unless the call succeeded.
    pub error: Option<String>,
    /// The response's body with harmless oddities normalized, if the client understood it.
    pub parsed: Option<Value>,
    /// Whether the response's body was discarded because the capture was full.
    pub truncated: bool,
}

/// A response as it arrived.
#[derive(Debug, Clone)]
pub struct RawResponse {
    /// The HTTP status.
    pub status: u16,
    /// The `x-amzn-RequestId` header.
    pub request_id: Option<String>,
    /// The body.
    pub body: Bytes,
}

impl RawResponse {
    pub(crate) fn new(response: Response<Bytes>) -> Self {
        let request_id = header(response.headers(), &REQUEST_ID)
            .map(|id| id[..id.floor_char_boundary(REQUEST_ID_BYTES_MAX)].to_owned());
        Self { status: response.status().as_u16(), request_id, body: response.into_body() }
    }
}

#[derive(Default)]
struct Capture {
    exchanges: Vec<Exchange>,
    bytes: usize,
}

tokio::task_local! {
    static CAPTURE: RefCell<Capture>;
}

/// Runs `work` with capture on. Call [`take`] inside it.
pub fn capturing<F: Future>(work: F) -> impl Future<Output = F::Output> {
    CAPTURE.scope(RefCell::default(), work)
}

/// The exchanges that this task completed since the last call, in order. Empty outside [`capturing`].
#[must_use]
pub fn take() -> Vec<Exchange> {
    CAPTURE.try_with(|capture| capture.take().exchanges).unwrap_or_default()
}

/// Whether the capture is close to its limit, so that a loop of requests should end.
pub(crate) fn is_full() -> bool {
    CAPTURE.try_with(|capture| capture.borrow().bytes > CAPTURE_BYTES_MAX / 2).unwrap_or(false)
}

/// Adds an exchange to this task's capture, if it has one.
pub(crate) fn record(exchange: impl FnOnce() -> Exchange) {
    let _ = CAPTURE.try_with(|capture| {
        let (mut capture, mut exchange) = (capture.borrow_mut(), exchange());
        if let Some(response) = &mut exchange.response {
            capture.bytes += response.body.len();
            if capture.bytes > CAPTURE_BYTES_MAX {
                (response.body, exchange.parsed, exchange.truncated) = (Bytes::new(), None, true);
            }
        }
        capture.exchanges.push(exchange);
    });
}
