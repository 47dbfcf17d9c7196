//! Regions `a`, `b`, … of nodes `a1`, `a2`, …, each region with an archive, and the requests that tests send them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use growler_store::admin::{self, AdminRequest};
use growler_store::api::Bounds;
use growler_store::bugs::Bugs;
use growler_store::leader::member::LeaderMember;
use growler_store::member::{MemberError, Place, Plan};
use growler_store::node::{Clients, Node};
use growler_store::peer::Secret;
use growler_store::world::{Clock, Crash, ManualClock, SimDisk};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

use super::client::Client;
use super::{Simulation, clients_of, leader};

pub(crate) struct Regions {
    pub(crate) simulation: Simulation,
    pub(crate) client: Client,
    pub(crate) archives: BTreeMap<String, SimDisk>,
    pub(crate) clocks: BTreeMap<String, ManualClock>,
    secret: Secret,
    pub(crate) disks: BTreeMap<String, SimDisk>,
    running: BTreeMap<String, JoinHandle<Result<(), MemberError>>>,
}

impl Regions {
    pub(crate) async fn start(regions: &[&str], nodes: usize) -> Self {
        Self::on(regions.iter().map(|region| (region.to_string(), SimDisk::new())).collect(), nodes).await
    }

    /// New nodes with these archives.
    pub(crate) async fn on(archives: BTreeMap<String, SimDisk>, nodes: usize) -> Self {
        let simulation = Simulation::begin();
        let names: Vec<_> =
            archives.keys().flat_map(|region| (1..=nodes).map(move |n| format!("{region}{n}"))).collect();
        let mut all = Self {
            client: Client::of(&simulation),
            archives,
            clocks: names.iter().map(|name| (name.clone(), simulation.time.of_another_node())).collect(),
            secret: Secret::random(),
            disks: names.iter().map(|name| (name.clone(), SimDisk::new())).collect(),
            running: BTreeMap::new(),
            simulation,
        };
        all.heal().await;
        all
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.disks.keys().cloned().collect()
    }

    /// Ends all partitions, and starts the nodes that are down.
    pub(crate) async fn heal(&mut self) {
        self.simulation.net.heal();
        for name in
            self.names().into_iter().filter(|name| !self.running.contains_key(name)).collect::<Vec<_>>()
        {
            let place = Place {
                regions: self.names().into_iter().map(|node| (node.clone(), node[..1].to_owned())).collect(),
                archive: Some(Arc::new(self.archives[&name[..1]].clone())),
                ..Place::default()
            };
            let plan = Plan {
                name: name.clone(),
                members: self.names().into_iter().filter(|node| node[..1] == name[..1]).collect(),
                peer_listen: name.clone(),
                secret: self.secret.clone(),
                options: leader::defaults(),
                bugs: Bugs::NONE,
                place,
            };
            let clients = Clients { listen: clients_of(&name), bounds: Bounds::default() };
            let world = self.simulation.world(&name, self.clocks[&name].clone(), self.disks[&name].clone());
            let node = Node::<LeaderMember>::start(plan, clients, world).await.unwrap();
            self.running.insert(name, tokio::spawn(node.serve(std::future::pending())));
        }
    }

    /// Takes the power from the nodes whose names begin so.
    pub(crate) fn kill(&mut self, prefix: &str) {
        for (name, task) in self.running.extract_if(.., |name, _| name.starts_with(prefix)) {
            self.disks.insert(name.clone(), self.disks[&name].restart(Crash::Clean));
            self.simulation.net.kill(&name);
            task.abort();
        }
    }

    /// Cuts the nodes whose names begin so off from all others.
    pub(crate) fn isolate(&self, prefix: &str) {
        let (inside, outside): (Vec<_>, Vec<_>) =
            self.names().into_iter().partition(|name| name.starts_with(prefix));
        for (one, other) in inside.iter().flat_map(|one| outside.iter().map(move |other| (one, other))) {
            self.simulation.net.cut(one, other);
            self.simulation.net.cut(other, one);
        }
    }

