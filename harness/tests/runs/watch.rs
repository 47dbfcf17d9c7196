//! `growler watch` through the real binary: late loss, an outage, a soak with faults, and what it rejects.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};

use crate::support::store::Store;
use crate::support::{Running, children_of, code, eventually, json, run, stderr, stdout};

/// A canary with windows of one second, all of which are kept.
fn canary(store: &Store, out: &Path) -> Running {
    let options = "watch --window 1s --time 5m --rate 60 --concurrency 2 --keys 4 --carried-keys 8 --min-ok 1 \
                   --min-exposure 0 --min-sensitivity 0 --keep-passing 999 --no-metrics";
    let place = ["--endpoint", store.url(), "--out", out.to_str().unwrap()];
    Running::start(&options.split_whitespace().chain(place).collect::<Vec<_>>())
}

/// The windows that have been checked, in order, with their results.
fn windows(out: &Path, test: &str) -> Vec<(PathBuf, Value)> {
    let folders = std::fs::read_dir(out.join(test)).into_iter().flatten().map(|entry| entry.unwrap().path());
    let folders: BTreeSet<_> = folders.filter(|folder| folder.join("results.json").exists()).collect();
    folders.into_iter().map(|folder| (folder.clone(), json(&folder.join("results.json")))).collect()
}

fn wait_for_windows(out: &Path, more: usize) {
    let count = windows(out, "endpoint-register").len() + more;
    eventually("more windows", || windows(out, "endpoint-register").len() >= count);
}

fn assert_checks_alike(folder: &Path, results: &Value) {
    let output = run(&["check", folder.to_str().unwrap(), "--json"]);
    assert_eq!(&serde_json::from_slice::<Value>(&output.stdout).unwrap(), results);
}

#[test]
#[ignore = "long"]
fn a_write_that_vanishes_in_a_later_window_is_reported_and_old_keys_go() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let mut watch = canary(&store, out.path());
    wait_for_windows(out.path(), 1);
    let table = store.tables().into_iter().find(|name| name.ends_with("-watch")).unwrap();
    let keys = || -> BTreeSet<String> {
        let scan = store.ask(0, "Scan", &json!({"TableName": table}).to_string(), &[]).body;
        scan["Items"]
            .as_array()
            .unwrap()
            .iter()
            .map(|item| item["pk"]["S"].as_str().unwrap().into())
            .collect()
    };
    eventually("carried keys", || keys().iter().filter(|key| key.contains("carried")).count() >= 4);
    let before = keys();
    wait_for_windows(out.path(), 3);
    for key in keys().intersection(&before).filter(|key| !key.ends_with("canary/probe")) {
        assert!(key.contains("/carried-"), "{key} outlived its window");
        let request = json!({"TableName": table, "Key": {"pk": {"S": key}, "sk": {"S": "-"}}});
        assert_eq!(store.ask(0, "DeleteItem", &request.to_string(), &[]).status, 200);
    }
    watch.wait_for_line("ALARM");
    wait_for_windows(out.path(), 2);
    watch.signal(Signal::SIGTERM);
    let (status, said) = watch.wait();
    assert_eq!(code(status), 1, "{said:#?}");
    assert_eq!(store.tables(), [""; 0]);

    let all = windows(out.path(), "endpoint-register");
    let (folder, results) = all.iter().find(|(_, results)| results["verdict"] == "violation").unwrap();
    let anomaly = &results["checks"]["linearizable"]["anomalies"][0];
    assert!(anomaly["key"].as_str().unwrap().starts_with("carried-"), "{results:#}");
    assert!(results["notes"].to_string().contains("was acknowledged at"), "{results:#}");
    assert!(folder.join("exchanges.json").exists() && folder.join("index.html").exists());
    assert_checks_alike(folder, results);
}

