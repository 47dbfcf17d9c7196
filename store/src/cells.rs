//! Cells: disjoint clusters behind one API, each with its own tables.
//!
//! A table's cell follows from its name ([`cell_of_table`]). Any node accepts any request, and forwards it over HTTP if it is
//! for another cell. This is above the backend, so it serves both replication modes.
//!
//! ```text
//! api::server ─► Cells ─► routing: which cells does the request need?
//!                  ├─► this node's backend, or forwarder: one per other cell
//!                  └─► batches, listing: one response from several
//! ```
//!
//! A forwarded request is marked and never forwarded again, so nodes that disagree about the cells cannot form a loop.

mod batches;
mod forwarder;
mod layout;
mod listing;
mod routing;
mod tables;

use std::collections::BTreeMap;

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use http::request::Parts;
use http::{Response, StatusCode};
use serde_json::Value;
use sha2::{Digest, Sha256};

pub(crate) use self::layout::keep_layout;

use self::forwarder::{Bulkhead, FORWARDED_HEADER, Forwarder};
use self::routing::{Route, route};
use crate::api::api_error::ApiError;
use crate::api::exception::Exception;
use crate::api::server::Dispatcher;
use crate::api::{Bounds, Service};
use crate::bugs::Bugs;
use crate::compile_time::collect_tree::CollectTree;
use crate::world::World;

/// Which of `cells` holds the table of this name; none if there are no cells. Their order and repetitions do not matter.
///
/// This is rendezvous hashing. Stored tables depend on it, so it must never change.
#[must_use]
pub fn cell_of_table<'a>(table: &str, cells: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    cells.into_iter().max_by_key(|cell| -> [u8; 32] {
        Sha256::new().chain_update(cell).chain_update([0]).chain_update(table).finalize().into()
    })
}

/// One node's view of all cells.
pub(crate) struct Cells {
    own: String,
    others: BTreeMap<String, Forwarder>,
}

impl Cells {
    /// None without cells. Connections to other cells are open files too, so they are taken from `bounds`.
    pub(crate) fn new(
        node: &str,
        cells: &BTreeMap<String, String>,
        bounds: &mut Bounds,
        bugs: Bugs,
        world: &World,
    ) -> Option<Self> {
        let own = cells.get(node)?.clone();
        let mut nodes = BTreeMap::<&str, Vec<String>>::new();
        for (node, cell) in cells.iter().filter(|(_, cell)| **cell != own) {
            nodes.entry(cell).or_default().push(node.clone());
        }
        let bulkhead = Bulkhead::within(bounds, nodes.len());
        bounds.connections = bounds.connections.saturating_sub(bulkhead.connections() * nodes.len()).max(1);
        let forwarder =
            |(cell, nodes): (&str, _)| (cell.to_owned(), Forwarder::new(cell, nodes, bulkhead, bugs, world));
        Some(Self { own, others: nodes.into_iter().map(forwarder).collect_tree() })
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.others.keys().chain([&self.own]).map(String::as_str)
    }

    /// A request that names no table goes to this cell, whose API rejects it.
    fn cell_of(&self, table: Option<&str>) -> &str {
        table.and_then(|table| cell_of_table(table, self.names())).unwrap_or(&self.own)
    }

    async fn send(&self, cell: &str, service: &Service, head: &Parts, body: &[u8]) -> Response<Bytes> {
        match self.others.get(cell) {
            Some(other) => other.forward(head, body).await.unwrap_or_else(|error| service.error(error)),
            None => service.execute(head, body).await,
        }
    }

    /// Sends one cell its part of a request, and parses a successful response.
    async fn call(
        &self,
        cell: &str,
        service: &Service,
        head: &Parts,
        request: &Value,
    ) -> Result<Value, Response<Bytes>> {
        let response = self.send(cell, service, head, request.to_string().as_bytes()).await;
        if response.status() != StatusCode::OK {
            return Err(response);
        }
        serde_json::from_slice(response.body()).map_err(|error| {
            let message = format!("cell {cell} sent a response that is not JSON: {error}");
            service.error(ApiError::new(Exception::InternalServerError, message))
        })
    }
}

#[async_trait]
impl Dispatcher for Cells {
    async fn dispatch(&self, service: &Service, head: &Parts, body: &[u8]) -> Response<Bytes> {
        let target = head.headers.get("x-amz-target").and_then(|target| target.to_str().ok());
        let operation = target.and_then(|target| target.rsplit('.').next()).unwrap_or_default();
        let route = match route(operation, body, &|table| self.cell_of(table)) {
            Ok(route) => route,
            Err(error) => return service.error(error),
        };
        let merged = match (route, head.headers.contains_key(FORWARDED_HEADER)) {
            (Route::One(cell), true) if cell == self.own => return service.execute(head, body).await,
            (Route::All(..), true) => return service.execute(head, body).await,
            (_, true) => {
                let message = format!(
                    "the request was forwarded to cell {}, which does not hold its table; give all nodes the same cells",
                    self.own
                );
                Err(service.error(ApiError::new(Exception::ServiceUnavailable, message)))
            }
            (Route::One(cell), false) => return self.send(cell, service, head, body).await,
            (Route::All(listing, request), false) => {
                let pages = join_all(self.names().map(|cell| self.call(cell, service, head, &request))).await;
                pages.into_iter().collect::<Result<Vec<_>, _>>().map(|pages| listing.merge(&request, pages))
            }
            (Route::Split(batch), false) => {
                let calls = batch.shares().map(|(cell, share)| self.call(cell, service, head, share));
                batch.merge(join_all(calls).await)
            }
        };
        merged.map_or_else(|failed| failed, |merged| service.success(merged.to_string().into_bytes()))
    }
}
