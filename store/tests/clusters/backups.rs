//! Backups and point-in-time recovery.

mod deletion;
mod gaps;

use std::path::Path;
use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::world::{Clock, Crash, Disk, OpenMode};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::clusters::cluster::regions::{Regions, Values, add, keyed, put, values};

const DAY_NS: i64 = 24 * 3600 * 1_000_000_000;

fn recovery(days: Option<u32>) -> Value {
    json!({"TableName": "things", "PointInTimeRecoverySpecification":
        {"PointInTimeRecoveryEnabled": days.is_some(), "RecoveryPeriodInDays": days}})
}

fn to_time(target: &str, time: f64) -> Value {
    json!({"SourceTableName": "things", "TargetTableName": target, "RestoreDateTime": time})
}

fn to_latest(target: &str) -> Value {
    json!({"SourceTableName": "things", "TargetTableName": target, "UseLatestRestorableTime": true})
}

async fn with_recovery(nodes: usize, days: u32) -> Regions {
    let store = Regions::start(&["a"], nodes).await;
    store.create(json!([])).await;
    store.put("a1", "old", 0).await;
    store.ok("a1", "UpdateContinuousBackups", recovery(Some(days))).await;
    store.sleep(500).await;
    store
}

/// The earliest and the latest restorable time.
async fn restorable(store: &Regions) -> (f64, f64) {
    let described = store.ok("a1", "DescribeContinuousBackups", json!({"TableName": "things"})).await;
    let times = &described["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"];
    (
        times["EarliestRestorableDateTime"].as_f64().unwrap(),
        times["LatestRestorableDateTime"].as_f64().unwrap(),
    )
}

async fn available(store: &Regions, arn: &Value) {
    let describe = async || {
        let backup = store.ok("a1", "DescribeBackup", json!({"BackupArn": arn})).await;
        (backup["BackupDescription"]["BackupDetails"]["BackupStatus"] == "AVAILABLE").then_some(())
    };
    store.simulation.eventually("the backup", describe).await;
}

async fn backup(store: &Regions) -> Value {
    let mut created =
        store.ok("a1", "CreateBackup", json!({"TableName": "things", "BackupName": "nightly"})).await;
    created["BackupDetails"]["BackupArn"].take()
}

/// The items of a restored table, which its index must have too as soon as it is active.
async fn restored(store: &Regions, table: &str) -> Values {
    store.active("a1", table).await;
    let indexed = store.scan("a1", json!({"TableName": table, "IndexName": "by-v"})).await;
    assert_eq!(indexed, store.items("a1", table).await, "{table}");
    store.ok("a1", "DeleteTable", json!({"TableName": table})).await;
    indexed
}

async fn restore(store: &Regions, request: Value) -> Values {
    let operation =
        if request["BackupArn"].is_null() { "RestoreTableToPointInTime" } else { "RestoreTableFromBackup" };
    store.ok("a1", operation, request.clone()).await;
    restored(store, request["TargetTableName"].as_str().unwrap()).await
}

