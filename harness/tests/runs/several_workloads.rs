//! Runs of several workloads: one verdict, which every later command gives too.

use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::store::Store;
use crate::support::{TestRun, code, json, latest, run, stderr, stdout};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/file_client.py");
const OTHERS: [&str; 4] = ["cas-register", "list-append", "bank", "set"];

fn default_test(out: &Path) -> TestRun {
    TestRun::new(out).without("--workload").options("--seed 1 --rate 300 --time 3s")
}

/// Asserts the exit code of a command, and returns its standard output.
fn printed(expected: i32, output: &std::process::Output) -> String {
    assert_eq!(code(output.status), expected, "{}{}", stdout(output), stderr(output));
    stdout(output)
}

#[test]
fn a_pass_names_what_it_tested_and_what_it_did_not_and_leaves_no_table() {
    let (out, store) = (tempfile::tempdir().unwrap(), Store::start(&["--nodes", "1"]));
    let said = printed(0, &default_test(out.path()).endpoint(store.url()).output());

    assert!(
        said.contains(
            "tested: register, cas-register, list-append and bank against dynamodb-region, set against"
        ),
        "{said}"
    );
    assert!(said.contains("not tested: indexes, streams") && said.lines().count() <= 15, "{said}");
    assert_eq!(store.tables(), [""; 0]);

    let folder = latest(out.path());
    assert_eq!(json(&folder.join("test.json"))["other_workloads"], json!(OTHERS));
    let checked = printed(0, &run(&["check", "--json", folder.to_str().unwrap()]));
    assert_eq!(serde_json::from_str::<Value>(&checked).unwrap(), json(&folder.join("results.json")));
}

#[test]
fn a_violation_in_another_workload_fails_the_run_and_every_view_of_it() {
    let out = tempfile::tempdir().unwrap();
    let test = TestRun::new(out.path()).options("--workload register,cas-register --bug condition-ignored");
    let said = printed(1, &test.options("--seed 1 --rate 400 --time 4s --keys 2").output());
    assert!(said.contains(" in cas-register: ") && said.contains("INVALID in cas-register"), "{said}");

    let folder = latest(out.path());
    let findings = json(&folder.join("results.json"))["findings"].take();
    assert!(findings.as_array().unwrap().iter().all(|one| one["workload"] == "cas-register"), "{findings}");
    let text = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
    assert!(text("junit.xml").contains("<failure"));
    assert!(text("index.html").replace("&#x2f;", "/").contains("workloads/cas-register/index.html"));

    let path = folder.to_str().unwrap();
    assert!(printed(1, &run(&["check", path])).contains("INVALID in cas-register"));
    printed(0, &run(&["report", path]));
    assert!(text("junit.xml").contains("<failure"));
    printed(0, &run(&["repro", path]));
}

#[test]
fn an_interrupted_run_deletes_the_tables_of_every_workload() {
    let (out, store) = (tempfile::tempdir().unwrap(), Store::start(&["--nodes", "1"]));
    let test = TestRun::new(out.path()).without("--workload").options("--time 5m").endpoint(store.url());
    let mut running = test.start();
    running.wait_for_line("main");
    assert!(store.tables().len() > OTHERS.len(), "{:?}", store.tables());

    running.signal(Signal::SIGINT);
    assert_eq!(code(running.wait().0), 130);
    assert_eq!(store.tables(), [""; 0]);
}

/// The client keeps all keys in one directory, so workloads that shared one would read each other's values.
#[test]
#[ignore = "long"]
fn the_workloads_of_an_external_client_have_keys_of_their_own() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for (habit, expected) in [("honest", 0), ("lie", 1)] {
        let (out, data) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let test = default_test(out.path()).endpoint(&format!("files://{}", listener.local_addr().unwrap()));
        let client = format!("python3 -S {CLIENT} {} {habit}", data.path().display());
        printed(expected, &test.option("--client", client).options("--concurrency 3 --keys 4").output());

        assert_eq!(json(&latest(out.path()).join("test.json"))["other_workloads"], json!(OTHERS));
        let mut files = std::fs::read_dir(data.path()).unwrap().map(|entry| entry.unwrap().file_name());
        assert!(files.any(|name| name.to_string_lossy().contains("-cas-register-k")));
    }
}
