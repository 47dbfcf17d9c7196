//! A local index as Alternator has it: a separate view, updated after the table but before the write is acknowledged.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use serde_json::Value;

use crate::chain::{Mode, Next, Reply};
use crate::request::{Key, Request};

/// The attribute by which growler's local index is sorted.
const INDEX_KEY: &str = "x";

/// A strong read of the index may miss a write that the table already shows, as long as that write is not acknowledged.
///
/// Only writes that return their old image lag, since the proxy needs that image.
#[derive(Default)]
pub(super) struct LocalIndexView {
    lag: Duration,
    /// The tables that have a local index.
    tables: Mutex<HashSet<String>>,
    /// Writes of one item take turns. Otherwise a lagging write could hide a later one that is acknowledged.
    turns: Mutex<HashMap<Key, Arc<tokio::sync::Mutex<()>>>>,
    old_images: Mutex<HashMap<Key, Value>>,
}

impl LocalIndexView {
    pub(super) fn new(lag: Duration) -> Self {
        Self { lag, ..Self::default() }
    }

    async fn write(&self, request: Request, next: Next<'_>) -> Reply {
        // In one order, to avoid deadlock.
        let mut keys: BTreeSet<_> = request.keys().into_iter().collect();
        keys.retain(|key| self.tables.lock().contains(&key.table));
        let mut held = Vec::new();
        for key in &keys {
            let turn = Arc::clone(self.turns.lock().entry(key.clone()).or_default());
            held.push(turn.lock_owned().await);
        }
        let lags = request.text("ReturnValues") == "ALL_OLD";
        let response = next.send(request).await?;
        if let (true, Some(key), Some(old)) = (lags, keys.first(), response.get("Attributes")) {
            self.old_images.lock().insert(key.clone(), old.clone());
            tokio::time::sleep(self.lag).await;
            self.old_images.lock().remove(key);
        }
        drop(held);
        Ok(response)
    }

    fn show_old_images(&self, table: &str, items: &mut [Value]) {
        let old_images = self.old_images.lock();
        for item in items {
            // The old image of an item that moves would be out of order in this page.
            let old = old_images.get(&Key::of_item(table, item));
            if let Some(old) = old.filter(|old| old[INDEX_KEY] == item[INDEX_KEY]) {
                item.clone_from(old);
            }
        }
    }
}

#[async_trait]
impl Mode for LocalIndexView {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.is_write() {
            return self.write(request, next).await;
        }
        let table = request.text("TableName").to_owned();
        if request.has("LocalSecondaryIndexes") {
            self.tables.lock().insert(table.clone());
        }
        // Global indexes have no strong reads. An old image might not fit a filter or a projection.
        let reads_view = request.has("IndexName")
            && request.body["ConsistentRead"] == true
            && !request.has("FilterExpression")
            && !request.has("ProjectionExpression");
        let mut response = next.send(request).await?;
        if reads_view && let Some(Value::Array(items)) = response.get_mut("Items") {
            self.show_old_images(&table, items);
        }
        Ok(response)
    }
}
