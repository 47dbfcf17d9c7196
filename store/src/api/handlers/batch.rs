//! BatchGetItem and BatchWriteItem, whose parts are independent single-item operations.
//!
//! A part that definitely failed, or that would make the response too large, is returned as unprocessed. If all parts
//! failed, the batch fails. If any write is indeterminate, so is the batch: such a write is never listed as unprocessed.

mod get;
mod write;

pub(crate) use get::batch_get_item;
pub(crate) use write::batch_write_item;

use std::collections::BTreeMap;

use crate::api::api_error::ApiError;
use crate::api::request::constraint::Constraints;

/// The constraints on `RequestItems`.
fn constrain_tables<T>(constraints: &mut Constraints, tables: Option<&BTreeMap<String, T>>) {
    constraints.required("requestItems", tables);
    let Some(tables) = tables else { return };
    let names: Vec<&str> = tables.keys().map(String::as_str).collect();
    constraints.map_of_tables("requestItems", &names);
}

fn empty(operation: &str) -> ApiError {
    ApiError::validation(format!("The requestItems parameter is required for {operation}"))
}
