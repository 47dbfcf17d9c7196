//! JSON of the wrong types: what DynamoDB says of it, and what it takes all the same.

use serde_json::{Value, json};

use crate::api::server::{call, item, key, with_table};

const NO_CAST: &str = "class sun.reflect.generics.reflectiveObjects.ParameterizedTypeImpl cannot be cast to class java.lang.Class (sun.reflect.generics.reflectiveObjects.ParameterizedTypeImpl and java.lang.Class are in module java.base of loader 'bootstrap')";

#[tokio::test]
async fn a_wrong_type_is_told_by_what_was_wanted() {
    let server = with_table().await;
    let of =
        |name: &str| format!("Unrecognized collection type class com.amazonaws.dynamodb.v20120810.{name}");
    let map_of = |name: &str| format!("Unrecognized collection type java.util.Map<java.lang.String, {name}>");
    let text = |text: &str| text.to_owned();
    for (operation, request, message) in [
        ("GetItem", json!({"TableName": 1}), text("NUMBER_VALUE cannot be converted to String")),
        ("GetItem", json!({"TableName": {}}), text("Start of structure or map found where not expected")),
        ("GetItem", json!({"ConsistentRead": 1.5}), text("DECIMAL_VALUE cannot be converted to Boolean")),
        ("GetItem", json!({"ConsistentRead": "maybe"}), text("Unexpected token received from parser")),
        ("GetItem", json!({"Key": "x"}), text("Unexpected field type")),
        ("GetItem", json!({"Key": []}), map_of("com.amazonaws.dynamodb.v20120810.AttributeValue")),
        ("GetItem", json!({"Key": {"a": true}}), text("Unexpected value type in payload")),
        ("GetItem", json!({"Key": {"a": []}}), of("AttributeValue")),
        ("GetItem", json!({"Key": {"a": {"SS": [1]}}}), text("NUMBER_VALUE cannot be converted to String")),
        (
            "GetItem",
            json!({"Key": {"a": {"B": 1}}}),
            text("only base-64-encoded strings are convertible to bytes"),
        ),
        (
            "GetItem",
            json!({"Key": {"a": {"B": "xxxxx"}}}),
            text("Base64 encoded length is expected a multiple of 4 bytes but found: 5"),
        ),
        ("GetItem", json!({"ExpressionAttributeNames": []}), map_of("java.lang.String")),
        ("Scan", json!({"Limit": "1"}), text("STRING_VALUE cannot be converted to Integer")),
        ("Scan", json!({"ScanFilter": {"a": []}}), of("Condition")),
        ("PutItem", json!({"Expected": {"a": []}}), of("ExpectedAttributeValue")),
        ("BatchGetItem", json!({"RequestItems": {"a": {"Keys": ["x"]}}}), text(NO_CAST)),
        (
            "BatchWriteItem",
            json!({"RequestItems": []}),
            map_of("java.util.List<com.amazonaws.dynamodb.v20120810.WriteRequest>"),
        ),
        ("BatchWriteItem", json!({"RequestItems": {"a": [{"PutRequest": []}]}}), of("PutRequest")),
    ] {
        let refused = server.refused(operation, request.clone()).await;
        assert_eq!(refused, ("SerializationException".to_owned(), message), "{request}");
    }
}

#[tokio::test]
async fn booleans_may_come_as_words_and_whole_numbers_with_a_fraction() {
    let server = with_table().await;
    for (word, value) in
        [("true", true), ("YES", true), ("1", true), ("False", false), ("no", false), ("0", false)]
    {
        let mut put = item("k", 1, "x");
        put["v"] = json!({"BOOL": word});
        server.ok("PutItem", json!({"TableName": "tab", "Item": put})).await;
        let get = json!({"TableName": "tab", "Key": key("k", 1), "ConsistentRead": word});
        assert_eq!(server.ok("GetItem", get).await["Item"]["v"], json!({"BOOL": value}), "{word}");
    }
    assert_eq!(server.ok("Scan", json!({"TableName": "tab", "Limit": 1.9})).await["Count"], 1);
}

#[tokio::test]
async fn what_is_no_json_is_refused_without_a_word() {
    let server = with_table().await;
    for body in ["", "{", "{}}", "hi"] {
        let answer = call(&mut server.connect().await, "ListTables", body.to_owned()).await;
        let expected: Value = json!({"__type": "com.amazon.coral.service#SerializationException"});
        assert_eq!(answer.json(), expected, "{body}");
    }
}
