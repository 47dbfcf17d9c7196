//! An archive that is lost, damaged, or at odds with the data directories gives the right items or an error.

use std::path::Path;

use growler_store::admin::AdminRequest;
use growler_store::world::{Disk, OpenMode, SimDisk};
use serde_json::json;

use super::{recovery, restorable, restore, to_latest, to_time, with_recovery};
use crate::clusters::cluster::regions::{Regions, values};

/// A copy of an archive or of a node's data.
fn copy(disk: &SimDisk) -> SimDisk {
    let copy = SimDisk::new();
    for folder in ["", "data", "wal"].map(Path::new) {
        for path in disk.list(folder).unwrap().into_iter().map(|name| folder.join(name)) {
            let (from, to) = (disk.open(&path, OpenMode::Existing), copy.open(&path, OpenMode::New));
            let (from, to) = (from.unwrap(), to.unwrap());
            let mut bytes = vec![0; from.len().unwrap() as usize];
            from.read_at(0, &mut bytes).unwrap();
            to.write_at(0, &bytes).unwrap();
            to.sync().unwrap();
        }
        copy.sync_dir(folder).unwrap();
    }
    copy
}

/// Restarts the store on another archive, and returns the one that it had.
async fn mount(store: &mut Regions, archive: SimDisk) -> SimDisk {
    store.kill("a");
    let former = store.archives.insert(String::from("a"), archive).unwrap();
    store.heal().await;
    former
}

/// Writes an item and waits until it is archived. Returns a time between the two.
async fn archive(store: &Regions, key: &str) -> f64 {
    store.put("a1", key, 1).await;
    store.sleep(5).await;
    let time = store.now();
    store.sleep(6000).await;
    time
}

async fn assert_gap(store: &Regions, time: f64) {
    let response = store.call("a1", "RestoreTableToPointInTime", to_time("copy", time)).await.to_string();
    assert!(
        response.contains("InvalidRestoreTimeException") && response.contains("a gap from"),
        "{response}"
    );
}

async fn assert_latest_is_whole(store: &Regions) {
    assert_eq!(restore(store, to_latest("copy")).await, store.items("a1", "things").await);
}

#[tokio::test]
#[ignore = "long"]
async fn a_start_with_an_empty_mount_point_is_a_gap() {
    let mut store = with_recovery(1, 1).await;
    let first = archive(&store, "first").await;
    let mounted = mount(&mut store, SimDisk::new()).await;
    let second = archive(&store, "second").await;
    assert_gap(&store, first).await;
    assert!(restorable(&store).await.0 > first);
    mount(&mut store, mounted).await;
    archive(&store, "third").await;
    assert_latest_is_whole(&store).await;
    assert_gap(&store, second).await;
    assert_eq!(restore(&store, to_time("copy", first)).await, values(&[("first", 1), ("old", 0)]));

    store.ok("a1", "UpdateContinuousBackups", recovery(None)).await;
    assert_eq!(store.archives["a"].list(Path::new("data")).unwrap(), [""; 0]);
}

#[tokio::test]
#[ignore = "long"]
async fn an_archive_that_is_put_back_from_a_copy_has_a_gap() {
    // With splits, the partition that had the write may be gone.
    for splits in [0, 12] {
        let mut store = with_recovery(1, 1).await;
        let first = archive(&store, "first").await;
        let older = copy(&store.archives["a"]);
        store.put("a1", "second", 1).await;
        for _ in 0..splits {
            store.administer("a1", &AdminRequest::Split { partition: None }).await;
        }
        store.sleep(5).await;
        let second = store.now();
        store.sleep(20_000).await;
        mount(&mut store, older).await;
        assert_latest_is_whole(&store).await;
        assert_gap(&store, second).await;
        assert_eq!(restore(&store, to_time("copy", first)).await, values(&[("first", 1), ("old", 0)]));
    }
}

