//! `growler test --endpoint`, end to end: against the bundled store served by itself, and against a server
//! that is slow on purpose. No other software is needed; `tools/systems/endpoints` tests servers of others.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::support::fixture::recorded_run;
use crate::support::http::{self, Message};
use crate::support::ports::reserve_address;
use crate::support::store::Store;
use crate::support::{TestRun, code, eventually, json, latest, run, stderr, stdout};
use nix::sys::signal::Signal;
use serde_json::json;

/// A test of this endpoint with these further arguments, run to its end.
fn test(url: &str, out: &Path, more: &[&str]) -> Output {
    TestRun::new(out).endpoint(url).options("--seed 1").args(more).output()
}

#[test]
#[ignore = "long"]
fn tables_carry_the_runs_id_and_are_removed_also_after_ctrl_c_in_each_phase() {
    let store = Store::start(&["--nodes", "1"]);
    for (phase, faults) in [
        ("set-up", "none"),
        ("warm-up", "none"),
        ("main", "none"),
        ("recovery", "delay"),
        ("final reads", "none"),
        ("tear-down", "none"),
    ] {
        let out = tempfile::tempdir().unwrap();
        let mut running =
            TestRun::new(&out).endpoint(store.url()).args(&["--time", "4s", "--faults", faults]).start();
        running.wait_for_line(phase);
        if phase == "main" {
            let run = latest(out.path());
            let id: String = run.file_name().unwrap().to_string_lossy().replace('.', "");
            let prefix = format!("growler-{id}");
            let tables = store.tables();
            assert!(!tables.is_empty() && tables.iter().all(|t| t.starts_with(&prefix)), "{tables:?}");
        }
        running.signal(Signal::SIGINT);
        let (status, said) = running.wait();
        assert_eq!(code(status), 130, "interrupted in {phase}: {said:#?}");
        assert_eq!(store.tables(), Vec::<String>::new(), "interrupted in {phase}");
    }
}

#[test]
fn a_run_that_is_not_interrupted_removes_its_tables_too_and_keeps_no_secret() {
    let store = Store::start(&["--nodes", "1"]);
    let out = tempfile::tempdir().unwrap();
    let finished = TestRun::new(&out)
        .endpoint(store.url())
        .options("--workload cas-register --min-ok 50")
        .measuring_sensitivity()
        .command()
        .env("AWS_ACCESS_KEY_ID", "AKIDTEST")
        .env("AWS_SECRET_ACCESS_KEY", "verysecret")
        .env("AWS_SESSION_TOKEN", "alsosecret")
        .env("RUST_LOG", "trace")
        .output()
        .unwrap();
    assert_eq!(code(finished.status), 0, "{}", stderr(&finished));
    assert_eq!(store.tables(), Vec::<String>::new());
    assert_is_summary(&stdout(&finished));
    let mut texts = vec![stdout(&finished), stderr(&finished)];
    for entry in std::fs::read_dir(latest(out.path())).unwrap().flatten() {
        if entry.file_type().unwrap().is_file() {
            texts.push(String::from_utf8_lossy(&std::fs::read(entry.path()).unwrap()).into_owned());
        }
    }
    assert!(texts.len() > 5);
    assert!(!texts.iter().any(|text| text.contains("verysecret") || text.contains("alsosecret")));
}

#[track_caller]
fn assert_is_summary(summary: &str) {
    assert!(summary.starts_with("verdict: pass\n") && !summary.contains("cas fail: "), "{summary}");
    assert!(summary.lines().count() <= 15 && !summary.contains("sensitivity: "), "{summary}");
}

#[test]
#[ignore = "long"]
fn a_pass_prints_a_summary_and_the_details_on_request() {
    let (_copy, folder) = recorded_run("cas-register");
    assert_is_summary(&stdout(&run(&["check", folder.to_str().unwrap()])));
    let details = stdout(&run(&["check", "-v", folder.to_str().unwrap()]));
    assert!(details.contains("\n  stale-read ") && details.contains("\n  cas fail: "), "{details}");
}

