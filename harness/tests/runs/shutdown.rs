//! The fault `shutdown`, on a server that saves its data only when it exits, and on the bundled store.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;

use serde_json::{Value, json};

use crate::support::{TestRun, code, latest, stderr, stdout};

const SERVER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/snapshot_server.py");

/// Injects one fault into the toy server with these keys, or else into the bundled store. Returns the exit code, the output
/// and the fault's entry in the plan.
fn test(fault: &str, keys: Option<&str>) -> (i32, String, Value) {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let (plan, cluster, out) = (path("plan.json"), path("cluster.toml"), path("out"));
    let faults =
        json!([{"fault": fault, "targets": ["n1"], "planned": [2_000_000_000_u64, 2_500_000_000_u64]}]);
    fs::write(&plan, json!({"seed": 1, "main_start_ns": 0, "faults": faults}).to_string()).unwrap();
    let options = "--workload set --time 6s --concurrency 2 --keys 2 --recovery 60s --min-ok 20";
    let mut test = TestRun::new(&out).option("--plan", plan).options(options).without("--nodes");
    if let Some(keys) = keys {
        // No `exec`: the signal must reach the server behind the shell.
        let text = format!(
            "client = 'exec python3 -S {SERVER}'\n[nodes.n1]\nports = ['client']\n{keys}\n\
             run = 'python3 -S {SERVER} {{{{ port.client }}}} {{{{ data }}}}/saved; exit'\n"
        );
        fs::write(&cluster, text).unwrap();
        test = test.option("--cluster", cluster);
    }
    let output = test.output();
    let plan = crate::support::json(&latest(out.as_ref()).join("plan.json"));
    (code(output.status), stdout(&output) + &stderr(&output), plan["faults"][0].clone())
}

#[test]
#[ignore = "long"]
fn a_server_that_saves_on_exit_passes_shutdown_and_fails_kill() {
    let keys = Some("shutdown-signal = 'SIGINT'");
    let (code, said, fault) = test("shutdown", keys);
    assert_eq!((code, &fault["outcome"]), (0, &json!("installed")), "{said}\n{fault:#}");
    let evidence = &fault["evidence"]["processes"]["n1"];
    assert_eq!((&evidence["signal"], &evidence["killed"]), (&json!("SIGINT"), &json!(false)));

    let (code, said, _) = test("kill", keys);
    assert!(code == 1 && said.contains("lost-element"), "{said}");
}

#[test]
#[ignore = "long"]
fn a_server_that_ignores_the_signal_is_killed_and_the_plan_says_so() {
    let (_, said, fault) = test("shutdown", Some("shutdown-signal = 'SIGWINCH'\nshutdown-timeout = '200ms'"));
    assert_eq!(fault["evidence"]["processes"]["n1"]["killed"], true, "{said}\n{fault:#}");
    assert_eq!(fault["outcome"], "indeterminate");
    assert!(fault["reason"].as_str().unwrap().contains("SIGKILL"), "{fault:#}");
    assert!(!said.contains("node-crashed"), "{said}");
}

#[test]
fn the_bundled_store_exits_cleanly_on_sigterm() {
    let (code, said, fault) = test("shutdown", None);
    assert_eq!((code, &fault["outcome"]), (0, &json!("installed")), "{said}\n{fault:#}");
    let evidence = &fault["evidence"]["processes"]["n1"];
    assert_eq!((&evidence["signal"], &evidence["exit_code"]), (&json!("SIGTERM"), &json!(0)));
}
