//! Multi-attribute and oversized index keys in a replicated store.

use growler_store::item::{Extras, Item, Projected, TableSchema};
use http::StatusCode;
use serde_json::{Value, json};

use crate::clusters::cluster::client::Client;
use crate::clusters::cluster::followed::{FOLLOWED, followed, followed_item, index};
use crate::clusters::cluster::leader::{LeaderCluster, defaults};

/// Repeats an idempotent request until it succeeds.
async fn ok(cluster: &LeaderCluster, operation: &str, body: Value) -> Value {
    let client = Client::of(&cluster.simulation);
    let attempt = async || {
        client.ask("n1", operation, body.clone()).await.filter(|(status, _)| *status == StatusCode::OK)
    };
    cluster.eventually(operation, attempt).await.1
}

async fn put(cluster: &LeaderCluster, k: &str, v: &str, count: i32) {
    let item = json!({"k": {"S": k}, "n": {"S": "n"}, "v": {"S": v}, "w": {"S": "w"}, "c": {"N": count.to_string()}});
    ok(cluster, "PutItem", json!({"TableName": FOLLOWED, "Item": item})).await;
}

/// Waits until a read of the index returns these items, in order.
async fn shows(cluster: &LeaderCluster, operation: &str, request: &Value, expected: &[&str]) {
    let matches = async || {
        let page = ok(cluster, operation, request.clone()).await;
        let keys = page["Items"].as_array().unwrap().iter().map(|item| item["k"]["S"].as_str().unwrap());
        keys.eq(expected.iter().copied()).then_some(())
    };
    cluster.eventually(&format!("{operation} to return {expected:?}"), matches).await;
}

#[tokio::test]
async fn a_multi_attribute_index_is_backfilled_and_survives_a_restart() {
    let mut cluster = LeaderCluster::alone(defaults()).await;
    cluster.create_table(TableSchema { extras: Extras::default(), ..followed() }).await;
    let oversized = "v".repeat(2048);
    for (k, v, count) in [("a", "v", 10), ("b", "v", 9), ("c", "v", -1), ("d", oversized.as_str(), 0)] {
        put(&cluster, k, v, count).await;
    }
    let keys = [("v", "HASH"), ("w", "HASH"), ("c", "RANGE"), ("k", "RANGE")]
        .map(|(name, kind)| json!({"AttributeName": name, "KeyType": kind}));
    let definitions = [("v", "S"), ("w", "S"), ("c", "N")]
        .map(|(name, kind)| json!({"AttributeName": name, "AttributeType": kind}));
    let create =
        json!({"IndexName": "multi", "KeySchema": keys, "Projection": {"ProjectionType": "KEYS_ONLY"}});
    let update = json!({"TableName": FOLLOWED, "AttributeDefinitions": definitions,
                        "GlobalSecondaryIndexUpdates": [{"Create": create}]});
    // A timeout leaves the outcome open; the scan shows it.
    Client::of(&cluster.simulation).ask("n1", "UpdateTable", update).await;
    shows(&cluster, "Scan", &json!({"TableName": FOLLOWED, "IndexName": "multi"}), &["c", "b", "a"]).await;

    cluster.kill("n1");
    cluster.begin("n1").await;
    put(&cluster, "a", "v", 1).await;
    put(&cluster, "d", "v", 9).await;
    let query = json!({"TableName": format!("arn:aws:dynamodb:us-east-1:123456789012:table/{FOLLOWED}"),
                       "IndexName": "multi", "KeyConditionExpression": "v = :v AND w = :w AND c > :c",
                       "ExpressionAttributeValues": {":v": {"S": "v"}, ":w": {"S": "w"}, ":c": {"N": "0"}}});
    shows(&cluster, "Query", &query, &["a", "b", "d"]).await;
}

/// An index in data of format 3 may have entries with oversized keys.
#[test]
fn an_oversized_entry_is_removed_with_its_item() {
    let (schema, index) = (followed(), index("late", "v", None, Projected::Keys));
    let item: Item = followed_item("key1", &"v".repeat(2049), "", 1);
    assert_eq!(schema.entry_changes(&index, None, Some(&item)), []);
    let changes = schema.entry_changes(&index, Some(&item), None);
    assert!(matches!(&changes[..], [change] if change.item.is_none() && change.key.len() > 2049));
}