#[tokio::test]
#[ignore = "long"]
async fn the_archive_alone_restores_and_every_damaged_or_missing_file_is_named() {
    let mut store = with_recovery(1, 35).await;
    store.put("a1", "x", 1).await;
    let arn = backup(&store).await;
    store.sleep(5).await;
    let time = store.now();
    store.sleep(5).await;
    store.put("a1", "x", 2).await;
    store.delete("a1", "old").await;
    store.sleep(6000).await;
    store.kill("a");
    let archive = store.archives["a"].restart(Crash::Clean);
    let store = Regions::on([(String::from("a"), archive.clone())].into(), 1).await;
    assert_eq!(store.ok("a1", "ListBackups", json!({})).await["BackupSummaries"][0]["BackupArn"], arn);
    let from_backup = json!({"BackupArn": arn, "TargetTableName": "copy"});
    assert_eq!(restore(&store, from_backup.clone()).await, values(&[("old", 0), ("x", 1)]));
    assert_eq!(restore(&store, to_time("copy", time)).await, values(&[("old", 0), ("x", 1)]));
    assert_eq!(restore(&store, to_latest("copy")).await, values(&[("x", 2)]));
    store
        .rejects("a1", "RestoreTableToPointInTime", to_time("copy", time + 60.0), "InvalidRestoreTime")
        .await;

    let id = arn.as_str().unwrap().rsplit('/').next().unwrap();
    let data = archive.list(Path::new("data")).unwrap().into_iter().map(|name| format!("data/{name}"));
    // The first segment of a series only marks a cut.
    let mut names: Vec<_> = data.filter(|name| !name.ends_with("0000000000.log")).collect();
    names.extend(archive.list(Path::new("")).unwrap().into_iter().filter(|name| name.ends_with(".manifest")));
    assert!(names.len() >= 7, "{names:?}");
    for name in names {
        let (operation, request) = match name.contains(id) {
            true => ("RestoreTableFromBackup", from_backup.clone()),
            false => ("RestoreTableToPointInTime", to_latest("copy")),
        };
        let (path, aside) = (Path::new(&name), format!("{name}.aside"));
        let file = archive.open(path, OpenMode::Existing).unwrap();
        let (end, mut last) = (file.len().unwrap() - 1, [0]);
        file.read_at(end, &mut last).unwrap();
        file.write_at(end, &[last[0] ^ 1]).unwrap();
        store.rejects("a1", operation, request.clone(), &format!("damaged: {name}")).await;
        file.set_len(end).unwrap();
        store.rejects("a1", operation, request.clone(), &format!("damaged: {name}")).await;
        file.write_at(end, &last).unwrap();
        archive.rename(path, Path::new(&aside)).unwrap();
        let missing = if name.ends_with(".manifest") {
            String::from("NotFoundException")
        } else {
            format!("incomplete: {name}")
        };
        store.rejects("a1", operation, request, &missing).await;
        archive.rename(Path::new(&aside), path).unwrap();
    }
    assert_eq!(store.ok("a1", "ListTables", json!({})).await["TableNames"], json!([]));
    store.ok("a1", "DeleteBackup", json!({"BackupArn": arn})).await;
    store.rejects("a1", "RestoreTableFromBackup", from_backup, "BackupNotFoundException").await;
    assert!(archive.list(Path::new("data")).unwrap().iter().all(|name| !name.contains(id)));
}

#[tokio::test]
#[ignore = "long"]
async fn retention_rejects_old_times_and_deletes_their_files() {
    let store = with_recovery(1, 1).await;
    let (first, files) = (store.now(), || store.archives["a"].list(Path::new("data")).unwrap());
    let oldest = files();
    store
        .rejects("a1", "RestoreTableToPointInTime", to_time("copy", first - 60.0), "InvalidRestoreTime")
        .await;
    store.rejects("a1", "RestoreTableToPointInTime", to_time("things", first), "TableAlreadyExists").await;
    for day in 1..=3 {
        store.clocks["a1"].jump(DAY_NS + DAY_NS / 100);
        store.put("a1", "day", day).await;
        store.sleep(11_000).await;
    }
    store.rejects("a1", "RestoreTableToPointInTime", to_time("copy", first), "InvalidRestoreTime").await;
    assert!(files().iter().all(|name| !oldest.contains(name)), "{:?}", files());
    assert_eq!(
        restore(&store, to_time("copy", first + 2.5 * 86_400.0)).await,
        values(&[("day", 2), ("old", 0)])
    );

    // A deleted table can be restored until its retention is over.
    store.put("a1", "day", 4).await;
    store.ok("a1", "DeleteTable", json!({"TableName": "things"})).await;
    assert_eq!(restore(&store, to_latest("copy")).await["day"], 4);
    store.clocks["a1"].jump(2 * DAY_NS);
    store.sleep(61_000).await;
    assert_eq!(files(), [""; 0]);
}

#[tokio::test]
async fn a_replica_restores_what_other_regions_wrote_as_an_ordinary_table() {
    let store = Regions::start(&["a", "b"], 1).await;
    store.create(json!([])).await;
    store.replicas("Create", &["b"], None).await;
    store
        .rejects("a1", "RestoreTableToPointInTime", to_latest("copy"), "PointInTimeRecoveryUnavailable")
        .await;
    store.ok("a1", "UpdateContinuousBackups", recovery(Some(1))).await;
    store.put("b1", "x", 1).await;
    store.sleep(500).await;
    let time = store.now();
    store.sleep(5).await;
    store.put("b1", "x", 2).await;
    store.sleep(500).await;
    let table =
        store.ok("a1", "RestoreTableToPointInTime", to_time("copy", time)).await["TableDescription"].take();
    assert!(table["Replicas"].is_null() && table["StreamSpecification"].is_null(), "{table}");
    assert_eq!(restored(&store, "copy").await, values(&[("x", 1)]));
    store.ok("a1", "UpdateContinuousBackups", recovery(None)).await;
    assert_eq!(store.archives["a"].list(Path::new("data")).unwrap(), [""; 0]);
}