#[test]
#[ignore = "long"]
fn the_bank_is_refused_by_name_where_there_are_no_transactions() {
    let store = Store::start(&["--store", "quorum"]);
    let out = tempfile::tempdir().unwrap();
    let refused = test(store.url(), out.path(), &["--workload", "bank"]);
    assert_eq!(code(refused.status), 254, "{}", stdout(&refused));
    let said = stdout(&refused);
    assert!(said.contains("cannot run the bank workload: it does not support Transact"), "{said}");
    assert!(!said.contains("bank: ") && !said.contains("operations were ok"), "nothing was judged: {said}");
    assert_eq!(store.tables(), Vec::<String>::new());
}

#[test]
#[ignore = "long"]
fn carts_are_refused_by_name_where_no_versions_are_kept() {
    let store = Store::start(&["--nodes", "1"]);
    let out = tempfile::tempdir().unwrap();
    let refused = test(store.url(), out.path(), &["--workload", "cart", "--promise", "eventual"]);
    assert_eq!(code(refused.status), 254, "{}", stdout(&refused));
    assert!(stdout(&refused).contains("keeps no versions"), "{}", stdout(&refused));
    let results = json(&latest(out.path()).join("results.json"));
    assert_eq!(results["verdict"], "usage", "{results}");
    assert_eq!(code(run(&["check", latest(out.path()).to_str().unwrap()]).status), 254, "checked again");
}

#[test]
#[ignore = "long"]
fn faults_that_the_target_cannot_take_are_skipped_and_told_where_that_is_asked_for() {
    let store = Store::start(&["--nodes", "1"]);
    let out = tempfile::tempdir().unwrap();
    let finished =
        test(store.url(), out.path(), &["--min-ok", "50", "--faults", "kill", "--skip-impossible"]);
    let said = stdout(&finished);
    assert_eq!(code(finished.status), 0, "{said}");
    assert!(said.contains("note: the fault kill needs") && said.contains("skipped"), "{said}");
}

#[test]
#[ignore = "long"]
fn an_endpoint_that_goes_away_is_no_violation_although_its_link_had_faults() {
    let store = Store::start(&["--nodes", "1"]);
    let out = tempfile::tempdir().unwrap();
    let mut running = TestRun::new(&out)
        .endpoint(store.url())
        .options("--time 4s --recovery 2s --faults partition")
        .start();
    running.wait_for_line("main");
    drop(store);

    let (status, said) = running.wait();
    assert_eq!(code(status), 4, "{said:#?}");
    let results = json(&latest(out.path()).join("results.json"));
    assert!(results["reasons"].to_string().contains("became unreachable"), "{results}");
    assert_eq!(results["valid"], true, "{results}");
}

/// Writes a plan that delays the clients' requests in these periods, and returns its path.
pub(super) fn plan_of_delays(directory: &Path, seconds: &[[u64; 2]]) -> PathBuf {
    let detail = json!({"links": {"n1": ["clients"]}, "delay_ms": 5});
    let faults = seconds.iter().map(|period| {
        let planned = period.map(|second| second * 1_000_000_000);
        json!({"fault": "delay", "targets": ["n1"], "detail": detail, "planned": planned})
    });
    let file = directory.join("delays.json");
    std::fs::write(&file, json!({"main_start_ns": 0, "faults": Vec::from_iter(faults)}).to_string()).unwrap();
    file
}

