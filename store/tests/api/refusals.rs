//! What DynamoDB refuses, in its order and its words.

use growler_store::api::MemoryBackend;
use http::StatusCode;
use serde_json::{Value, json};

use crate::api::server::{call, create, key, start, validation, with_table};

#[tokio::test]
async fn tables_that_make_no_sense_or_need_more_than_there_is_are_refused() {
    let server = start(MemoryBackend::default()).await;
    let with = |field: &str, value: Value| {
        let mut request = create("tab");
        request.as_object_mut().unwrap().insert("TableName".to_owned(), json!("table"));
        request[field] = value;
        request
    };
    for (request, message) in [
        (
            with("TableName", Value::Null),
            "The parameter 'TableName' is required but was not present in the request",
        ),
        (
            with("TableName", json!("ab")),
            "1 validation error detected: Value 'ab' at 'tableName' failed to satisfy constraint: Member must have length greater than or equal to 3",
        ),
        (
            with("KeySchema", json!([{"AttributeName": "pk", "KeyType": "X"}])),
            "1 validation error detected: Value 'X' at 'keySchema.1.member.keyType' failed to satisfy constraint: Member must satisfy enum value set: [HASH, RANGE]",
        ),
        (
            with("KeySchema", json!([{"AttributeName": "pk", "KeyType": "RANGE"}])),
            "Invalid KeySchema: The first KeySchemaElement is not a HASH key type",
        ),
        (
            with("KeySchema", json!([{"AttributeName": "pk", "KeyType": "HASH"}])),
            "One or more parameter values were invalid: Number of attributes in KeySchema does not exactly match number of attributes defined in AttributeDefinitions",
        ),
        (
            with("KeySchema", json!([{"AttributeName": "k".repeat(256), "KeyType": "HASH"}])),
            &format!(
                "1 validation error detected: Value '{}' at 'keySchema.1.member.attributeName' failed to satisfy constraint: Member must have length less than or equal to 255",
                "k".repeat(256)
            ),
        ),
        (
            with(
                "AttributeDefinitions",
                json!([{"AttributeName": "pk", "AttributeType": "S"}, {"AttributeName": "pk", "AttributeType": "N"}]),
            ),
            "One or more parameter values were invalid: Duplicate AttributeName in AttributeDefinitions: pk",
        ),
        (
            with("BillingMode", Value::Null),
            "One or more parameter values were invalid: ReadCapacityUnits and WriteCapacityUnits must both be specified when BillingMode is PROVISIONED",
        ),
        (
            with("ProvisionedThroughput", json!({"ReadCapacityUnits": 1, "WriteCapacityUnits": 1})),
            "One or more parameter values were invalid: Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is PAY_PER_REQUEST",
        ),
        (
            with("GlobalSecondaryIndexes", json!([{}])),
            "3 validation errors detected: Value null at 'globalSecondaryIndexes.1.member.indexName' failed to satisfy constraint: Member must not be null; Value null at 'globalSecondaryIndexes.1.member.keySchema' failed to satisfy constraint: Member must not be null; Value null at 'globalSecondaryIndexes.1.member.projection' failed to satisfy constraint: Member must not be null",
        ),
        (
            with("StreamSpecification", json!({"StreamEnabled": true})),
            "One or more parameter values were invalid: StreamViewType must be specified when StreamEnabled is true",
        ),
    ] {
        assert_eq!(server.refused("CreateTable", request).await, validation(message));
    }
    let mut greedy = with("BillingMode", json!("PROVISIONED"));
    greedy["ProvisionedThroughput"] =
        json!({"ReadCapacityUnits": 1, "WriteCapacityUnits": 1_000_000_000_001_i64});
    let message = "Given value 1000000000001 for WriteCapacityUnits is out of bounds";
    assert_eq!(server.refused("CreateTable", greedy).await, validation(message));
}

