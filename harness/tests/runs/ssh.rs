//! Agents on three hosts with a real `sshd`, through the example cluster file. `tools/systems/remote/run.py` has the longer runs.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::support::skip::skip;
use crate::support::{self, TestRun, code, latest, stderr, stdout};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Runs growler, and then lists what it left on the hosts.
const SCRIPT: &str = r#"growler test "$@"; code=$?
for host in n1 n2 n3; do on $host sh -c 'nft list tables; pgrep -l -x -r D,R,S,T etcd'; done >left 2>&1
exit $code"#;

/// A shell on the network of three new hosts.
fn shell(script: &str) -> Command {
    let mut command = Command::new(format!("{ROOT}/tools/systems/remote/hosts.sh"));
    command.args([env!("CARGO_BIN_EXE_growler"), "sh", "-c", script, "sh"]).stdin(Stdio::null());
    command
}

/// Whether a prerequisite is missing, in which case the test is reported as skipped.
fn is_skipped() -> bool {
    for (prerequisite, probe) in
        [("ssh-hosts", "ssh n1 nft add table inet probe"), ("etcd", "etcd --version && /usr/bin/python3 -V")]
    {
        let output = shell(probe).output().unwrap();
        if !output.status.success() {
            skip(prerequisite, stderr(&output).trim());
            return true;
        }
    }

    false
}

fn write_cluster_and_plan(directory: &Path) {
    // Clocks need more of the machine. A busy one must not let a lease or a command time out.
    let example = fs::read_to_string(format!("{ROOT}/examples/clusters/ssh.toml")).unwrap();
    let cluster = example.replace("clocks = true", "lease = '60s'\ndeadline = '120s'");
    fs::write(directory.join("ssh.toml"), cluster).unwrap();

    // The partition is long enough for the other two to elect a leader and overwrite what n3 holds.
    let grudge = json!({ "n1": ["n3"], "n2": ["n3"], "n3": ["n1", "n2"] });
    let second = 1_000_000_000_u64;
    let plan = json!({ "main_start_ns": 0, "faults": [
        { "fault": "partition", "targets": ["n3"], "detail": { "grudge": grudge }, "planned": [second, 10 * second] },
        { "fault": "kill", "targets": ["n3"], "planned": [10 * second, 14 * second] },
    ] });
    fs::write(directory.join("plan.json"), plan.to_string()).unwrap();
}

/// Tests etcd with the files in this directory, and returns the output.
fn exits_with(expected: i32, out: &Path, client_options: &str, options: &str) -> String {
    let client = format!("exec /usr/bin/python3 '{ROOT}/examples/clients/etcd_client.py' {client_options}");
    let test = TestRun::new("runs")
        .options("--cluster ssh.toml --allow-remote --plan plan.json --seed 1 --workload register")
        .option("--client", client)
        .options(options);

    let output = shell(SCRIPT).args(test.arguments()).current_dir(out).env("TMPDIR", out).output().unwrap();
    let log = stdout(&output) + &stderr(&output);
    assert_eq!(code(output.status), expected, "{log}");
    log
}

fn anomaly_types(results: &Value) -> Vec<&str> {
    let checks = results["checks"].as_object().unwrap().values();
    let anomalies = checks.filter_map(|check| check["anomalies"].as_array()).flatten();

    anomalies.map(|anomaly| anomaly["type"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "long"]
fn a_partition_over_ssh_finds_stale_reads_and_leaves_nothing_behind() {
    if is_skipped() {
        return;
    }

    let directory = tempfile::tempdir().unwrap();
    let out = directory.path();
    write_cluster_and_plan(out);

    let options =
        "--time 15s --rate 60 --concurrency 6 --keys 2 --timeout 1s --recovery 60s --check-time 60s";
    let log = exits_with(1, out, "--serializable", options);

    let run = latest(&out.join("runs"));
    let results = support::json(&run.join("results.json"));
    assert!(anomaly_types(&results).contains(&"stale-read"), "{log}");

    let plan = support::json(&run.join("plan.json"));
    for index in 0..2 {
        assert_eq!(plan["faults"][index]["outcome"], "installed", "{plan:#}");
    }

    assert_eq!(fs::read_to_string(out.join("left")).unwrap(), "", "{log}");
}

#[test]
#[ignore = "long"]
fn a_rollback_waits_until_it_may_stop_its_node() {
    if is_skipped() {
        return;
    }

    let directory = tempfile::tempdir().unwrap();
    let out = directory.path();
    write_cluster_and_plan(out);
    let cluster = fs::read_to_string(out.join("ssh.toml")).unwrap();
    let start = cluster.parse::<toml::Table>().unwrap()["node"]["start"].as_str().unwrap().to_owned();
    fs::write(out.join("ssh.toml"), cluster.replace("[node]", &format!("[node]\nupgrade = {start:?}")))
        .unwrap();

    let second = 1_000_000_000_u64;
    let plan = json!({ "main_start_ns": 0, "faults": [
        { "fault": "upgrade", "targets": ["n3"], "planned": [second, 15 * second] },
        { "fault": "kill", "targets": ["n2"], "planned": [12 * second, 20 * second] },
    ] });
    fs::write(out.join("plan.json"), plan.to_string()).unwrap();
    exits_with(0, out, "", "--time 25s --rate 20 --concurrency 3 --recovery 60s --check-time 60s");
}
