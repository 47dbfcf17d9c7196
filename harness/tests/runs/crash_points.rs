//! Crashes at disk calls, and maintenance commands, on a real process. The choice of sites is tested in the nemesis.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;

use serde_json::{Value, json};

use super::namespaces::is_skipped;
use crate::support::{TestRun, code, json as read, latest, run, stderr, stdout};

const HARNESS: &str = env!("CARGO_MANIFEST_DIR");

/// A run of `set` on one node of the journal server.
fn journal_test(directory: &Path, mode: &str, plan: Option<Value>) -> TestRun {
    let text = format!(
        r#"
        disks = true
        client = "exec python3 {HARNESS}/../examples/clients/mmap_client.py"
        maintenance.touch = {{ run = "touch {{{{ node }}}}.touched", every = "200ms" }}
        maintenance.broken = {{ run = "echo no such table; false" }}
        maintenance.harmful = {{ run = "touch harmed", excludes = ["set"] }}
        [nodes.n1]
        ports = ["client"]
        run = "exec python3 {HARNESS}/tests/support/journal_server.py {{{{ data }}}} {{{{ port.client }}}} {mode}"
        "#
    );
    let file = directory.join("cluster.toml");
    std::fs::write(&file, text).unwrap();
    let test = TestRun::new(directory).option("--cluster", file);
    let test = test.options("--workload set --concurrency 2 --seed 1");
    let test = test.option("--recovery", if mode == "starts-once" { "2s" } else { "60s" });

    let Some(plan) = plan else { return test };
    let file = directory.join("plan.json");
    std::fs::write(&file, plan.to_string()).unwrap();
    // With a limit, the run goes on after a violation.
    test.option("--plan", file).without("--time").options("--longest-load 300s")
}

fn at(moment: &str, call: &str, path: &str) -> Value {
    json!({"crash_point": {"moment": moment, "call": call, "path": path}, "wait_ms": 60_000})
}

#[test]
fn a_crash_before_a_sync_shows_an_early_acknowledgement() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let twice = json!([
        {"inject": "power-loss", "detail": at("before", "sync", "journal-7")},
        {"heal": "power-loss"},
        {"inject": "kill", "nodes": "lagging", "detail": at("after", "rename", "owner")},
    ]);
    let mut never = at("before", "unlink", "owner");
    never["wait_ms"] = json!(100);
    let plan = json!({"scenarios": [
        {"name": "twice", "repeat": 3, "steps": twice},
        {"name": "never", "steps": [{"inject": "kill", "detail": never}]},
    ]});

    let output = journal_test(directory.path(), "early-ack", Some(plan)).output();
    let summary = stdout(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(code(output.status), 1, "{summary}{}", stderr(&output));
    for text in [
        "lost-element",
        "struck before sync journal-* on n1",
        " bytes of journal-1 on n1",
        " crashes at 2 of ",
        "crashes: valid",
        "maintenance: broken × 0, touch × ",
        "a maintenance command never succeeded: broken: ",
        "no such table",
    ] {
        assert!(summary.contains(text), "{text}: {summary}");
    }
    let notes = read(&latest(directory.path()).join("results.json"))["notes"].to_string();
    assert!(notes.contains("no node used the disk site `unlink owner`"), "{notes}");
    assert!(directory.path().join("n1.touched").exists() && !directory.path().join("harmed").exists());

    let plan = read(&latest(directory.path()).join("plan.json"));
    let struck = plan["sites"].as_array().unwrap().iter().filter(|site| site["strikes"] != 0);
    assert_eq!(Vec::from_iter(struck.map(|site| &site["path"])), ["owner", "journal-*"]);
}

#[test]
#[ignore = "long"]
fn a_power_loss_discards_what_an_unfinished_sync_covers() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let steps = json!([
        {"inject": "disk-error", "nodes": "all", "detail": {"sync_delay_ms": 5000}, "hold": "1s"},
        {"inject": "power-loss", "nodes": "all"},
    ]);
    for (mode, expected) in [("early-ack", 1), ("durable", 0)] {
        let directory = tempfile::tempdir().unwrap();
        let plan = json!({"scenarios": [{"name": "slow", "repeat": 2, "steps": steps}]});
        let output = journal_test(directory.path(), mode, Some(plan)).output();
        assert_eq!(code(output.status), expected, "{}{}", stdout(&output), stderr(&output));
    }
}

#[test]
#[ignore = "long"]
fn a_power_loss_just_after_an_unsynced_call_may_become_a_kill() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut steps = vec![json!({"until": "writes", "deadline": "60s"})];
    for moment in ["after", "before"] {
        let mut detail = at(moment, "write", "journal-1");
        detail["or_kill"] = json!(true);
        steps.push(json!({"inject": "power-loss", "detail": detail}));
        steps.push(json!({"heal": "power-loss", "until": "writes", "deadline": "60s"}));
    }
    let plan = json!({"scenarios": [{"name": "both", "steps": steps}]});
    let output = journal_test(directory.path(), "durable", Some(plan)).output();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));

    let plan = read(&latest(directory.path()).join("plan.json"));
    let kinds = Vec::from_iter(plan["faults"].as_array().unwrap().iter().map(|fault| &fault["fault"]));
    assert_eq!(kinds, ["kill", "power-loss"]);
}

