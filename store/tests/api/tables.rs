//! What a table has beside its keys, and how it changes.

use growler_store::api::MemoryBackend;
use http::StatusCode;
use serde_json::{Value, json};

use crate::api::server::{create, start, validation, with_table};

#[tokio::test]
async fn indexes_come_and_go_one_at_a_time() {
    let server = with_table().await;
    let index = |name: &str| {
        json!({"Create": {"IndexName": name, "KeySchema": [{"AttributeName": "g", "KeyType": "HASH"}],
                          "Projection": {"ProjectionType": "KEYS_ONLY"}}})
    };
    let update = |updates: Value| {
        json!({"TableName": "tab", "AttributeDefinitions": [{"AttributeName": "g", "AttributeType": "S"}],
               "GlobalSecondaryIndexUpdates": updates})
    };
    server.ok("UpdateTable", update(json!([index("one")]))).await;
    let table = server.ok("DescribeTable", json!({"TableName": "tab"})).await["Table"].clone();
    let shown = &table["GlobalSecondaryIndexes"][0];
    assert_eq!((&shown["IndexName"], &shown["IndexStatus"]), (&json!("one"), &json!("ACTIVE")));
    assert_eq!(shown["Projection"], json!({"ProjectionType": "KEYS_ONLY"}));
    let arn = format!("{}/index/one", table["TableArn"].as_str().unwrap());
    assert_eq!(shown["IndexArn"], json!(arn));
    assert_eq!(table["AttributeDefinitions"].as_array().unwrap().len(), 3);

    let invalid = "One or more parameter values were invalid";
    let refused = server.refused("UpdateTable", update(json!([index("one")]))).await;
    assert_eq!(refused, validation(&format!("{invalid}: Duplicate index name: one")));
    let (kind, _) = server.refused("UpdateTable", update(json!([index("two"), index("three")]))).await;
    assert_eq!(kind, "LimitExceededException");
    let gone = |name: &str| update(json!([{"Delete": {"IndexName": name}}]));
    let (kind, _) = server.refused("UpdateTable", gone("two")).await;
    assert_eq!(kind, "ResourceNotFoundException");
    server.ok("UpdateTable", gone("one")).await;
    let table = server.ok("DescribeTable", json!({"TableName": "tab"})).await;
    assert_eq!(table["Table"].get("GlobalSecondaryIndexes"), None);
}

#[tokio::test]
async fn capacity_changes_or_is_refused() {
    let server = with_table().await;
    let alter = |request: Value| {
        let mut request = request;
        request["TableName"] = json!("tab");
        request
    };
    let units = |read: u32| json!({"ReadCapacityUnits": read, "WriteCapacityUnits": 5});
    let invalid = "One or more parameter values were invalid";
    let refused = server.refused("UpdateTable", alter(json!({"ProvisionedThroughput": units(5)}))).await;
    let neither = "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is PAY_PER_REQUEST";
    assert_eq!(refused, validation(&format!("{invalid}: {neither}")));
    let provisioned = json!({"BillingMode": "PROVISIONED", "ProvisionedThroughput": units(5)});
    server.ok("UpdateTable", alter(provisioned.clone())).await;
    let (_, message) = server.refused("UpdateTable", alter(provisioned)).await;
    assert!(message.starts_with("The provisioned throughput for the table will not change."), "{message}");
    server.ok("UpdateTable", alter(json!({"ProvisionedThroughput": units(10)}))).await;
    let table = server.ok("DescribeTable", json!({"TableName": "tab"})).await;
    assert_eq!(table["Table"]["ProvisionedThroughput"]["ReadCapacityUnits"], 10);
    let (_, message) = server.refused("UpdateTable", alter(json!({}))).await;
    assert!(message.starts_with("At least one of"), "{message}");
}

#[tokio::test]
async fn tags_are_kept_by_the_table_s_name() {
    let server = start(MemoryBackend::default()).await;
    let mut request = create("tab");
    request["Tags"] = json!([{"Key": "a", "Value": "1"}]);
    let created = server.ok("CreateTable", request).await;
    let arn = &created["TableDescription"]["TableArn"];
    let tag = json!({"ResourceArn": arn, "Tags": [{"Key": "a", "Value": "2"}, {"Key": "b", "Value": ""}]});
    let answer = server.call("TagResource", tag).await;
    assert_eq!((answer.status, answer.body.len()), (StatusCode::OK, 0));
    let list = json!({"ResourceArn": arn});
    let both = json!({"Tags": [{"Key": "a", "Value": "2"}, {"Key": "b", "Value": ""}]});
    assert_eq!(server.ok("ListTagsOfResource", list.clone()).await, both);
    let untag = json!({"ResourceArn": arn, "TagKeys": ["a", "none"]});
    assert_eq!(server.call("UntagResource", untag).await.status, StatusCode::OK);
    assert_eq!(server.ok("ListTagsOfResource", list).await, json!({"Tags": [{"Key": "b", "Value": ""}]}));
    for (arn, expected) in [
        ("arn:aws:dynamodb:us-east-1:000000000000:table/tab", "AccessDeniedException"),
        ("tab", "ValidationException"),
    ] {
        let (kind, _) = server.refused("ListTagsOfResource", json!({"ResourceArn": arn})).await;
        assert_eq!(kind, expected, "{arn}");
    }
}

