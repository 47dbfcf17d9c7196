//! Eventually consistent global tables.

mod replicas;

use std::time::Duration;

use futures_util::future::join;
use growler_store::world::Clock;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use self::replicas::{expiry, fill};
use crate::clusters::cluster::regions::{Regions, Values, add, keyed, put, replica_updates, values};

const ALL: [&str; 3] = ["a1", "b1", "c1"];

async fn two_regions(tags: Value) -> Regions {
    let regions = Regions::start(&["a", "b"], 1).await;
    regions.create(tags).await;
    regions.replicas("Create", &["b"], None).await;
    regions
}

#[tokio::test]
#[ignore = "long"]
async fn a_new_replica_gets_items_tombstones_and_indexes() {
    let mut regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    fill(&regions).await;
    regions.replicas("Create", &["b"], None).await;
    assert_eq!(regions.items("b1", "things").await.len(), 30, "an active replica has everything");
    regions.delete("b1", "old0").await;
    regions.converged(&["a1", "b1"]).await;

    // Only a has added c when b's older put of a deleted key reaches it.
    regions.isolate("b");
    regions.put("b1", "gone", 1).await;
    regions.sleep(10).await;
    regions.delete("a1", "gone").await;
    regions.ok("a1", "UpdateTable", replica_updates("Create", &["c"], None)).await;
    regions.sleep(2000).await;
    regions
        .rejects("a1", "UpdateTable", replica_updates("Delete", &["b"], None), "ResourceInUseException")
        .await;
    regions.heal().await;
    let table = regions.active("c1", "things").await;
    assert!(table["TableArn"].as_str().unwrap().starts_with("arn:aws:dynamodb:c:"), "{table}");
    assert_eq!(table["Replicas"].as_array().unwrap().len(), 2);
    // The regions differ in the first 32 bits, so two tables with one number have different ids.
    let other = regions.active("a1", "things").await;
    assert_ne!(table["TableId"].as_str().unwrap()[..8], other["TableId"].as_str().unwrap()[..8]);
    assert_eq!(regions.converged(&ALL).await, (1..30).map(|n| (format!("old{n}"), n)).collect::<Values>());
}

#[tokio::test]
#[ignore = "long"]
async fn each_resolution_decides_concurrent_writes_and_the_conflict_is_logged() {
    let item = |version: i64, member: &str| json!({"k": {"S": "x"}, "v": {"N": version.to_string()}, "s": {"SS": [member]}});
    let union = json!({"k": {"S": "x"}, "v": {"N": "1"}, "s": {"SS": ["first", "second"]}});
    for (how, expected) in [
        ("last-writer", item(1, "second")),
        ("highest-version:v", item(2, "first")),
        ("union-of-sets", union),
    ] {
        let mut regions = two_regions(json!([{"Key": "growler:conflict-resolution", "Value": how}])).await;
        regions.isolate("a");
        for (node, item) in [("b1", item(2, "first")), ("a1", item(1, "second"))] {
            regions.ok(node, "PutItem", json!({"TableName": "things", "Item": item})).await;
            regions.sleep(10).await;
        }
        regions.heal().await;
        regions.sleep(2000).await;
        for node in ["a1", "b1"] {
            assert_eq!(regions.ok(node, "GetItem", keyed("x")).await["Item"], expected, "{how}");
            let (_, log) = regions.client.get(node, "/growler/conflicts/things").await.unwrap();
            let [conflict] = &log["Conflicts"].as_array().unwrap()[..] else { panic!("{log}") };
            assert_eq!((&conflict["Writes"][0]["Region"], &conflict["Result"]), (&json!("b"), &expected));
        }
        // A later write supersedes both, even with a lower version and a slow clock.
        regions.clocks["b1"].jump(-60_000_000_000);
        regions.ok("b1", "PutItem", json!({"TableName": "things", "Item": item(0, "third")})).await;
        regions.sleep(500).await;
        assert_eq!(regions.ok("a1", "GetItem", keyed("x")).await["Item"], item(0, "third"), "{how}");
    }
}