#[test]
#[ignore = "long"]
fn a_server_that_ignores_a_failed_sync_loses_writes_and_the_finding_names_the_file() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let fail = json!({"inject": "disk-error", "nodes": "all", "detail": {"call": "sync"}, "until": "writes", "deadline": "60s"});
    let plan = json!({"scenarios": [{"name": "errors", "steps": [fail]}]});
    let output = journal_test(directory.path(), "ignores-errors", Some(plan)).output();

    let summary = stdout(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(code(output.status), 1, "{summary}{}", stderr(&output));
    let page = std::fs::read_to_string(latest(directory.path()).join("index.html")).unwrap();
    for text in ["lost-element", "he disk-error at ", " bytes of journal-1 on n1, whose sync had failed"] {
        assert!(summary.contains(text) && page.contains(text), "{text}: {summary}");
    }
}

#[test]
#[ignore = "long"]
fn a_secret_in_the_name_of_a_lost_file_reaches_no_artifact() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let steps = json!([{"until": "writes", "deadline": "60s"}, {"inject": "kill", "nodes": "all"}, {"heal": "kill", "until": "writes", "deadline": "60s"}, {"inject": "power-loss", "nodes": "all"}]);
    let test = journal_test(
        directory.path(),
        "durable",
        Some(json!({"scenarios": [{"name": "cut", "steps": steps}]})),
    );
    let file = directory.path().join("cluster.toml");
    let command = "run = \"DB_PASSWORD=Marmalade-Walrus7; echo x >> {{ data }}/user-$DB_PASSWORD; ";
    let text = std::fs::read_to_string(&file).unwrap().replace("run = \"exec", &format!("{command}exec"));
    std::fs::write(file, text).unwrap();
    let output = test.output();

    let plan = std::fs::read_to_string(latest(directory.path()).join("plan.json")).unwrap();
    assert!(
        plan.contains("\"site\": \"user-REDACTED\"") && !plan.contains("Marmalade"),
        "{plan}{}",
        stderr(&output)
    );
}

#[test]
#[ignore = "long"]
fn the_default_test_tries_every_site_of_a_correct_server_and_passes() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let output = journal_test(directory.path(), "durable", None).without("--time --faults").output();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));

    let plan = read(&latest(directory.path()).join("plan.json"));
    let sites = plan["sites"].as_array().unwrap();
    assert!(sites.iter().any(|site| site["strikes"] != 0), "{sites:?}");
    for (call, path) in [("sync", "journal-*"), ("rename", "owner"), ("truncate", "journal-*")] {
        let site = sites.iter().find(|site| site["call"] == call && site["path"] == path);
        // On a busy machine, a start may outlast the wait for its site.
        assert!(
            site.is_some_and(|site| site["strikes"] != 0 || site["not_reached"] != 0),
            "{call} {path}: {sites:?}"
        );
    }
}

#[test]
#[ignore = "long"]
fn fail_fast_ends_a_run_whose_node_cannot_start_again() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let test = journal_test(directory.path(), "starts-once", None).without("--faults");
    let output = test.options("--time 600s --promise linearizable --fail-fast").output();

    let summary = stdout(&output);
    assert_eq!(code(output.status), 1, "{summary}{}", stderr(&output));
    assert!(summary.contains("node-crashed") && summary.contains("n1 had crashed"), "{summary}");
    assert!(summary.contains("n1 logged  the directory has an owner"), "{summary}");
}

#[test]
#[ignore = "long"]
fn a_plan_whose_only_site_is_misspelt_is_vacuous() {
    if is_skipped(&["fuse"]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut detail = at("before", "sync", "jornal-1");
    detail["wait_ms"] = json!(1000);
    let steps = json!([{"until": "writes", "deadline": "60s"}, {"inject": "kill", "detail": detail}]);
    let output = journal_test(
        directory.path(),
        "early-ack",
        Some(json!({"scenarios": [{"name": "mine", "steps": steps}]})),
    )
    .output();

    let summary = stdout(&output);
    assert_eq!(code(output.status), 3, "{summary}{}", stderr(&output));
    assert!(summary.contains("`sync journal-*`"), "{summary}");
}

#[test]
fn a_crash_point_without_disks_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("plan.json");
    let step = json!({"inject": "kill", "detail": at("before", "sync", "wal")});
    std::fs::write(&file, json!({"scenarios": [{"name": "mine", "steps": [step]}]}).to_string()).unwrap();

    let output = run(&["test", "--dry-run", "--plan", file.to_str().unwrap()]);
    assert_eq!(code(output.status), 254);
    assert!(stderr(&output).contains("`crash_point` needs `disks = true`"), "{}", stderr(&output));
}
