//! Key conditions on an index with multi-attribute keys.
//!
//! Every partition key attribute needs an equality. Sort key attributes are used from left to right without gaps, and
//! only the last one used may have another operator.

use crate::api::api_error::ApiError;
use crate::expression::KeyCondition;
use crate::item::Index;
use crate::item::composite::{join, sort_condition};
use crate::item::key::{KeyAttribute, KeyValue, SortCondition};

/// The partition key and the range of sort keys that a condition selects.
pub(super) fn select(condition: &KeyCondition, index: &Index) -> Result<(KeyValue, SortCondition), ApiError> {
    let invalid = |why: String| ApiError::validation(format!("Query key condition not supported: {why}"));
    if let Some(name) = condition.names().find(|name| !index.is_key(name)) {
        return Err(invalid(format!("{name} is not a key attribute of index {}", index.name)));
    }
    let parts = index.hash.parts();
    let hash = equalities(condition, &parts)?;
    if let Some(part) = parts.get(hash.len()) {
        return Err(invalid(format!("HASH key attribute {} must have an equality condition", part.name)));
    }
    let parts = index.range.as_ref().map(KeyAttribute::parts).unwrap_or_default();
    let sort = match &*parts {
        [] => SortCondition::Any,
        [only] => condition.on(only)?,
        parts => {
            let equal = equalities(condition, parts)?;
            let Some((next, later)) = parts[equal.len()..].split_first() else {
                return Ok((join(&hash), SortCondition::Equal(join(&equal))));
            };
            if let Some(part) = later.iter().find(|part| condition.names().any(|name| name == part.name)) {
                return Err(invalid(format!(
                    "RANGE key attribute {} must have an equality condition, because {} has a condition",
                    next.name, part.name
                )));
            }
            sort_condition(&equal, &condition.on(next)?)
        }
    };
    Ok((join(&hash), sort))
}

/// The values of the leading parts that have an equality.
fn equalities(condition: &KeyCondition, parts: &[KeyAttribute]) -> Result<Vec<KeyValue>, ApiError> {
    let mut values = Vec::new();
    for part in parts {
        let SortCondition::Equal(value) = condition.on(part)? else { break };
        values.push(value);
    }
    Ok(values)
}
