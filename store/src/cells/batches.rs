//! Splits a batch into one share per cell, and merges the responses.
//!
//! The rules are those of a batch within one cell. A share that certainly had no effect is returned as unprocessed, also if its
//! cell rejected it: an error would deny what the other cells did. If no share succeeded, or a write's outcome is unknown, the
//! batch fails.

use std::collections::BTreeMap;

use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::{Value, json};

use super::tables::{CellOf, cell_of_statement, elements, table_in};
use crate::api::api_error::ApiError;

/// The batch operations.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Get,
    Write,
    Statements,
}

/// A batch in shares.
pub(super) struct Batch<'cell> {
    kind: Kind,
    /// A whole request for each cell.
    shares: BTreeMap<&'cell str, Value>,
    /// The cell of each statement, in their order.
    order: Vec<&'cell str>,
}

impl<'cell> Batch<'cell> {
    /// A request that is malformed has no shares.
    pub(super) fn split(kind: Kind, mut request: Value, cell_of: CellOf<'_, 'cell>) -> Self {
        let (mut shares, mut order) = (BTreeMap::<_, Value>::new(), Vec::new());
        let field = if kind == Kind::Statements { "Statements" } else { "RequestItems" };
        match request.get_mut(field).map(Value::take) {
            Some(Value::Array(statements)) if kind == Kind::Statements => {
                for statement in statements {
                    let cell = cell_of_statement(&statement, cell_of);
                    order.push(cell);
                    let share = shares.entry(cell).or_insert_with(|| request.clone());
                    combine(&mut share[field], Value::Array(vec![statement]));
                }
            }
            Some(Value::Object(tables)) if kind != Kind::Statements => {
                for (table, items) in tables {
                    let share = shares.entry(cell_of(table_in(&table))).or_insert_with(|| request.clone());
                    share[field][table] = items;
                }
            }
            _ => {}
        }
        Self { kind, shares, order }
    }

    pub(super) fn shares(&self) -> impl Iterator<Item = (&'cell str, &Value)> {
        self.shares.iter().map(|(cell, share)| (*cell, share))
    }

    /// Checks the limits on a whole batch, which no cell can see from its share.
    pub(super) fn check(&self) -> Result<(), ApiError> {
        let tables = self.shares.values().filter_map(|share| share["RequestItems"].as_object()).flatten();
        let (operation, count, limit) = match self.kind {
            Kind::Get => ("BatchGetItem", tables.map(|(_, table)| elements(&table["Keys"]).len()).sum(), 100),
            Kind::Write => ("BatchWriteItem", tables.map(|(_, table)| elements(table).len()).sum(), 25),
            Kind::Statements => ("BatchExecuteStatement", self.order.len(), 25),
        };
        if count > limit {
            return Err(ApiError::validation(format!("Too many items requested for the {operation} call")));
        }
        let is_read = |statement: &&Value| {
            let start = statement["Statement"].as_str().and_then(|text| text.trim_start().get(..6));
            start.is_some_and(|start| start.eq_ignore_ascii_case("SELECT"))
        };
        let reads =
            self.shares.values().flat_map(|share| elements(&share["Statements"])).filter(is_read).count();
        if reads > 0 && reads < self.order.len() {
            return Err(ApiError::validation(
                "Statements of a batch must be either all reads or all writes; send two batches",
            ));
        }
        Ok(())
    }

    /// Merges the outcomes of the [`shares`](Self::shares), given in their order.
    #[expect(clippy::result_large_err, reason = "the error is the response to send")]
    pub(super) fn merge(
        &self,
        mut outcomes: Vec<Result<Value, Response<Bytes>>>,
    ) -> Result<Value, Response<Bytes>> {
        let is_unknown = |outcome: &Result<Value, Response<Bytes>>| {
            outcome.as_ref().is_err_and(|failed| failed.status() == StatusCode::INTERNAL_SERVER_ERROR)
        };
        let (unknown, all_failed) =
            (outcomes.iter().position(is_unknown), outcomes.iter().all(Result::is_err));
        if all_failed || (self.kind == Kind::Write && unknown.is_some()) {
            return outcomes.swap_remove(unknown.unwrap_or(0));
        }
        let (mut merged, mut responses) = (json!({}), BTreeMap::new());
        for ((cell, share), outcome) in self.shares().zip(outcomes) {
            let mut response = outcome.unwrap_or_else(|failed| self.unprocessed(share, &failed));
            if self.kind == Kind::Statements
                && let Some(Value::Array(own)) = response.get_mut("Responses").map(Value::take)
            {
                responses.insert(cell, own.into_iter());
            }
            combine(&mut merged, response);
        }
        if self.kind == Kind::Statements {
            let ordered = self.order.iter().map(|cell| responses.get_mut(cell).and_then(Iterator::next));
            merged["Responses"] = ordered.collect();
        }
        Ok(merged)
    }

    /// The response that represents a failed share.
    fn unprocessed(&self, share: &Value, failed: &Response<Bytes>) -> Value {
        match self.kind {
            Kind::Get => json!({ "UnprocessedKeys": share["RequestItems"] }),
            Kind::Write => json!({ "UnprocessedItems": share["RequestItems"] }),
            Kind::Statements => {
                let code =
                    if failed.status().is_client_error() { "ValidationError" } else { "InternalServerError" };
                let error: Value = serde_json::from_slice(failed.body()).unwrap_or_default();
                let message = error["message"].as_str().or(error["Message"].as_str()).unwrap_or_default();
                let response = json!({ "Error": { "Code": code, "Message": message } });
                json!({ "Responses": vec![response; elements(&share["Statements"]).len()] })
            }
        }
    }
}

/// Adds `more` to `merged`: objects field by field, lists by appending.
fn combine(merged: &mut Value, more: Value) {
    match (merged, more) {
        (Value::Object(merged), Value::Object(more)) => {
            for (name, value) in more {
                combine(merged.entry(name).or_insert(Value::Null), value);
            }
        }
        (Value::Array(merged), Value::Array(more)) => merged.extend(more),
        (merged, more) => *merged = more,
    }
}
