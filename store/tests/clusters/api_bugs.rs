//! Each planted bug in the semantics of requests gives its wrong response, and a healthy store the right one.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use futures_util::future::join_all;
use growler_store::bugs::{Bug, Bugs};
use growler_store::item::TableSchema;
use growler_store::item::key::{KeyAttribute, KeyType};
use growler_store::leader::options::Options;
use serde_json::{Value, json};

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::leader::{LeaderCluster, defaults};
use crate::clusters::cluster::things;

/// A store with the table `sorted`, whose keys are the string `k` and the number `n`.
struct Store(LeaderCluster, Client);

impl Store {
    async fn start(bugs: Bugs) -> Self {
        let cluster = LeaderCluster::with_bugs(Options { partitions: 1, ..defaults() }, bugs).await;
        let range = Some(KeyAttribute { name: String::from("n"), kind: KeyType::N });
        cluster.create_table(TableSchema { name: String::from("sorted"), range, ..things() }).await;
        let client = Client::of(&cluster.simulation);
        Self(cluster, client)
    }

    /// The response to a request, which is repeated until it succeeds or is rejected.
    async fn call(&self, operation: &str, mut body: Value) -> Value {
        body["TableName"] = json!("sorted");
        let attempt = async || {
            let (status, response) = self.1.ask("n1", operation, body.clone()).await?;
            (!status.is_server_error()).then_some(response)
        };
        self.0.eventually(operation, attempt).await
    }

    async fn put(&self, n: i32, mut item: Value) {
        (item["k"], item["n"]) = (json!({"S": "k"}), json!({"N": n.to_string()}));
        assert_eq!(self.call("PutItem", json!({"Item": item})).await, json!({}));
    }

    /// Updates item 0.
    async fn update(&self, mut request: Value) -> Value {
        request["Key"] = json!({"k": {"S": "k"}, "n": {"N": "0"}});
        self.call("UpdateItem", request).await
    }

    async fn query(&self, mut request: Value) -> Value {
        request["KeyConditionExpression"] = json!("k = :k");
        request["ExpressionAttributeValues"] = json!({":k": {"S": "k"}});
        request["ConsistentRead"] = json!(true);
        self.call("Query", request).await
    }

    async fn first_item(&self) -> Value {
        self.query(json!({})).await["Items"][0].clone()
    }
}

