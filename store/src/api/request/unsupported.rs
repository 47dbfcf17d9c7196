//! The parameters of DynamoDB's API for features that the store lacks.
//!
//! A request type ignores the members that it does not name, as DynamoDB does. That suits parameters without local meaning,
//! such as encryption. A client that asks for a missing feature must get an error instead.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::serialization::read;
use crate::api::api_error::ApiError;

/// All of them belong to the operations that define a table.
const UNSUPPORTED: [&str; 6] = [
    "DisassociationProtectionEnabled",
    "GlobalTableSettingsReplicationMode",
    "GlobalTableSourceArn",
    "VectorIndexOverride",
    "VectorIndexUpdates",
    "VectorIndexes",
];

/// Reads the parameters of an operation that defines a table, and rejects the unsupported ones. An empty list and `false`
/// ask for nothing.
pub(crate) fn read_supported<T: DeserializeOwned>(body: &[u8]) -> Result<T, ApiError> {
    let (request, all): (T, Value) = (read(body)?, read(body)?);
    let is_given = |value: &Value| {
        !matches!(value, Value::Null | Value::Bool(false)) && !value.as_array().is_some_and(Vec::is_empty)
    };
    match UNSUPPORTED.into_iter().find(|name| is_given(&all[name])) {
        Some(name) => Err(ApiError::validation(format!("{name} is not supported by this store"))),
        None => Ok(request),
    }
}
