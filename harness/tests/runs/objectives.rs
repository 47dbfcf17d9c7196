//! `--slo` in runs, rechecks, bare histories and suites.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::hostile::{Habit, Hostile};
use crate::support::http;
use crate::support::ports::reserve_address;
use crate::support::{Running, TestRun, code, eventually, json as read, latest, run, stderr, stdout};

fn check(path: &Path, arguments: &[&str]) -> (i32, String) {
    let output = run(&[&["check", path.to_str().unwrap()], arguments].concat());
    (code(output.status), stdout(&output) + &stderr(&output))
}

#[test]
#[ignore = "long"]
fn a_run_keeps_its_objectives_and_a_recheck_agrees() {
    let out = tempfile::tempdir().unwrap();
    let output = TestRun::new(&out).options("--slo throughput>1000000 --slo read.max<1h").output();
    let folder = latest(out.path());
    let kept = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
    let results = read(&folder.join("results.json"));
    // A busy machine may starve the harness.
    let is_starved =
        results["performance"]["starved"].is_string() || stdout(&output).contains("the machine was busy");
    assert!(
        code(output.status) == 1
            || (is_starved && code(output.status) == 3)
            || results["objectives"][0]["measured"]["samples"].as_u64() < Some(20),
        "{results:#}"
    );
    assert_eq!(results["performance"]["open_loop"], true);
    let (exit, again) = check(&folder, &["--json"]);
    assert_eq!((exit, serde_json::from_str::<Value>(&again).unwrap()), (code(output.status), results));
    assert!(stdout(&output).contains("objective throughput>1000000: "), "{}", stdout(&output));
    assert!(kept("summary.md").contains("--slo 'throughput>1000000' --slo 'read.max<1h'"));
    for file in ["summary.md", "junit.xml", "index.html"] {
        assert!(kept(file).contains("read.max&lt;1h"), "{file}");
    }

    let mut test = read(&folder.join("test.json"));
    assert!(test["pacing"]["delays_ns"]["max"].is_u64(), "{test:#}");
    test["outside_cpu"] = Value::Null;
    let mut with_delays = |delays: Value| {
        test["pacing"]["delays_ns"] = delays;
        std::fs::write(folder.join("test.json"), test.to_string()).unwrap();
    };
    with_delays(json!({}));
    assert_eq!(check(&folder, &["--slo", "max<1us"]).0, 1);
    with_delays(json!({"p90": 50_000_000}));
    let (exit, said) = check(&folder, &["--slo", "max<1us"]);
    assert!(exit == 3 && said.contains("growler was short of CPU"), "{said}");
}

#[test]
fn a_bare_history_with_times_is_held_to_objectives() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, ms: u64| {
        let event = |at: u64| {
            let kind = ["invoke", "ok"][at as usize % 2];
            let mut event = json!({"process": 0, "type": kind, "f": "write", "value": at / 2, "time": at * ms * 1_000_000});
            // An old image gives the check of linearizability something to examine.
            if at == 3 {
                event["observed"] = 0.into();
            }
            event.to_string()
        };
        std::fs::write(folder.path().join(name), (0..200).map(|at| event(at) + "\n").collect::<String>())
            .unwrap();
        folder.path().join(name)
    };
    let timed = write("timed.jsonl", 5);
    for (arguments, exit, words) in [
        ("write.p95<10ms", 0, "objective write.p95<10ms: met: write.p95 is 5.00 ms over 100 requests"),
        ("p95<4ms", 1, "MISSED: p95 is 5.00 ms over 100 requests, but must be below 4ms"),
        ("p95<4ms --slo p99<1s", 1, "objective p99<1s: undecided"),
        ("p95<4ms --allow slo-missed", 0, "MISSED, as allowed"),
        ("p95<4ms --expect slo-missed", 0, "MISSED, as allowed"),
        ("p95<9ms --expect slo-missed", 1, "expected slo-missed, but it was not found"),
        ("p99<4ms", 1, "MISSED: p99 is 5.00 ms over 100 requests"),
        ("p99<9ms --expect slo-missed", 3, "a decision needs 300"),
        ("wirte.p50<1s", 254, "did you mean `write`?"),
        ("healthy.p50<1s", 254, "needs a run directory"),
    ] {
        let (found, said) = check(&timed, &[vec!["--slo"], arguments.split(' ').collect()].concat());
        assert!(found == exit && said.contains(words), "{arguments}: {found}: {said}");
    }
    let (exit, said) = check(&write("untimed.jsonl", 0), &["--slo", "p50<1s"]);
    assert!(exit == 254 && said.contains("have times"), "{said}");
}

#[test]
fn a_misspelt_objective_is_refused_before_anything_starts() {
    let folder = tempfile::tempdir().unwrap();
    let (suite, out) = (folder.path().join("suite.toml"), folder.path().join("out"));
    std::fs::write(&suite, "name = 'a'\n[[test]]\nname = 'a'\noptions.slo = ['p99<1s', 'raed.p99<1s']\n")
        .unwrap();
    for (arguments, words) in [
        (&["test", "--slo", "raed.p99<1s"][..], "did you mean `read`?"),
        (&["test", "--slo", "fault.p99<1s"], "did you mean `faults`?"),
        (&["test", "--slo", "read.p999<1s"], "p99.9"),
        (&["suite", suite.to_str().unwrap()], "did you mean `read`?"),
    ] {
        let output = run(&[arguments, &["--out", out.to_str().unwrap()]].concat());
        assert!(code(output.status) == 254 && stderr(&output).contains(words), "{}", stderr(&output));
        assert!(!out.exists());
    }
}

