//! The creation and deletion of replicas.

use futures_util::future::{join, join3};
use growler_store::world::SimDisk;
use serde_json::{Value, json};

use super::{ALL, two_regions};
use crate::clusters::cluster::regions::{Regions, Values, add, keyed, number, put, replica_updates, values};

fn things() -> Value {
    json!({"TableName": "things"})
}

fn protection(is_on: bool) -> Value {
    json!({"TableName": "things", "DeletionProtectionEnabled": is_on})
}

fn cut(regions: &Regions, one: &str, other: &str) {
    regions.simulation.net.cut(one, other);
    regions.simulation.net.cut(other, one);
}

/// Waits for a description of `things` that `is_it`. It is null if there is no such table.
async fn described(regions: &Regions, node: &str, is_it: impl Fn(&Value) -> bool) -> Value {
    let describe =
        async || Some(regions.call(node, "DescribeTable", things()).await["Table"].take()).filter(&is_it);
    regions.simulation.eventually("a state of the table", describe).await
}

/// Waits until `things` is gone or an ordinary table, and says whether it remains.
async fn remains(regions: &Regions, node: &str) -> bool {
    let has_left = |table: &Value| {
        table.is_null() || (table["TableStatus"] == "ACTIVE" && table["GlobalTableVersion"].is_null())
    };
    !described(regions, node, has_left).await.is_null()
}

/// Puts new items until the table is gone, and returns those that were acknowledged.
async fn put_until_gone(regions: &Regions, node: &str) -> Values {
    let mut acknowledged = Values::new();
    for n in 0..2000 {
        let key = format!("{node}-{n}");
        match regions.client.ask(node, "PutItem", put(&key, n)).await {
            Some((status, _)) if status == 200 => drop(acknowledged.insert(key, n)),
            Some((_, body)) if body.to_string().contains("ResourceNotFoundException") => return acknowledged,
            _ => {}
        }
        regions.sleep(10).await;
    }
    panic!("{node} still has the table");
}

/// Puts 30 items that fill several pages in each partition.
pub(super) async fn fill(regions: &Regions) -> Values {
    let items: Values = (0..30).map(|n| (format!("old{n}"), n)).collect();
    for (key, value) in &items {
        let mut large = put(key, *value);
        large["Item"]["pad"] = json!({"S": "x".repeat(60_000)});
        regions.ok("a1", "PutItem", large).await;
    }
    items
}

/// Regions a and b have `things`. A replica in c would stay `CREATING`, since b cannot reach it.
async fn third_region_cut_off() -> Regions {
    let regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    regions.replicas("Create", &["b"], None).await;
    cut(&regions, "b1", "c1");
    regions
}

fn put_if_absent(key: &str, value: i64) -> Value {
    let mut request = put(key, value);
    request["ConditionExpression"] = json!("attribute_not_exists(k)");
    request
}

#[tokio::test]
#[ignore = "long"]
async fn a_replica_serves_nothing_until_it_is_active() {
    let mut regions = third_region_cut_off().await;
    cut(&regions, "a1", "b1");
    regions.put("b1", "x", 1).await;
    regions.ok("a1", "UpdateTable", replica_updates("Create", &["c"], None)).await;
    let arn =
        described(&regions, "c1", |table| table["TableStatus"] == "CREATING").await["LatestStreamArn"].take();
    // A table is also CREATING while its partitions open it.
    regions.sleep(1000).await;
    let (key, statement) =
        (json!({"k": {"S": "x"}}), json!({"Statement": "INSERT INTO things VALUE {'k': 'x', 'v': 2}"}));
    let query = json!({"TableName": "things", "KeyConditionExpression": "k = :k", "ExpressionAttributeValues": {":k": key["k"]}});
    for (operation, request) in [
        ("PutItem", put_if_absent("x", 2)),
        ("UpdateItem", add("x", 2)),
        ("DeleteItem", keyed("x")),
        ("GetItem", keyed("x")),
        ("GetItem", json!({"TableName": "things", "Key": key})),
        ("Query", query),
        ("Scan", things()),
        ("Scan", json!({"TableName": "things", "IndexName": "by-v"})),
        ("BatchGetItem", json!({"RequestItems": {"things": {"Keys": [key]}}})),
        ("BatchWriteItem", json!({"RequestItems": {"things": [{"DeleteRequest": {"Key": key}}]}})),
        ("TransactWriteItems", json!({"TransactItems": [{"Put": put_if_absent("x", 2)}]})),
        ("TransactGetItems", json!({"TransactItems": [{"Get": keyed("x")}]})),
        ("ExecuteTransaction", json!({"TransactStatements": [statement]})),
        ("ExecuteStatement", statement),
        ("DescribeStream", json!({"StreamArn": arn})),
    ] {
        regions.rejects("c1", operation, request, "ResourceNotFound").await;
    }
    let recovery = json!({"TableName": "things", "PointInTimeRecoverySpecification": {"PointInTimeRecoveryEnabled": true}});
    for (operation, request, error) in [
        ("UpdateTable", protection(true), "ResourceInUse"),
        ("UpdateTable", replica_updates("Delete", &["a"], None), "ResourceInUse"),
        ("UpdateTimeToLive", expiry(), "ResourceInUse"),
        ("CreateBackup", json!({"TableName": "things", "BackupName": "early"}), "TableInUse"),
        ("UpdateContinuousBackups", recovery, "TableInUse"),
    ] {
        regions.rejects("c1", operation, request, error).await;
    }
    regions.heal().await;
    regions.active("c1", "things").await;
    regions.rejects("c1", "PutItem", put_if_absent("x", 2), "ConditionalCheckFailed").await;
    assert_eq!(regions.converged(&ALL).await, values(&[("x", 1)]));
}

