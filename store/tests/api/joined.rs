//! What batches, statements and answers know of secondary indexes.

use growler_store::api::MemoryBackend;
use serde_json::{Value, json};

use crate::api::server::{Server, start};

/// A table `tab` (`pk`, `sk`) with a local index by `l` and a global one by `g`, which shows keys alone.
async fn indexed() -> Server {
    let server = start(MemoryBackend::default()).await;
    let key = |name: &str, kind: &str| json!({"AttributeName": name, "KeyType": kind});
    let attribute = |name: &str| json!({"AttributeName": name, "AttributeType": "S"});
    server
        .ok(
            "CreateTable",
            json!({"TableName": "tab", "BillingMode": "PAY_PER_REQUEST",
                   "AttributeDefinitions": [attribute("pk"), attribute("sk"), attribute("l"), attribute("g")],
                   "KeySchema": [key("pk", "HASH"), key("sk", "RANGE")],
                   "LocalSecondaryIndexes": [{"IndexName": "local", "KeySchema": [key("pk", "HASH"), key("l", "RANGE")],
                                              "Projection": {"ProjectionType": "ALL"}}],
                   "GlobalSecondaryIndexes": [{"IndexName": "global", "KeySchema": [key("g", "HASH")],
                                               "Projection": {"ProjectionType": "KEYS_ONLY"}}]}),
        )
        .await;
    server
}

fn item(sk: &str, l: &str, g: &str) -> Value {
    json!({"pk": {"S": "k"}, "sk": {"S": sk}, "l": {"S": l}, "g": {"S": g}, "v": {"S": "x".repeat(2000)}})
}

#[tokio::test]
async fn capacity_is_told_of_each_index_that_was_read_or_written() {
    let server = indexed().await;
    let put = |item: Value| json!({"TableName": "tab", "Item": item, "ReturnConsumedCapacity": "INDEXES"});
    let parts = |table: f64, local: Option<f64>, global: Option<f64>| {
        let units = |units: f64| json!({"CapacityUnits": units});
        let mut all = json!({"TableName": "tab", "Table": units(table),
                             "CapacityUnits": table + local.unwrap_or(0.0) + global.unwrap_or(0.0)});
        for (part, index, used) in
            [("LocalSecondaryIndexes", "local", local), ("GlobalSecondaryIndexes", "global", global)]
        {
            if let Some(used) = used {
                all[part] = json!({index: units(used)});
            }
        }
        all
    };
    for (written, used) in [
        (item("1", "a", "x"), parts(2.0, Some(2.0), Some(1.0))),
        (item("1", "a", "x"), parts(2.0, None, None)),
        (item("1", "b", "x"), parts(2.0, Some(4.0), None)),
    ] {
        assert_eq!(server.ok("PutItem", put(written)).await["ConsumedCapacity"], used);
    }
    let query = json!({"TableName": "tab", "IndexName": "local", "KeyConditionExpression": "pk = :k", "ConsistentRead": true,
                       "ExpressionAttributeValues": {":k": {"S": "k"}}, "ReturnConsumedCapacity": "INDEXES"});
    assert_eq!(server.ok("Query", query).await["ConsumedCapacity"], parts(0.0, Some(1.0), None));
}

#[tokio::test]
async fn a_statement_queries_an_index_by_its_own_keys() {
    let server = indexed().await;
    let puts: Vec<Value> = [("1", "b", "x"), ("2", "a", "y"), ("3", "c", "x")]
        .map(|(sk, l, g)| json!({"PutRequest": {"Item": item(sk, l, g)}}))
        .into();
    server.ok("BatchWriteItem", json!({"RequestItems": {"tab": puts}})).await;
    for (statement, expected) in [
        ("SELECT sk FROM tab.local WHERE pk = 'k' AND l > 'a' ORDER BY l DESC", vec!["3", "1"]),
        ("SELECT sk FROM \"tab\".\"global\" WHERE g = 'y'", vec!["2"]),
    ] {
        let found = server.ok("ExecuteStatement", json!({"Statement": statement})).await;
        let expected: Vec<Value> = expected.iter().map(|sk| json!({"sk": {"S": sk}})).collect();
        assert_eq!(found["Items"], json!(expected), "{statement}");
    }
    let unprojected = json!({"Statement": "SELECT v FROM tab.global WHERE g = 'y'"});
    let error = server.refused("ExecuteStatement", unprojected).await;
    assert!(format!("{error:?}").contains("does not project [v]"), "{error:?}");
}

#[tokio::test]
async fn metrics_are_told_of_the_items_of_a_hash_key() {
    let server = indexed().await;
    let put = |asked: &str| json!({"TableName": "tab", "Item": item("1", "a", "x"), "ReturnItemCollectionMetrics": asked});
    let metrics = json!({"ItemCollectionKey": {"pk": {"S": "k"}}, "SizeEstimateRangeGB": [0.0, 1.0]});
    assert_eq!(server.ok("PutItem", put("SIZE")).await, json!({"ItemCollectionMetrics": metrics}));
    assert_eq!(server.ok("PutItem", put("NONE")).await, json!({}));
    let puts = json!([{"PutRequest": {"Item": item("2", "a", "x")}}]);
    let batch = json!({"RequestItems": {"tab": puts}, "ReturnItemCollectionMetrics": "SIZE"});
    assert_eq!(server.ok("BatchWriteItem", batch).await["ItemCollectionMetrics"], json!({"tab": [metrics]}));
}
