//! `--fail-fast` through the real binary: a planted bug ends the run early, and every file says so; an honest
//! run is not touched.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;

use crate::support::{TestRun, code, json, latest, run, stderr, stdout};
use serde_json::Value;

fn fail_fast(out: &Path, arguments: &[&str]) -> TestRun {
    TestRun::new(out).options("--fail-fast --json --seed 1").args(arguments)
}

#[test]
fn a_planted_bug_ends_the_run_early_and_the_whole_check_proves_it() {
    let out = tempfile::tempdir().unwrap();
    let bug = ["--bug", "condition-ignored", "--workload", "cas-register", "--faults", "partition"];
    // A plan has later faults to skip whenever the run stops. Between two scenarios there are none.
    let output = fail_fast(out.path(), &bug).options("--nodes 3 --plan random --time 600s").output();
    let verdict: Value = serde_json::from_str(&stdout(&output)).unwrap();
    assert_eq!(code(output.status), 1, "{verdict:#}");
    let told = stderr(&output);
    assert!(told.contains("certain: the run is stopped early"), "{told}");

    let folder = latest(out.path());
    let test = json(&folder.join("test.json"));
    assert_eq!(test["options"]["fail-fast"], true);
    let stopped = &test["timings"]["stopped_early"];
    let reason = stopped["reason"].as_str().unwrap();
    assert!(told.contains(reason), "{reason}");
    let phases = test["timings"]["phases"].as_array().unwrap();
    let names: Vec<_> = phases.iter().map(|phase| phase["name"].as_str().unwrap()).collect();
    assert_eq!(names, ["set-up", "warm-up", "main", "recovery", "final reads", "tear-down"]);
    assert!(stopped["at_ns"].as_u64().unwrap() <= phases[2]["end_ns"].as_u64().unwrap(), "{phases:?}");

    let anomalies = verdict["checks"]["linearizable"]["anomalies"].as_array().unwrap();
    let named = |a: &&Value| reason.contains(&format!("key {} ", a["key"].as_str().unwrap()));
    let of_the_alarm: Vec<_> = anomalies.iter().filter(named).collect();
    assert!(!of_the_alarm.is_empty(), "{reason}: {anomalies:#?}");
    assert!(of_the_alarm.iter().all(|anomaly| !anomaly["ops"].as_array().unwrap().is_empty()));
    assert_eq!(verdict["checks"]["recovery"]["valid"], true, "nobody waited for it");

    let plan = json(&folder.join("plan.json"));
    let faults = plan["faults"].as_array().unwrap();
    assert!(faults.iter().all(|fault| !fault["outcome"].is_null()), "{plan:#}");
    let last = faults.last().unwrap();
    assert_eq!(last["outcome"], "skipped", "{plan:#}");
    assert!(last["reason"].as_str().unwrap().contains("stopped early"), "{last:#}");
    let page = std::fs::read_to_string(folder.join("index.html")).unwrap();
    assert!(page.contains("Stopped early"));

    let again = run(&["check", folder.to_str().unwrap(), "--json"]);
    assert_eq!(code(again.status), 1, "{}", stderr(&again));
}

#[test]
#[ignore = "long"]
fn transactions_and_counters_are_watched_by_their_own_checks() {
    for (bug, workload) in [("token-seen-late", "list-append"), ("add-not-atomic", "counter")] {
        let out = tempfile::tempdir().unwrap();
        let bug = ["--bug", bug, "--workload", workload, "--nodes", "3", "--time", "120s"];
        let output = fail_fast(out.path(), &bug).unthrottled().output();
        assert_eq!(code(output.status), 1, "{}", stderr(&output));
        let told = stderr(&output);
        assert!(told.contains("was certain: the run is stopped early"), "{told}");
        let test = json(&latest(out.path()).join("test.json"));
        assert!(told.contains(test["timings"]["stopped_early"]["reason"].as_str().unwrap()), "{test:#}");
    }
}

#[test]
#[ignore = "long"]
fn an_honest_run_is_not_touched() {
    let out = tempfile::tempdir().unwrap();
    let output = fail_fast(out.path(), &["--time", "4s"]).unthrottled().output();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    assert!(!stderr(&output).contains("--fail-fast"), "{}", stderr(&output));
    let test = json(&latest(out.path()).join("test.json"));
    assert_eq!(test["timings"].get("stopped_early"), None);
    let phases = test["timings"]["phases"].as_array().unwrap();
    assert!(phases.iter().any(|phase| phase["name"] == "final reads"));
}

#[test]
fn an_eventual_store_runs_to_its_end_and_is_told_what_waits_for_it() {
    let out = tempfile::tempdir().unwrap();
    let output = fail_fast(out.path(), &["--store", "quorum", "--promise", "eventual"])
        .options("--nodes 3 --faults none --time 2s")
        .output();
    let told = stderr(&output);
    assert_eq!(code(output.status), 0, "{}{told}", stdout(&output));
    assert_eq!(
        told.matches("--fail-fast: only the end of the run decides `convergence`").count(),
        1,
        "{told}"
    );
    assert_eq!(json(&latest(out.path()).join("test.json"))["timings"].get("stopped_early"), None);
}

#[test]
fn allowing_stale_reads_stops_for_a_bug_that_they_cannot_explain() {
    let out = tempfile::tempdir().unwrap();
    let bug = ["--bug", "condition-ignored", "--workload", "cas-register", "--faults", "none"];
    let output = fail_fast(out.path(), &bug).options("--allow stale-read --time 60s").output();
    let told = stderr(&output);
    assert_eq!(code(output.status), 1, "{}{told}", stdout(&output));
    assert!(told.contains("--fail-fast: a missed write does not stop the run"), "{told}");
    assert!(told.contains("was certain: the run is stopped early"), "{told}");
}