pub(super) fn expiry() -> Value {
    json!({"TableName": "things", "TimeToLiveSpecification": {"Enabled": true, "AttributeName": "v"}})
}

#[tokio::test]
#[ignore = "long"]
async fn an_incomplete_replica_expires_nothing() {
    let mut regions = third_region_cut_off().await;
    regions.ok("a1", "UpdateTimeToLive", expiry()).await;
    let soon = regions.now() as i64 + 8;
    regions.put("a1", "x", soon).await;
    regions.ok("a1", "UpdateTable", replica_updates("Create", &["c"], None)).await;
    described(&regions, "c1", |table| table["ItemCount"] == 1).await;
    cut(&regions, "a1", "c1");
    regions.put("a1", "x", soon + 1000).await;
    regions.sleep(11_000).await;
    regions.heal().await;
    regions.active("c1", "things").await;
    assert_eq!(regions.converged(&ALL).await, values(&[("x", soon + 1000)]));
}

/// Node c3 still knows an earlier table of the name, and learns the new one's id in the middle of a request.
#[tokio::test]
#[ignore = "long"]
async fn a_node_with_a_stale_catalogue_does_not_write_to_an_incomplete_replica() {
    let mut regions = Regions::start(&["a", "b", "c"], 3).await;
    regions.create(json!([])).await;
    regions.replicas("Create", &["b"], None).await;
    let earlier = json!({"TableName": "things", "BillingMode": "PAY_PER_REQUEST",
        "KeySchema": [{"AttributeName": "k", "KeyType": "HASH"}], "AttributeDefinitions": [{"AttributeName": "k", "AttributeType": "S"}]});
    regions.call("c3", "CreateTable", earlier).await;
    regions.active("c3", "things").await;
    regions.sleep(500).await;
    regions.kill("b");
    regions.isolate("c3");
    regions.call("c1", "DeleteTable", things()).await;
    described(&regions, "c1", Value::is_null).await;
    regions.call("a1", "UpdateTable", replica_updates("Create", &["c"], None)).await;
    described(&regions, "c1", |table| table["TableStatus"] == "CREATING").await;
    regions.sleep(1000).await;
    let write = regions.rejects("c3", "PutItem", put("x", 2), "ResourceNotFound");
    let transaction = json!({"TransactItems": [{"Put": put("y", 2)}]});
    let transaction = regions.rejects("c3", "TransactWriteItems", transaction, "ResourceNotFound");
    let heal = async {
        regions.sleep(100).await;
        regions.simulation.net.heal();
    };
    join(join(write, transaction), heal).await;
    regions.heal().await;
    regions.active("c1", "things").await;
    assert_eq!(regions.converged(&ALL).await, Values::new());
}

#[tokio::test]
#[ignore = "long"]
async fn a_replica_becomes_active_with_complete_indexes_although_writes_continue() {
    let regions = Regions::start(&["a", "b"], 1).await;
    regions.create(json!([])).await;
    let items = fill(&regions).await;
    let load = async {
        loop {
            regions.ok("a1", "UpdateItem", add("hot", 1)).await;
            regions.sleep(20).await;
        }
    };
    let creation = async {
        regions.ok("a1", "UpdateTable", replica_updates("Create", &["b"], None)).await;
        regions.active("b1", "things").await;
        regions.scan("b1", json!({"TableName": "things", "IndexName": "by-v"})).await
    };
    let mut indexed = tokio::select! { indexed = creation => indexed, never = load => never };
    indexed.remove("hot");
    assert_eq!(indexed, items);
}

