//! What runs record of pages, indexes and streams, and under which names `check` reports it.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;

use serde_json::{Value, json};

use crate::support::fixture::recorded_run;
use crate::support::{TestRun, code, latest, run, stdout};

/// The lines of a short run that has to pass.
fn record(workload: &str, out: &Path) -> Vec<Value> {
    let options = "--timeout 30s --concurrency 4 --seed 1";
    let output = TestRun::new(out).option("--workload", workload).options(options).output();
    assert_eq!(code(output.status), 0, "{output:?}");
    history_of(&latest(out))
}

fn history_of(run: &Path) -> Vec<Value> {
    let history = std::fs::read_to_string(run.join("history.jsonl")).unwrap();
    history.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The exit code and output of `check` on these lines.
fn check(lines: &[Value], options: &[&str]) -> (i32, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, lines.iter().map(|line| line.to_string() + "\n").collect::<String>()).unwrap();
    let output = run(&[&["check", file.path().to_str().unwrap()], options].concat());
    (code(output.status), stdout(&output))
}

#[test]
#[ignore = "long"]
fn a_page_is_cut_at_one_megabyte_and_checked_again_from_the_history() {
    let mut lines = record("scan", tempfile::tempdir().unwrap().path());
    assert_eq!(check(&lines, &[]).0, 0);
    let read = lines.iter_mut().find(|line| line["key"] == "large/00" && line["api"] == "Query").unwrap();
    assert_eq!(read["calls"]["list"].as_array().unwrap().len(), 2, "{read}");
    read["calls"]["list"][0]["response"]["Items"].as_array_mut().unwrap().swap(0, 1);
    let (exit, output) = check(&lines, &["--allow", "nonlinearizable"]);
    assert!(exit == 1 && output.contains("page-out-of-order on large/00"), "{output}");
}

#[test]
#[ignore = "long"]
fn a_lost_record_matches_only_its_own_name() {
    let (_copy, folder) = recorded_run("stream");
    let mut lines = history_of(&folder);
    let poll = lines.iter_mut().find(|line| line["f"] == "poll" && line["value"][0].is_object()).unwrap();
    poll["value"].as_array_mut().unwrap().remove(0);
    for (name, expected) in [("lost-stream-record", 0), ("G0-key-realtime", 1), ("stale-image", 1)] {
        let (exit, output) = check(&lines, &["--allow", name, "-v"]);
        let unwrapped = Vec::from_iter(output.split_whitespace()).join(" ");
        assert!(
            exit == expected && unwrapped.contains("The stream never delivered that change"),
            "{name}: {output}"
        );
    }
}

/// A history of operations on one item, one after the other.
fn sequential(operations: &[Value]) -> Vec<Value> {
    let lines = operations.iter().zip(1_u64..).flat_map(|(operation, second)| {
        let mut end = json!({"process": 0, "type": "ok", "key": "g0/00", "time": second * 1_000_000_000});
        end.as_object_mut().unwrap().extend(operation.as_object().unwrap().clone());
        let mut start = end.clone();
        start["type"] = json!("invoke");
        if end["f"] != "write" {
            start["value"] = Value::Null;
        }
        [start, end]
    });
    lines.collect()
}

#[test]
#[ignore = "long"]
fn a_renamed_finding_matches_exactly_the_name_that_it_had() {
    let lines = sequential(&[
        json!({"api": "PutItem", "f": "write", "value": 1}),
        json!({"api": "Query", "f": "read", "value": null}),
        json!({"api": "GetItem", "f": "read", "value": 1}),
    ]);
    for option in ["--allow", "--expect"] {
        for (name, expected) in [("skipped-item", 0), ("stale-read", 0), ("lost-write", 1)] {
            assert_eq!(check(&lines, &[option, name]).0, expected, "{option} {name}");
        }
    }
}

#[test]
#[ignore = "long"]
fn the_lag_of_a_global_index_is_bounded_by_max_staleness() {
    let lines = sequential(&[
        json!({"f": "write", "value": 1}),
        json!({"f": "write", "value": 2}),
        json!({"f": "index-read", "key": "gsi", "via": "gsi", "consistency": "eventual", "value": [[["g0/00", 1]]]}),
    ]);
    assert_eq!(check(&lines, &["--max-staleness", "2s"]).0, 0);
    let (exit, output) = check(&lines, &["--max-staleness", "500ms"]);
    assert!(exit == 1 && output.contains("too-stale on g0/00"), "{output}");
}
