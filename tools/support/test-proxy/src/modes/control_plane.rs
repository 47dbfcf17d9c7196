//! Background work for which DynamoDB promises no deadline: creating tables and building indexes.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::chain::{Mode, Next, Reply, error};
use crate::request::{Request, elements};

/// DescribeTable is eventually consistent. It misses a new table for a quarter of its creation, and at most this long.
const UNLISTED_MAX: Duration = Duration::from_secs(2);

/// A table that is `CREATING` can be neither used nor deleted.
pub(super) struct SlowTable {
    takes: Duration,
    created: Mutex<HashMap<String, Instant>>,
}

impl SlowTable {
    pub(super) fn new(takes: Duration) -> Self {
        Self { takes, created: Mutex::default() }
    }

    /// The age of the request's youngest table, if that is still being created.
    fn creating_for(&self, request: &Request) -> Option<Duration> {
        let created = self.created.lock();
        let ages = request.tables().filter_map(|table| created.get(table)).map(Instant::elapsed);
        ages.min().filter(|age| *age < self.takes)
    }
}

#[async_trait]
impl Mode for SlowTable {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        if request.is("CreateTable") {
            let table = request.text("TableName").to_owned();
            let mut response = next.send(request).await?;
            self.created.lock().insert(table, Instant::now());
            response["TableDescription"]["TableStatus"] = json!("CREATING");
            return Ok(response);
        }
        let Some(age) = self.creating_for(&request) else { return next.send(request).await };
        if request.is("DeleteTable") || request.is("UpdateTable") {
            return Err(error("ResourceInUseException", "the table is still being created"));
        }
        if !request.is("DescribeTable") || age < UNLISTED_MAX.min(self.takes / 4) {
            return Err(error("ResourceNotFoundException", "Requested resource not found"));
        }
        let mut response = next.send(request).await?;
        response["Table"]["TableStatus"] = json!("CREATING");
        Ok(response)
    }
}

/// While a global index is being added, its table can be used but not deleted.
pub(super) struct SlowIndex {
    takes: Duration,
    /// By table: the newest index, and when it was requested.
    added: Mutex<HashMap<String, (Value, Instant)>>,
}

impl SlowIndex {
    pub(super) fn new(takes: Duration) -> Self {
        Self { takes, added: Mutex::default() }
    }

    fn building(&self, table: &str) -> Option<Value> {
        let added = self.added.lock();
        added.get(table).filter(|(_, since)| since.elapsed() < self.takes).map(|(index, _)| index.clone())
    }
}

#[async_trait]
impl Mode for SlowIndex {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        let table = request.text("TableName").to_owned();
        if request.is("DeleteTable") && self.building(&table).is_some() {
            return Err(error("ResourceInUseException", "an index of the table is still being created"));
        }
        let updates = elements(&request.body["GlobalSecondaryIndexUpdates"]);
        let added = updates.iter().find_map(|update| update.pointer("/Create/IndexName")).cloned();
        let mut response = next.send(request).await?;
        if let Some(index) = added {
            self.added.lock().insert(table.clone(), (index, Instant::now()));
        }
        if let Some(building) = self.building(&table)
            && let Some(Value::Array(indexes)) = response.pointer_mut("/Table/GlobalSecondaryIndexes")
            && let Some(index) = indexes.iter_mut().find(|index| index["IndexName"] == building)
        {
            index["IndexStatus"] = json!("CREATING");
        }
        Ok(response)
    }
}

/// Point-in-time recovery cannot be enabled soon after a table's creation.
pub(super) struct SlowRecovery {
    takes: Duration,
    created: Mutex<HashMap<String, Instant>>,
}

impl SlowRecovery {
    pub(super) fn new(takes: Duration) -> Self {
        Self { takes, created: Mutex::default() }
    }
}

#[async_trait]
impl Mode for SlowRecovery {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        let table = request.text("TableName");
        if request.is("CreateTable") {
            self.created.lock().insert(table.to_owned(), Instant::now());
        }
        let is_new = self.created.lock().get(table).is_some_and(|since| since.elapsed() < self.takes);
        if is_new && request.is("UpdateContinuousBackups") {
            return Err(error("ContinuousBackupsUnavailableException", "backups are still being enabled"));
        }
        next.send(request).await
    }
}

/// A table that seeded a replica cannot be deleted while that is being deleted. The proxy sees only the seed's region, so the
/// replica's deletion is taken to begin with the first attempt to delete the seed.
pub(super) struct SlowReplica {
    takes: Duration,
    /// By table: the replica's region, and when its deletion began.
    seeds: Mutex<HashMap<String, (Value, Option<Instant>)>>,
}

impl SlowReplica {
    pub(super) fn new(takes: Duration) -> Self {
        Self { takes, seeds: Mutex::default() }
    }

    /// The region of the replica that is being deleted.
    fn deleting(&self, request: &Request) -> Option<Value> {
        let (mut seeds, table) = (self.seeds.lock(), request.text("TableName"));
        if let Some(region) = request.body.pointer("/ReplicaUpdates/0/Create/RegionName") {
            seeds.insert(table.to_owned(), (region.clone(), None));
        }
        let (region, began) = seeds.get_mut(table)?;
        if request.is("DeleteTable") {
            began.get_or_insert_with(Instant::now);
        }
        began.filter(|began| began.elapsed() < self.takes).map(|_| region.clone())
    }
}

#[async_trait]
impl Mode for SlowReplica {
    async fn handle(&self, request: Request, next: Next<'_>) -> Reply {
        let Some(region) = self.deleting(&request) else { return next.send(request).await };
        if request.is("DeleteTable") {
            return Err(error("ValidationException", "the table was a source region in the last 24 hours"));
        }
        let is_description = request.is("DescribeTable");
        let mut response = next.send(request).await?;
        if is_description {
            response["Table"]["Replicas"] = json!([{"RegionName": region, "ReplicaStatus": "DELETING"}]);
        }
        Ok(response)
    }
}
