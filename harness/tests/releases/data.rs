//! Data directories of each release: `growler store` must return what the release itself returned.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::support::fixture::{releases, unpack};
use crate::support::store::Store;
use crate::support::{PATIENCE, eventually, json};

/// Whether `new` equals `old`, apart from added fields.
pub(super) fn extends(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => old.iter().all(|(name, old)| extends(&new[name], old)),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| extends(new, old))
        }
        _ => new == old,
    }
}

/// Waits until a node gives the recorded response: replicas catch up, and prepared transactions are resolved, in the
/// background.
fn expect(store: &Store, node: usize, read: &Value, headers: &[(&str, &str)]) {
    let (operation, field) = (read["operation"].as_str().unwrap(), read["field"].as_str().unwrap());
    let deadline = Instant::now() + PATIENCE;
    loop {
        let mut body = store.ask(node, operation, &read["request"].to_string(), headers).body;
        if operation == "GetShardIterator" {
            body = store.ask(node, "GetRecords", &body.to_string(), &[]).body;
        }
        let may_grow = !field.starts_with("Item");
        if body[field] == read["value"] || may_grow && extends(&body[field], &read["value"]) {
            return;
        }
        assert!(Instant::now() < deadline, "node {node} returned {body}\nfor {read}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Starts the store on a fixture and repeats the recorded reads on every node.
pub(crate) fn read_back(mode: &str, directory: &Path) -> Store {
    let store = Store::start(&["--store", mode, "--nodes", "3", "--data", directory.to_str().unwrap()]);
    assert_eq!(store.urls().len(), 3, "the store did not start on {}", directory.display());
    let mut reads = json(&directory.join("reads.json"));
    // These two are not stored, and the releases derive them differently: CHANGELOG.md.
    for table in reads.as_array_mut().unwrap().iter_mut().filter_map(|read| read["value"].as_object_mut()) {
        if table.get("TableArn").is_some_and(|arn| arn.to_string().contains(":000000000000:")) {
            table.retain(|field, _| field != "TableArn" && field != "TableId");
        }
    }
    assert!(reads.as_array().unwrap().len() > 30);
    for node in 0..3 {
        for read in reads.as_array().unwrap() {
            expect(&store, node, read, &[]);
            if read["operation"] == "GetItem" {
                // This node's own replica must have the item too.
                let mut local = read.clone();
                local["request"]["ConsistentRead"] = false.into();
                expect(&store, node, &local, &[("x-growler-replica", "local")]);
            }
        }
    }
    store
}

fn reads_back_and_accepts_writes(mode: &str, ending: &str) {
    for release in releases() {
        let data = unpack(&release, "data");
        let store = read_back(mode, &data.path().join(format!("{mode}-{ending}")));
        let item = json!({"pk": {"S": "key-0"}, "sk": {"N": "0"}});
        let put = json!({"TableName": "items", "Item": item}).to_string();
        eventually("a write succeeds", || store.ask(0, "PutItem", &put, &[]).status == 200);
        let get = json!({"TableName": "items", "Key": item, "ConsistentRead": true});
        expect(
            &store,
            2,
            &json!({"operation": "GetItem", "request": get, "field": "Item", "value": item}),
            &[],
        );
        assert_eq!(store.stop(), Some(0), "{release}");
    }
}

/// The quick sample of the tests below.
#[test]
fn the_data_of_one_release_is_read_back() {
    let data = unpack("7381558", "data");
    let store = read_back("quorum", &data.path().join("quorum-stopped"));

    assert_eq!(store.stop(), Some(0));
}

#[test]
#[ignore = "long"]
fn leader_data_after_a_clean_shutdown() {
    reads_back_and_accepts_writes("leader", "stopped");
}

#[test]
#[ignore = "long"]
fn leader_data_after_kill_9() {
    reads_back_and_accepts_writes("leader", "killed");
}

#[test]
#[ignore = "long"]
fn quorum_data_after_a_clean_shutdown() {
    reads_back_and_accepts_writes("quorum", "stopped");
}

#[test]
#[ignore = "long"]
fn quorum_data_after_kill_9() {
    reads_back_and_accepts_writes("quorum", "killed");
}