fn sort_keys(page: &Value) -> Vec<i32> {
    page["Items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| item["n"]["N"].as_str().unwrap().parse().unwrap())
        .collect()
}

/// What a healthy store responds, and one with the bug.
async fn without_and_with<T>(bug: Bug, observe: impl AsyncFn(Store) -> T) -> (T, T) {
    let healthy = observe(Store::start(Bugs::NONE).await).await;
    (healthy, observe(Store::start(Bugs::with(bug)).await).await)
}

#[tokio::test]
#[ignore = "long"]
async fn update_reads_own_writes_does_not_swap() {
    let swapped = without_and_with(Bug::UpdateReadsOwnWrites, async |store: Store| {
        store.put(0, json!({"a": {"S": "a"}, "b": {"S": "b"}})).await;
        store.update(json!({"UpdateExpression": "SET a = b, b = a"})).await;
        let item = store.first_item().await;
        json!([item["a"]["S"], item["b"]["S"]])
    });
    assert_eq!(swapped.await, (json!(["b", "a"]), json!(["b", "b"])));
}

#[tokio::test]
#[ignore = "long"]
async fn parentheses_ignored_regroups_conditions() {
    let held = without_and_with(Bug::ParenthesesIgnored, async |store: Store| {
        store.put(0, json!({})).await;
        let mut held = Vec::new();
        for condition in ["(Y OR X) AND X", "NOT (Y AND X)", "Y OR X AND X", "X AND Y OR X"] {
            let condition = condition.replace('Y', "attribute_exists(k)").replace('X', "attribute_exists(x)");
            let request = json!({"UpdateExpression": "REMOVE x", "ConditionExpression": condition});
            held.push(store.update(request).await == json!({}));
        }
        held
    });
    assert_eq!(held.await, (vec![false, true, true, false], vec![true, false, true, false]));
}

#[tokio::test]
async fn filter_before_limit_reads_past_the_limit() {
    let pages = without_and_with(Bug::FilterBeforeLimit, async |store: Store| {
        for n in 0..6 {
            store.put(n, if n % 2 == 1 { json!({"odd": {"NULL": true}}) } else { json!({}) }).await;
        }
        let page = store.query(json!({"FilterExpression": "attribute_exists(odd)", "Limit": 2})).await;
        (sort_keys(&page), page["LastEvaluatedKey"]["n"]["N"].clone())
    });
    assert_eq!(pages.await, ((vec![1], json!("1")), (vec![1, 3], json!("3"))));
}

#[tokio::test]
#[ignore = "long"]
async fn negative_keys_reversed_misorders_pages_and_loses_no_item() {
    let orders = without_and_with(Bug::NegativeKeysReversed, async |store: Store| {
        for n in -3..2 {
            store.put(n, json!({})).await;
        }
        let first = store.query(json!({"Limit": 2})).await;
        let rest = store.query(json!({"ExclusiveStartKey": first["LastEvaluatedKey"]})).await;
        let backward = store.query(json!({"ScanIndexForward": false})).await;
        ([sort_keys(&first), sort_keys(&rest)].concat(), sort_keys(&backward))
    });
    let (healthy, broken) = orders.await;
    assert_eq!(healthy, (vec![-3, -2, -1, 0, 1], vec![1, 0, -1, -2, -3]));
    assert_eq!(broken, (vec![-1, -2, -3, 0, 1], vec![1, 0, -3, -2, -1]));
}

#[tokio::test]
async fn negative_keys_reversed_loses_no_item_beyond_a_megabyte() {
    let keys = without_and_with(Bug::NegativeKeysReversed, async |store: Store| {
        for n in 0..5 {
            store.put(n, json!({"a": {"S": "x".repeat(300_000)}})).await;
        }
        let first = store.query(json!({})).await;
        let rest = store.query(json!({"ExclusiveStartKey": first["LastEvaluatedKey"]})).await;
        [sort_keys(&first), sort_keys(&rest)].concat()
    });
    assert_eq!(keys.await, (vec![0, 1, 2, 3, 4], vec![0, 1, 2, 3, 4]));
}

#[tokio::test]
#[ignore = "long"]
async fn nested_update_not_atomic_loses_only_concurrent_updates() {
    let kept = without_and_with(Bug::NestedUpdateNotAtomic, async |store: Store| {
        store.put(0, json!({"m": {"M": {}}})).await;
        let set = |n: usize| store.update(json!({"UpdateExpression": format!("SET m.a{n} = k")}));
        let count = async || store.first_item().await["m"]["M"].as_object().unwrap().len();
        for n in 0..8 {
            set(n).await;
        }
        assert_eq!(count().await, 8);
        join_all((8..16).map(set)).await;
        count().await
    });
    let (healthy, broken) = kept.await;
    assert!(healthy == 16 && broken < 16, "{healthy}, {broken}");
}

#[tokio::test]
#[ignore = "long"]
async fn sets_replayed_as_lists_shows_only_after_a_restart() {
    let set = json!({"SS": ["a"]});
    let recovered = without_and_with(Bug::SetsReplayedAsLists, async |mut store: Store| {
        store.put(0, json!({"s": set})).await;
        assert_eq!(store.first_item().await["s"], set);
        // Until every node has logged that the first write is committed.
        for n in 1..10 {
            store.put(n, json!({})).await;
        }
        let names = store.0.names.clone();
        for name in &names {
            store.0.kill(name);
        }
        for name in &names {
            store.0.begin(name).await;
        }
        store.first_item().await["s"].clone()
    });
    assert_eq!(recovered.await, (set.clone(), json!({"L": [{"S": "a"}]})));
}
