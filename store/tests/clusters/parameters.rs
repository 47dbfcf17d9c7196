//! The parameters of backups and restores are applied or rejected, and an ARN counts only in its own region.

use serde_json::{Value, json};

use crate::clusters::cluster::regions::{Regions, values};

fn index(name: &str, projection: &str) -> Value {
    json!({"IndexName": name, "KeySchema": [{"AttributeName": "v", "KeyType": "HASH"}],
        "Projection": {"ProjectionType": projection}})
}

fn with(mut request: Value, more: &Value) -> Value {
    more.as_object().unwrap().iter().for_each(|(name, value)| request[name] = value.clone());
    request
}

fn limits(read: i64, write: i64) -> Value {
    json!({"MaxReadRequestUnits": read, "MaxWriteRequestUnits": write})
}

fn units(units: u64) -> Value {
    json!({"ReadCapacityUnits": units, "WriteCapacityUnits": units})
}

/// Enables point-in-time recovery for `things` and backs it up. Returns the backup's ARN.
async fn back_up(store: &Regions) -> Value {
    let recovery = json!({"PointInTimeRecoveryEnabled": true});
    let enable = json!({"TableName": "things", "PointInTimeRecoverySpecification": recovery});
    store.ok("a1", "UpdateContinuousBackups", enable).await;
    let mut created =
        store.ok("a1", "CreateBackup", json!({"TableName": "things", "BackupName": "one"})).await;
    let arn = created["BackupDetails"]["BackupArn"].take();
    let is_available = async || {
        let backup = store.ok("a1", "DescribeBackup", json!({"BackupArn": arn})).await;
        (backup["BackupDescription"]["BackupDetails"]["BackupStatus"] == "AVAILABLE").then_some(())
    };
    store.simulation.eventually("the backup", is_available).await;
    arn
}

