//! What the proxy knows of tables: their keys, indexes and TTL, and which are still being created.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::node::Node;
use super::request::{ApiRequest, Call, elements};
use super::responses;
use crate::relay::{Broken, json};

/// How long a slow table takes to become active, unless the application waits for it.
const CREATION: Duration = Duration::from_secs(3);

/// A hash that is the same in each run of this build.
pub(super) fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[derive(Debug, Default)]
pub(super) struct Table {
    /// Tells it from an earlier table of its name too.
    pub(super) id: u64,
    /// The partition key, and then the sort key if it has one.
    pub(super) keys: Vec<String>,
    global_indexes: Vec<String>,
    pub(super) is_provisioned: bool,
    pub(super) has_stream: bool,
    pub(super) ttl_attribute: Option<String>,
}

impl Table {
    /// Identifies an item within the table, given it or its key.
    pub(super) fn item_id(&self, item: &Value) -> u64 {
        if self.keys.is_empty() {
            return hash(item);
        }
        hash(self.keys.iter().map(|name| &item[name]).collect::<Vec<_>>())
    }

    pub(super) fn is_global_index(&self, name: &Value) -> bool {
        self.global_indexes.iter().any(|index| name == index)
    }

    /// When an item expires, in Unix seconds.
    pub(super) fn expiry(&self, item: &Value) -> Option<f64> {
        item[self.ttl_attribute.as_ref()?]["N"].as_str()?.parse().ok()
    }
}

/// The descriptions of the tables that exist.
#[derive(Default)]
pub(super) struct Tables(Mutex<HashMap<String, Arc<Table>>>);

impl Tables {
    /// Describes a table, with the headers of this request. One that does not exist has no keys.
    pub(super) async fn get(
        &self,
        node: &Node,
        request: &ApiRequest,
        name: &str,
    ) -> Result<Arc<Table>, Broken> {
        if let Some(table) = self.0.lock().get(name) {
            return Ok(Arc::clone(table));
        }
        let named = json!({"TableName": name});
        let described = json(&node.send(&request.with("DescribeTable", &named)).await?);
        let Some(described) = described.get("Table") else { return Ok(Arc::default()) };
        let ttl = json(&node.send(&request.with("DescribeTimeToLive", &named)).await?);
        let ttl = &ttl["TimeToLiveDescription"];
        let names = |list: &str, member: &str| {
            elements(&described[list])
                .iter()
                .filter_map(|one| Some(one[member].as_str()?.to_owned()))
                .collect()
        };
        let table = Arc::new(Table {
            id: hash((name, &described["TableId"], &described["CreationDateTime"])),
            is_provisioned: described["BillingModeSummary"]["BillingMode"] != "PAY_PER_REQUEST",
            keys: names("KeySchema", "AttributeName"),
            global_indexes: names("GlobalSecondaryIndexes", "IndexName"),
            has_stream: described["StreamSpecification"]["StreamEnabled"] == true,
            ttl_attribute: ttl["AttributeName"]
                .as_str()
                .filter(|_| ttl["TimeToLiveStatus"] == "ENABLED")
                .map(str::to_owned),
        });
        self.0.lock().insert(name.to_owned(), Arc::clone(&table));
        Ok(table)
    }

    pub(super) fn forget(&self, name: &str) {
        self.0.lock().remove(name);
    }
}

/// The tables that seem to be still being created, each with the time at which that began.
#[derive(Default)]
pub(super) struct SlowTables(Mutex<HashMap<String, Instant>>);

impl SlowTables {
    pub(super) fn add(&self, name: &str) {
        self.0.lock().insert(name.to_owned(), Instant::now());
    }

    /// The error for a request that comes too early.
    pub(super) fn rejection(&self, request: &ApiRequest) -> Option<Value> {
        let mut tables = self.0.lock();
        tables.retain(|_, since| since.elapsed() < CREATION);
        // A waiter that saw CREATING would sleep for 20 seconds.
        if request.operation == "DescribeTable" {
            tables.remove(request.table());
        }

        let name = request.tables().into_iter().find(|name| tables.contains_key(name))?;
        match request.call {
            Call::Other | Call::TableMetadata | Call::Streams => None,
            Call::TableChange => {
                Some(responses::error("ResourceInUseException", &format!("Table is being created: {name}")))
            }
            _ => Some(responses::error("ResourceNotFoundException", "Requested resource not found")),
        }
    }
}
