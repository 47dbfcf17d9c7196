//! The record of one run: its calls, or the deviations that were applied to them.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use http::Response;
use serde_json::Value;

use super::request::ApiRequest;
use super::rule::{CallRecord, Hit, Rule};
use crate::relay::json;

/// A request, and what the application got.
#[derive(Debug, Clone)]
pub struct Exchange {
    /// Such as `PutItem`.
    pub operation: String,
    /// The request's body.
    pub request: Value,
    /// The status and the body. None if the connection was closed.
    pub response: Option<(u16, Value)>,
    /// Whether it repeats or continues a request that deviated.
    pub is_retry: bool,
}

impl Exchange {
    pub(super) fn new(request: &ApiRequest, response: Option<&Response<Bytes>>, is_retry: bool) -> Self {
        let response = response.map(|response| (response.status().as_u16(), json(response)));
        Self { operation: request.operation.clone(), request: request.body.clone(), response, is_retry }
    }
}

/// A request that deviated.
#[derive(Debug, Clone)]
pub struct Applied {
    /// Its rule and its call.
    pub hit: Hit,
    /// Whether the application sent it again, or asked for the rest, and that succeeded.
    pub is_recovered: bool,
    /// Whether the response was a page without items.
    pub is_empty_page: bool,
    /// Its tables, by their names in this run.
    pub tables: BTreeSet<String>,
    /// The request, and then the next ones on its tables. Kept only for a run's first deviations.
    pub exchanges: Vec<Exchange>,
}

/// What the proxy saw in one run.
#[derive(Debug, Clone, Default)]
pub struct Journal {
    /// The number of requests of any kind.
    pub requests: u64,
    /// How many of them were PartiQL statements that no selected kind applies to.
    pub statements: u64,
    /// The same for requests of the Streams API.
    pub stream_requests: u64,
    /// How many were beyond the limit on calls.
    pub unlisted: u64,
    /// The calls of a clean run.
    pub calls: Vec<CallRecord>,
    /// The tables that a clean run created, in order.
    pub tables: Vec<String>,
    /// In the order of their requests.
    pub applied: Vec<Applied>,
    /// How many calls passed each rule's filter.
    pub equivalent_calls: HashMap<Arc<Rule>, u32>,
    /// The last different requests of the set-up or a clean run that the store rejected, each with the reason.
    pub rejections: Vec<String>,
    /// Why the store could not be reached, if that happened.
    pub failure: Option<String>,
}