#[tokio::test]
#[ignore = "long"]
async fn a_source_that_is_deleted_first_completes_its_new_replica() {
    let mut regions = Regions::start(&["a", "b"], 1).await;
    regions.create(json!([])).await;
    let items = fill(&regions).await;
    regions.ok("a1", "UpdateTable", replica_updates("Create", &["b"], None)).await;
    regions.isolate("b");
    regions.ok("a1", "DeleteTable", things()).await;
    regions.kill("a");
    regions.heal().await;
    assert!(!remains(&regions, "a1").await);
    regions.active("b1", "things").await;
    assert_eq!(regions.converged(&["b1"]).await, items);
}

#[tokio::test]
#[ignore = "long"]
async fn a_replica_that_is_deleted_before_it_is_complete_never_serves() {
    let mut regions = third_region_cut_off().await;
    regions.put("a1", "x", 1).await;
    regions.ok("a1", "UpdateTable", replica_updates("Create", &["c"], None)).await;
    described(&regions, "c1", |table| table["ItemCount"] == 1).await;
    regions.ok("c1", "DeleteTable", things()).await;
    regions.rejects("c1", "Scan", things(), "ResourceNotFound").await;
    regions.rejects("c1", "UpdateTable", protection(true), "ResourceNotFound").await;
    regions.heal().await;
    assert!(!remains(&regions, "c1").await);
    regions.active("a1", "things").await;
    regions.replicas("Create", &["c"], None).await;
    assert_eq!(regions.converged(&ALL).await, values(&[("x", 1)]));
}

#[tokio::test]
#[ignore = "long"]
async fn a_replica_that_another_region_deletes_loses_no_write() {
    let regions = two_regions(json!([])).await;
    let deletion = async {
        regions.put("b1", "first", 1).await;
        regions.replicas("Delete", &["b"], None).await;
    };
    let (mut acknowledged, ()) = join(put_until_gone(&regions, "b1"), deletion).await;
    acknowledged.insert(String::from("first"), 1);
    let items = regions.items("a1", "things").await;
    assert_eq!(acknowledged.iter().find(|(key, value)| items.get(*key) != Some(value)), None);
}

#[tokio::test]
#[ignore = "long"]
async fn regions_that_delete_each_other_keep_the_items() {
    let regions = two_regions(json!([])).await;
    regions.put("a1", "x", 1).await;
    let delete = |node, region| regions.call(node, "UpdateTable", replica_updates("Delete", &[region], None));
    join(delete("a1", "b"), delete("b1", "a")).await;
    let node = if remains(&regions, "a1").await { "a1" } else { "b1" };
    assert!(remains(&regions, node).await);
    assert_eq!(regions.items(node, "things").await, values(&[("x", 1)]));
}

#[tokio::test]
#[ignore = "long"]
async fn opposing_deletions_among_three_regions_leave_a_replica() {
    let deletion = |region| replica_updates("Delete", &[region], None);
    for (by_b, operation, by_c) in [("a", "DeleteTable", things()), ("c", "UpdateTable", deletion("a"))] {
        let regions = Regions::start(&["a", "b", "c"], 1).await;
        regions.create(json!([])).await;
        regions.put("a1", "x", 1).await;
        regions.replicas("Create", &["b"], None).await;
        regions.replicas("Create", &["c"], None).await;

        join3(
            regions.call("a1", "UpdateTable", deletion("b")),
            regions.call("b1", "UpdateTable", deletion(by_b)),
            regions.call("c1", operation, by_c),
        )
        .await;

        let mut kept = Vec::new();
        for node in ALL {
            described(&regions, node, |table| table.is_null() || table["TableStatus"] == "ACTIVE").await;
            kept.extend(number(&regions.call(node, "GetItem", keyed("x")).await["Item"]));
        }
        assert!(kept.contains(&1), "no region has the item after c's {operation}");
    }
}

#[tokio::test]
#[ignore = "long"]
async fn the_last_region_by_name_dissolves_a_strong_table_and_loses_no_write() {
    let regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    regions.replicas("Create", &["b", "c"], Some("STRONG")).await;

    let deletion = async {
        regions.sleep(100).await;
        let response = regions.ok("c1", "UpdateTable", replica_updates("Delete", &["a", "b"], None)).await;
        assert_eq!(response["TableDescription"]["TableStatus"], "UPDATING");
        assert!(remains(&regions, "c1").await);
    };
    let (acknowledged, ()) = join(put_until_gone(&regions, "b1"), deletion).await;

    let items = regions.items("c1", "things").await;
    assert!(!acknowledged.is_empty());
    assert_eq!(acknowledged.iter().find(|(key, value)| items.get(*key) != Some(value)), None);
}