/// A store with one item in `things`, whose index has a limit, and a request of each kind that restores it into `copy`.
async fn restorable() -> (Regions, [(&'static str, Value); 2]) {
    let store = Regions::start(&["a"], 1).await;
    store.create(json!([])).await;
    let update = json!({"Update": {"IndexName": "by-v", "OnDemandThroughput": limits(3, 4)}});
    let limit = json!({"TableName": "things", "OnDemandThroughput": limits(1, 2), "GlobalSecondaryIndexUpdates": [update]});
    store.ok("a1", "UpdateTable", limit).await;
    store.put("a1", "x", 1).await;
    let from_backup = json!({"BackupArn": back_up(&store).await, "TargetTableName": "copy"});
    let to_latest =
        json!({"SourceTableName": "things", "TargetTableName": "copy", "UseLatestRestorableTime": true});
    (store, [("RestoreTableFromBackup", from_backup), ("RestoreTableToPointInTime", to_latest)])
}

#[tokio::test]
async fn restores_apply_their_overrides() {
    let (store, requests) = restorable().await;
    for (operation, request) in requests {
        let restore = async |overrides: Value| {
            store.call("a1", "DeleteTable", json!({"TableName": "copy"})).await;
            store.ok("a1", operation, with(request.clone(), &overrides)).await;
            store.active("a1", "copy").await
        };
        let renamed =
            with(index("renamed", "ALL"), &json!({"OnDemandThroughput": {"MaxReadRequestUnits": 30}}));
        let table = restore(json!({"OnDemandThroughputOverride": {"MaxWriteRequestUnits": 20},
            "GlobalSecondaryIndexOverride": [renamed], "SSESpecificationOverride": {"Enabled": true}}))
        .await;
        assert_eq!(table["OnDemandThroughput"], limits(1, 20));
        assert_eq!(table["GlobalSecondaryIndexes"][0]["OnDemandThroughput"], limits(30, 4));
        let indexed = store.scan("a1", json!({"TableName": "copy", "IndexName": "renamed"})).await;
        assert_eq!(indexed, values(&[("x", 1)]));

        let provisioned = with(index("by-v", "ALL"), &json!({"ProvisionedThroughput": units(7)}));
        let table =
            restore(json!({"BillingModeOverride": "PROVISIONED", "ProvisionedThroughputOverride": units(5),
            "GlobalSecondaryIndexOverride": [provisioned]}))
            .await;
        for (described, expected) in [(&table, 5), (&table["GlobalSecondaryIndexes"][0], 7)] {
            assert_eq!(described["ProvisionedThroughput"]["WriteCapacityUnits"], expected);
            assert!(described["OnDemandThroughput"].is_null(), "{table}");
        }

        // An index that is left out does not pass its limit on to a later one of its name.
        let table = restore(json!({"GlobalSecondaryIndexOverride": []})).await;
        assert!(table["GlobalSecondaryIndexes"].is_null(), "{table}");
        let create = json!({"TableName": "copy", "GlobalSecondaryIndexUpdates": [{"Create": index("by-v", "ALL")}],
            "AttributeDefinitions": [{"AttributeName": "v", "AttributeType": "N"}]});
        let created = store.ok("a1", "UpdateTable", create).await;
        assert!(created["TableDescription"]["GlobalSecondaryIndexes"][0]["OnDemandThroughput"].is_null());
    }
}

#[tokio::test]
#[ignore = "long"]
async fn restores_reject_overrides_that_cannot_apply() {
    let (store, requests) = restorable().await;
    let global = |index: Value| json!({"GlobalSecondaryIndexOverride": [index]});
    let by_k = json!({"KeySchema": [{"AttributeName": "k", "KeyType": "HASH"}]});
    let rejected = [
        (global(index("by-v", "KEYS_ONLY")), "does not match"),
        (global(with(index("by-v", "ALL"), &by_k)), "does not match"),
        (
            json!({"GlobalSecondaryIndexOverride": [index("by-v", "ALL"), index("twin", "ALL")]}),
            "does not match",
        ),
        (json!({"LocalSecondaryIndexOverride": [index("by-v", "ALL")]}), "does not match"),
        (global(with(index("by-v", "ALL"), &json!({"ProvisionedThroughput": units(7)}))), "PAY_PER_REQUEST"),
        (
            json!({"ProvisionedThroughputOverride": units(5), "OnDemandThroughputOverride": limits(1, 1)}),
            "PROVISIONED",
        ),
        (json!({"VectorIndexOverride": [{"IndexName": "near"}]}), "not supported"),
    ];
    for (operation, request) in requests {
        for (overrides, why) in &rejected {
            store.rejects("a1", operation, with(request.clone(), overrides), why).await;
        }
    }
    assert_eq!(store.ok("a1", "ListTables", json!({})).await["TableNames"], json!(["things"]));
}

#[tokio::test]
async fn contradictory_parameters_of_backups_are_rejected() {
    let (store, [(restore, from_backup), _]) = restorable().await;
    let of_other = from_backup["BackupArn"].as_str().unwrap().replace("/things/", "/other/");
    for operation in ["DescribeBackup", "DeleteBackup", restore] {
        let request = with(from_backup.clone(), &json!({"BackupArn": of_other}));
        store.rejects("a1", operation, request, "BackupNotFound").await;
    }
    let range = json!({"TimeRangeLowerBound": 2, "TimeRangeUpperBound": 1});
    store.rejects("a1", "ListBackups", range, "lower bound").await;
    let recovery = json!({"PointInTimeRecoveryEnabled": false, "RecoveryPeriodInDays": 7});
    let disable = json!({"TableName": "things", "PointInTimeRecoverySpecification": recovery});
    store.rejects("a1", "UpdateContinuousBackups", disable, "RecoveryPeriodInDays").await;
}

#[tokio::test]
#[ignore = "long"]
async fn the_arns_of_another_region_are_rejected() {
    let store = Regions::start(&["a", "b"], 1).await;
    store.create(json!([])).await;
    store.replicas("Create", &["b"], None).await;
    let backup = back_up(&store).await;
    let described = store.active("a1", "things").await;
    let (table, stream) = (&described["TableArn"], &described["LatestStreamArn"]);
    for (operation, request) in [
        ("Scan", json!({"TableName": table})),
        ("ListTagsOfResource", json!({"ResourceArn": table})),
        ("DescribeStream", json!({"StreamArn": stream})),
        ("ListStreams", json!({"ExclusiveStartStreamArn": stream})),
        ("DescribeContinuousBackups", json!({"TableName": table})),
        ("CreateBackup", json!({"TableName": table, "BackupName": "two"})),
        ("ListBackups", json!({"TableName": table})),
        ("ListBackups", json!({"ExclusiveStartBackupArn": backup})),
        ("DescribeBackup", json!({"BackupArn": backup})),
        ("RestoreTableFromBackup", json!({"BackupArn": backup, "TargetTableName": "one"})),
        (
            "RestoreTableToPointInTime",
            json!({"SourceTableArn": table, "TargetTableName": "two", "UseLatestRestorableTime": true}),
        ),
    ] {
        store.rejects("b1", operation, request.clone(), "Invalid AWS region").await;
        store.ok("a1", operation, request).await;
    }
    store.rejects("b1", "DeleteTable", json!({"TableName": table}), "Invalid AWS region").await;
    store.active("b1", "things").await;
}
