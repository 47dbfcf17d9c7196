//! The bundled store changes shape: by its owner's commands, and under test.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};

use crate::support::store::Store;
use crate::support::{TestRun, children_of, code, eventually, latest, processes_with, run, stderr, stdout};

const CREATE: &str = r#"{"TableName": "items", "BillingMode": "PAY_PER_REQUEST",
    "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
    "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}]}"#;

/// Runs `growler store ARGUMENTS --data DATA`, which must exit with this code: what it printed.
fn admin(data: &str, arguments: &[&str], expected: i32) -> String {
    let output = run(&[&["store"], arguments, &["--data", data]].concat());
    assert_eq!(code(output.status), expected, "{arguments:?}: {}", stderr(&output));
    if expected == 0 { stdout(&output) } else { stderr(&output) }
}

fn maps(data: &str) -> Value {
    serde_json::from_str(&admin(data, &["map", "--json"], 0)).unwrap()
}

fn of_nodes(map: &Value, field: &str) -> Value {
    map["nodes"].as_array().unwrap().iter().map(|node| node[field].clone()).collect()
}

fn key(number: usize) -> Value {
    json!({"pk": {"S": format!("key-{number}")}})
}

fn changes_shape_and_restarts_in_it(options: &[&str], splits: bool) {
    let directory = tempfile::tempdir().unwrap();
    // Longer than a socket's address may be.
    let path = directory.path().join("long".repeat(30));
    let data = path.to_str().unwrap();
    let store = Store::start(&[options, &["--nodes", "3", "--zones", "3", "--data", data]].concat());
    assert_eq!(path.join("control.sock").metadata().unwrap().permissions().mode() & 0o777, 0o600);
    eventually("the table exists", || {
        store.ask(0, "CreateTable", CREATE, &[]);
        store.ask(0, "DescribeTable", r#"{"TableName": "items"}"#, &[]).status == 200
    });
    for number in 0..20 {
        let put = json!({"TableName": "items", "Item": key(number)}).to_string();
        eventually("a write succeeds", || store.ask(0, "PutItem", &put, &[]).status == 200);
    }
    assert!(admin(data, &["remove", "n1"], 4).contains("add a node first"));
    assert!(admin(data, &["remove", "n9"], 4).contains("the nodes are n1, n2, n3"));
    assert!(admin(data, &["add", "--zone", "z9"], 4).contains("the zones are z1, z2, z3"));
    assert!(admin(data, &[], 4).contains("another store is running"));

    assert!(admin(data, &["add", "--wait", "90s"], 0).starts_with("n4 http://127.0.0.1:"));
    assert_eq!(of_nodes(&maps(data)[0], "zone"), json!(["z1", "z2", "z3", "z1"]));
    if splits {
        assert_eq!(admin(data, &["split", "--wait", "90s"], 0).lines().count(), 2);
    }
    admin(data, &["remove", "n1", "--wait", "90s"], 0);
    assert_eq!(children_of(store.pid()).len(), 3);
    assert!(!path.join("n1").exists());
    assert_eq!(store.stop(), Some(0), "a removed node has not crashed");
    assert!(admin(data, &["map"], 4).contains("no store is running"));
    assert!(admin(data, &["--nodes", "4"], 4).contains("created with --nodes 3"));

    let store = Store::start(&[options, &["--data", data]].concat());
    assert_eq!(store.urls().len(), 3);
    assert_eq!(of_nodes(&maps(data)[0], "name"), json!(["n2", "n3", "n4"]));
    for number in 0..20 {
        let get = json!({"TableName": "items", "Key": key(number), "ConsistentRead": true}).to_string();
        eventually("the new node responds", || store.ask(2, "GetItem", &get, &[]).status == 200);
        eventually("the item is there", || store.ask(2, "GetItem", &get, &[]).body["Item"] == key(number));
    }
    assert_eq!(store.stop(), Some(0));
}

#[test]
#[ignore = "long"]
fn a_leader_store_changes_shape_and_restarts_in_it() {
    changes_shape_and_restarts_in_it(&[], true);
}

#[test]
#[ignore = "long"]
fn a_quorum_store_changes_shape_and_restarts_in_it() {
    changes_shape_and_restarts_in_it(&["--store", "quorum", "--set", "partitions=8"], false);
}

#[test]
fn each_cell_has_its_own_map() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().to_str().unwrap();
    let store = Store::start(&["--cells", "2", "--nodes", "1", "--data", data]);
    let maps = maps(data);
    for (index, (cell, node)) in [("c1", "n1"), ("c2", "n2")].into_iter().enumerate() {
        assert_eq!((&maps[index]["cell"], of_nodes(&maps[index], "name")), (&json!(cell), json!([node])));
    }
    assert!(admin(data, &["split"], 254).contains("--cell: c1, c2"));
    assert_eq!(store.stop(), Some(0));
}

