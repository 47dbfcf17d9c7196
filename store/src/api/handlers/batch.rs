//! BatchGetItem and BatchWriteItem: many requests for single items in one, and no transaction.
//!
//! Every part is what GetItem, PutItem or DeleteItem would do, and stands for itself. A part that certainly did not take
//! place comes back as unprocessed, for the client to send again; so does what would make an answer larger than it
//! may be. When nothing at all took place, the client is told why instead. And when the fate of a single write is
//! unknown, so is that of the batch: a write that may have happened is never among the unprocessed ones.

mod get;
mod write;

pub(crate) use get::batch_get_item;
pub(crate) use write::batch_write_item;

use std::collections::BTreeMap;

use crate::api::api_error::ApiError;
use crate::api::request::constraint::Constraints;

/// The constraints on the map from tables to what is asked of them, which must be there.
fn constrain_tables<T>(constraints: &mut Constraints, tables: Option<&BTreeMap<String, T>>) {
    constraints.required("requestItems", tables);
    let Some(tables) = tables else { return };
    let names: Vec<&str> = tables.keys().map(String::as_str).collect();
    constraints.map_of_tables("requestItems", &names);
}

fn empty(operation: &str) -> ApiError {
    ApiError::validation(format!("The requestItems parameter is required for {operation}"))
}
