//! A table's ARN in place of its name.

use growler_store::api::MemoryBackend;
use serde_json::{Value, json};

use crate::api::server::{create, item, key, request, send, start, with_table};

const ARN: &str = "arn:aws:dynamodb:us-east-1:123456789012:table/tab";

/// A request of every operation that names a table, in an order in which all succeed.
fn requests(table: &str) -> Vec<(&'static str, Value)> {
    let put = |sk| json!({"TableName": table, "Item": item("k", sk, "v")});
    let keyed = json!({"TableName": table, "Key": key("k", 1)});
    let named = json!({"TableName": table});
    let select = json!({"Statement": format!("SELECT * FROM \"{table}\" WHERE pk = 'k' AND sk = 2")});
    let insert =
        |sk: i32| json!({"Statement": format!("INSERT INTO \"{table}\" VALUE {{'pk': 'k', 'sk': {sk}}}")});
    let stream = json!({"StreamEnabled": true, "StreamViewType": "KEYS_ONLY"});
    let expiry = json!({"Enabled": true, "AttributeName": "ends"});
    let query = json!({"TableName": table, "KeyConditionExpression": "pk = :k",
                       "ExpressionAttributeValues": {":k": {"S": "k"}}});
    vec![
        ("CreateTable", create(table)),
        ("UpdateTable", json!({"TableName": table, "StreamSpecification": stream})),
        ("DynamoDBStreams_20120810.ListStreams", named.clone()),
        ("UpdateTimeToLive", json!({"TableName": table, "TimeToLiveSpecification": expiry})),
        ("DescribeTimeToLive", named.clone()),
        ("PutItem", put(1)),
        ("UpdateItem", keyed.clone()),
        ("GetItem", keyed.clone()),
        ("BatchWriteItem", json!({"RequestItems": {table: [{"PutRequest": {"Item": key("k", 2)}}]}})),
        ("BatchGetItem", json!({"RequestItems": {table: {"Keys": [key("k", 2)]}}})),
        ("TransactWriteItems", json!({"TransactItems": [{"Put": put(3)}]})),
        ("TransactGetItems", json!({"TransactItems": [{"Get": keyed}]})),
        ("ExecuteStatement", insert(4)),
        ("ExecuteStatement", select.clone()),
        ("BatchExecuteStatement", json!({"Statements": [insert(5)]})),
        ("BatchExecuteStatement", json!({"Statements": [select]})),
        ("ExecuteTransaction", json!({"TransactStatements": [insert(6)]})),
        ("ExecuteTransaction", json!({"TransactStatements": [select]})),
        ("DeleteItem", keyed),
        ("Query", query),
        ("Scan", named.clone()),
        ("DescribeTable", named.clone()),
        ("DeleteTable", named),
    ]
}

#[tokio::test]
async fn every_operation_treats_the_arn_like_the_name() {
    let (one, other) = (start(MemoryBackend::default()).await, start(MemoryBackend::default()).await);
    for ((operation, mut by_name), (_, mut by_arn)) in requests("tab").into_iter().zip(requests(ARN)) {
        by_name["ReturnConsumedCapacity"] = json!("TOTAL");
        by_arn["ReturnConsumedCapacity"] = json!("TOTAL");
        let mut expected = one.ok(operation, by_name).await.to_string();
        // Descriptions have the name. Responses about items repeat what the request gave.
        if !operation.ends_with("Table") && !operation.ends_with("Streams") {
            expected = expected.replace("\"tab\"", &format!("\"{ARN}\""));
        }
        assert_eq!(other.ok(operation, by_arn).await.to_string(), expected, "{operation}");
    }
}

#[tokio::test]
async fn name_and_arn_mean_the_same_item() {
    let server = with_table().await;
    let keyed = |table: &str| json!({"TableName": table, "Key": key("k", 1)});
    let (keys, deletion) = (json!({"Keys": [key("k", 1)]}), json!([{"DeleteRequest": {"Key": key("k", 1)}}]));
    let both = |action: &str| json!({"TransactItems": [{action: keyed("tab")}, {action: keyed(ARN)}]});
    for (operation, request, expected) in [
        ("BatchGetItem", json!({"RequestItems": {"tab": keys, ARN: keys}}), "duplicates"),
        ("BatchWriteItem", json!({"RequestItems": {"tab": deletion, ARN: deletion}}), "duplicates"),
        ("TransactGetItems", both("Get"), "multiple operations on one item"),
        ("TransactWriteItems", both("Delete"), "multiple operations on one item"),
    ] {
        let (_, message) = server.refused(operation, request).await;
        assert!(message.contains(expected), "{operation}: {message}");
    }
}

#[tokio::test]
async fn other_arns_are_rejected() {
    let server = with_table().await;
    for (arn, expected) in [
        (ARN.replace("123456789012", "111111111111"), "AccessDeniedException"),
        (ARN.replace("us-east-1", "eu-west-1"), "ValidationException"),
        (format!("{ARN}/index/far"), "ValidationException"),
        (String::from("arn:aws:s3:::tab"), "ValidationException"),
    ] {
        // A batch of statements reports errors one by one.
        for (operation, request) in requests(&arn).into_iter().filter(|one| one.0 != "BatchExecuteStatement")
        {
            assert_eq!(server.refused(operation, request).await.0, expected, "{operation} {arn}");
        }
    }
    assert_eq!(server.refused("CreateTable", create(&format!("{ARN}:1"))).await.0, "ValidationException");
    let listing = json!({"ExclusiveStartTableName": ARN});
    assert_eq!(server.refused("ListTables", listing).await.0, "ValidationException");
}

#[tokio::test]
async fn only_the_arn_of_a_table_takes_tags() {
    let server = with_table().await;
    let elsewhere = ARN.replace("us-east-1", "eu-west-1");
    for arn in [elsewhere, format!("{ARN}/index/far"), format!("{ARN}/stream/2026-01-01T00:00:00.000")] {
        let request = json!({"ResourceArn": arn, "Tags": [{"Key": "a", "Value": "1"}], "TagKeys": ["a"]});
        for operation in ["TagResource", "UntagResource", "ListTagsOfResource"] {
            let (kind, _) = server.refused(operation, request.clone()).await;
            assert_eq!(kind, "ValidationException", "{operation} {arn}");
        }
    }
}

#[tokio::test]
async fn a_store_without_regions_is_also_in_the_region_that_a_client_signs_for() {
    let server = with_table().await;
    for (region, status) in [("us-east-1", 200), ("eu-west-1", 200), ("eu-west-2", 400)] {
        let body = json!({"TableName": ARN.replace("us-east-1", region)});
        let mut signed = request("DescribeTable", body.to_string());
        let header = "AWS4-HMAC-SHA256 Credential=x/20260101/eu-west-1/dynamodb/aws4_request, SignedHeaders=host, Signature=x";
        signed.headers_mut().insert("authorization", header.parse().unwrap());
        assert_eq!(send(&mut server.connect().await, signed).await.status, status, "{region}");
    }
}