#[test]
#[ignore = "long"]
fn a_watch_says_beforehand_what_its_objectives_need() {
    let server = Hostile::start(Habit::Honest, false);
    let planned = |options: &str| {
        let arguments =
            ["watch", "--endpoint", server.url(), "--dry-run"].into_iter().chain(options.split(' '));
        stdout(&run(&arguments.collect::<Vec<_>>()))
    };
    for (options, text) in [
        (
            "--slo availability>=99.9%",
            "\nthe objective availability>=99.9% needs 3000 samples or more, which take about 6 ",
        ),
        ("--slo availability>=99.9% --time 2m", "about 6 windows, and --time allows 2"),
        ("--slo throughput>=20", "warning: the objective throughput>=20 cannot be met at 10 ops/s"),
        (
            "--slo throughput>=5 --max-requests-per-hour 2000",
            "warning: the objective throughput>=5 cannot be met",
        ),
        ("--slo recovery<3s", "warning: the objective recovery<3s cannot be decided without --faults"),
    ] {
        assert!(planned(options).contains(text), "{}", planned(options));
    }
    let windows = |options| {
        let text = planned(options);
        text.split_once("which take about ").unwrap().1.split(' ').next().unwrap().parse::<u32>().unwrap()
    };
    assert!(windows("--slo read.p99.9<1s") > windows("--slo p99.9<1s"));
    assert!(windows("--slo p99<1s --max-requests-per-hour 2000") > 5 * windows("--slo p99<1s"));
}

#[test]
#[ignore = "long"]
fn a_missed_objective_raises_an_alarm_and_the_alert_rules_use_exported_metrics() {
    let (server, out) = (Hostile::start(Habit::Honest, false), tempfile::tempdir().unwrap());
    let address = reserve_address().to_string();
    let options = "watch --window 1s --rate 50 --keys 2 --concurrency 2 --timeout 30s --min-ok 1 --min-sensitivity 0 \
                   --min-exposure 0 --carried-keys 0 --slo max<1ns";
    let place = ["--endpoint", server.url(), "--metrics", &address, "--out", out.path().to_str().unwrap()];
    let mut watch = Running::start(&options.split_whitespace().chain(place).collect::<Vec<_>>());
    watch.wait_for_line("metrics: ");
    let mut metrics = String::new();
    let is_firing = |metrics: &str, kind| metrics.contains(&format!("firing{{key=\"{kind}:max<1ns\"}} 1"));
    // If growler is always short of CPU, no window can prove the miss, and that is an alarm too.
    eventually("an alarm", || {
        metrics = http::get(&address, "/metrics").body;
        is_firing(&metrics, "objective") || is_firing(&metrics, "unmeasured")
    });
    let rules = include_str!("../../../examples/prometheus/alerts.yml");
    let words = rules.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    for name in words.filter(|word| word.starts_with("growler_")) {
        assert!(metrics.lines().any(|line| line.split(['{', ' ']).next() == Some(name)), "{name}: {metrics}");
    }
    watch.signal(Signal::SIGTERM);
    let (status, said) = watch.wait();
    let was_missed = said.iter().any(|line| line.contains("the objective max<1ns is missed: "));
    assert!(was_missed || !is_firing(&metrics, "objective"), "{said:#?}");
    assert_eq!(code(status), if was_missed { 1 } else { 3 }, "{said:#?}");
}

#[test]
#[ignore = "long"]
fn a_watch_decides_objectives_across_windows() {
    let (server, out) = (Hostile::start(Habit::Honest, false), tempfile::tempdir().unwrap());
    let options = "watch --window 1s --rate 50 --keys 2 --concurrency 2 --timeout 30s --min-ok 1 --min-sensitivity 0 \
                   --carried-keys 0 --keep-passing 999 --no-metrics --slo p99<1h --slo availability>=100%";
    let place = ["--endpoint", server.url(), "--out", out.path().to_str().unwrap()];
    let arguments: Vec<_> = options.split_whitespace().chain(place).collect();
    let mut watch = Running::start(&arguments);
    watch.wait_for_line("the objective p99<1h is met: 0 of ");
    watch.signal(Signal::SIGTERM);
    let (status, said) = watch.wait();
    assert_eq!(code(status), 3, "{said:#?}");
    assert!(said.iter().any(|line| line.starts_with("objective availability>=100%: undecided")), "{said:#?}");
    assert!(!said.iter().any(|line| line.contains("is undecided")), "{said:#?}");

    let windows =
        std::fs::read_dir(out.path().join("endpoint-register")).unwrap().map(|entry| entry.unwrap().path());
    let passed = |folder: &std::path::PathBuf| read(&folder.join("results.json"))["verdict"] == "pass";
    let window = windows.filter(|folder| folder.is_dir()).find(passed).unwrap();
    let again: Value = serde_json::from_str(&check(&window, &["--json"]).1).unwrap();
    assert_eq!(again["objectives"], read(&window.join("results.json"))["objectives"]);
    assert_eq!((&again["verdict"], check(&window, &["--slo", "p99<1h"]).0), (&json!("pass"), 3));
}

#[test]
#[ignore = "long"]
fn throttling_that_was_asked_for_is_no_failure() {
    let out = tempfile::tempdir().unwrap();
    let output =
        TestRun::new(&out).options("--time 3s --rate 200 --keys 2 --timeout 30s --set capacity=5").output();
    let results = read(&latest(out.path()).join("results.json"));
    assert!(
        results["failures"].to_string().contains("ProvisionedThroughputExceededException"),
        "{results:#}"
    );
    assert_eq!(results["failed_requests"], Value::Null, "{}", stdout(&output));
}
