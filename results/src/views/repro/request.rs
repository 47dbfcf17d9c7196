//! A recorded request, parsed.

use serde_json::Value;

use crate::files::exchanges::items::{ItemKey, WRITE_APIS};
use crate::files::exchanges::{Exchange, Role};

const READ_APIS: [&str; 5] = ["GetItem", "BatchGetItem", "TransactGetItems", "Query", "Scan"];

#[derive(Debug, Clone)]
pub(super) struct Request<'a> {
    pub(super) exchange: &'a Exchange,
    pub(super) params: Value,
    /// The response's body. Null if there was none, or it is not JSON.
    pub(super) response: Value,
}

impl<'a> Request<'a> {
    pub(super) fn parse(exchange: &'a Exchange) -> Option<Self> {
        let params = serde_json::from_str(&exchange.request).ok().filter(Value::is_object)?;
        let response = exchange.response.as_ref().and_then(|body| serde_json::from_str(body).ok());
        Some(Self { exchange, params, response: response.unwrap_or_default() })
    }

    pub(super) fn api(&self) -> &'a str {
        &self.exchange.api
    }

    pub(super) fn is_write(&self) -> bool {
        WRITE_APIS.contains(&self.api())
    }

    pub(super) fn is_about_items(&self) -> bool {
        self.is_write() || READ_APIS.contains(&self.api())
    }

    /// Whether the request uses PartiQL or the legacy `Expected` parameter instead of a condition expression.
    pub(super) fn is_in_other_dialect(&self) -> bool {
        self.api() == "ExecuteStatement" || self.params.get("Expected").is_some()
    }

    pub(super) fn is_paged(&self) -> bool {
        matches!(self.api(), "Query" | "Scan")
    }

    pub(super) fn is_nearby(&self) -> bool {
        self.exchange.role == Role::Nearby
    }

    /// The table, if the request names exactly one.
    pub(super) fn table(&self) -> Option<&str> {
        let batch = self.params["RequestItems"].as_object().into_iter().flat_map(|tables| tables.keys());
        let named = self.parts().filter_map(|part| part["TableName"].as_str());
        let mut names = named.chain(batch.map(String::as_str));
        names.next().filter(|first| names.all(|name| name == *first))
    }

    /// The request itself, and the entries of a transaction or of a batch of writes.
    fn parts(&self) -> impl Iterator<Item = &Value> {
        let batch = self.params["RequestItems"].as_object().into_iter().flat_map(|tables| tables.values());
        let entries = batch.chain([&self.params["TransactItems"]]).filter_map(Value::as_array).flatten();
        entries.filter_map(Value::as_object).flat_map(|entry| entry.values()).chain([&self.params])
    }

    /// For a write, the key of each item that it names, with the part of the request that concerns that item. Empty for
    /// a read.
    pub(super) fn actions(&self) -> impl Iterator<Item = (ItemKey, &Value)> {
        let parts = self.parts().filter(|_| self.is_write());
        parts.filter_map(|part| Some((ItemKey::of(part.get("Key").or(part.get("Item"))?)?, part)))
    }
}
