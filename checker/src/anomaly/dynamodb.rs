//! Anomalies in the terms of DynamoDB's API.

use super::descriptor::{families, members};

families!(responses, items, transactions, indexes, streams, global_tables, restores, api);

/// Whether a name is one of this module's.
#[must_use]
pub fn is_specific(name: &str) -> bool {
    members(FAMILIES).any(|anomaly| anomaly.name == name)
}
