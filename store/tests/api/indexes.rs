//! Query and Scan of indexes, and what an index cannot hold.

use growler_store::api::MemoryBackend;
use serde_json::{Value, json};

use crate::api::server::{Server, start, validation};

/// Table `idx`: keys `pk` (S) and `sk` (N); local index `near` by `l` (S), showing `x`; global indexes `far` by `g` (S) and
/// `n` (N), showing everything, and `flat` by `g` alone, showing the keys.
async fn indexed() -> Server {
    let server = start(MemoryBackend::default()).await;
    let key = |name: &str, kind: &str| json!({"AttributeName": name, "KeyType": kind});
    let attribute = |name: &str, kind: &str| json!({"AttributeName": name, "AttributeType": kind});
    server
        .ok(
            "CreateTable",
            json!({
                "TableName": "idx", "BillingMode": "PAY_PER_REQUEST",
                "AttributeDefinitions": [attribute("pk", "S"), attribute("sk", "N"), attribute("l", "S"),
                                         attribute("g", "S"), attribute("n", "N")],
                "KeySchema": [key("pk", "HASH"), key("sk", "RANGE")],
                "LocalSecondaryIndexes": [{"IndexName": "near", "KeySchema": [key("pk", "HASH"), key("l", "RANGE")],
                    "Projection": {"ProjectionType": "INCLUDE", "NonKeyAttributes": ["x"]}}],
                "GlobalSecondaryIndexes": [
                    {"IndexName": "far", "KeySchema": [key("g", "HASH"), key("n", "RANGE")],
                     "Projection": {"ProjectionType": "ALL"}},
                    {"IndexName": "flat", "KeySchema": [key("g", "HASH")],
                     "Projection": {"ProjectionType": "KEYS_ONLY"}}],
            }),
        )
        .await;
    server
}

async fn put(server: &Server, sk: i32, rest: Value) {
    let mut item = json!({"pk": {"S": "p"}, "sk": {"N": sk.to_string()}, "x": {"S": "x"}, "y": {"S": "y"}});
    item.as_object_mut().unwrap().extend(rest.as_object().unwrap().clone());
    server.ok("PutItem", json!({"TableName": "idx", "Item": item})).await;
}

fn sort_keys(page: &Value) -> Vec<i32> {
    let items = page["Items"].as_array().unwrap();
    items.iter().map(|item| item["sk"]["N"].as_str().unwrap().parse().unwrap()).collect()
}

#[tokio::test]
async fn a_sort_key_s_conditions_find_in_an_index_what_they_say() {
    let server = indexed().await;
    let texts = ["a", "a\0", "a\0b", "ab", "b", "b\u{7f}"];
    for (sk, text) in (0..).zip(texts) {
        put(&server, sk, json!({"l": {"S": text}})).await;
    }
    put(&server, 99, json!({})).await;
    for (condition, expected) in [
        ("pk = :p", vec![0, 1, 2, 3, 4, 5]),
        ("pk = :p AND l = :a", vec![0]),
        ("pk = :p AND l < :ab", vec![0, 1, 2]),
        ("pk = :p AND l <= :ab", vec![0, 1, 2, 3]),
        ("pk = :p AND l > :a", vec![1, 2, 3, 4, 5]),
        ("pk = :p AND l >= :ab", vec![3, 4, 5]),
        ("pk = :p AND l BETWEEN :a AND :ab", vec![0, 1, 2, 3]),
        ("pk = :p AND begins_with(l, :a)", vec![0, 1, 2, 3]),
    ] {
        for forward in [true, false] {
            let mut values = json!({":p": {"S": "p"}});
            for (name, value) in [(":a", "a"), (":ab", "ab")] {
                if condition.split([' ', ')']).any(|word| word == name) {
                    values[name] = json!({"S": value});
                }
            }
            let query = json!({"TableName": "idx", "IndexName": "near", "KeyConditionExpression": condition,
                               "ExpressionAttributeValues": values, "ConsistentRead": true,
                               "ScanIndexForward": forward});
            let mut expected = expected.clone();
            if !forward {
                expected.reverse();
            }
            assert_eq!(sort_keys(&server.ok("Query", query).await), expected, "{condition}, {forward}");
        }
    }
}

