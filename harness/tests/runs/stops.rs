//! Runs in which growler itself is stopped for a while, as by Ctrl-Z.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;

use crate::support::{Running, TestRun, eventually, json, latest, run};

/// Stops growler for `seconds`, lets it finish, and returns its results. `growler check` must arrive at the same.
fn results_after_stop(running: Running, seconds: u64, out: &Path) -> Value {
    running.signal(Signal::SIGSTOP);
    std::thread::sleep(Duration::from_secs(seconds));
    running.signal(Signal::SIGCONT);
    let (_, said) = running.wait();

    let results = json(&latest(out).join("results.json"));
    assert!(results["notes"].to_string().contains("growler did not run for"), "{said:#?}");
    let checked = run(&["check", "--json", latest(out).to_str().unwrap()]);
    let checked: Value = serde_json::from_slice(&checked.stdout).unwrap();
    assert_eq!([&checked["verdict"], &checked["checks"]], [&results["verdict"], &results["checks"]]);
    results
}

fn history(out: &Path) -> String {
    fs::read_to_string(out.join("latest/history.jsonl")).unwrap_or_default()
}

#[test]
#[ignore = "long"]
fn a_stop_does_not_use_up_the_time_to_converge() {
    let out = tempfile::tempdir().unwrap();
    let mut running =
        TestRun::new(&out).options("--store quorum --nodes 3 --time 3s --concurrency 6").start();
    running.wait_for_line("final reads");

    let results = results_after_stop(running, 12, out.path());
    assert_eq!(results["verdict"], "pass", "{results:#}");
}

#[test]
#[ignore = "long"]
fn a_stop_does_not_use_up_the_time_to_start() {
    let out = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| fs::write(out.path().join(name), text).unwrap();
    file("server.py", include_str!("wrappers/server.py"));
    file("tutorial.py", include_str!("../../../examples/tutorial/server.py"));
    // The node starts to listen only once growler runs again.
    let start = "touch started; sleep 21; exec python3 server.py {{ port.client }} 0";
    file("cluster.toml", &format!("deadline = '20s'\n[nodes.n1]\nports = ['client']\nrun = '{start}'"));

    let runs = out.path().join("runs");
    let running = TestRun::new(&runs).option("--cluster", out.path().join("cluster.toml")).start();
    eventually("the node's command runs", || out.path().join("started").exists());

    let results = results_after_stop(running, 21, &runs);
    assert_eq!(results["verdict"], "pass", "{results:#}");
}

/// The servers' clocks go on during a stop, so items expire, and a restore must ask for the right time.
#[test]
#[ignore = "long"]
fn what_depends_on_the_servers_clocks_stays_right() {
    for workload in ["ttl --time 12s", "restore --time 20s"] {
        let out = tempfile::tempdir().unwrap();
        let running = TestRun::new(&out).options(&format!("--workload {workload}")).start();
        eventually("the load is under way", || history(out.path()).lines().count() > 400);

        let results = results_after_stop(running, 6, out.path());
        assert_eq!(results["valid"], true, "{results:#}");
    }
}

#[test]
#[ignore = "long"]
fn a_lease_may_expire_during_a_stop() {
    let out = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/object_client.py");
    let client = format!("python3 -S {script} {} honest", out.path().display());
    // The client keeps its locks in files, so the endpoint only has to accept connections.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("tcp://{}", listener.local_addr().unwrap());
    let test = TestRun::new(&out).endpoint(&url).option("--client", client);
    let running = test.options("--workload mutex --promise linearizable --time 8s --fail-fast").start();
    eventually("the load is under way", || history(out.path()).lines().count() > 60);

    let results = results_after_stop(running, 4, out.path());
    assert_eq!(results["valid"], true, "{results:#}");
    assert!(history(out.path()).contains("end-growler-stopped"));
}