#[tokio::test]
#[ignore = "long"]
async fn data_that_is_put_back_from_a_copy_is_a_gap_even_if_its_logs_overtake_the_archive() {
    for writes in [0, 30] {
        let mut store = with_recovery(1, 1).await;
        archive(&store, "x").await;
        store.kill("a");
        let older = copy(&store.disks["a1"]);
        store.heal().await;
        store.put("a1", "undone", 2).await;
        store.sleep(5).await;
        let before = store.now();
        store.sleep(6000).await;

        store.kill("a");
        store.disks.insert(String::from("a1"), older);
        store.archives["a"].fail_syncs(true);
        store.heal().await;
        for _ in 0..writes {
            store.put("a1", "undone", 3).await;
            store.delete("a1", "undone").await;
        }
        store.put("a1", "y", 1).await;
        let between = store.now();
        store.sleep(5).await;
        store.archives["a"].fail_syncs(false);
        assert_eq!(restore(&store, to_latest("copy")).await, values(&[("old", 0), ("x", 1), ("y", 1)]));
        assert_gap(&store, between).await;
        assert_eq!(restore(&store, to_time("copy", before)).await["undone"], 2);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_deleted_table_that_comes_back_with_the_data_gets_a_new_series() {
    let mut store = with_recovery(1, 1).await;
    store.kill("a");
    let older = copy(&store.disks["a1"]);
    store.heal().await;
    store.put("a1", "undone", 1).await;
    store.ok("a1", "DeleteTable", json!({"TableName": "things"})).await;
    store.kill("a");
    store.disks.insert(String::from("a1"), older);
    store.heal().await;
    assert_eq!(restore(&store, to_latest("copy")).await, values(&[("old", 0)]));
}

#[tokio::test]
#[ignore = "long"]
async fn removed_files_are_followed_by_a_new_snapshot() {
    for folders in [&["data"][..], &["data", ""]] {
        let store = with_recovery(1, 1).await;
        let (time, disk) = (archive(&store, "first").await, &store.archives["a"]);
        for folder in folders.iter().map(Path::new) {
            disk.list(folder).unwrap().iter().for_each(|name| disk.remove(&folder.join(name)).unwrap());
        }
        assert_latest_is_whole(&store).await;
        assert_gap(&store, time).await;
        assert!(restorable(&store).await.0 > time);
    }
}

#[tokio::test]
#[ignore = "long"]
async fn a_restore_that_meets_a_damaged_segment_brings_a_new_snapshot() {
    let store = with_recovery(1, 1).await;
    archive(&store, "first").await;
    let (disk, data) = (&store.archives["a"], Path::new("data"));
    let newest = disk.list(data).unwrap().into_iter().rfind(|name| name.ends_with(".log")).unwrap();
    disk.open(&data.join(&newest), OpenMode::Existing).unwrap().set_len(30).unwrap();
    store.rejects("a1", "RestoreTableToPointInTime", to_latest("copy"), &newest).await;
    assert_latest_is_whole(&store).await;
}

#[tokio::test]
async fn a_damaged_snapshot_is_replaced_before_its_table_goes() {
    let store = with_recovery(1, 1).await;
    let disk = &store.archives["a"];
    for name in disk.list(Path::new("data")).unwrap().iter().filter(|name| !name.ends_with(".log")) {
        disk.open(&Path::new("data").join(name), OpenMode::Existing).unwrap().set_len(30).unwrap();
    }
    store.client.ask("a1", "DeleteTable", json!({"TableName": "things"})).await;
    store.sleep(7000).await;
    assert_eq!(store.ok("a1", "ListTables", json!({})).await["TableNames"], json!([]));
    assert_eq!(restore(&store, to_latest("copy")).await, values(&[("old", 0)]));
}

#[tokio::test]
#[ignore = "long"]
async fn asking_for_the_restorable_times_brings_an_idle_series_up_to_date() {
    let mut store = with_recovery(1, 1).await;
    store.clocks["a1"].jump(600_000_000_000);
    let (_, latest) = restorable(&store).await;
    store.kill("a");
    let store = Regions::on(store.archives.clone(), 1).await;
    assert_eq!(restore(&store, to_time("copy", latest)).await, values(&[("old", 0)]));
}

#[tokio::test]
async fn a_damaged_manifest_blocks_only_the_times_that_it_had() {
    let store = with_recovery(1, 1).await;
    let renamed =
        json!({"SourceTableName": "things", "TargetTableName": "other", "UseLatestRestorableTime": true});
    store.ok("a1", "RestoreTableToPointInTime", renamed).await;
    store.active("a1", "other").await;
    let mut enable = recovery(Some(1));
    enable["TableName"] = json!("other");
    store.ok("a1", "UpdateContinuousBackups", enable).await;
    store.ok("a1", "DeleteTable", json!({"TableName": "things"})).await;
    store.sleep(500).await;

    let (disk, time) = (&store.archives["a"], store.now());
    let newest =
        disk.list(Path::new("")).unwrap().into_iter().rfind(|name| name.ends_with(".manifest")).unwrap();
    disk.open(Path::new(&newest), OpenMode::Existing).unwrap().set_len(0).unwrap();
    assert_eq!(restore(&store, to_latest("copy")).await, values(&[("old", 0)]));

    let (mut latest, mut earlier) = (to_latest("copy"), to_time("copy", time));
    (latest["SourceTableName"], earlier["SourceTableName"]) = (json!("other"), json!("other"));
    assert_eq!(restore(&store, latest).await, values(&[("old", 0)]));
    store.rejects("a1", "RestoreTableToPointInTime", earlier, &format!("damaged: {newest}")).await;
}