    /// Sends a request as the cluster's owner, and says whether it succeeded.
    pub(crate) async fn administer(&self, via: &str, request: &AdminRequest) -> bool {
        let world = self.simulation.world("owner", self.simulation.time.clone(), SimDisk::new());
        admin::call(&world, &self.secret, via, request).await.is_ok()
    }

    /// Kills, isolates and splits at random, and then heals.
    pub(crate) async fn shake(&mut self, rng: &mut ChaCha8Rng, faults: usize) {
        for _ in 0..faults {
            let node = self.names().swap_remove(rng.random_range(0..self.disks.len()));
            self.administer(&node, &AdminRequest::Split { partition: None }).await;
            self.sleep(rng.random_range(0..400)).await;
            let prefix = &node[..rng.random_range(1..=2)];
            if rng.random() {
                self.kill(prefix);
            } else {
                self.isolate(prefix);
            }
            self.sleep(rng.random_range(200..2000)).await;
            self.heal().await;
            self.sleep(1500).await;
        }
    }

    pub(crate) async fn sleep(&self, ms: u64) {
        self.simulation.time.sleep(Duration::from_millis(ms)).await;
    }

    /// The true time, as the API has it.
    pub(crate) fn now(&self) -> f64 {
        (self.simulation.time.wall() / 1_000_000) as f64 / 1000.0
    }

    /// The first response that is no server error.
    pub(crate) async fn call(&self, node: &str, operation: &str, body: Value) -> Value {
        let ask = async || {
            self.client.ask(node, operation, body.clone()).await.filter(|(status, _)| status.as_u16() < 500)
        };
        self.simulation.eventually(operation, ask).await.1
    }

    pub(crate) async fn ok(&self, node: &str, operation: &str, body: Value) -> Value {
        let response = self.call(node, operation, body).await;
        assert!(response["__type"].is_null(), "{operation}: {response}");
        response
    }

    /// Asserts that a request fails with an exception whose name or message has `part`.
    pub(crate) async fn rejects(&self, node: &str, operation: &str, body: Value, part: &str) {
        let response = self.call(node, operation, body).await;
        assert!(response["__type"].is_string() && response.to_string().contains(part), "{part}: {response}");
    }

    /// Creates `things`, with the key `k` and the global index `by-v` on the number `v`.
    pub(crate) async fn create(&self, tags: Value) {
        let key = |name| json!([{"AttributeName": name, "KeyType": "HASH"}]);
        let table = json!({"TableName": "things", "BillingMode": "PAY_PER_REQUEST", "KeySchema": key("k"), "Tags": tags,
            "AttributeDefinitions": [{"AttributeName": "k", "AttributeType": "S"}, {"AttributeName": "v", "AttributeType": "N"}],
            "GlobalSecondaryIndexes": [{"IndexName": "by-v", "KeySchema": key("v"), "Projection": {"ProjectionType": "ALL"}}]});
        self.call("a1", "CreateTable", table).await;
        self.active("a1", "things").await;
    }

    /// Waits until a table is active, and returns its description.
    pub(crate) async fn active(&self, node: &str, table: &str) -> Value {
        let describe = async || {
            let table = self.call(node, "DescribeTable", json!({"TableName": table})).await["Table"].take();
            (table["TableStatus"] == "ACTIVE").then_some(table)
        };
        self.simulation.eventually("an active table", describe).await
    }

    /// Changes the replicas of `things` through `a1`, and waits until those that stay are active.
    pub(crate) async fn replicas(&self, action: &str, regions: &[&str], mode: Option<&str>) {
        self.ok("a1", "UpdateTable", replica_updates(action, regions, mode)).await;
        let table = self.active("a1", "things").await;
        for replica in table["Replicas"].as_array().into_iter().flatten() {
            self.active(&format!("{}1", replica["RegionName"].as_str().unwrap()), "things").await;
        }
    }

