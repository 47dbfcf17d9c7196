//! Parameters from before expressions: they mean what expressions mean.

use serde_json::{Value, json};

use crate::api::server::{Server, item, key, validation, with_table};

async fn with_items() -> Server {
    let server = with_table().await;
    for (sk, value) in [(1, "apple"), (2, "apricot"), (3, "plum")] {
        server.ok("PutItem", json!({"TableName": "tab", "Item": item("k", sk, value)})).await;
    }
    server
}

#[allow(clippy::needless_pass_by_value, reason = "calls read better so")]
fn test(operator: &str, values: Value) -> Value {
    json!({"ComparisonOperator": operator, "AttributeValueList": values})
}

fn sort_keys(answer: &Value) -> Vec<i32> {
    let items = answer["Items"].as_array().unwrap().iter();
    items.map(|item| item["sk"]["N"].as_str().unwrap().parse().unwrap()).collect()
}

#[tokio::test]
async fn filters_find_what_their_operators_say() {
    let server = with_items().await;
    server.ok("PutItem", json!({"TableName": "tab", "Item": key("k", 4)})).await;
    let text = |text: &str| json!([{"S": text}]);
    for (condition, expected) in [
        (test("EQ", text("plum")), vec![3]),
        (test("NE", text("plum")), vec![1, 2, 4]),
        (test("EQ", json!([{"L": []}])), vec![]),
        (test("NE", json!([{"M": {}}])), vec![1, 2, 3, 4]),
        (test("LT", text("apricot")), vec![1]),
        (test("LE", text("apricot")), vec![1, 2]),
        (test("GT", text("apricot")), vec![3]),
        (test("GE", text("apricot")), vec![2, 3]),
        (test("BEGINS_WITH", text("ap")), vec![1, 2]),
        (test("CONTAINS", text("l")), vec![1, 3]),
        (test("NOT_CONTAINS", text("l")), vec![2, 4]),
        (test("BETWEEN", json!([{"S": "apple"}, {"S": "apricot"}])), vec![1, 2]),
        (test("IN", json!([{"S": "apple"}, {"S": "plum"}])), vec![1, 3]),
        (json!({"ComparisonOperator": "NULL"}), vec![4]),
        (json!({"ComparisonOperator": "NOT_NULL"}), vec![1, 2, 3]),
    ] {
        let scan = json!({"TableName": "tab", "ScanFilter": {"v": condition}});
        assert_eq!(sort_keys(&server.ok("Scan", scan).await), expected, "{condition}");
        let keys = json!({"pk": test("EQ", json!([{"S": "k"}])), "sk": test("GE", json!([{"N": "1"}]))});
        let query = json!({"TableName": "tab", "KeyConditions": keys, "QueryFilter": {"v": condition}});
        assert_eq!(sort_keys(&server.ok("Query", query).await), expected, "{condition}");
    }
    let either = json!({"TableName": "tab", "ConditionalOperator": "OR", "AttributesToGet": ["sk"],
                        "ScanFilter": {"v": test("EQ", text("plum")), "sk": test("EQ", json!([{"N": "1"}]))}});
    assert_eq!(server.ok("Scan", either).await["Items"], json!([{"sk": {"N": "1"}}, {"sk": {"N": "3"}}]));
}

#[tokio::test]
async fn expected_is_a_condition() {
    let server = with_items().await;
    let put =
        |expected: Value| json!({"TableName": "tab", "Item": item("k", 1, "apple"), "Expected": expected});
    for (expected, holds) in [
        (json!({"v": {"Value": {"S": "apple"}}}), true),
        (json!({"v": {"Exists": true, "Value": {"S": "plum"}}}), false),
        (json!({"v": {"Exists": false}}), false),
        (json!({"w": {"Exists": false}}), true),
        (json!({"v": {"ComparisonOperator": "GT", "Value": {"S": "ant"}}}), true),
        (json!({"v": test("EQ", json!([{"S": "apple"}])), "w": {"ComparisonOperator": "NOT_NULL"}}), false),
    ] {
        let status = server.call("PutItem", put(expected.clone())).await.status;
        assert_eq!(status.is_success(), holds, "{expected}");
    }
    let mut either = put(json!({"v": {"Value": {"S": "apple"}}, "w": {"ComparisonOperator": "NOT_NULL"}}));
    either["ConditionalOperator"] = json!("OR");
    server.ok("PutItem", either).await;
}

