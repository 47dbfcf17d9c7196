//! What outlives a table: its backups, and every write that it acknowledged.

use std::path::PathBuf;
use std::time::Duration;

use futures_util::future::{join, join_all};
use growler_store::world::{Clock, Disk};
use serde_json::{Value, json};

use super::{available, backup, recovery, restorable, restore, restored, to_latest, to_time, with_recovery};
use crate::clusters::cluster::regions::{Regions, put, values};

fn things() -> Value {
    json!({"TableName": "things"})
}

async fn gone(store: &Regions) {
    let describe =
        async || store.call("a1", "DescribeTable", things()).await["Table"].is_null().then_some(());
    store.simulation.eventually("the table to be gone", describe).await;
}

#[tokio::test]
#[ignore = "long"]
async fn a_backup_is_completed_before_its_table_goes_even_through_a_crash() {
    let mut store = Regions::start(&["a"], 3).await;
    store.create(json!([])).await;
    store.put("a1", "x", 1).await;
    let arn = backup(&store).await;
    // The archive fails just after DeleteTable has found it usable.
    let breaks = async {
        while store.call("a1", "DescribeTable", things()).await["Table"]["TableStatus"] != "DELETING" {}
        store.archives["a"].fail_syncs(true);
    };
    join(store.client.ask("a1", "DeleteTable", things()), breaks).await;
    store.sleep(10_000).await;
    assert_eq!(store.ok("a1", "DescribeTable", things()).await["Table"]["TableStatus"], "DELETING");
    store.rejects("a2", "PutItem", put("x", 2), "ResourceNotFoundException").await;
    let another = json!({"TableName": "things", "BackupName": "late"});
    store.rejects("a2", "CreateBackup", another, "TableInUseException").await;
    store.kill("a");
    store.archives["a"].fail_syncs(false);
    store.heal().await;
    available(&store, &arn).await;
    gone(&store).await;
    let restored = restore(&store, json!({"BackupArn": arn, "TargetTableName": "copy"})).await;
    assert_eq!(restored, values(&[("x", 1)]));
}

#[tokio::test]
#[ignore = "long"]
async fn writes_that_race_with_the_deletion_are_archived_or_rejected() {
    let store = with_recovery(3, 1).await;
    let writer = async |worker: usize| {
        let (node, mut acknowledged) = (format!("a{}", worker % 3 + 1), Vec::new());
        for n in 0.. {
            let keys = [format!("{worker}-{n}-a"), format!("{worker}-{n}-b")];
            let (operation, request, keys) = match worker % 2 {
                0 => ("PutItem", put(&keys[0], n), &keys[..1]),
                _ => {
                    let parts = keys.each_ref().map(|key| json!({"Put": put(key, n)}));
                    ("TransactWriteItems", json!({"TransactItems": parts}), &keys[..])
                }
            };
            let response = store.call(&node, operation, request).await;
            if response["__type"].is_string() {
                assert!(response.to_string().contains("ResourceNotFoundException"), "{response}");
                break;
            }
            acknowledged.extend_from_slice(keys);
        }
        acknowledged
    };
    let (written, _) = join(join_all((0..6).map(writer)), store.ok("a1", "DeleteTable", things())).await;
    let mut expected = [written.concat(), vec![String::from("old")]].concat();
    expected.sort();
    assert!(expected.len() > 10, "{expected:?}");
    assert_eq!(Vec::from_iter(restore(&store, to_latest("copy")).await.into_keys()), expected);
}

#[tokio::test]
#[ignore = "long"]
async fn an_unwritable_archive_keeps_the_table_and_holds_back_the_latest_restorable_time() {
    let store = with_recovery(1, 1).await;
    store.archives["a"].fail_syncs(true);
    let broke = store.now();
    store.put("a1", "new", 1).await;
    store.sleep(20_000).await;
    assert!(restorable(&store).await.1 <= broke);
    assert_eq!(store.client.ask("a1", "DeleteTable", things()).await.unwrap().0, 503);
    store.put("a1", "newer", 2).await;

    store.archives["a"].fail_syncs(false);
    let mended = store.now();
    assert!(restorable(&store).await.1 >= mended);
    store.ok("a1", "DeleteTable", things()).await;
    assert_eq!(restore(&store, to_latest("copy")).await, values(&[("new", 1), ("newer", 2), ("old", 0)]));
}