#[tokio::test]
async fn time_to_live_is_on_or_off() {
    let server = with_table().await;
    let update = |enabled: bool, name: &str| json!({"TableName": "tab", "TimeToLiveSpecification": {"Enabled": enabled, "AttributeName": name}});
    let refused = server.refused("UpdateTimeToLive", update(false, "end")).await;
    assert_eq!(refused, validation("TimeToLive is already disabled"));
    server.ok("UpdateTimeToLive", update(true, "end")).await;
    let described = server.ok("DescribeTimeToLive", json!({"TableName": "tab"})).await;
    let enabled = json!({"TimeToLiveStatus": "ENABLED", "AttributeName": "end"});
    assert_eq!(described["TimeToLiveDescription"], enabled);
    server.ok("UpdateTimeToLive", update(false, "end")).await;
    let described = server.ok("DescribeTimeToLive", json!({"TableName": "tab"})).await;
    assert_eq!(described["TimeToLiveDescription"], json!({"TimeToLiveStatus": "DISABLED"}));
}

#[tokio::test]
async fn a_protected_table_stays() {
    let server = with_table().await;
    let protect = |on: bool| json!({"TableName": "tab", "DeletionProtectionEnabled": on});
    server.ok("UpdateTable", protect(true)).await;
    let (kind, message) = server.refused("DeleteTable", json!({"TableName": "tab"})).await;
    assert!(kind == "ValidationException" && message.contains("protected against deletion"), "{message}");
    server.ok("UpdateTable", protect(false)).await;
    server.ok("DeleteTable", json!({"TableName": "tab"})).await;
}

#[tokio::test]
async fn parameters_of_missing_features_are_rejected() {
    let server = with_table().await;
    let vectors = json!([{"IndexName": "near"}]);
    let (new, change) = (create("new"), json!({"TableName": "tab", "DeletionProtectionEnabled": true}));
    for (operation, request, name, value) in [
        ("CreateTable", &new, "VectorIndexes", vectors.clone()),
        (
            "CreateTable",
            &new,
            "GlobalTableSourceArn",
            json!("arn:aws:dynamodb:eu-west-1:111111111111:table/new"),
        ),
        ("CreateTable", &new, "GlobalTableSettingsReplicationMode", json!("ENABLED")),
        ("UpdateTable", &change, "VectorIndexUpdates", json!([{"Delete": vectors[0]}])),
        ("UpdateTable", &change, "DisassociationProtectionEnabled", json!(true)),
    ] {
        let mut request = request.clone();
        request[name] = value;
        let expected = validation(&format!("{name} is not supported by this store"));
        assert_eq!(server.refused(operation, request).await, expected);
    }
    let both = json!({"Update": {"IndexName": "one", "OnDemandThroughput": {"MaxReadRequestUnits": 1}},
                      "Delete": {"IndexName": "two"}});
    let request = json!({"TableName": "tab", "GlobalSecondaryIndexUpdates": [both]});
    let (_, message) = server.refused("UpdateTable", request).await;
    assert!(message.contains("Only one global secondary index action"), "{message}");
}

#[tokio::test]
async fn parameters_without_local_meaning_are_accepted() {
    let server = start(MemoryBackend::default()).await;
    let mut request = create("tab");
    request["VectorIndexes"] = json!([]);
    request["ResourcePolicy"] = json!("{}");
    let ignored = [
        ("SSESpecification", json!({"Enabled": true})),
        ("TableClass", json!("STANDARD")),
        ("WarmThroughput", json!({"ReadUnitsPerSecond": 20_000})),
    ];
    ignored.iter().for_each(|(name, value)| request[name] = value.clone());
    server.ok("CreateTable", request).await;
    for (name, value) in ignored {
        server.ok("UpdateTable", json!({"TableName": "tab", name: value})).await;
    }
}
