//! BatchGetItem and BatchWriteItem: what they do, what they refuse, and what comes back unprocessed.

use async_trait::async_trait;
use growler_store::api::MemoryBackend;
use growler_store::api::backend::{
    Ask, Backend, BackendError, Consistency, Got, Page, QueryRange, ScanRange, TableDescription, Written,
};
use growler_store::item::TableSchema;
use growler_store::item::key::{KeyValue, PrimaryKey};
use growler_store::mutation::Mutation;
use http::StatusCode;
use serde_json::{Value, json};

use crate::api::server::{create, item, key, start, validation, with_table};

#[allow(clippy::needless_pass_by_value, reason = "calls read better so")]
fn put(item: Value) -> Value {
    json!({"PutRequest": {"Item": item}})
}

#[allow(clippy::needless_pass_by_value, reason = "calls read better so")]
fn delete(key: Value) -> Value {
    json!({"DeleteRequest": {"Key": key}})
}

#[tokio::test]
async fn batches_write_and_read_items_of_several_tables() {
    let server = with_table().await;
    server.ok("CreateTable", create("other")).await;
    server.ok("PutItem", json!({"TableName": "tab", "Item": item("old", 1, "x")})).await;
    let big = item("big", 1, &"x".repeat(5000));
    let written = server
        .ok(
            "BatchWriteItem",
            json!({"RequestItems": {"tab": [put(item("a", 1, "x")), put(big.clone()), delete(key("old", 1))],
                                    "other": [put(item("a", 1, "y"))]}, "ReturnConsumedCapacity": "TOTAL"}),
        )
        .await;
    let units = |table: &str, units: f64| json!({"TableName": table, "CapacityUnits": units});
    assert_eq!(
        written,
        json!({"UnprocessedItems": {}, "ConsumedCapacity": [units("other", 1.0), units("tab", 7.0)]})
    );
    let read = server
        .ok(
            "BatchGetItem",
            json!({"RequestItems": {
                "tab": {"Keys": [key("big", 1), key("old", 1), key("a", 1)], "ConsistentRead": true},
                "other": {"Keys": [key("a", 1)], "ProjectionExpression": "#v", "ExpressionAttributeNames": {"#v": "v"}}},
                "ReturnConsumedCapacity": "TOTAL"}),
        )
        .await;
    assert_eq!(
        read,
        json!({"Responses": {"tab": [big, item("a", 1, "x")], "other": [{"v": {"S": "y"}}]}, "UnprocessedKeys": {},
               "ConsumedCapacity": [units("other", 0.5), units("tab", 4.0)]})
    );
    let legacy = json!({"RequestItems": {"tab": {"Keys": [key("a", 1)], "AttributesToGet": ["v", "none"]}}});
    assert_eq!(server.ok("BatchGetItem", legacy).await["Responses"]["tab"], json!([{"v": {"S": "x"}}]));
}

#[tokio::test]
async fn a_batch_is_refused_as_a_whole() {
    let server = with_table().await;
    let keys = |count: i32| (0..count).map(|n| key("k", n)).collect::<Vec<_>>();
    let puts = |count: i32| (0..count).map(|n| put(item("k", n, "x"))).collect::<Vec<_>>();
    for (operation, tables, message) in [
        ("BatchGetItem", json!({}), "The requestItems parameter is required for BatchGetItem"),
        ("BatchWriteItem", json!({}), "The requestItems parameter is required for BatchWriteItem"),
        (
            "BatchGetItem",
            json!({"tab": {"Keys": keys(101)}}),
            "1 validation error detected: Value at 'RequestItems.tab.member.Keys' failed to satisfy constraint: Member must have length less than or equal to 100",
        ),
        (
            "BatchGetItem",
            json!({"tab": {"Keys": keys(100)}, "tob": {"Keys": keys(1)}}),
            "Too many items requested for the BatchGetItem call",
        ),
        (
            "BatchGetItem",
            json!({"tab": {"Keys": [key("k", 1), key("k", 1)]}}),
            "Provided list of item keys contains duplicates",
        ),
        (
            "BatchWriteItem",
            json!({"tab": puts(26)}),
            "1 validation error detected: Value '{tab=[26 requests]}' at 'requestItems' failed to satisfy constraint: Map value must satisfy constraint: [Member must have length less than or equal to 25, Member must have length greater than or equal to 1]",
        ),
        (
            "BatchWriteItem",
            json!({"tab": puts(25), "tob": puts(1)}),
            "Too many items requested for the BatchWriteItem call",
        ),
        (
            "BatchWriteItem",
            json!({"tab": [put(item("k", 1, "x")), delete(key("k", 1))]}),
            "Provided list of item keys contains duplicates",
        ),
        (
            "BatchWriteItem",
            json!({"tab": [put(item("k", 1, "x")), put(json!({"pk": {"S": "k"}}))]}),
            "The provided key element does not match the schema",
        ),
        (
            "BatchWriteItem",
            json!({"tab": [{}]}),
            "Supplied AttributeValue has more than one datatypes set, must contain exactly one of the supported datatypes",
        ),
        (
            "BatchWriteItem",
            json!({"x": [put(item("k", 1, "x"))]}),
            "1 validation error detected: Value '{x}' at 'requestItems' failed to satisfy constraint: Map keys must satisfy constraint: [Member must have length less than or equal to 255, Member must have length greater than or equal to 3, Member must satisfy regular expression pattern: [a-zA-Z0-9_.-]+]",
        ),
    ] {
        let refused = server.refused(operation, json!({"RequestItems": tables})).await;
        assert_eq!(refused, validation(message));
    }
    let missing =
        json!({"RequestItems": {"tab": [put(item("k", 1, "x"))], "none": [put(item("k", 1, "x"))]}});
    assert_eq!(server.refused("BatchWriteItem", missing).await.0, "ResourceNotFoundException");
    assert_eq!(server.ok("Scan", json!({"TableName": "tab"})).await["Count"], 0);
}

