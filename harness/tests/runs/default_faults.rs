//! The clocks and disks that nodes get without a key, and what a run does if they cannot work.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;

use serde_json::{Value, json};

use super::namespaces::is_skipped;
use crate::support::{TestRun, code, json as read, latest, stderr, stdout};

const HARNESS: &str = env!("CARGO_MANIFEST_DIR");

/// Fails on a disk of growler's.
const REFUSES_DISK: &str = "stat -f -c %T {{ data }} | grep fuse && exit 1";

/// A default test of one journal server in this `mode`. The file begins with `keys`, and the node with the command `first`.
fn journal_test(directory: &Path, keys: &str, first: &str, mode: &str) -> TestRun {
    let text = format!(
        r#"
        {keys}
        failover = "300ms"
        client = "exec python3 {HARNESS}/../examples/clients/mmap_client.py"
        [nodes.n1]
        ports = ["client"]
        run = """
        data={{{{ data }}}}
        {first}
        exec python3 {HARNESS}/tests/support/journal_server.py $data {{{{ port.client }}}} {mode}"""
        "#
    );
    let file = directory.join("cluster.toml");
    std::fs::write(&file, text).unwrap();
    let test = TestRun::new(directory.join("runs")).option("--cluster", file);
    test.options("--workload set --concurrency 2 --seed 1").without("--faults")
}

/// The exit code, and the output on one line.
fn outcome(test: &TestRun) -> (i32, String) {
    let output = test.output();
    let text = stdout(&output) + &stderr(&output);
    (code(output.status), Vec::from_iter(text.split_whitespace()).join(" "))
}

fn stopped_early(directory: &Path) -> bool {
    !read(&latest(&directory.join("runs")).join("test.json"))["timings"]["stopped_early"].is_null()
}

#[test]
#[ignore = "long"]
fn a_server_that_never_syncs_fails_soon_and_the_finding_names_the_key() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let test = journal_test(directory.path(), "clocks = false", "", "never-syncs");
    let (code, summary) = outcome(&test.options("--recovery 10s").without("--time"));

    assert_eq!(code, 1, "{summary}");
    assert!(summary.contains("lost-element") && summary.contains("set `disks = false`"), "{summary}");
    assert!(stopped_early(directory.path()), "{summary}");
}

#[test]
fn a_server_that_refuses_the_default_disk_runs_without_it() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let test = journal_test(directory.path(), "clocks = false", REFUSES_DISK, "never-syncs");
    let (code, summary) = outcome(&test.options("--time 10s"));

    assert_eq!(code, 0, "{summary}");
    assert!(summary.contains("; without power-loss ("), "{summary}");
    let attempts =
        std::fs::read_dir(latest(&directory.path().join("runs")).canonicalize().unwrap().join(".."));
    assert_eq!(
        attempts.unwrap().filter(|entry| entry.as_ref().unwrap().file_type().unwrap().is_dir()).count(),
        1
    );
}

#[test]
fn a_disk_that_the_file_or_a_fault_asks_for_is_never_left_out() {
    if is_skipped(&["fuse"]) {
        return;
    }
    for (keys, options) in [("disks = true", ""), ("", "--faults power-loss")] {
        let directory = tempfile::tempdir().unwrap();
        let test = journal_test(directory.path(), keys, REFUSES_DISK, "durable");
        let (code, summary) = outcome(&test.options("--time 20s").options(options));
        assert_eq!(code, 4, "{summary}");
    }
}

#[test]
#[ignore = "long"]
fn extended_attributes_and_data_elsewhere_pass() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let sets_attribute = "python3 -c \"import os; os.setxattr('$data', 'user.a', b'1'); assert os.getxattr('$data', 'user.a') == b'1'\" || exit";
    for (first, has_power_loss) in [(sets_attribute, true), ("data={{ shared }}", false)] {
        let directory = tempfile::tempdir().unwrap();
        let (code, summary) =
            outcome(&journal_test(directory.path(), "", first, "durable").options("--time 20s"));
        assert_eq!(code, 0, "{summary}");
        assert_eq!(summary.contains("without power-loss"), !has_power_loss, "{summary}");
    }
}

#[test]
fn a_crash_ends_a_run_without_a_time() {
    let directory = tempfile::tempdir().unwrap();
    let first = "(until [ -s $data/journal-1 ]; do sleep 0.1; done; sleep 2; kill -SEGV $$) &";
    let test = journal_test(directory.path(), "", first, "durable");
    let (code, summary) = outcome(&test.options("--faults none").without("--time"));

    assert_eq!(code, 1, "{summary}");
    assert!(summary.contains("node-crashed") && stopped_early(directory.path()), "{summary}");
}

/// The history of one scenario on three nodes of the bundled store.
fn history_of(steps: &Value) -> Vec<Value> {
    let directory = tempfile::tempdir().unwrap();
    let plan = directory.path().join("plan.json");
    std::fs::write(&plan, json!({"scenarios": [{"name": "one", "steps": steps}]}).to_string()).unwrap();
    let test = TestRun::new(directory.path()).option("--plan", plan).options("--nodes 3").without("--time");
    let (code, summary) = outcome(&test);
    assert_eq!(code, 0, "{summary}");

    let history = std::fs::read_to_string(latest(directory.path()).join("history.jsonl")).unwrap();
    history.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
#[ignore = "long"]
fn an_emptied_store_has_had_each_key_read_deleted_and_read_again() {
    let history = history_of(&json!([
        {"until": "writes", "deadline": "60s"},
        {"until": "emptied", "deadline": "60s"},
        {"inject": "kill", "nodes": "all"},
        {"heal": "kill", "until": "reread", "deadline": "60s"},
    ]));
    let (before, after) = history.split_at(history.iter().position(|event| event["f"] == "kill").unwrap());
    let successes = |events: &[Value], key: &Value| {
        Vec::from_iter(events.iter().filter(|event| event["key"] == *key && event["type"] == "ok").cloned())
    };

    let written =
        Vec::from_iter(before.iter().filter(|event| event["f"] == "write").map(|event| &event["key"]));
    assert!(!written.is_empty());
    for key in written {
        let [.., read, delete] = &successes(before, key)[..] else { panic!("{key}") };
        assert_eq!(json!([read["f"], delete["api"]]), json!(["read", "DeleteItem"]), "{key}");
        assert_eq!(successes(after, key)[0]["f"], "read", "{key}");
    }
}

#[test]
#[ignore = "long"]
fn a_flood_leaves_writes_open_on_an_isolated_leader() {
    let history = history_of(&json!([
        {"inject": "partition", "nodes": "leader", "flood": true, "until": "failover", "deadline": "60s"},
    ]));
    // The ordinary clients wait for their responses, so each leaves at most a few.
    let open = history.iter().filter(|event| event["type"] == "info" && event["f"] == "write").count();
    assert!(open >= 8, "{open}");
}
