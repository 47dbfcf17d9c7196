//! Invalid keys in batches and transactions, transactions' capacity, and limits of PartiQL.

use growler_store::api::MemoryBackend;
use serde_json::{Value, json};

use crate::api::server::{Server, create, key, start};

/// Table `tab` with a global index by `g` and a local one by `l`.
async fn indexed() -> Server {
    let server = start(MemoryBackend::default()).await;
    let element = |name: &str, kind: &str| json!({"AttributeName": name, "KeyType": kind});
    let indexes = |name: &str, keys: Value| json!([{"IndexName": name, "KeySchema": keys, "Projection": {"ProjectionType": "ALL"}}]);
    let mut table = create("tab");
    let definitions = ["g", "l"].map(|name| json!({"AttributeName": name, "AttributeType": "S"}));
    table["AttributeDefinitions"].as_array_mut().unwrap().extend(definitions);
    table["GlobalSecondaryIndexes"] = indexes("far", json!([element("g", "HASH")]));
    table["LocalSecondaryIndexes"] = indexes("near", json!([element("pk", "HASH"), element("l", "RANGE")]));
    server.ok("CreateTable", table).await;
    server
}

fn with(name: &str, value: Value) -> Value {
    let mut item = key("k", 2);
    item[name] = value;
    item
}

fn put(item: &Value) -> Value {
    json!({"Put": {"TableName": "tab", "Item": item}})
}

fn set(key: &Value, name: &str, value: &Value) -> Value {
    json!({"Update": {"TableName": "tab", "Key": key, "UpdateExpression": format!("SET {name} = :v"),
                      "ExpressionAttributeValues": {":v": value}}})
}

fn statements(all: &[&str]) -> Value {
    json!({"TransactStatements": all.iter().map(|one| json!({"Statement": one})).collect::<Value>()})
}

async fn count(server: &Server) -> Value {
    server.ok("Scan", json!({"TableName": "tab"})).await["Count"].clone()
}

#[tokio::test]
async fn a_batch_with_an_invalid_index_key_writes_nothing() {
    let server = indexed().await;
    server.ok("PutItem", json!({"TableName": "tab", "Item": key("k", 0)})).await;
    for name in ["g", "l"] {
        for value in [json!({"N": "1"}), json!({"S": ""}), json!({"S": "x".repeat(2049)})] {
            let writes = json!([{"DeleteRequest": {"Key": key("k", 0)}}, {"PutRequest": {"Item": key("k", 1)}},
                                {"PutRequest": {"Item": with(name, value)}}]);
            let (kind, _) = server.refused("BatchWriteItem", json!({"RequestItems": {"tab": writes}})).await;
            assert_eq!(kind, "ValidationException");
            assert_eq!(server.ok("Scan", json!({"TableName": "tab"})).await["Items"], json!([key("k", 0)]));
        }
    }
}

#[tokio::test]
async fn an_empty_key_fails_the_whole_write_transaction() {
    let server = indexed().await;
    let (empty, text) = (key("", 1), json!({"S": ""}));
    let actions = [
        put(&empty),
        put(&with("g", text.clone())),
        set(&empty, "v", &text),
        set(&key("k", 2), "l", &text),
        json!({"Delete": {"TableName": "tab", "Key": empty}}),
        json!({"ConditionCheck": {"TableName": "tab", "Key": empty, "ConditionExpression": "attribute_exists(v)"}}),
    ];
    let actions =
        actions.map(|action| ("TransactWriteItems", json!({"TransactItems": [put(&key("k", 1)), action]})));
    let written =
        ["DELETE FROM tab WHERE pk = '' AND sk = 1", "INSERT INTO tab VALUE {'pk': 'k', 'sk': 1, 'g': ''}"];
    let written = written.map(|statement| ("ExecuteTransaction", statements(&[statement])));
    for (operation, request) in actions.into_iter().chain(written) {
        let (kind, message) = server.refused(operation, request).await;
        assert!(kind == "ValidationException" && message.contains("empty string value"), "{kind}: {message}");
    }
    assert_eq!(count(&server).await, 0);
}

#[tokio::test]
async fn a_cancellation_names_only_the_first_invalid_part() {
    let server = indexed().await;
    let number = json!({"N": "1"});
    let (wrong, good) = (with("pk", number.clone()), key("k", 1));
    // The condition is false, but validation comes first.
    let check = json!({"ConditionCheck": {"TableName": "tab", "Key": good, "ConditionExpression": "attribute_exists(v)"}});
    let writes = |second: Value| json!({"TransactItems": [check, second, put(&wrong)]});
    let gets = [&good, &wrong, &wrong].map(|key| json!({"Get": {"TableName": "tab", "Key": key}}));
    let deletions = ["'k'", "1", "2"].map(|pk| format!("DELETE FROM tab WHERE pk = {pk} AND sk = 1"));
    for (operation, request) in [
        ("TransactWriteItems", writes(put(&wrong))),
        ("TransactWriteItems", writes(put(&with("g", number.clone())))),
        ("TransactWriteItems", writes(set(&key("k", 2), "g", &number))),
        ("TransactGetItems", json!({"TransactItems": gets})),
        ("ExecuteTransaction", statements(&deletions.each_ref().map(String::as_str))),
    ] {
        let (kind, message) = server.refused(operation, request).await;
        assert_eq!(kind, "TransactionCanceledException");
        assert!(message.ends_with("[None, ValidationError, None]"), "{operation}: {message}");
    }
}

#[tokio::test]
async fn a_transaction_doubles_only_the_units_of_the_table() {
    let server = indexed().await;
    let units = |units: f64| json!({"CapacityUnits": units, "WriteCapacityUnits": units});
    let expected = json!([{"TableName": "tab", "CapacityUnits": 4.0, "WriteCapacityUnits": 4.0, "Table": units(2.0),
        "GlobalSecondaryIndexes": {"far": units(1.0)}, "LocalSecondaryIndexes": {"near": units(1.0)}}]);
    let mut item = with("g", json!({"S": "g"}));
    item["l"] = json!({"S": "l"});
    for (operation, mut request) in [
        ("TransactWriteItems", json!({"TransactItems": [put(&item)]})),
        ("ExecuteTransaction", statements(&["DELETE FROM tab WHERE pk = 'k' AND sk = 2"])),
    ] {
        request["ReturnConsumedCapacity"] = json!("INDEXES");
        assert_eq!(server.ok(operation, request).await["ConsumedCapacity"], expected, "{operation}");
    }
}

#[tokio::test]
async fn in_takes_50_hash_keys_or_100_other_values() {
    let server = indexed().await;
    for (start, most) in [
        ("SELECT * FROM tab WHERE pk", 50),
        ("SELECT * FROM tab WHERE pk = 'k' OR pk", 50),
        ("SELECT * FROM tab.far WHERE g", 50),
        ("SELECT * FROM tab.far WHERE pk", 100),
        ("SELECT * FROM tab WHERE g", 100),
        ("DELETE FROM tab WHERE pk = 'k' AND sk = 1 AND v", 100),
    ] {
        let request = |count| json!({"Statement": format!("{start} IN [{}]", vec!["'v'"; count].join(", "))});
        server.ok("ExecuteStatement", request(most)).await;
        let (kind, message) = server.refused("ExecuteStatement", request(most + 1)).await;
        assert!(kind == "ValidationException" && message.contains(&format!("at most {most} ")), "{message}");
    }
}