#[test]
#[ignore = "long"]
fn a_spent_cap_ends_the_load_and_says_nothing_against_the_endpoint() {
    let store = Store::start(&["--nodes", "1"]);
    // Delays, in seconds of the main phase. The cap is spent during the first, and long before the second.
    const REACHED: [u64; 2] = [0, 500];
    const UNREACHED: [u64; 2] = [550, 560];
    for (cap, min_ok, delays, expected) in [
        ("30", "500", &[][..], 3),
        ("400", "300", &[], 0),
        ("400", "300", &[UNREACHED], 3),
        ("600", "300", &[REACHED, UNREACHED], 0),
    ] {
        let out = tempfile::tempdir().unwrap();
        let mut test = TestRun::new(&out).endpoint(store.url()).options("--seed 1 --time 10m --timeout 30s");
        if !delays.is_empty() {
            test = test.option("--plan", plan_of_delays(out.path(), delays));
        }
        let finished = test.args(&["--max-requests", cap, "--min-ok", min_ok]).output();
        let results = json(&latest(out.path()).join("results.json"));
        assert_eq!(code(finished.status), expected, "{cap} {delays:?}: {results}");
        let is_untested =
            results["reasons"].to_string().contains("before the requested fault delay could take effect");
        assert_eq!(is_untested, delays == [UNREACHED], "{results}");
        assert_eq!(results["valid"], true, "{cap}: {results}");
        let ok = results["stats"]["ok"].as_u64().unwrap();
        assert!(ok <= cap.parse().unwrap(), "{results}");
        assert_eq!(store.tables(), Vec::<String>::new(), "{cap}");
        let cost = format!("the cap of {cap} requests ended the load after ");
        let page = |name| std::fs::read_to_string(latest(out.path()).join(name)).unwrap();
        let told = [stdout(&finished), page("results.json"), page("summary.md"), page("index.html")];
        assert!(told.iter().all(|text| text.contains(&cost)), "{told:?}");
        let unreached = "planned faults that were not reached: ";
        assert!(delays.is_empty() || results["notes"].to_string().contains(unreached), "{results}");
    }
}

/// A server that makes a table some time after it was asked to, whether or not anybody waits for the answer.
struct Slow {
    url: String,
    tables: Arc<Mutex<BTreeSet<String>>>,
    asked: Arc<AtomicBool>,
}

impl Slow {
    fn start(makes_after: Duration) -> Self {
        let tables = Arc::new(Mutex::default());
        let asked = Arc::new(AtomicBool::new(false));
        let url = http::server({
            let tables = Arc::clone(&tables);
            let asked = Arc::clone(&asked);
            move |request| answer(request, makes_after, &tables, &asked)
        });
        Self { url, tables, asked }
    }
}

fn answer(
    request: &Message,
    makes_after: Duration,
    tables: &Mutex<BTreeSet<String>>,
    asked: &AtomicBool,
) -> Message {
    let table = request.json()["TableName"].as_str().unwrap_or_default().to_owned();
    match request.operation() {
        "CreateTable" => {
            asked.store(true, Ordering::SeqCst);
            std::thread::sleep(makes_after);
            tables.lock().unwrap().insert(table);
            Message::response(200, "{}")
        }
        "DeleteTable" if tables.lock().unwrap().remove(&table) => Message::response(200, "{}"),
        _ => Message::response(
            400,
            r#"{"__type":"com.amazonaws.dynamodb.v20120810#ResourceNotFoundException"}"#,
        ),
    }
}

#[test]
#[ignore = "long"]
fn a_table_that_is_made_after_the_user_interrupted_is_removed_too() {
    let slow = Slow::start(Duration::from_millis(500));
    let out = tempfile::tempdir().unwrap();
    let running = TestRun::new(&out).endpoint(&slow.url).start();
    eventually("a table is asked for", || slow.asked.load(Ordering::SeqCst));
    running.signal(Signal::SIGINT);
    let (status, said) = running.wait();
    assert_eq!(code(status), 130, "{said:#?}");
    assert_eq!(*slow.tables.lock().unwrap(), BTreeSet::new());
}

#[test]
#[ignore = "long"]
fn nobody_at_an_endpoint_is_told_at_once_with_and_without_a_proxy_between() {
    let url = format!("http://{}", reserve_address());
    for faults in ["none", "partition"] {
        let out = tempfile::tempdir().unwrap();
        let finished = test(&url, out.path(), &["--time", "10s", "--faults", faults]);
        assert_eq!(code(finished.status), 4, "{}", stdout(&finished));
        let said = stdout(&finished);
        assert!(said.contains(&format!("cannot reach {url}")) && !said.contains("left behind"), "{said}");
    }
}