#[tokio::test]
async fn what_has_no_room_in_an_answer_comes_back_unprocessed() {
    let server = with_table().await;
    let large = "x".repeat(390_000);
    let keys: Vec<Value> = (0..45).map(|n| key("k", n)).collect();
    for n in 0..45 {
        server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", n, &large)})).await;
    }
    let mut asked = json!({"tab": {"Keys": keys, "ConsistentRead": true, "AttributesToGet": ["sk"]}});
    let mut seen = 0;
    let mut answers = 0;
    while !asked.as_object().unwrap().is_empty() {
        let answer = server.ok("BatchGetItem", json!({"RequestItems": asked})).await;
        seen += answer["Responses"]["tab"].as_array().unwrap().len();
        answers += 1;
        asked = answer["UnprocessedKeys"].clone();
        if answers == 1 {
            assert_eq!(asked["tab"]["Keys"], json!([key("k", 43), key("k", 44)]));
            assert_eq!(
                (&asked["tab"]["ConsistentRead"], &asked["tab"]["AttributesToGet"]),
                (&json!(true), &json!(["sk"]))
            );
        }
    }
    assert_eq!((seen, answers), (45, 2));
}

/// A backend that fails for the items under the hash key `bad`.
struct Partly {
    inner: MemoryBackend,
    error: BackendError,
}

impl Partly {
    fn check(&self, key: &PrimaryKey) -> Result<(), BackendError> {
        if key.hash == KeyValue::S("bad".to_owned()) { Err(self.error.clone()) } else { Ok(()) }
    }
}

#[async_trait]
impl Backend for Partly {
    async fn create_table(&self, schema: TableSchema) -> Result<TableDescription, BackendError> {
        self.inner.create_table(schema).await
    }
    async fn describe_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        self.inner.describe_table(table).await
    }
    async fn list_tables(
        &self,
        from: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<String>, bool), BackendError> {
        self.inner.list_tables(from, limit).await
    }
    async fn delete_table(&self, table: &str) -> Result<TableDescription, BackendError> {
        self.inner.delete_table(table).await
    }
    async fn write(&self, mutation: Mutation, ask: &Ask) -> Result<Written, BackendError> {
        self.check(&mutation.key)?;
        self.inner.write(mutation, ask).await
    }
    async fn get(
        &self,
        table: &str,
        key: &PrimaryKey,
        how: Consistency,
        ask: &Ask,
    ) -> Result<Got, BackendError> {
        self.check(key)?;
        self.inner.get(table, key, how, ask).await
    }
    async fn query(&self, range: QueryRange, how: Consistency) -> Result<Page, BackendError> {
        self.inner.query(range, how).await
    }
    async fn scan(&self, range: ScanRange, how: Consistency) -> Result<Page, BackendError> {
        self.inner.scan(range, how).await
    }
}

#[tokio::test]
async fn only_what_certainly_did_not_happen_comes_back_unprocessed() {
    let unavailable = BackendError::Unavailable("no leader".to_owned());
    let server = start(Partly { inner: MemoryBackend::default(), error: unavailable }).await;
    server.ok("CreateTable", create("tab")).await;
    let write = |names: &[&str]| {
        let puts: Vec<Value> = names.iter().map(|name| put(item(name, 1, "x"))).collect();
        json!({"RequestItems": {"tab": puts}})
    };
    let read = |names: &[&str]| {
        let keys: Vec<Value> = names.iter().map(|name| key(name, 1)).collect();
        json!({"RequestItems": {"tab": {"Keys": keys}}})
    };
    let written = server.ok("BatchWriteItem", write(&["bad", "good"])).await;
    assert_eq!(written, json!({"UnprocessedItems": {"tab": [put(item("bad", 1, "x"))]}}));
    let got = server.ok("BatchGetItem", read(&["bad", "good"])).await;
    assert_eq!(
        got,
        json!({"Responses": {"tab": [item("good", 1, "x")]}, "UnprocessedKeys": {"tab": {"Keys": [key("bad", 1)]}}})
    );
    for (operation, request) in [("BatchWriteItem", write(&["bad"])), ("BatchGetItem", read(&["bad"]))] {
        assert_eq!(server.call(operation, request).await.status, StatusCode::SERVICE_UNAVAILABLE);
    }
    let unknown = BackendError::Unknown("no reply".to_owned());
    let server = start(Partly { inner: MemoryBackend::default(), error: unknown }).await;
    server.ok("CreateTable", create("tab")).await;
    let answer = server.call("BatchWriteItem", write(&["good", "bad"])).await;
    assert_eq!(answer.status, StatusCode::INTERNAL_SERVER_ERROR, "a write may have happened");
}
