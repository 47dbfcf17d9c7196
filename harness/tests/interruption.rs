//! Ctrl-C in every phase, once and twice, and `kill -9` of the harness: nothing is left behind, nothing that
//! was recorded is lost, and the next run works.

use std::process::Command;

use nix::sys::signal::Signal;

use crate::support::store::Store;
use crate::support::{
    Running, TestRun, children_of, code, eventually, exists, json, latest, run, state_of, stderr,
};

#[test]
#[ignore = "long"]
fn one_interruption_in_each_phase_ends_the_run_in_order() {
    let phases = ["set-up", "warm-up", "main", "recovery", "final reads"];
    for (at, phase) in phases.into_iter().enumerate() {
        let out = tempfile::tempdir().unwrap();
        let mut running = TestRun::new(&out).options("--nodes 3 --faults kill --time 4s --rate 30").start();
        running.wait_for_line(phase);
        let nodes = children_of(running.pid());
        running.signal(Signal::SIGINT);
        let (status, said) = running.wait();
        assert_eq!(code(status), 130, "interrupted in {phase}: {said:#?}");
        assert!(nodes.iter().all(|n| !exists(*n)), "interrupted in {phase}: a node is left behind");
        let folder = latest(out.path());
        let results = json(&folder.join("results.json"));
        assert_eq!(results["verdict"], "interrupted", "{phase}: {results}");
        assert!(folder.join("index.html").exists(), "interrupted in {phase}: no report");
        // Where the machine is busy the phase may be over before the signal is there.
        let told =
            phases[at..].iter().any(|later| results["reasons"][0] == format!("interrupted during {later}"));
        assert!(told, "interrupted in {phase}: {results}");
        let checked = run(&["check", folder.to_str().unwrap(), "--json"]);
        assert_eq!(code(checked.status), 130, "interrupted in {phase}: {}", stderr(&checked));
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&checked.stdout).unwrap(), results);
    }
}

#[test]
#[ignore = "long"]
fn two_interruptions_in_a_row_end_it_at_once_and_still_leave_nothing_behind() {
    for phase in ["set-up", "main", "recovery"] {
        let out = tempfile::tempdir().unwrap();
        let mut running = TestRun::new(&out).options("--nodes 3 --faults pause --time 4s --rate 30").start();
        running.wait_for_line(phase);
        let nodes = children_of(running.pid());
        running.signal(Signal::SIGINT);
        std::thread::yield_now();
        running.signal(Signal::SIGINT);
        let (status, said) = running.wait();
        assert_eq!(code(status), 130, "interrupted twice in {phase}: {said:#?}");
        assert!(nodes.iter().all(|n| !exists(*n)), "interrupted twice in {phase}: a node is left behind");
    }
}

#[test]
fn a_killed_harness_leaves_a_history_that_can_be_checked_and_no_process() {
    let out = tempfile::tempdir().unwrap();
    let mut running = TestRun::new(&out).options("--nodes 3 --faults pause --time 90s --seed 5").start();
    running.wait_for_line("main");
    let nodes = children_of(running.pid());
    assert_eq!(nodes.len(), 3, "three nodes run");
    let history = || std::fs::read_to_string(latest(out.path()).join("history.jsonl")).unwrap_or_default();
    eventually("operations are recorded", || history().matches(r#""type":"ok""#).count() > 100);
    eventually("a node is stopped", || nodes.iter().any(|n| state_of(*n) == Some('T')));
    running.signal(Signal::SIGKILL);
    let (status, _) = running.wait();
    assert_eq!(status.code(), None, "it was killed");
    eventually("all nodes are gone, the stopped one too", || nodes.iter().all(|n| !exists(*n)));
    let checked = run(&["check", latest(out.path()).to_str().unwrap(), "--json"]);
    assert_eq!(code(checked.status), 130, "{}", stderr(&checked));
    let verdict: serde_json::Value = serde_json::from_slice(&checked.stdout).unwrap();
    assert!(verdict["stats"]["ok"].as_u64().unwrap() > 100, "{verdict}");
    assert_eq!(verdict["checks"]["linearizable"]["valid"], true, "{verdict}");
    let next = TestRun::new(&out).options("--min-ok 50").output();
    assert_eq!(code(next.status), 0, "the next run: {}", stderr(&next));
}

#[test]
#[ignore = "long"]
fn a_hangup_cleans_up_even_if_it_comes_again() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let test = TestRun::new(&out).endpoint(store.url()).options("--rate 20 --time 10m");
    let mut command = Command::new("env");
    command.args(["--default-signal=HUP", env!("CARGO_BIN_EXE_growler"), "test"]);
    command.args(test.arguments()).env_remove("GITHUB_STEP_SUMMARY");
    let mut running = Running::of(command);
    running.wait_for_line("main");
    eventually("the run ends", || {
        running.signal(Signal::SIGHUP);
        !exists(running.pid())
    });
    let (status, said) = running.wait();
    assert_eq!(code(status), 130, "{said:#?}");
    assert_eq!(json(&latest(out.path()).join("results.json"))["verdict"], "interrupted");
    assert_eq!(store.tables(), [""; 0]);
}

#[test]
#[ignore = "long"]
fn the_two_signals_of_a_cancelled_job_leave_no_table() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let mut running = TestRun::new(&out).endpoint(store.url()).options("--rate 20 --time 10m").start();
    running.wait_for_line("main");
    running.signal(Signal::SIGINT);
    running.signal(Signal::SIGTERM);
    let (status, said) = running.wait();
    assert_eq!(code(status), 130, "{said:#?}");
    assert_eq!(store.tables(), [""; 0]);
}

#[test]
#[ignore = "long"]
fn an_ignored_hangup_stays_ignored() {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new("nohup");
    command.args([env!("CARGO_BIN_EXE_growler"), "test"]);
    command.args(TestRun::new(&out).options("--min-ok 50").arguments()).env_remove("GITHUB_STEP_SUMMARY");
    let mut running = Running::of(command);
    running.wait_for_line("warm-up");
    running.signal(Signal::SIGHUP);
    let (status, said) = running.wait();
    assert_eq!(code(status), 0, "{said:#?}");
}