#[test]
#[ignore = "long"]
fn an_outage_raises_one_alarm_and_is_neither_a_pass_nor_a_violation() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let mut watch = canary(&store, out.path());
    wait_for_windows(out.path(), 1);
    let signal = |signal| children_of(store.pid()).into_iter().for_each(|node| kill(node, signal).unwrap());
    signal(Signal::SIGSTOP);
    watch.wait_for_line("ALARM");
    signal(Signal::SIGCONT);
    watch.wait_for_line("RESOLVED");
    let verdicts =
        || windows(out.path(), "endpoint-register").into_iter().map(|(_, all)| all["verdict"].clone());
    eventually("a pass after the outage", || {
        verdicts().skip_while(|verdict| verdict != "environment").any(|verdict| verdict == "pass")
    });
    watch.signal(Signal::SIGTERM);
    let (status, said) = watch.wait();
    assert_eq!(code(status), 4, "{said:#?}");
    assert_eq!(said.iter().filter(|line| line.contains("endpoint-down")).count(), 1, "{said:#?}");
    assert_eq!(store.tables(), [""; 0]);
}

#[test]
#[ignore = "long"]
fn a_table_that_was_deleted_is_created_again_and_its_loss_is_reported() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let options = "watch --window 1s --time 5m --rate 60 --keys 4 --keep-passing 999 --no-metrics --recovery 1s --endpoint";
    let place = [store.url(), "--out", out.path().to_str().unwrap()];
    let watch = Running::start(&options.split(' ').chain(place).collect::<Vec<_>>());
    wait_for_windows(out.path(), 2);
    let table = store.tables().into_iter().find(|name| name.ends_with("-watch")).unwrap();
    assert_eq!(store.ask(0, "DeleteTable", &json!({"TableName": table}).to_string(), &[]).status, 200);
    eventually("the loss, with a note", || {
        windows(out.path(), "endpoint-register").iter().any(|(_, results)| {
            results["verdict"] == "violation" && results["notes"].to_string().contains("was created again")
        })
    });
    watch.signal(Signal::SIGTERM);
    assert_eq!(code(watch.wait().0), 1);
}

#[test]
fn each_window_of_a_soak_is_a_run_of_its_own_and_sigterm_is_a_clean_end() {
    let out = tempfile::tempdir().unwrap();
    // A small store and a light load, so that a busy machine keeps up.
    let options = "watch --workload bank --carried-keys 0 --window 3s --time 5m --rate 40 --keys 4 --concurrency 3 \
                   --set partitions=1 --timeout 30s --faults delay --min-exposure 0 --min-sensitivity 0 \
                   --keep-passing 999 --no-metrics --on-alarm true --out";
    let watch = Running::start(&options.split_whitespace().chain(out.path().to_str()).collect::<Vec<_>>());
    eventually("two windows", || windows(out.path(), "leader-bank").len() >= 2);
    watch.signal(Signal::SIGTERM);
    let (status, said) = watch.wait();
    let all = windows(out.path(), "leader-bank");
    // A busy machine can make a window vacuous.
    let expected = if all.iter().any(|(_, results)| results["verdict"] == "vacuous") { 3 } else { 0 };
    assert_eq!(code(status), expected, "{said:#?}");
    assert_ne!(all[0].1["seed"], all[1].1["seed"]);
    for (folder, results) in &all[..2] {
        assert_checks_alike(folder, results);
        assert!(folder.join("plan.json").exists() && folder.join("nodes/n1/node.log").exists());
        let command = json(&folder.join("test.json"))["command"].to_string();
        assert!(
            command.starts_with(r#"["test","--set","partitions=1","--workload""#)
                && !command.contains("alarm"),
            "{command}"
        );
    }
}

#[test]
fn what_cannot_be_watched_is_rejected() {
    for (options, expected) in [
        ("--workload stream", "a table of its own"),
        ("--workload bank", "--carried-keys 0"),
        ("--max-requests 100", "--max-requests-per-hour"),
        ("--expect stale-read", "--allow"),
        ("--window 10ms", "at least one second"),
    ] {
        let output = run(&["watch", "--dry-run"].into_iter().chain(options.split(' ')).collect::<Vec<_>>());
        assert_eq!(code(output.status), 254, "{options}: {}", stdout(&output));
        assert!(stderr(&output).contains(expected), "{options}: {}", stderr(&output));
    }
}