#[tokio::test]
#[ignore = "long"]
async fn a_transaction_is_left_out_with_the_write_before_a_part_that_changes_nothing() {
    let old = json!({"k": {"S": "old"}});
    let absent = json!({"TableName": "things", "Key": old, "ConditionExpression": "attribute_not_exists(k)"});
    for (operation, write, part) in [
        ("DeleteItem", keyed("old"), json!({"Delete": {"TableName": "things", "Key": old}})),
        ("DeleteItem", keyed("old"), json!({"ConditionCheck": absent})),
        ("PutItem", put("old", 1), json!({"Put": put("old", 1)})),
    ] {
        let store = with_recovery(3, 1).await;
        // The write comes first, and has a time after the restore's.
        store.clocks["a2"].jump(1_000_000_000);
        store.ok("a2", operation, write).await;
        store.clocks["a2"].jump(-1_000_000_000);
        store.ok("a1", "TransactWriteItems", json!({"TransactItems": [{"Put": put("new", 1)}, part]})).await;
        store.sleep(5).await;
        let time = store.now();
        store.sleep(5).await;
        assert_eq!(restore(&store, to_time("copy", time)).await, values(&[("old", 0)]), "{part}");
    }
}

/// Transfers keep the accounts' total at 0, and each `own` key is written once, at a known time.
#[tokio::test]
#[ignore = "long"]
async fn restores_are_exact_and_hold_whole_transactions_through_crashes_partitions_and_splits() {
    for seed in 1..=2 {
        let (mut store, mut rng) = (with_recovery(3, 35).await, ChaCha8Rng::seed_from_u64(seed));
        let (client, began) = (store.client.clone(), store.now());
        let now = || (client.clock.wall() / 1_000_000) as f64 / 1000.0;
        let worker = async |worker: u64| {
            let (mut rng, mut writes, mut backups) =
                (ChaCha8Rng::seed_from_u64(seed * 10 + worker), Vec::new(), Vec::new());
            for n in 0..120 {
                let (node, key, from) = (
                    format!("a{}", rng.random_range(1..=3)),
                    format!("own{worker}-{n}"),
                    rng.random_range(0..8),
                );
                let account = |offset| format!("account{}", (from + offset) % 8);
                let parts = json!([{"Update": add(&account(0), -2)}, {"Update": add(&account(1), 1)}, {"Update": add(&account(3), 1)}, {"Put": put(&key, n)}]);
                let (operation, request) = match n % 30 {
                    15 if worker == 0 => {
                        ("CreateBackup", json!({"TableName": "things", "BackupName": "under-load"}))
                    }
                    n if n % 3 == 0 => ("PutItem", put(&key, n)),
                    _ => ("TransactWriteItems", json!({"TransactItems": parts})),
                };
                let invoked = now();
                match client.ask(&node, operation, request).await.filter(|(status, _)| *status == 200) {
                    Some((_, body)) if operation == "CreateBackup" => {
                        backups.push((body["BackupDetails"]["BackupArn"].clone(), invoked, now()));
                    }
                    response => writes.push((key, invoked, response.map(|_| now()))),
                }
                client.clock.sleep(Duration::from_millis(rng.random_range(0..100))).await;
            }
            (writes, backups)
        };
        let (done, ()) = join(join_all((0..4).map(worker)), store.shake(&mut rng, 4)).await;
        let (writes, ended): (Vec<_>, _) =
            (done.iter().flat_map(|(writes, _)| writes.clone()).collect(), store.now());
        assert!(writes.iter().filter(|write| write.2.is_some()).count() > 100);
        let times = (0..6).map(|_| (rng.random_range(began..ended) * 1000.0).round() / 1000.0);
        let mut restores: Vec<_> = times.map(|time| (to_time("copy", time), time, time)).collect();
        for (arn, from, to) in &done[0].1 {
            available(&store, arn).await;
            restores.push((json!({"BackupArn": arn, "TargetTableName": "copy"}), *from, *to));
        }
        for (number, (request, from, to)) in restores.into_iter().enumerate() {
            let operation = if request["BackupArn"].is_null() {
                "RestoreTableToPointInTime"
            } else {
                "RestoreTableFromBackup"
            };
            store.call("a1", operation, request.clone()).await;
            if number == 0 {
                store.sleep(110).await;
                store.kill("a");
                store.heal().await;
            }
            let items = restored(&store, "copy").await;
            assert_eq!(
                items.iter().filter(|(key, _)| key.starts_with("account")).map(|(_, v)| v).sum::<i64>(),
                0,
                "{request}"
            );
            for (key, invoked, acknowledged) in &writes {
                let is_right = if items.contains_key(key) {
                    *invoked <= to
                } else {
                    acknowledged.is_none_or(|at| at >= from)
                };
                assert!(is_right, "seed {seed}: {key}, {invoked} to {acknowledged:?}, in {request}");
            }
        }
    }
}
