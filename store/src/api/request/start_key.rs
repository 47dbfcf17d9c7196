//! `ExclusiveStartKey`: the item after which a page begins.
//!
//! The item need not exist, but its key must be within the request's range. DynamoDB has a message for each kind of
//! mismatch, and they differ between Query and Scan.

use std::ops::RangeBounds;

use crate::api::api_error::ApiError;
use crate::expression::error::shown;
use crate::item::json::{RawItem, ValueError, check_item};
use crate::item::key::{KeyValue, PrimaryKey, SortCondition};
use crate::item::{Item, TableSchema, key};

/// Validates the key's values.
pub(crate) fn read(raw: RawItem) -> Result<Item, ApiError> {
    check_item(raw).map_err(|error| match error {
        // DynamoDB reports these errors without naming the starting key.
        ValueError::Number(_) | ValueError::Duplicates(_) | ValueError::DuplicateNumbers => error.into(),
        ValueError::EmptySet(kind) if kind.contains("number") => error.into(),
        _ => ApiError::validation(format!("The provided starting key is invalid: {error}")),
    })
}

/// Checks that it is a key of the table.
pub(crate) fn of_table(schema: &TableSchema, map: &Item) -> Result<PrimaryKey, ApiError> {
    let count = schema.key_attributes().count();
    if map.len() != count || !schema.key_attributes().all(|key| map.contains_key(&key.name)) {
        return Err(ApiError::validation("The provided starting key is invalid"));
    }
    Ok(schema.key_of_map(map)?)
}

/// Checks that the key is within a query's range.
pub(crate) fn of_query(
    schema: &TableSchema,
    start: PrimaryKey,
    hash: &KeyValue,
    sort: &SortCondition,
) -> Result<PrimaryKey, ApiError> {
    if schema.range.is_none() {
        // Such a query has at most one item.
        return Err(ApiError::validation(format!(
            "The provided exclusive start key is invalid: ExclusiveStartKey: {{{}=AttributeValue: {}}}",
            schema.hash.name,
            shown(&start.hash.to_attribute())
        )));
    }
    let fits = sort.storage_range(&start.hash).contains(&start.storage_key());
    check_in_query(sort, fits, start.hash == *hash).map(|()| start)
}

/// Rejects a start key unless its sort key `fits` the query's condition and its hash key is the query's.
pub(crate) fn check_in_query(sort: &SortCondition, fits: bool, is_same_hash: bool) -> Result<(), ApiError> {
    let wrong = match sort {
        _ if fits && is_same_hash => return Ok(()),
        SortCondition::Any => {
            "The provided starting key is outside query boundaries based on provided conditions"
        }
        _ if fits => "The query can return at most one row and cannot be restarted",
        _ => "The provided starting key does not match the range key predicate",
    };
    Err(ApiError::validation(wrong))
}

/// Checks that the key is in a scan's segment.
pub(crate) fn of_scan(
    schema: &TableSchema,
    map: &Item,
    segment: Option<(u32, u32)>,
) -> Result<PrimaryKey, ApiError> {
    let invalid = |why: String| ApiError::validation(format!("The provided starting key is invalid: {why}"));
    let start = schema.key_of_map(map).map_err(|error| invalid(error.to_string()))?;
    match segment {
        Some((segment, total)) if !key::segment_range(segment, total).contains(&start.storage_key()) => {
            Err(invalid(format!(
                "Invalid ExclusiveStartKey. Please use ExclusiveStartKey with correct Segment. TotalSegments: {total} Segment: {segment}"
            )))
        }
        _ => Ok(start),
    }
}