#[tokio::test]
async fn keys_must_be_defined_and_differ() {
    let server = start(MemoryBackend::default()).await;
    let with = |field: &str, value: Value| {
        let mut request = create("table");
        request[field] = value;
        request
    };
    for (request, message) in [
        (
            with("AttributeDefinitions", json!([{"AttributeName": "pk", "AttributeType": "S"}])),
            "Invalid KeySchema: Some index key attribute have no definition",
        ),
        (
            with(
                "KeySchema",
                json!([{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": "x", "KeyType": "RANGE"}]),
            ),
            "One or more parameter values were invalid: Some index key attributes are not defined in AttributeDefinitions. Keys: [pk, x], AttributeDefinitions: [pk, sk]",
        ),
        (
            with(
                "KeySchema",
                json!([{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": "pk", "KeyType": "RANGE"}]),
            ),
            "Both the Hash Key and the Range Key element in the KeySchema have the same name",
        ),
        (
            with("LocalSecondaryIndexes", json!([])),
            "One or more parameter values were invalid: List of LocalSecondaryIndexes is empty",
        ),
    ] {
        assert_eq!(server.refused("CreateTable", request).await, validation(message));
    }
}

#[tokio::test]
async fn parameters_are_checked_before_values() {
    let server = with_table().await;
    for (operation, request, message) in [
        (
            "PutItem",
            json!({}),
            "2 validation errors detected: Value null at 'tableName' failed to satisfy constraint: Member must not be null; Value null at 'item' failed to satisfy constraint: Member must not be null",
        ),
        (
            "GetItem",
            json!({"TableName": "a b", "Key": {}}),
            "1 validation error detected: Value 'a b' at 'tableName' failed to satisfy constraint: Member must satisfy regular expression pattern: [a-zA-Z0-9_.-]+",
        ),
        (
            "PutItem",
            json!({"TableName": "xx", "Item": {}}),
            "1 validation error detected: Value 'xx' at 'tableName' failed to satisfy constraint: Member must have length greater than or equal to 3",
        ),
        (
            "DescribeTable",
            json!({"TableName": ""}),
            "1 validation error detected: Value '' at 'tableName' failed to satisfy constraint: Member must have length greater than or equal to 1",
        ),
        ("PutItem", json!({"TableName": "tab", "Item": {"": {"S": "x"}}}), "Empty attribute name"),
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {}, "ReturnValues": "ALL_NEW"}),
            "ReturnValues can only be ALL_OLD or NONE",
        ),
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {}, "Expected": {}, "ConditionExpression": "x"}),
            "Can not use both expression and non-expression parameters in the same request: Non-expression parameters: {Expected} Expression parameters: {ConditionExpression}",
        ),
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {}, "ExpressionAttributeNames": {"#a": "a"}}),
            "ExpressionAttributeNames can only be specified when using expressions",
        ),
        (
            "UpdateItem",
            json!({"TableName": "tab", "Key": {}, "ExpressionAttributeValues": {":a": {"S": "a"}}}),
            "ExpressionAttributeValues can only be specified when using expressions: UpdateExpression and ConditionExpression are null",
        ),
        (
            "UpdateItem",
            json!({"TableName": "tab", "Key": {}, "UpdateExpression": "SET a = :a", "ExpressionAttributeValues": {":a": {"N": "x"}}}),
            "ExpressionAttributeValues contains invalid value: The parameter cannot be converted to a numeric value: x for key :a",
        ),
    ] {
        assert_eq!(server.refused(operation, request).await, validation(message), "{operation}");
    }
}

#[tokio::test]
async fn items_and_keys_are_held_against_the_table() {
    let server = with_table().await;
    for (operation, request, message) in [
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {"pk": {"S": "k"}}}),
            "One or more parameter values were invalid: Missing the key sk in the item",
        ),
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {"pk": {"S": "k"}, "sk": {"S": "1"}}}),
            "One or more parameter values were invalid: Type mismatch for key sk expected: N actual: S",
        ),
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {"pk": {"S": ""}, "sk": {"N": "1"}}}),
            "One or more parameter values are not valid. The AttributeValue for a key attribute cannot contain an empty string value. Key: pk",
        ),
        (
            "PutItem",
            json!({"TableName": "tab", "Item": {"x": {"S": "x".repeat(400 * 1024)}}}),
            "Item size has exceeded the maximum allowed size",
        ),
        (
            "GetItem",
            json!({"TableName": "tab", "Key": {"pk": {"S": "k"}}}),
            "The provided key element does not match the schema",
        ),
        (
            "GetItem",
            json!({"TableName": "tab", "Key": {"pk": {"S": "k"}, "sk": {"N": "1"}, "x": {"N": "1"}}}),
            "The provided key element does not match the schema",
        ),
        (
            "UpdateItem",
            json!({"TableName": "tab", "Key": key("k", 1), "UpdateExpression": "REMOVE sk"}),
            "One or more parameter values were invalid: Cannot update attribute sk. This attribute is part of the key",
        ),
    ] {
        assert_eq!(server.refused(operation, request).await, validation(message), "{operation}");
    }
    let none = server.refused("PutItem", json!({"TableName": "none", "Item": {"x": {"S": "x"}}})).await;
    assert_eq!(none, ("ResourceNotFoundException".to_owned(), "Requested resource not found".to_owned()));
}

