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

/// The page of the one watch in `out`. Empty until it is written.
fn page(out: &Path) -> String {
    let files = std::fs::read_dir(out.join("endpoint-register")).into_iter().flatten();
    let mut pages =
        files.map(|entry| entry.unwrap().path()).filter(|path| name_of(path).starts_with("watch-"));
    pages.next().map(|path| std::fs::read_to_string(path).unwrap()).unwrap_or_default()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap().to_string_lossy().into_owned()
}

/// Asserts that this window's own history has the write of `key`, and that `time` is no earlier than its invocation.
fn assert_was_acknowledged(window: &Path, key: &Value, time: &str) {
    let history = std::fs::read_to_string(window.join("history.jsonl")).unwrap();
    let mut events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let write = events.find(|event| event["key"] == *key).unwrap();
    assert!(write["f"] == "write" && write["carried"].is_null(), "{write}");
    let started = json(&window.join("test.json"))["timings"]["started"].take();
    let started: jiff::Timestamp = started.as_str().unwrap().parse().unwrap();
    let invoked = started + std::time::Duration::from_nanos(write["time"].as_u64().unwrap());
    assert!(*invoked.strftime("%Y-%m-%d %H:%M:%S%.3f UTC").to_string() <= *time, "{invoked}, {time}");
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
    // Several keys vanished, and the page shows one of them.
    let page = page(out.path());
    let is_shown = |anomaly: &&Value| page.contains(&format!(" on {}: ", anomaly["key"].as_str().unwrap()));
    let anomalies = results["checks"]["linearizable"]["anomalies"].as_array().unwrap();
    let anomaly = anomalies.iter().find(is_shown).unwrap_or_else(|| panic!("{results:#}: {page}"));
    assert!(anomaly["key"].as_str().unwrap().starts_with("carried-"), "{results:#}");
    let history = std::fs::read_to_string(folder.join("history.jsonl")).unwrap();
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut events = events.filter(|event| event["key"] == anomaly["key"]);
    let carried = events.next().unwrap()["carried"].take();
    let time = carried["acknowledged"].as_str().unwrap();
    assert_was_acknowledged(&all[carried["window"].as_u64().unwrap() as usize - 1].0, &anomaly["key"], time);
    let report = std::fs::read_to_string(folder.join("index.html")).unwrap();
    // If this window read the value before it vanished, the picture may show that read instead of the write.
    let was_read = events.any(|event| event["f"] == "read" && !event["value"].is_null());
    assert!(was_read || report.contains(&format!(" earlier, in window {}", carried["window"])), "{carried}");
    for text in [anomaly["explanation"].as_str().unwrap(), &report, &page] {
        assert!(text.contains(&format!("acknowledged at {time}")), "{time}: {text}");
    }
    assert!(page.contains("The first finding") && page.contains(&name_of(folder)), "{page}");
    let alarm = said.iter().find(|line| line.starts_with("ALARM")).unwrap();
    assert!(alarm.contains(&format!("{} had a violation on key carried-", store.url())), "{alarm}");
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
    let page = page(out.path());
    assert!(page.contains("1 outage lasted") && page.contains("<i style="), "{page}");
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
#[ignore = "long"]
fn marks_span_windows_keep_them_and_show_on_the_page_while_it_runs() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let options = "watch --window 1s --time 5m --rate 30 --keys 2 --concurrency 2 --timeout 30s --min-ok 1 \
                   --min-sensitivity 0 --keep-passing 1 --no-metrics";
    let place = ["--endpoint", store.url(), "--out", out.path().to_str().unwrap()];
    let watch = Running::start(&options.split_whitespace().chain(place).collect::<Vec<_>>());
    let latest = out.path().join("latest");
    let mark = |part: &str| {
        let output = run(&["mark", "deploy <v2>", part, "--run", latest.to_str().unwrap()]);
        assert_eq!(code(output.status), 0, "{}", stderr(&output));
        PathBuf::from(stdout(&output).trim().strip_prefix("recorded in the run ").unwrap())
    };
    let checked_after = |folder: &Path| {
        let mut later = BTreeSet::new();
        eventually("three more windows", || {
            let entries =
                std::fs::read_dir(folder.parent().unwrap()).unwrap().map(|entry| entry.unwrap().path());
            later.extend(
                entries
                    .filter(|other| name_of(other) > name_of(folder) && other.join("results.json").exists()),
            );
            later.len() >= 3
        });
        later.pop_first().unwrap()
    };
    eventually("the page", || !page(out.path()).is_empty());

    let first = mark("--begin");
    let covered = checked_after(&first);
    eventually("the open mark", || page(out.path()).contains("deploy &lt;v2&gt;"));
    let last = mark("--end");
    let plain = checked_after(&last);
    watch.signal(Signal::SIGTERM);
    watch.wait();

    let page = page(out.path());
    for kept in [&first, &covered, &last] {
        assert!(kept.join("index.html").exists() && page.contains(&name_of(kept)), "{}", kept.display());
    }
    assert_eq!(json(&covered.join("plan.json"))["faults"][0]["detail"]["text"], "deploy <v2>");
    assert!(!plain.exists() && !page.contains(&name_of(&plain)), "{}", plain.display());
    assert!(!page.contains("http-equiv") && !latest.join("marks.sock").exists(), "{page}");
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
