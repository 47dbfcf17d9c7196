//! What can be known before a run: what an endpoint offers, and what a run would do there.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use crate::support::store::Store;
use crate::support::{code, run, stderr, stdout};

/// Nobody answers there.
const NOBODY: &str = "http://127.0.0.1:1";

#[test]
#[ignore = "long"]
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
    assert!(
        !said.contains("IAM policy") && stdout(&run(&[&dry[..], &["-v"]].concat())).contains("IAM policy")
    );
    let wrong = run(&[&dry[..], &["--faults", "kill"]].concat());
    assert_eq!(code(wrong.status), 254, "{}", stdout(&wrong));
}

/// The warning of a dry run, and each set of options that it advises.
fn advice(command: &str) -> (String, Vec<String>) {
    let words = format!("{command} --endpoint {NOBODY} --dry-run");
    let finished = run(&Vec::from_iter(words.split_whitespace()));
    let said = stderr(&finished);
    assert_eq!(code(finished.status), 0, "{said}");
    let choices = said.lines().filter_map(|line| line.strip_prefix("  use ").or(line.strip_prefix("  or ")));
    let choices = choices.map(str::to_owned).collect();
    (said, choices)
}

/// The command with other values for these options.
fn with(command: &str, options: &str) -> String {
    let mut words = Vec::from_iter(command.split(' '));
    for pair in Vec::from_iter(options.split(' ')).chunks(2) {
        match words.iter().position(|word| *word == pair[0]) {
            Some(at) => words[at + 1] = pair[1],
            None => words.extend(pair),
        }
    }
    words.join(" ")
}

#[test]
#[ignore = "long"]
fn a_plan_that_is_too_small_is_told_the_least_that_would_do() {
    for (command, expected) in [
        ("test --workload cas-register --rate 10", "--rate --time"),
        ("test --workload item --allow-remote --rate 50 --max-requests 900", "--rate --time"),
        ("test --seed 1 --slo read.p99.9<1s --rate 100", "--rate --time"),
        ("test --slo availability>=99.999%", "--time"),
        ("test --workload batch --rate 30 --max-read-units 500", "--max-read-units"),
        ("test --workload restore --time 10m --rate 50 --max-write-units 20000", "--max-write-units --rate"),
        ("test --workload restore --time 3m --max-write-units 20000", "--rate"),
        ("audit --allow-remote --rate 50 --max-write-units 20000 --max-read-units 20000", "--rate --time"),
        ("audit --rate 1000 --max-write-units 20000", "--max-write-units"),
    ] {
        let (said, choices) = advice(command);
        let firsts = Vec::from_iter(choices.iter().map(|choice| choice.split(' ').next().unwrap()));
        assert_eq!(firsts.join(" "), expected, "{command}: {said}");
        for choice in &choices {
            let advised = with(command, choice);
            assert_eq!(advice(&advised).0, "", "{advised}");
            for pair in Vec::from_iter(choice.split(' ')).chunks(2) {
                let number = pair[1].trim_end_matches('s');
                let less = pair[1].replace(number, &(number.parse::<u64>().unwrap() * 9 / 10).to_string());
                let smaller = with(&advised, &format!("{} {less}", pair[0]));
                assert!(advice(&smaller).0.starts_with("warning: "), "{smaller}");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn an_audit_and_a_watch_print_their_policy_and_no_value_that_was_not_given() {
    let audit = stdout(&run(&["audit", "--endpoint", NOBODY, "--rate", "300", "--dry-run", "-v"]));
    assert!(audit.contains("(limited by --rate)") && audit.contains("table/growler-*"), "{audit}");
    let watch = stdout(&run(&[
        "watch",
        "--endpoint",
        NOBODY,
        "--workload",
        "set",
        "--carried-keys",
        "0",
        "--dry-run",
        "-v",
    ]));
    // A single run of `set` deletes no item.
    assert!(watch.contains("dynamodb:DeleteItem") && watch.contains("table/growler-*"), "{watch}");
}

#[test]
#[ignore = "long"]
fn a_rate_too_low_for_contention_needs_none() {
    for command in
        ["test --workload item --rate 50", "test --workload register --rate 20 --allow-remote", "audit"]
    {
        assert_eq!(advice(command).0, "", "{command}");
    }
}

#[test]
#[ignore = "long"]
fn a_run_that_is_too_small_says_so_first_and_passes_with_the_advised_cap() {
    let (store, out) = (Store::start(&["--nodes", "1"]), tempfile::tempdir().unwrap());
    let test = "test --seed 1 --time 5m --timeout 30s --max-requests 300";
    let run_it = |command: &str| {
        let words = format!("{command} --endpoint {} --out {}", store.url(), out.path().display());
        run(&Vec::from_iter(words.split_whitespace()))
    };
    let small = run_it(test);
    assert!(stderr(&small).starts_with("warning: this run may not"), "{small:?}");
    assert!(stdout(&small).contains("operations were ok, and --min-ok requires 500"), "{small:?}");
    // The cap refuses the final reads of `set`. That makes the verdict unknown if `set` happened to get enough operations to count.
    let is_set_undecided = stdout(&small).contains("set: the check convergence could not decide");
    assert_eq!(code(small.status), if is_set_undecided { 2 } else { 3 }, "{small:?}");
    let enough = run_it(&with(test, &advice(test).1[0]));
    assert!(code(enough.status) == 0 && !stderr(&enough).contains("may not reach"), "{enough:?}");
}
