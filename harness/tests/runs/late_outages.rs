//! A node that stops serving after the last recovery. `results/src/verdict/nodes/tests.rs` has the other outages.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::process::Command;

use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use super::endpoints::plan_of_delays;
use crate::support::{TestRun, children_of, code, eventually, json, latest};

#[test]
#[ignore = "long"]
fn a_run_does_not_pass_if_a_bundled_node_hangs_after_the_last_recovery() {
    let out = tempfile::tempdir().unwrap();
    let test = TestRun::new(&out).option("--plan", plan_of_delays(out.path(), &[[0, 1]]));
    let running = test.options("--nodes 3 --time 10m --max-requests 1500 --recovery 10s").start();

    eventually("the load has long outlasted the fault", || {
        let history = fs::read_to_string(out.path().join("latest/history.jsonl")).unwrap_or_default();
        history.split_once("heal-delay").is_some_and(|(_, later)| later.lines().count() > 600)
    });
    kill(children_of(running.pid())[0], Signal::SIGSTOP).unwrap();

    let (status, said) = running.wait();
    let results = json(&latest(out.path()).join("results.json"));
    // Beside other tests, the machine may be busy.
    let is_busy = results["reasons"].to_string().contains("the machine was busy");
    assert!(code(status) == 1 || (is_busy && code(status) == 3), "{said:#?}");
    assert!(results["reasons"].to_string().contains("after the end of the load"), "{results}");

    let run = latest(out.path());
    let events = fs::read_to_string(run.join("node-events.jsonl")).unwrap();
    for event in ["begin", "leads", "fault", "probes", "final-reads", "end"] {
        assert!(events.contains(&format!(r#"{{"event":"{event}","#)), "{event}: {events}");
    }
    let checked = crate::support::run(&["check", "--json", run.to_str().unwrap()]);
    assert_eq!(serde_json::from_slice::<Value>(&checked.stdout).unwrap(), results);
}

#[test]
#[ignore = "long"]
fn a_busy_machine_does_not_excuse_a_node_that_hangs_although_it_gets_cpu() {
    // The processes that this thread starts share its core with one that takes all spare time.
    let mut core = CpuSet::new();
    core.set(sched_getcpu().unwrap()).unwrap();
    sched_setaffinity(Pid::from_raw(0), &core).unwrap();
    let spin = ["-n", "19", "timeout", "200", "sh", "-c", "while :; do :; done"];
    let mut spinner = Command::new("nice").args(spin).spawn().unwrap();

    let out = tempfile::tempdir().unwrap();
    let mut running = TestRun::new(&out).options("--time 5s --rate 20 --recovery 4s").start();
    running.wait_for_line("main");
    kill(children_of(running.pid())[0], Signal::SIGSTOP).unwrap();
    let (status, said) = running.wait();
    kill(Pid::from_raw(spinner.id().cast_signed()), Signal::SIGTERM).unwrap();
    spinner.wait().unwrap();

    let events = fs::read_to_string(latest(out.path()).join("node-events.jsonl")).unwrap();
    let wait = events.lines().find(|line| line.contains("cpu-wait")).expect(&events);
    let wait: Value = serde_json::from_str(wait).unwrap();
    let [waited, measured] = ["waited_ns", "measured_ns"].map(|name| wait[name].as_u64().unwrap());
    // Beside other tests, the run may really be starved.
    assert_eq!(code(status), if waited < measured / 2 { 1 } else { 3 }, "{wait}: {said:#?}");
}
