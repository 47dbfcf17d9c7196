//! Batches: many reads or writes in one request, each of which is done or named as *unprocessed*. Nothing holds them together.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::dynamodb::value::{Item, Pairs};

/// Reads up to a hundred items.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BatchGetItem<'a, K> {
    /// Which, by their table.
    pub request_items: Pairs<'a, Keys<'a, K>>,
}
request!(BatchGetItem<K>, Read, BatchGetOutput);

/// Items of one table.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Keys<'a, K> {
    /// Their keys.
    pub keys: &'a [K],
    /// Strong reads.
    pub consistent_read: bool,
}

/// What [`BatchGetItem`] returns, by table.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct BatchGetOutput {
    /// The items that there are, in any order.
    #[serde(default)]
    pub responses: BTreeMap<String, Vec<Item>>,
    /// What was not read.
    #[serde(default)]
    pub unprocessed_keys: BTreeMap<String, UnprocessedKeys>,
}

/// Items of one table that were not read.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct UnprocessedKeys {
    /// Their keys.
    pub keys: Vec<Item>,
}

/// Puts or deletes up to 25 items.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct BatchWriteItem<'a> {
    /// What is written, by table.
    pub request_items: Pairs<'a, &'a [WriteRequest]>,
}

request!(BatchWriteItem, Write, BatchWriteOutput);

/// One write of a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteRequest {
    /// Writes one whole item.
    #[serde(rename = "PutRequest")]
    Put(PutRequest),
    /// Removes one.
    #[serde(rename = "DeleteRequest")]
    Delete(DeleteRequest),
}

/// See [`WriteRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PutRequest {
    /// The item.
    pub item: Item,
}

/// See [`WriteRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DeleteRequest {
    /// Its key.
    pub key: Item,
}

impl WriteRequest {
    /// The item, or its key.
    #[must_use]
    pub fn item(&self) -> &Item {
        match self {
            Self::Put(put) => &put.item,
            Self::Delete(delete) => &delete.key,
        }
    }
}

/// What [`BatchWriteItem`] returns.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct BatchWriteOutput {
    /// What was certainly not written, by table.
    #[serde(default)]
    pub unprocessed_items: BTreeMap<String, Vec<WriteRequest>>,
}
