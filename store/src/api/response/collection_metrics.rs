//! `ItemCollectionMetrics`: how large the items of one hash key are together, in tables with local indexes.
//!
//! DynamoDB returns a range in whole gigabytes. The table's size serves as the upper bound, so nothing is counted.

use serde::Serialize;

use crate::api::backend::TableDescription;
use crate::item::Item;
use crate::item::json::Wire;
use crate::item::key::KeyValue;

const GB: u64 = 1 << 30;

/// The items that share a written item's hash key.
#[derive(Clone, Debug)]
pub(crate) struct Collection {
    key: Item,
    most_gb: u32,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ItemCollectionMetrics<'a> {
    item_collection_key: Wire<'a, Item>,
    #[serde(rename = "SizeEstimateRangeGB")]
    size_estimate_range_gb: (f64, f64),
}

impl Collection {
    /// The collection of a hash key, if `ReturnItemCollectionMetrics` requests it and the table has a local index.
    pub(crate) fn asked(asked: Option<&str>, table: &TableDescription, hash: &KeyValue) -> Option<Self> {
        let has_any = !table.schema.extras.local.is_empty();
        (has_any && asked == Some("SIZE")).then(|| Self {
            key: Item::from([(table.schema.hash.name.clone(), hash.to_attribute())]),
            most_gb: u32::try_from(table.size_bytes / GB + 1).unwrap_or(u32::MAX),
        })
    }

    pub(crate) fn metrics(&self) -> ItemCollectionMetrics<'_> {
        ItemCollectionMetrics {
            item_collection_key: Wire(&self.key),
            size_estimate_range_gb: (0.0, f64::from(self.most_gb)),
        }
    }
}
