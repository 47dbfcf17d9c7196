//! Backup archives of each release: a new cluster must restore the recorded items from the archive alone.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::support::fixture::{releases_with, unpack};
use crate::support::store::Store;
use crate::support::{eventually, json};

/// Writes a clock page that sets a node's clock to this Unix time. With today's clock, the retention period of
/// point-in-time recovery would have passed.
fn set_clock(page: &Path, seconds: i64) {
    const MAGIC: i64 = 0x0001_6b6c_6177_6f72;
    let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()).unwrap();
    let words = [MAGIC, 0, (seconds - now) * 1_000_000_000, 0, 0, 0, 0, 0];
    std::fs::write(page, words.map(i64::to_le_bytes).concat()).unwrap();
}

fn restores_the_recorded_items(store: &Store, restore: &Value) {
    let ask = |operation: &str, request: &Value| store.ask(0, operation, &request.to_string(), &[]);
    let response = ask(restore["operation"].as_str().unwrap(), &restore["request"]);
    assert_eq!(response.status, 200, "{}: {}", restore["request"], response.body);
    let table = json!({"TableName": restore["request"]["TargetTableName"]});
    eventually("the restore ends", || ask("DescribeTable", &table).body["Table"]["TableStatus"] == "ACTIVE");

    let items = restore["items"].as_array().unwrap();
    assert!(items.len() > 10);
    for index in [None, Some("local"), Some("global")] {
        let mut scan = table.clone();
        if let Some(index) = index {
            scan["IndexName"] = index.into();
        }
        // Both indexes have the attribute `v` in their key.
        let expected: Vec<_> =
            items.iter().filter(|item| index.is_none() || item.get("v").is_some()).collect();
        let body = ask("Scan", &scan).body;
        let found = body["Items"].as_array().unwrap();
        assert_eq!(found.len(), expected.len(), "{scan}");
        for item in expected {
            assert!(found.contains(item), "{scan} lacks {item}");
        }
    }
}

#[test]
fn backups_and_past_times_are_restored() {
    let mut operations = BTreeSet::new();
    for release in releases_with("archive.tar.zst") {
        let fixture = unpack(&release, "archive");
        let recorded = json(&fixture.path().join("restores.json"));
        let [archive, page] = ["archive", "clock"].map(|name| fixture.path().join(name));
        set_clock(&page, recorded["recorded_at"].as_i64().unwrap() + 3600);
        let options = ["--archive", archive.to_str().unwrap(), "--clock-page", page.to_str().unwrap()];
        let store = Store::single_node(fixture.path(), &options);
        for restore in recorded["restores"].as_array().unwrap() {
            restores_the_recorded_items(&store, restore);
            operations.insert(restore["operation"].as_str().unwrap().to_owned());
        }
    }
    assert_eq!(Vec::from_iter(operations), ["RestoreTableFromBackup", "RestoreTableToPointInTime"]);
}