#[tokio::test]
#[ignore = "long"]
async fn a_deleted_table_stays_restorable_when_its_name_is_used_again() {
    let store = with_recovery(1, 2).await;
    let time = store.now();
    store.sleep(5).await;
    store.put("a1", "last", 1).await;
    store.ok("a1", "DeleteTable", things()).await;
    store.sleep(5).await;
    store.create(json!([])).await;
    store.put("a1", "other", 2).await;

    assert_eq!(restore(&store, to_time("copy", time)).await, values(&[("old", 0)]));
    let unavailable = "PointInTimeRecoveryUnavailable";
    store.rejects("a1", "RestoreTableToPointInTime", to_latest("copy"), unavailable).await;
    assert_eq!(store.ok("a1", "ListBackups", json!({})).await["BackupSummaries"], json!([]));
    let listed =
        store.ok("a1", "ListBackups", json!({"BackupType": "SYSTEM"})).await["BackupSummaries"].take();
    let [system] = &listed.as_array().unwrap()[..] else { panic!("{listed}") };
    assert_eq!(system["BackupName"], "things$DeletedTableBackup");
    let kept =
        system["BackupExpiryDateTime"].as_f64().unwrap() - system["BackupCreationDateTime"].as_f64().unwrap();
    assert_eq!(kept.round(), 2.0 * 86_400.0);
    let request = json!({"BackupArn": system["BackupArn"], "TargetTableName": "copy"});
    assert_eq!(restore(&store, request).await, values(&[("last", 1), ("old", 0)]));

    // The newest table of a name is the last one created, whatever the clock said.
    store.clocks["a1"].jump(-60_000_000_000);
    store.ok("a1", "UpdateContinuousBackups", recovery(Some(1))).await;
    store.sleep(500).await;
    store.clocks["a1"].jump(-60_000_000_000);
    store.ok("a1", "DeleteTable", things()).await;
    gone(&store).await;
    assert_eq!(restore(&store, to_latest("copy")).await, values(&[("other", 2)]));
}

/// Sends a restore into `copy`, and through another node a deletion of its source. One must succeed, and lose nothing.
async fn race(store: &Regions, restore: (&str, Value), deletion: (&str, Value), delay: Duration) {
    let delete = async {
        store.simulation.time.sleep(delay).await;
        store.call("a2", deletion.0, deletion.1).await
    };
    let (response, deleted) = join(store.call("a1", restore.0, restore.1), delete).await;

    if let Some(exception) = response["__type"].as_str() {
        let is_gone = exception.contains("BackupNotFound") || exception.contains("RecoveryUnavailable");
        assert!(is_gone && deleted["__type"].is_null(), "{response} {deleted}");
    } else {
        assert_eq!(restored(store, "copy").await, values(&[("old", 0)]));
    }
}

fn delays() -> impl Iterator<Item = Duration> {
    [0, 200, 500, 1000, 2000, 4000, 8000].into_iter().map(Duration::from_micros)
}

#[tokio::test]
#[ignore = "long"]
async fn a_restore_that_races_the_deletion_of_its_backup_is_rejected_or_completes() {
    let store = with_recovery(3, 1).await;
    for delay in delays() {
        let arn = backup(&store).await;
        available(&store, &arn).await;

        let restore = ("RestoreTableFromBackup", json!({"BackupArn": arn, "TargetTableName": "copy"}));
        race(&store, restore, ("DeleteBackup", json!({"BackupArn": arn})), delay).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_restore_that_races_the_end_of_recovery_is_rejected_or_completes() {
    let store = with_recovery(3, 1).await;
    for delay in delays() {
        store.ok("a1", "UpdateContinuousBackups", recovery(Some(1))).await;
        store.sleep(500).await;

        let restore = ("RestoreTableToPointInTime", to_latest("copy"));
        race(&store, restore, ("UpdateContinuousBackups", recovery(None)), delay).await;
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_deletion_whose_client_has_disconnected_still_excludes_restores() {
    let store = with_recovery(1, 1).await;
    let arn = backup(&store).await;
    available(&store, &arn).await;
    store.sleep(2000).await;

    // The job that follows the write lock removes the manifest.
    let series = arn.as_str().unwrap().rsplit('/').next().unwrap();
    let write_lock = PathBuf::from(format!("{series}.lock"));
    let archive = store.archives["a"].clone();
    let jobs = &store.simulation.jobs;
    jobs.stall_when(move || archive.lock(&write_lock).is_err());

    let removal = tokio::select! {
        biased;
        response = store.call("a1", "DeleteBackup", json!({"BackupArn": arn})) => panic!("{response}"),
        job = store.simulation.eventually("the removal", async || jobs.take_stalled()) => job,
    };
    store.sleep(100).await;

    let request = json!({"BackupArn": arn, "TargetTableName": "copy"});
    let resume = async {
        store.sleep(500).await;
        removal();
    };
    join(store.rejects("a1", "RestoreTableFromBackup", request, "BackupNotFound"), resume).await;
}

#[tokio::test]
async fn a_backup_that_another_cluster_deletes_keeps_its_data_until_it_is_restored() {
    let owner = with_recovery(1, 1).await;
    let arn = backup(&owner).await;
    available(&owner, &arn).await;
    let archive = owner.archives["a"].clone();
    let series = arn.as_str().unwrap().rsplit('/').next().unwrap();

    let mut other = Regions::on(owner.archives.clone(), 1).await;
    other.ok("a1", "RestoreTableFromBackup", json!({"BackupArn": arn, "TargetTableName": "copy"})).await;
    other.kill("a");
    owner.ok("a1", "DeleteBackup", json!({"BackupArn": arn})).await;
    owner.rejects("a1", "DescribeBackup", json!({"BackupArn": arn}), "BackupNotFound").await;

    let has_files = |directory: &str| archive.list(directory.as_ref()).unwrap().concat().contains(series);
    assert!(has_files("data"));
    other.heal().await;
    assert_eq!(restored(&other, "copy").await, values(&[("old", 0)]));
    other.sleep(500).await;
    assert!(!has_files("data") && !has_files(""));
}