#[tokio::test]
#[ignore = "long"]
async fn a_region_that_lost_its_data_is_dropped_when_its_replica_is_deleted() {
    let mut regions = two_regions(json!([])).await;
    regions.sleep(1000).await;
    regions.kill("a");
    regions.disks.insert(String::from("a1"), SimDisk::new());
    regions.heal().await;

    regions.call("b1", "UpdateTable", replica_updates("Delete", &["a"], None)).await;
    assert!(remains(&regions, "b1").await);
}

#[tokio::test]
async fn a_protected_replica_is_not_deleted() {
    let mut regions = two_regions(json!([])).await;
    let deletion = replica_updates("Delete", &["b"], None);
    regions.ok("b1", "UpdateTable", protection(true)).await;
    regions.rejects("a1", "UpdateTable", deletion.clone(), "in b is protected").await;
    regions.ok("b1", "UpdateTable", protection(false)).await;
    // Only the protection of the deleted replica counts, also if it is enabled before the deletion arrives.
    regions.ok("a1", "UpdateTable", protection(true)).await;
    regions.ok("a1", "UpdateTable", deletion).await;
    regions.isolate("b");
    let is_protected = regions.call("b1", "UpdateTable", protection(true)).await["__type"].is_null();
    regions.heal().await;
    assert_eq!(remains(&regions, "b1").await, is_protected);
    assert!(remains(&regions, "a1").await);
}

#[tokio::test]
#[ignore = "long"]
async fn the_settings_of_a_new_replica_are_rejected_unless_they_have_no_local_meaning() {
    let regions = Regions::start(&["a", "b"], 1).await;
    regions.create(json!([])).await;
    let create = |mut settings: Value| {
        settings["RegionName"] = json!("b");
        json!({"TableName": "things", "ReplicaUpdates": [{"Create": settings}]})
    };
    for (name, units) in [
        ("ProvisionedThroughputOverride", json!({"ReadCapacityUnits": 5})),
        ("OnDemandThroughputOverride", json!({"MaxReadRequestUnits": 5})),
    ] {
        for settings in
            [json!({name: units}), json!({"GlobalSecondaryIndexes": [{"IndexName": "by-v", name: units}]})]
        {
            regions.rejects("a1", "UpdateTable", create(settings), name).await;
        }
    }
    let witness =
        json!({"TableName": "things", "GlobalTableWitnessUpdates": [{"Create": {"RegionName": "b"}}]});
    for (request, why) in [
        (create(json!({"GlobalSecondaryIndexes": [{"IndexName": "absent"}]})), "no global secondary index"),
        (create(json!({"TableClassOverride": "COLD"})), "tableClassOverride"),
        (witness, "GlobalTableWitnessUpdates"),
    ] {
        regions.rejects("a1", "UpdateTable", request, why).await;
    }
    let harmless = json!({"KMSMasterKeyId": "key", "TableClassOverride": "STANDARD", "GlobalSecondaryIndexes": [{"IndexName": "by-v"}]});
    regions.ok("a1", "UpdateTable", create(harmless)).await;
    regions.active("b1", "things").await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_strong_table_respects_protection_and_loses_no_write_when_it_is_dissolved() {
    let mut regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    cut(&regions, "b1", "c1");
    regions.ok("a1", "UpdateTable", replica_updates("Create", &["b", "c"], Some("STRONG"))).await;
    described(&regions, "b1", |table| table["TableStatus"] == "CREATING").await;
    regions.sleep(1000).await;
    regions.rejects("b1", "Scan", things(), "ResourceNotFound").await;
    regions.heal().await;
    for node in ALL {
        regions.active(node, "things").await;
    }
    regions.ok("c1", "UpdateTable", protection(true)).await;
    regions
        .rejects("a1", "UpdateTable", replica_updates("Delete", &["b", "c"], None), "in c is protected")
        .await;
    regions.ok("c1", "UpdateTable", protection(false)).await;

    // Regions b and c are a quorum, so a lacks their writes.
    regions.isolate("a");
    for n in 1..=3 {
        regions.put("b1", "x", n).await;
    }
    regions.heal().await;
    let deletion = async {
        regions.call("a1", "UpdateTable", replica_updates("Delete", &["b", "c"], None)).await;
        assert!(remains(&regions, "a1").await);
    };
    let (mut acknowledged, ()) = join(put_until_gone(&regions, "c1"), deletion).await;
    acknowledged.insert(String::from("x"), 3);
    let items = regions.items("a1", "things").await;
    assert_eq!(acknowledged.iter().find(|(key, value)| items.get(*key) != Some(value)), None);
}
