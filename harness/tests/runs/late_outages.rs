//! A node that stops serving after the last recovery. `results/src/verdict/nodes/tests.rs` has the other outages.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;

use nix::sys::signal::{Signal, kill};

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
    assert_eq!(serde_json::from_slice::<serde_json::Value>(&checked.stdout).unwrap(), results);
}