#[tokio::test]
async fn queries_and_scans_are_checked_like_any_other() {
    let server = with_table().await;
    for (operation, request, message) in [
        (
            "Query",
            json!({"TableName": "tab"}),
            "Either the KeyConditions or KeyConditionExpression parameter must be specified in the request.",
        ),
        (
            "Query",
            json!({"TableName": "tab", "KeyConditionExpression": "pk = :k", "FilterExpression": "sk = :k", "ExpressionAttributeValues": {":k": {"S": "k"}}}),
            "Filter Expression can only contain non-primary key attributes: Primary key attribute: sk",
        ),
        (
            "Query",
            json!({"TableName": "tab", "KeyConditionExpression": "pk = :k", "ExclusiveStartKey": key("other", 1), "ExpressionAttributeValues": {":k": {"S": "k"}}}),
            "The provided starting key is outside query boundaries based on provided conditions",
        ),
        (
            "Query",
            json!({"TableName": "tab", "KeyConditions": {}, "KeyConditionExpression": "pk = :k"}),
            "Can not use both expression and non-expression parameters in the same request: Non-expression parameters: {KeyConditions} Expression parameters: {KeyConditionExpression}",
        ),
        (
            "Query",
            json!({"TableName": "tab", "KeyConditionExpression": "pk = :k", "ProjectionExpression": "pk.x", "ExpressionAttributeValues": {":k": {"S": "k"}}}),
            "Key attributes must be scalars; list random access '[]' and map lookup '.' are not allowed: Key: pk",
        ),
        (
            "Scan",
            json!({"TableName": "tab", "FilterExpression": "attribute_exists(sk[0])"}),
            "Key attributes must be scalars; list random access '[]' and map lookup '.' are not allowed: Key: sk",
        ),
        (
            "GetItem",
            json!({"TableName": "tab", "Key": key("k", 1), "ProjectionExpression": "v, pk.x"}),
            "Key attributes must be scalars; list random access '[]' and map lookup '.' are not allowed: Key: pk",
        ),
        (
            "Query",
            json!({"TableName": "tab", "IndexName": "index", "KeyConditionExpression": "pk = :k", "ExpressionAttributeValues": {":k": {"S": "k"}}}),
            "The table does not have the specified index: index",
        ),
        (
            "Scan",
            json!({"TableName": "tab", "Limit": 0}),
            "1 validation error detected: Value '0' at 'limit' failed to satisfy constraint: Member must have value greater than or equal to 1",
        ),
        (
            "Scan",
            json!({"TableName": "tab", "Segment": 5, "TotalSegments": 5}),
            "The Segment parameter is zero-based and must be less than parameter TotalSegments: Segment: 5 is not less than TotalSegments: 5",
        ),
        (
            "Scan",
            json!({"TableName": "tab", "ExclusiveStartKey": {"pk": {"S": "k"}}}),
            "The provided starting key is invalid: The provided key element does not match the schema",
        ),
        (
            "Scan",
            json!({"TableName": "tab", "Select": "COUNT", "ProjectionExpression": "pk"}),
            "Cannot specify the ProjectionExpression when choosing to get only the Count",
        ),
    ] {
        assert_eq!(server.refused(operation, request).await, validation(message), "{operation}");
    }
}

#[tokio::test]
async fn what_is_no_request_is_refused_before_it_is_read() {
    let server = with_table().await;
    for body in [
        "",
        "{",
        "[]",
        r#"{"TableName": 1}"#,
        r#"{"TableName":"tab","Key":{"pk":["k"],"sk":[null,"1"]}}"#,
        r#"{"TableName":"tab","Key":{"pk":{"S":1}}}"#,
        r#"{"TableName":"tab","Key":{"pk":{"B":"?"}}}"#,
    ] {
        let answer = call(&mut server.connect().await, "GetItem", body.to_owned()).await;
        assert_eq!(answer.status, StatusCode::BAD_REQUEST, "{body}");
        assert_eq!(answer.json()["__type"], "com.amazon.coral.service#SerializationException", "{body}");
    }
    let (kind, message) = server.refused("CreateBackup", json!({"TableName": "tab"})).await;
    assert_eq!(kind, "UnknownOperationException");
    assert!(message.contains("CreateBackup"), "{message}");
    let huge = call(&mut server.connect().await, "PutItem", " ".repeat(16 * 1024 * 1024 + 1)).await;
    assert_eq!(huge.status, StatusCode::PAYLOAD_TOO_LARGE);
}