    pub(crate) async fn put(&self, node: &str, key: &str, value: i64) {
        self.ok(node, "PutItem", put(key, value)).await;
    }

    pub(crate) async fn delete(&self, node: &str, key: &str) {
        self.ok(node, "DeleteItem", keyed(key)).await;
    }

    /// The `v` of all items that a scan finds, by key.
    pub(crate) async fn scan(&self, node: &str, mut request: Value) -> Values {
        let mut found = Values::new();
        loop {
            let page = self.ok(node, "Scan", request.clone()).await;
            for item in page["Items"].as_array().unwrap() {
                // An index may briefly have two entries of an item. No test expects this value.
                let entry = found.entry(item["k"]["S"].as_str().unwrap().to_owned());
                entry.and_modify(|value| *value = i64::MIN).or_insert(number(item).unwrap());
            }
            request["ExclusiveStartKey"] = page["LastEvaluatedKey"].clone();
            if request["ExclusiveStartKey"].is_null() {
                return found;
            }
        }
    }

    pub(crate) async fn items(&self, node: &str, table: &str) -> Values {
        self.scan(node, json!({"TableName": table, "ConsistentRead": true, "Limit": 50})).await
    }

    /// Waits until `things` and its index have the same items on these nodes, and returns them.
    pub(crate) async fn converged(&self, nodes: &[&str]) -> Values {
        let agree = async || {
            let mut all = Vec::new();
            for node in nodes {
                all.push(self.items(node, "things").await);
                all.push(self.scan(node, json!({"TableName": "things", "IndexName": "by-v"})).await);
            }
            self.sleep(300).await;
            all.dedup();
            (all.len() == 1).then(|| all.remove(0))
        };
        self.simulation.eventually("the regions to converge", agree).await
    }

    /// The records of the stream of `things`, for partitions that have not split.
    pub(crate) async fn records(&self, node: &str) -> Vec<Value> {
        let arn = self.active(node, "things").await["LatestStreamArn"].take();
        let (stream, mut records) =
            (self.ok(node, "DescribeStream", json!({"StreamArn": arn})).await, Vec::new());
        for shard in stream["StreamDescription"]["Shards"].as_array().unwrap() {
            let from =
                json!({"StreamArn": arn, "ShardId": shard["ShardId"], "ShardIteratorType": "TRIM_HORIZON"});
            let page = self.ok(node, "GetRecords", self.ok(node, "GetShardIterator", from).await).await;
            records.extend(page["Records"].as_array().unwrap().iter().cloned());
        }
        records
    }
}

pub(crate) type Values = BTreeMap<String, i64>;

pub(crate) fn values(pairs: &[(&str, i64)]) -> Values {
    pairs.iter().map(|(key, value)| (key.to_string(), *value)).collect()
}

pub(crate) fn number(item: &Value) -> Option<i64> {
    item["v"]["N"].as_str()?.parse().ok()
}

pub(crate) fn keyed(key: &str) -> Value {
    json!({"TableName": "things", "Key": {"k": {"S": key}}, "ConsistentRead": true})
}

pub(crate) fn put(key: &str, value: i64) -> Value {
    json!({"TableName": "things", "Item": {"k": {"S": key}, "v": {"N": value.to_string()}}})
}

pub(crate) fn add(key: &str, amount: i64) -> Value {
    json!({"TableName": "things", "Key": {"k": {"S": key}}, "UpdateExpression": "ADD v :n",
        "ExpressionAttributeValues": {":n": {"N": amount.to_string()}}})
}

pub(crate) fn replica_updates(action: &str, regions: &[&str], mode: Option<&str>) -> Value {
    let updates: Vec<_> = regions.iter().map(|region| json!({action: {"RegionName": region}})).collect();
    json!({"TableName": "things", "ReplicaUpdates": updates, "MultiRegionConsistency": mode})
}
