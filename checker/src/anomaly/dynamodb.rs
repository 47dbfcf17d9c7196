//! Anomalies in the terms of DynamoDB's API.

use super::descriptor::{families, members};

families!(responses, items, transactions, indexes, streams, global_tables, restores, api);

/// Whether the anomaly with this name is specific to DynamoDB, that is, declared in one of this module's families.
#[must_use]
pub fn is_specific(name: &str) -> bool {
    members(FAMILIES).any(|anomaly| anomaly.name == name)
}