#[tokio::test]
async fn pages_of_an_index_go_on_after_entries_with_equal_keys() {
    let server = indexed().await;
    for sk in 0..10 {
        put(&server, sk, json!({"g": {"S": "same"}, "n": {"N": "-1.5"}})).await;
    }
    for (operation, index, forward) in
        [("Query", "far", true), ("Query", "far", false), ("Query", "flat", true), ("Scan", "flat", true)]
    {
        let (mut seen, mut start) = (Vec::new(), Value::Null);
        loop {
            let mut request =
                json!({"TableName": "idx", "IndexName": index, "Limit": 3, "ExclusiveStartKey": start});
            if operation == "Query" {
                request["KeyConditionExpression"] = json!("g = :g");
                request["ExpressionAttributeValues"] = json!({":g": {"S": "same"}});
                request["ScanIndexForward"] = json!(forward);
            }
            let page = server.ok(operation, request).await;
            seen.extend(sort_keys(&page));
            match page.get("LastEvaluatedKey") {
                Some(last) => start = last.clone(),
                None => break,
            }
        }
        let mut expected: Vec<i32> = (0..10).collect();
        if !forward {
            expected.reverse();
        }
        assert_eq!(seen, expected, "{operation} {index} {forward}");
    }
}

#[tokio::test]
async fn an_index_shows_what_is_projected_and_a_local_one_the_rest_when_asked() {
    let server = indexed().await;
    put(&server, 1, json!({"l": {"S": "l"}, "g": {"S": "g"}, "n": {"N": "7"}})).await;
    let scan = async |index: &str, more: Value| {
        let mut request = json!({"TableName": "idx", "IndexName": index});
        request.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let page = server.ok("Scan", request).await;
        let names = page["Items"][0].as_object().unwrap().keys().cloned().collect::<Vec<_>>();
        names.join(" ")
    };
    assert_eq!(scan("near", json!({})).await, "l pk sk x");
    assert_eq!(scan("near", json!({"Select": "ALL_ATTRIBUTES"})).await, "g l n pk sk x y");
    assert_eq!(scan("near", json!({"ProjectionExpression": "y, l"})).await, "l y");
    assert_eq!(scan("flat", json!({})).await, "g pk sk");
    assert_eq!(scan("far", json!({"Select": "ALL_ATTRIBUTES"})).await, "g l n pk sk x y");
}

#[tokio::test]
async fn what_an_index_cannot_do_is_refused() {
    let server = indexed().await;
    let invalid = "One or more parameter values were invalid";
    for (request, message) in [
        (json!({"IndexName": "none"}), String::from("The table does not have the specified index: none")),
        (
            json!({"IndexName": "far", "ConsistentRead": true}),
            String::from("Consistent reads are not supported on global secondary indexes"),
        ),
        (
            json!({"IndexName": "flat", "Select": "ALL_ATTRIBUTES"}),
            format!(
                "{invalid}: Select type ALL_ATTRIBUTES is not supported for global secondary index flat because its projection type is not ALL"
            ),
        ),
        (
            json!({"IndexName": "flat", "ProjectionExpression": "x"}),
            format!("{invalid}: Global secondary index flat does not project [x]"),
        ),
        (
            json!({"FilterExpression": "attribute_exists(g.x)"}),
            String::from(
                "Key attributes must be scalars; list random access '[]' and map lookup '.' are not allowed: IndexKey: g",
            ),
        ),
        (
            json!({"IndexName": "flat", "ExclusiveStartKey": {"pk": {"S": "p"}, "sk": {"N": "1"}}}),
            String::from("The provided starting key is invalid"),
        ),
    ] {
        let mut request = request;
        request["TableName"] = json!("idx");
        assert_eq!(server.refused("Scan", request).await, validation(&message));
    }
}

#[tokio::test]
async fn an_item_that_an_index_cannot_hold_is_refused_and_changes_nothing() {
    let server = indexed().await;
    put(&server, 1, json!({"g": {"S": "g"}})).await;
    let type_mismatch = "One or more parameter values were invalid: Type mismatch for Index Key g Expected: S Actual: N IndexName: far";
    let key = json!({"pk": {"S": "p"}, "sk": {"N": "1"}});
    let mut item = key.clone();
    item["g"] = json!({"N": "1"});
    let refused = server.refused("PutItem", json!({"TableName": "idx", "Item": item})).await;
    assert_eq!(refused, validation(type_mismatch));
    let update = json!({"TableName": "idx", "Key": key, "UpdateExpression": "SET g = :one",
                        "ExpressionAttributeValues": {":one": {"N": "1"}}});
    assert_eq!(server.refused("UpdateItem", update).await, validation(type_mismatch));
    item["g"] = json!({"S": ""});
    let (kind, message) = server.refused("PutItem", json!({"TableName": "idx", "Item": item})).await;
    assert!(kind == "ValidationException" && message.ends_with("IndexName: far, IndexKey: g"), "{message}");
    let got = server.ok("GetItem", json!({"TableName": "idx", "Key": key})).await;
    assert_eq!(got["Item"]["g"], json!({"S": "g"}));
}
