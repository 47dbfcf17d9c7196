//! A real etcd cluster in network namespaces, through the example cluster file and client.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::runs::namespaces::is_skipped;
use crate::support::skip::skip;
use crate::support::{self, TestRun, latest, stderr, stdout};

/// Isolates n3 from its peers, and returns the verdict and the anomalies' types.
fn partitioned(client_flags: &str) -> (Value, Vec<Value>) {
    let examples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples");
    let out = tempfile::tempdir().unwrap();
    // Clocks and disks have their own tests, and need more of the machine.
    let cluster = fs::read_to_string(examples.join("clusters/etcd.toml")).unwrap();
    let cluster = cluster.replace("clocks = true", "").replace("disks = true", "");
    fs::write(out.path().join("etcd.toml"), cluster).unwrap();
    fs::copy(examples.join("clients/etcd_client.py"), out.path().join("client.py")).unwrap();
    // Long enough for the other two to elect a leader and overwrite what n3 holds.
    let plan = json!({ "schema": 1, "seed": 1, "main_start_ns": 0, "faults": [{
        "fault": "partition",
        "targets": ["n3"],
        "detail": { "grudge": { "n1": ["n3"], "n2": ["n3"], "n3": ["n1", "n2"] } },
        "planned": [1_000_000_000_u64, 7_000_000_000_u64],
    }] });
    fs::write(out.path().join("plan.json"), plan.to_string()).unwrap();

    let output = TestRun::new("runs")
        .options("--cluster etcd.toml --plan plan.json --seed 1")
        .option("--client", format!("exec /usr/bin/python3 client.py {client_flags}"))
        .options(
            "--time 9s --concurrency 6 --keys 2 --timeout 1s --recovery 60s --min-ok 20 --check-time 60s",
        )
        .command()
        .current_dir(out.path())
        .output()
        .unwrap();
    let log = stdout(&output) + &stderr(&output);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{log}");
    let run = latest(&out.path().join("runs"));
    assert_eq!(support::json(&run.join("plan.json"))["faults"][0]["outcome"], "installed", "{log}");
    let results = support::json(&run.join("results.json"));
    let checks = results["checks"].as_object().unwrap().values();
    let anomalies = checks.filter_map(|check| check["anomalies"].as_array()).flatten();
    (results["verdict"].clone(), anomalies.map(|anomaly| anomaly["type"].clone()).collect())
}

#[test]
#[ignore = "long"]
fn a_partitioned_etcd_serves_stale_reads_only_if_they_are_serializable() {
    for program in ["etcd", "/usr/bin/python3"] {
        if let Err(error) = Command::new(program).arg("--version").output() {
            return skip("etcd", format!("{program}: {error}"));
        }
    }
    if is_skipped(&["namespaces"]) {
        return;
    }
    let (verdict, anomalies) = partitioned("--serializable");
    assert!(verdict == "violation" && anomalies.contains(&json!("stale-read")), "{verdict}: {anomalies:?}");
    assert_eq!(partitioned(""), (json!("pass"), Vec::new()));
}