#[tokio::test]
#[ignore = "long"]
async fn streams_ttl_and_new_indexes_work_in_each_region() {
    let regions = two_regions(json!([])).await;
    regions.ok("b1", "UpdateTimeToLive", expiry()).await;
    let index = json!({"IndexName": "by-k", "KeySchema": [{"AttributeName": "k", "KeyType": "HASH"}], "Projection": {"ProjectionType": "ALL"}});
    regions
        .ok(
            "b1",
            "UpdateTable",
            json!({"TableName": "things", "GlobalSecondaryIndexUpdates": [{"Create": index}]}),
        )
        .await;
    // The second put and the deletion of nothing are replicated, but are no records.
    for _ in 0..2 {
        regions.put("a1", "x", regions.now() as i64 / 10 * 10 + 12).await;
    }
    regions.delete("a1", "absent").await;
    regions.sleep(3000).await;
    assert_eq!(regions.scan("a1", json!({"TableName": "things", "IndexName": "by-k"})).await.len(), 1);
    let described = regions.ok("a1", "DescribeTimeToLive", json!({"TableName": "things"})).await;
    assert_eq!(described["TimeToLiveDescription"]["AttributeName"], "v");
    regions.sleep(13_000).await;
    for node in ["a1", "b1"] {
        let records = regions.records(node).await;
        assert_eq!(Vec::from_iter(records.iter().map(|record| &record["eventName"])), ["INSERT", "REMOVE"]);
        assert_eq!(records[0]["awsRegion"], node[..1]);
    }
    let off = json!({"TableName": "things", "StreamSpecification": {"StreamEnabled": false}});
    regions.rejects("a1", "UpdateTable", off, "cannot be disabled").await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_removed_replica_sends_its_last_writes_and_can_be_added_again() {
    let mut regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    regions.replicas("Create", &["b"], None).await;
    regions.replicas("Create", &["c"], None).await;
    regions.isolate("b");
    regions.put("b1", "last", 1).await;
    regions.ok("b1", "DeleteTable", json!({"TableName": "things"})).await;
    regions.rejects("b1", "PutItem", put("late", 2), "ResourceNotFoundException").await;
    regions.kill("b");
    regions.heal().await;
    let is_gone = async || {
        regions.call("b1", "DescribeTable", json!({"TableName": "things"})).await.get("__type").map(drop)
    };
    regions.simulation.eventually("the replica to go", is_gone).await;
    assert_eq!(regions.converged(&["a1", "c1"]).await, values(&[("last", 1)]));

    regions.active("a1", "things").await;
    regions.replicas("Create", &["b"], None).await;
    regions.put("b1", "last", 3).await;
    assert_eq!(regions.converged(&ALL).await, values(&[("last", 3)]));
    regions.replicas("Delete", &["b"], None).await;
    regions.replicas("Delete", &["c"], None).await;
    assert!(regions.active("a1", "things").await["Replicas"].is_null());
    regions.ok("a1", "DeleteTable", json!({"TableName": "things"})).await;
}

#[tokio::test]
#[ignore = "long"]
async fn impossible_replicas_are_rejected() {
    let regions = two_regions(json!([])).await;
    for (request, why) in [
        (replica_updates("Create", &["b"], None), "already has a replica"),
        (replica_updates("Create", &["mars"], None), "not another region"),
        (replica_updates("Delete", &["a"], None), "no replica in a"),
        (replica_updates("Update", &["b"], None), "one Create or one Delete"),
        (replica_updates("Create", &["c"], Some("STRONG")), "cannot change"),
    ] {
        regions.rejects("a1", "UpdateTable", request, why).await;
    }
    let arn = regions.active("a1", "things").await["TableArn"].take();
    assert_eq!(regions.ok("a1", "ListTagsOfResource", json!({"ResourceArn": arn})).await["Tags"], json!([]));
    let forged = json!({"ResourceArn": arn, "Tags": [{"Key": "\0global", "Value": "{}"}]});
    regions.rejects("a1", "TagResource", forged, "ValidationException").await;
}

/// Each region writes keys of its own once, and fights over shared ones, also in transactions.
#[tokio::test]
#[ignore = "long"]
async fn regions_converge_and_lose_nothing_through_crashes_partitions_splits_and_skew() {
    for (seed, nodes) in [(1, 1), (2, 3)] {
        let (mut regions, mut rng) =
            (Regions::start(&["a", "b", "c"], nodes).await, ChaCha8Rng::seed_from_u64(seed));
        regions.create(json!([])).await;
        regions.replicas("Create", &["b"], None).await;
        regions.replicas("Create", &["c"], None).await;
        regions.clocks["c1"].jump(700_000_000);
        let (client, names, mut choices) =
            (regions.client.clone(), regions.names(), ChaCha8Rng::seed_from_u64(seed));
        let load = async {
            let mut acknowledged = Values::new();
            for n in 0..250 {
                let (node, shared) =
                    (&names[choices.random_range(0..names.len())], format!("shared{}", n % 4));
                let both =
                    json!({"TransactItems": [{"Update": add(&shared, 1)}, {"Update": add("total", 1)}]});
                let (operation, request) = [
                    ("PutItem", put(&shared, n)),
                    ("DeleteItem", keyed(&shared)),
                    ("TransactWriteItems", both),
                ][choices.random_range(0..3)]
                .clone();
                let own = format!("own{n}");
                let (written, _) =
                    join(client.ask(node, "PutItem", put(&own, n)), client.ask(node, operation, request))
                        .await;
                acknowledged.extend(written.filter(|(status, _)| *status == 200).map(|_| (own, n)));
                client.clock.sleep(Duration::from_millis(30)).await;
            }
            acknowledged
        };
        let (acknowledged, ()) = join(load, regions.shake(&mut rng, 5)).await;
        regions.sleep(4000).await;
        let items = regions.converged(&ALL).await;
        assert!(acknowledged.len() > 100, "seed {seed}: {}", acknowledged.len());
        assert_eq!(
            acknowledged.iter().find(|(key, value)| items.get(*key) != Some(value)),
            None,
            "seed {seed}"
        );
    }
}
