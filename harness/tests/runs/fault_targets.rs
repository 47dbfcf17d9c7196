//! In a real run, each fault of a process, a clock or a disk hits the node that the plan records, and no other.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value, json};

use crate::runs::namespaces::is_skipped;
use crate::support::{self, TestRun, latest, stderr, stdout};

/// Each fault, and what its node must notice. The node has the fault's name.
const SYMPTOMS: [(&str, &[&str]); 13] = [
    ("kill", &["restarted"]),
    ("restart", &["restarted"]),
    ("zone", &["restarted"]),
    ("cell", &["restarted"]),
    ("shutdown", &["restarted", "terminated"]),
    ("upgrade", &["restarted", "upgraded"]),
    ("pause", &["resumed"]),
    ("stutter", &["resumed"]),
    ("clock", &["clock jumped"]),
    ("power-loss", &["lost writes", "restarted"]),
    ("disk-full", &["ENOSPC", "restarted"]),
    ("disk-error", &["EIO", "restarted"]),
    ("corrupt", &["corrupted", "restarted"]),
];

/// The first node, which no fault targets.
const BYSTANDER: &str = "bystander";

fn planned(fault: &str) -> Value {
    let (targets, detail) = match fault {
        "zone" | "cell" => (json!([]), json!({ "name": fault })),
        "clock" => (
            json!([]),
            json!({ "clocks": { fault: { "offset_ns": 3_600_000_000_000_u64, "drift_ppm": 0 } } }),
        ),
        _ => (json!([fault]), json!({})),
    };
    json!({ "fault": fault, "targets": targets, "detail": detail, "planned": [1_500_000_000_u64, 4_000_000_000_u64] })
}

#[test]
#[ignore = "long"]
fn each_fault_hits_the_node_that_the_plan_records() {
    if is_skipped(&["fuse", "vdso"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support");
    let run = format!(
        "exec python3 -S '{scripts}/witness_node.py' {{{{ data }}}} {{{{ node }}}} {{{{ port.client }}}}"
    );
    let names = || SYMPTOMS.iter().map(|(fault, _)| *fault);
    let section = |name| format!("[nodes.{name}]\nzone = '{name}'\ncell = '{name}'\n");
    let nodes = names().chain([BYSTANDER]).map(section).collect::<Vec<_>>().concat();
    let cluster = format!(
        r#"disks = true
        clocks = true
        deadline = "90s"
        client = "exec python3 -S '{scripts}/file_client.py' ."
        [node]
        ports = ["client"]
        run = "{run}"
        upgrade = "{run} upgraded"
        {nodes}"#
    );
    fs::write(path("cluster.toml"), cluster).unwrap();
    let plan = json!({ "main_start_ns": 0, "faults": names().map(planned).collect::<Vec<_>>() });
    fs::write(path("plan.json"), plan.to_string()).unwrap();
    let output = TestRun::new("runs")
        .options("--workload set --cluster cluster.toml --plan plan.json")
        .options("--time 5s --rate 20 --concurrency 2 --keys 2 --recovery 60s")
        .command()
        .current_dir(directory.path())
        .output()
        .unwrap();
    let said = stdout(&output) + &stderr(&output);
    let run = latest(&path("runs"));
    // On a busy machine no operation may fall into some fault's window.
    let results = support::json(&run.join("results.json"));
    assert!(matches!(results["verdict"].as_str(), Some("pass" | "vacuous")), "{said}");

    let symptoms = |node: &str| -> BTreeSet<String> {
        fs::read_dir(path(node))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect()
    };
    assert_eq!(symptoms(BYSTANDER), BTreeSet::new());
    let recorded = support::json(&run.join("plan.json"));
    for (index, (fault, expected)) in SYMPTOMS.into_iter().enumerate() {
        let entry = &recorded["faults"][index];
        assert_eq!((&entry["fault"], &entry["targets"]), (&json!(fault), &json!([fault])));
        assert_eq!(Vec::from_iter(symptoms(fault)), expected, "{entry:#}");
    }
}
