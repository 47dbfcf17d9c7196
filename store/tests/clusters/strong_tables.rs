//! Strongly consistent global tables.

use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::world::Clock;
use rand::SeedableRng;
use rand::rngs::ChaCha8Rng;
use serde_json::{Value, json};

use crate::clusters::cluster::regions::{Regions, add, keyed, number, put, replica_updates, values};

async fn strong() -> Regions {
    let regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    let stream = json!({"StreamEnabled": true, "StreamViewType": "NEW_AND_OLD_IMAGES"});
    regions.ok("a1", "UpdateTable", json!({"TableName": "things", "StreamSpecification": stream})).await;
    regions.replicas("Create", &["b", "c"], Some("STRONG")).await;
    regions
}

#[tokio::test]
#[ignore = "long"]
async fn two_regions_continue_and_the_third_catches_up_without_skipping_a_version() {
    let mut regions = strong().await;
    regions.put("c1", "x", 0).await;
    regions.isolate("c");
    for n in 1..=5 {
        regions.put(["a1", "b1"][n as usize % 2], "x", n).await;
        regions.put("a1", &format!("new{n}"), n).await;
    }
    for (operation, request) in [("GetItem", keyed("x")), ("PutItem", put("x", 99)), ("Scan", keyed("x"))] {
        let response = regions.client.ask("c1", operation, request).await;
        assert!(response.as_ref().is_none_or(|(status, _)| *status == 503), "{operation}: {response:?}");
    }
    let eventual = json!({"TableName": "things", "Key": {"k": {"S": "x"}}});
    assert_eq!(number(&regions.ok("c1", "GetItem", eventual).await["Item"]), Some(0));
    regions.sleep(2000).await;
    regions.heal().await;
    let items = regions.scan("c1", json!({"TableName": "things", "ConsistentRead": true, "Limit": 2})).await;
    assert_eq!((items.len(), items["x"]), (6, 5));
    regions.converged(&["a1", "b1", "c1"]).await;
    for node in ["a1", "b1", "c1"] {
        let records = regions.records(node).await;
        let images = records
            .iter()
            .map(|record| &record["dynamodb"]["NewImage"])
            .filter(|image| image["k"]["S"] == "x");
        assert_eq!(Vec::from_iter(images.filter_map(number)), [0, 1, 2, 3, 4, 5], "{node}");
    }
}

#[tokio::test]
async fn the_restrictions_hold_until_the_table_is_dissolved() {
    let regions = Regions::start(&["a", "b", "c"], 1).await;
    regions.create(json!([])).await;
    regions.put("a1", "x", 1).await;
    regions
        .rejects("a1", "UpdateTable", replica_updates("Create", &["b", "c"], Some("STRONG")), "empty table")
        .await;
    regions.delete("a1", "x").await;
    regions
        .rejects("a1", "UpdateTable", replica_updates("Create", &["b"], Some("STRONG")), "three regions")
        .await;
    regions.replicas("Create", &["b", "c"], Some("STRONG")).await;
    let transaction = json!({"TransactItems": [{"Put": put("y", 3)}]});
    let ttl =
        json!({"TableName": "things", "TimeToLiveSpecification": {"Enabled": true, "AttributeName": "t"}});
    for (operation, request, why) in [
        ("TransactWriteItems", transaction.clone(), "does not support transactions"),
        (
            "TransactGetItems",
            json!({"TransactItems": [{"Get": keyed("x")}]}),
            "does not support transactions",
        ),
        ("UpdateTimeToLive", ttl, "Time to Live"),
        ("UpdateTable", replica_updates("Delete", &["c"], None), "three regions"),
        ("DeleteTable", json!({"TableName": "things"}), "cannot be deleted"),
    ] {
        regions.rejects("b1", operation, request, why).await;
    }
    regions.put("c1", "x", 2).await;
    regions.replicas("Delete", &["b", "c"], None).await;
    regions.ok("a1", "TransactWriteItems", transaction).await;
    assert_eq!(regions.items("a1", "things").await, values(&[("x", 2), ("y", 3)]));
}

/// Increments return the new value, which orders them; reads must fit between.
#[tokio::test]
#[ignore = "long"]
async fn a_counter_is_linearizable_through_crashes_partitions_and_splits() {
    for seed in 1..=3 {
        let (mut regions, mut rng) = (strong().await, ChaCha8Rng::seed_from_u64(seed));
        let client = regions.client.clone();
        let worker = async |node: &str| {
            let (mut done, mut unknown) = (Vec::new(), 0);
            for n in 0..80 {
                let (is_write, began, mut increment) = (n % 2 == 0, client.clock.now(), add("x", 1));
                increment["ReturnValues"] = json!("ALL_NEW");
                let asked = if is_write {
                    client.ask(node, "UpdateItem", increment)
                } else {
                    client.ask(node, "GetItem", keyed("x"))
                };
                let value =
                    |body: &Value| number(&body[if is_write { "Attributes" } else { "Item" }]).unwrap_or(0);
                match asked.await {
                    Some((status, body)) if status == 200 => {
                        done.push((began, client.clock.now(), value(&body), is_write));
                    }
                    Some((status, _)) if status != 500 => {}
                    _ => unknown += i64::from(is_write),
                }
                client.clock.sleep(Duration::from_millis(100)).await;
            }
            (done, unknown)
        };
        let workers = join_all(["a1", "b1", "c1", "a1", "b1"].map(worker));
        let (histories, ()) = join(workers, regions.shake(&mut rng, 4)).await;
        let unknown: i64 = histories.iter().map(|(_, unknown)| unknown).sum();
        let done: Vec<_> = histories.into_iter().flat_map(|(done, _)| done).collect();
        let mut written: Vec<_> = done.iter().filter(|op| op.3).map(|op| op.2).collect();
        let count = written.len();
        written.sort_unstable();
        written.dedup();
        assert!(
            count > 60 && written.len() == count,
            "seed {seed}: {count} increments, {} values",
            written.len()
        );
        for (earlier, later) in done.iter().flat_map(|one| done.iter().map(move |other| (one, other))) {
            assert!(
                earlier.1 >= later.0 || earlier.2 + i64::from(later.3) <= later.2,
                "seed {seed}: {earlier:?} {later:?}"
            );
        }
        regions.sleep(2000).await;
        let total = regions.converged(&["a1", "b1", "c1"]).await["x"];
        assert!(
            (count as i64..=count as i64 + unknown).contains(&total),
            "seed {seed}: {total}, {count} and {unknown} unknown"
        );
    }
}
