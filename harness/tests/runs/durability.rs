//! What a power loss keeps in a real run, for each way of writing and syncing.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::runs::namespaces::is_skipped;
use crate::support::{TestRun, json, latest, stderr, stdout};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

const DURABLE: [&str; 11] = [
    "write, fsync",
    "write, fdatasync",
    "write, fsync of another descriptor",
    "O_SYNC",
    "O_DSYNC",
    "RWF_DSYNC",
    "O_DIRECT, O_DSYNC",
    "append, fdatasync",
    "mmap, msync",
    "mmap, fdatasync",
    "fsync, rename",
];

const VOLATILE: [&str; 7] =
    ["write", "write, sync_file_range", "O_DIRECT", "append", "mmap", "mmap, MS_ASYNC", "mmap, munmap"];

const ONE_POWER_LOSS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/plans/one-power-loss.json");

/// Runs a plan of 4 s. Returns the results and the output.
fn run_plan(directory: &Path, cluster: &str, plan: &str, options: &[&str]) -> (Value, String) {
    let output = TestRun::new("runs")
        .args(&["--cluster", cluster, "--plan", plan])
        .options("--workload set --time 4s --concurrency 2 --keys 2 --recovery 60s --check-time 60s")
        .args(options)
        .command()
        .current_dir(directory)
        .output()
        .unwrap();
    let said = stdout(&output) + &stderr(&output);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{said}");
    (json(&latest(&directory.join("runs")).join("results.json")), said)
}

#[test]
fn a_first_power_loss_keeps_exactly_what_was_synced() {
    if is_skipped(&["fuse"]) {
        return;
    }
    // The custom fault tells the node that growler's own sync is over, which would hide a failure of the node's.
    let plan = json!({"main_start_ns": 0, "faults": [
        {"fault": "custom", "targets": [], "detail": {"name": "go"}, "planned": [0, 2_000_000_000_u64]},
        {"fault": "power-loss", "targets": ["n1"], "detail": {}, "planned": [3_000_000_000_u64, 3_500_000_000_u64]},
    ]});
    for flag in ["", "syncfs", "sync"] {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let support = format!("{ROOT}/harness/tests/support");
        let cluster = format!(
            r#"disks = true
            client = "exec python3 '{support}/file_client.py' ."
            deadline = "90s"
            faults.go = {{ begin = "touch go active", end = "rm -f active", proof = "test -e active" }}
            [nodes.n1]
            ports = ["client"]
            run = "exec python3 '{support}/writing_node.py' {{{{ data }}}} . {{{{ port.client }}}} {flag}""#
        );
        fs::write(path("cluster.toml"), cluster).unwrap();
        fs::write(path("plan.json"), plan.to_string()).unwrap();
        let (results, said) = run_plan(directory.path(), "cluster.toml", "plan.json", &[]);
        assert!(!results["notes"].to_string().contains("discarded nothing"), "{said}");

        let written: u64 = fs::read_to_string(path("written")).unwrap().trim().parse().unwrap();
        let survived: BTreeMap<String, u64> = serde_json::from_value(json(&path("survived.json"))).unwrap();
        let context = format!("{written} written {flag}: {survived:#?}");
        for way in DURABLE {
            assert!(survived[way] >= written, "{way}: {context}");
        }
        // On a busy machine, the node's sync may last until the power loss.
        let synced = fs::read_to_string(path("synced")).ok().and_then(|number| number.parse().ok());
        let saved = if flag.is_empty() { written - 1 } else { synced.unwrap_or(written + 1) };
        for way in VOLATILE {
            assert!((1..=saved).contains(&survived[way]), "{way}: {context}");
        }
        assert_eq!(survived["rename"], 0, "the file is empty: {context}");
        assert_eq!(survived["mmap, before the main phase"], 1, "{context}");
        for way in ["mmap, once", "write, once"] {
            assert_eq!(survived[way], u64::from(!flag.is_empty()), "{way}: {context}");
        }
    }
}

#[test]
#[ignore = "long"]
fn the_mmap_example_loses_writes_unless_it_calls_msync() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let (directory, cluster) = (tempfile::tempdir().unwrap(), format!("{ROOT}/examples/clusters/mmap.toml"));
    let (results, said) = run_plan(directory.path(), &cluster, ONE_POWER_LOSS, &[]);
    assert!(results["verdict"] == "violation" && said.contains("lost-element"), "{said}");
    assert!(!results["notes"].to_string().contains("discarded nothing"), "{said}");

    let (results, said) = run_plan(directory.path(), &cluster, ONE_POWER_LOSS, &["--var", "sync=msync"]);
    assert_eq!(results["verdict"], "pass", "{said}");
}

#[test]
#[ignore = "long"]
fn the_verdict_says_that_a_power_loss_discarded_nothing() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    // It writes to its disk only before the main phase.
    let cluster = format!(
        r#"disks = true
        client = "exec python3 '{ROOT}/examples/clients/mmap_client.py'"
        [nodes.n1]
        ports = ["client"]
        run = "date > {{{{ data }}}}/started; exec python3 '{ROOT}/examples/servers/mmap_server.py' {{{{ shared }}}} {{{{ port.client }}}} none""#
    );
    fs::write(directory.path().join("cluster.toml"), cluster).unwrap();
    let (results, said) = run_plan(directory.path(), "cluster.toml", ONE_POWER_LOSS, &[]);
    let note = "the power loss discarded nothing";
    assert!(results["verdict"] == "pass" && said.contains(note), "{said}");
    assert!(results["notes"].to_string().contains(note), "{results}");
}
