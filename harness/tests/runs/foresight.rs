//! What can be known before a run: what an endpoint offers, and what a run would do there.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use crate::support::store::Store;
use crate::support::{code, run, stderr, stdout};

/// Nobody answers there.
const NOBODY: &str = "http://127.0.0.1:1";

#[test]
fn an_endpoint_is_asked_which_workloads_it_can_run() {
    let store = Store::start(&["--nodes", "1"]);
    let finished = run(&["doctor", "--endpoint", store.url()]);
    let said = stdout(&finished);
    assert_eq!(code(finished.status), 0, "{said}{}", stderr(&finished));
    let line = |name: &str| said.lines().find(|line| line.starts_with(name)).unwrap().to_owned();
    assert!(line("cas-register").ends_with("runs"), "{said}");
    assert!(line("cart").contains("NO: it keeps no versions"), "{said}");
    assert!(said.contains("dynamodb:CreateTable") && said.contains("table/growler-*"), "{said}");
    assert_eq!(store.tables(), [""; 0], "all is removed again");

    let silence = run(&["doctor", "--endpoint", NOBODY]);
    assert_eq!(code(silence.status), 4, "{}", stdout(&silence));
    assert!(stderr(&silence).contains("cannot reach"), "{}", stderr(&silence));
}

#[test]
fn a_dry_run_checks_the_options_and_sends_nothing() {
    let dry = ["test", "--dry-run", "--endpoint", NOBODY, "--seed", "3", "--rate", "50"];
    let finished = run(&[&dry[..], &["--max-requests", "1000"]].concat());
    assert_eq!(code(finished.status), 0, "{}", stderr(&finished));
    let said = stdout(&finished);
    assert!(said.contains("seed 3") && said.contains("about 1000 (--max-requests 1000)"), "{said}");
    let wrong = run(&[&dry[..], &["--faults", "kill"]].concat());
    assert_eq!(code(wrong.status), 254, "{}", stdout(&wrong));
}

/// The warning of a dry run, and the value that it advises for an option.
fn advice(command: &str, option: &str) -> (String, Option<String>) {
    let words = format!("{command} --endpoint {NOBODY} --dry-run");
    let finished = run(&Vec::from_iter(words.split_whitespace()));
    let said = stderr(&finished);
    assert_eq!(code(finished.status), 0, "{said}");
    let advised = ["use", "or"].iter().find_map(|word| said.split_once(&format!("{word} {option} ")));
    let value = advised.and_then(|(_, rest)| rest.split([',', '\n']).next()).map(str::to_owned);
    (said, value)
}

#[test]
fn a_plan_that_is_too_small_is_told_the_least_that_would_do() {
    for (command, option, given) in [
        ("test --workload cas-register", "--rate", "10"),
        ("test --workload cas-register --rate 10", "--time", "30s"),
        ("test --seed 1 --slo read.p99.9<1s", "--rate", "100"),
        ("test --workload batch --rate 500", "--max-read-units", "1000"),
        ("test --workload restore --time 10m --rate 50", "--max-write-units", "20000"),
        ("audit", "--rate", "50"),
        ("audit --rate 50", "--time", "5m"),
        ("audit --rate 1000", "--max-write-units", "20000"),
    ] {
        let with = |value: &str| advice(&format!("{command} {option} {value}"), option);
        let (said, advised) = with(given);
        let advised = advised.unwrap_or_else(|| panic!("{command} {option}: {said}"));
        assert_eq!(with(&advised).0, "", "{command} {option} {advised}");
        let number = advised.trim_end_matches('s');
        let less = advised.replace(number, &(number.parse::<u64>().unwrap() * 97 / 100).to_string());
        assert!(with(&less).0.starts_with("warning: "), "{command} {option} {less}");
    }
}

#[test]
fn a_run_that_is_too_small_says_so_first_and_passes_with_the_advised_cap() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let test = "test --seed 1 --workload cas-register --time 2m --timeout 30s --slo p99<1m --max-requests";
    let with = |cap: &str| {
        let words = format!("{test} {cap} --endpoint {} --out {}", store.url(), out.path().display());
        run(&Vec::from_iter(words.split_whitespace()))
    };
    let small = with("300");
    assert!(code(small.status) == 3 && stderr(&small).starts_with("warning: this run may not"), "{small:?}");
    let enough = with(&advice(&format!("{test} 300"), "--max-requests").1.unwrap());
    assert!(code(enough.status) == 0 && !stderr(&enough).contains("may not reach"), "{enough:?}");
}