#[tokio::test]
async fn attribute_updates_put_add_and_delete() {
    let server = with_table().await;
    let start = json!({"pk": {"S": "k"}, "sk": {"N": "1"}, "n": {"N": "1"}, "set": {"SS": ["a", "b"]},
                       "list": {"L": [{"N": "1"}]}, "gone": {"S": "x"}});
    server.ok("PutItem", json!({"TableName": "tab", "Item": start})).await;
    let update = |updates: Value| json!({"TableName": "tab", "Key": key("k", 1), "ReturnValues": "UPDATED_NEW", "AttributeUpdates": updates});
    let done = server
        .ok(
            "UpdateItem",
            update(json!({
                "v": {"Value": {"S": "x"}}, "n": {"Action": "ADD", "Value": {"N": "2"}}, "gone": {"Action": "DELETE"},
                "set": {"Action": "DELETE", "Value": {"SS": ["a"]}}, "list": {"Action": "ADD", "Value": {"L": [{"N": "2"}]}},
                "new": {"Action": "ADD", "Value": {"L": [{"N": "3"}]}}})),
        )
        .await;
    assert_eq!(
        done["Attributes"],
        json!({"v": {"S": "x"}, "n": {"N": "3"}, "set": {"SS": ["b"]}, "list": {"L": [{"N": "1"}, {"N": "2"}]},
               "new": {"L": [{"N": "3"}]}})
    );
    let invalid = |text: &str| validation(&format!("One or more parameter values were invalid: {text}"));
    for (updates, refused) in [
        (
            json!({"pk": {"Value": {"S": "x"}}}),
            "Cannot update attribute pk. This attribute is part of the key",
        ),
        (json!({"v": {}}), "Only DELETE action is allowed when no attribute value is specified"),
        (
            json!({"v": {"Action": "DELETE", "Value": {"S": "x"}}}),
            "DELETE action with value is not supported for the type S",
        ),
        (json!({"v": {"Action": "ADD", "Value": {"S": "x"}}}), "ADD action is not supported for the type S"),
    ] {
        assert_eq!(server.refused("UpdateItem", update(updates)).await, invalid(refused));
    }
    let mismatch = update(json!({"v": {"Action": "ADD", "Value": {"N": "1"}}}));
    assert_eq!(
        server.refused("UpdateItem", mismatch).await,
        validation("Type mismatch for attribute to update")
    );
}

#[tokio::test]
async fn what_is_wrong_with_them_is_told_in_their_own_words() {
    let server = with_items().await;
    let value = json!({"S": "x"});
    let expected = |test: Value| {
        ("PutItem", json!({"TableName": "tab", "Item": item("k", 1, "x"), "Expected": {"a": test}}))
    };
    let scan = |test: Value| ("Scan", json!({"TableName": "tab", "ScanFilter": {"a": test}}));
    let query = |conditions: Value| ("Query", json!({"TableName": "tab", "KeyConditions": conditions}));
    let invalid = |text: &str| format!("One or more parameter values were invalid: {text}");
    let hash = test("EQ", json!([{"S": "k"}]));
    for ((operation, request), message) in [
        (
            expected(json!({"Value": value, "AttributeValueList": [value]})),
            invalid("Value and AttributeValueList cannot be used together for Attribute: a"),
        ),
        (
            expected(json!({"Exists": true, "ComparisonOperator": "NULL"})),
            invalid("Exists and ComparisonOperator cannot be used together for Attribute: a"),
        ),
        (expected(json!({})), invalid("Value must be provided when Exists is null for Attribute: a")),
        (
            expected(json!({"Exists": false, "Value": value})),
            invalid("Value cannot be used when Exists is false for Attribute: a"),
        ),
        (
            expected(json!({"ComparisonOperator": "EQ"})),
            invalid("Value or AttributeValueList must be used with ComparisonOperator: EQ for Attribute: a"),
        ),
        (
            scan(test("BETWEEN", json!([value]))),
            invalid("Invalid number of argument(s) for the BETWEEN ComparisonOperator"),
        ),
        (
            scan(test("IN", json!([value, {"N": "1"}]))),
            invalid("AttributeValues inside AttributeValueList must be of same type"),
        ),
        (
            scan(test("LT", json!([{"SS": ["x"]}]))),
            invalid("ComparisonOperator LT is not valid for SS AttributeValue type"),
        ),
        (
            scan(test("BETWEEN", json!([{"S": "b"}, {"S": "a"}]))),
            "The BETWEEN condition was provided a range where the lower bound is greater than the upper bound".to_owned(),
        ),
        (
            scan(json!({})),
            "1 validation error detected: Value null at 'scanFilter.a.member.comparisonOperator' failed to satisfy constraint: Member must not be null".to_owned(),
        ),
        (query(json!({})), "Conditions can be of length 1 or 2 only".to_owned()),
        (query(json!({"sk": hash})), "Query condition missed key schema element: pk".to_owned()),
        (
            query(json!({"pk": hash, "sk": test("NE", json!([{"N": "1"}]))})),
            "Attempted conditional constraint is not an indexable operation".to_owned(),
        ),
        (
            ("GetItem", json!({"TableName": "tab", "Key": key("k", 1), "AttributesToGet": ["a", "b", "a"]})),
            invalid("Duplicate value in attribute name: a"),
        ),
    ] {
        assert_eq!(server.refused(operation, request).await, validation(&message));
    }
}