fn create_and_write(store: &Store) {
    eventually("the table exists", || {
        store.ask(0, "CreateTable", CREATE, &[]);
        store.ask(0, "DescribeTable", r#"{"TableName": "items"}"#, &[]).status == 200
    });
    let put = json!({"TableName": "items", "Item": key(1)}).to_string();
    eventually("a write succeeds", || store.ask(0, "PutItem", &put, &[]).status == 200);
}

/// Restarts the store once for each of `losses`: with the first node's directory missing, and the others' empty.
fn survives_lost_directories(options: &[&str], losses: &[&[usize]]) {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().to_str().unwrap();
    let start = || Store::start(&[options, &["--nodes", "3", "--data", data]].concat());
    let mut store = start();
    let nodes = store.urls().len();
    create_and_write(&store);
    let get = json!({"TableName": "items", "Key": key(1), "ConsistentRead": true}).to_string();
    for lost in losses {
        eventually("every cluster settles", || {
            maps(data).as_array().unwrap().iter().all(|map| map["is_settled"] == true)
        });
        assert_eq!(store.stop(), Some(0));
        for number in *lost {
            let node = directory.path().join(format!("n{number}"));
            std::fs::remove_dir_all(&node).unwrap();
            if *number > 1 {
                std::fs::create_dir(&node).unwrap();
            }
        }
        store = start();
        assert_eq!(store.urls().len(), nodes, "the store did not start without {lost:?}");
        eventually("the item is there", || {
            store.ask(lost[0] - 1, "GetItem", &get, &[]).body["Item"] == key(1)
        });
    }
    assert_eq!(store.stop(), Some(0), "no node has crashed");
}

#[test]
#[ignore = "long"]
fn a_leader_store_starts_without_a_directory() {
    survives_lost_directories(&["--zones", "3"], &[&[1], &[2], &[1]]);
}

#[test]
#[ignore = "long"]
fn a_quorum_store_starts_without_most_directories() {
    survives_lost_directories(
        &["--store", "quorum", "--set", "partitions=8", "--set", "w=3"],
        &[&[1], &[2, 3]],
    );
}

#[test]
#[ignore = "long"]
fn cells_and_regions_start_without_a_directory_each() {
    for option in ["--cells", "--regions"] {
        survives_lost_directories(&[option, "2"], &[&[1, 5]]);
    }
}

#[test]
#[ignore = "long"]
fn removing_a_crashed_node_does_not_stop_the_collection_of_tombstones() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().to_str().unwrap();
    let store = Store::start(&["--store", "quorum", "--nodes", "4", "--set", "partitions=8", "--data", data]);
    create_and_write(&store);
    let [node] = processes_with(&format!("{data}/n4"))[..] else { panic!("n4 is not one process") };
    kill(node, Signal::SIGKILL).unwrap();
    admin(data, &["remove", "n4", "--wait", "90s"], 0);
    let delete = json!({"TableName": "items", "Key": key(1)}).to_string();
    eventually("a delete succeeds", || store.ask(0, "DeleteItem", &delete, &[]).status == 200);
    eventually("the tombstone is collected", || (0..3).all(|node| store.status(node)["keys"] == 0));
}

/// A short run must pass, with each of these faults in its plan and its shape recorded.
fn passes(options: &[&str], faults: &str) {
    let out = tempfile::tempdir().unwrap();
    let load = "--seed 1 --time 8s --rate 50 --min-ok 20 --recovery 60s";
    let shape = ["--nodes", "3", "--zones", "3", "--spare-nodes", "1", "--faults", faults];
    let output = TestRun::new(&out).options(load).args(&shape).args(options).output();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    let read = |name: &str| crate::support::json(&latest(out.path()).join(name));
    let (test, plan) = (read("test.json"), read("plan.json"));
    assert_eq!((&test["options"]["zones"], &test["options"]["spare-nodes"]), (&json!(3), &json!(1)));
    for kind in faults.split(',') {
        assert!(plan["faults"].as_array().unwrap().iter().any(|fault| fault["fault"] == kind), "{plan}");
    }
}

#[test]
#[ignore = "long"]
fn the_leader_store_passes_while_nodes_join_and_partitions_split() {
    passes(&[], "membership,split");
}

#[test]
#[ignore = "long"]
fn the_quorum_store_passes_while_nodes_join() {
    // Recovery probes every partition through every node at once. On a busy machine, the default 64 overload the store for good.
    passes(&["--store", "quorum", "--set", "partitions=4", "--workload", "cart"], "membership");
}
