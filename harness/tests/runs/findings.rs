//! Findings have true names and sentences, and no pass hides one.

use std::path::Path;

use serde_json::Value;

use crate::support::{code, json, run, stderr, stdout};

const CASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases/findings");

/// The exit code and output of `growler check` with a file of the cases and these options.
fn check(file: &str, options: &[&str]) -> (i32, String) {
    let output = run(&[&["check", &format!("{CASES}/{file}")], options].concat());
    (code(output.status), stdout(&output) + &stderr(&output))
}

fn texts(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().map(|text| text.as_str().unwrap()).collect()
}

#[test]
fn every_case_gives_its_listed_result() {
    let cases = json(&Path::new(CASES).join("cases.json"));
    let mut wrong = Vec::new();
    for case in cases.as_array().unwrap() {
        let arguments = texts(&case["args"]);
        let (exit, printed) = check(arguments[0], &arguments[1..]);
        let is_right = case["exit"].as_array().unwrap().contains(&exit.into())
            && texts(&case["must_say"]).iter().all(|text| printed.contains(text))
            && !texts(&case["must_not_say"]).iter().any(|text| printed.contains(text));
        if !is_right {
            wrong.push(format!("{case}\nexit code {exit}\n{printed}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_history_whose_main_check_examined_nothing_is_vacuous_and_names_the_model_that_fits() {
    let (exit, printed) = check("nats-280-lost.jsonl.zst", &[]);
    assert_eq!(exit, 3, "{printed}");
    for text in [
        "the check linearizable examined nothing",
        "--promise eventual",
        "model: set (inferred); consistency model: linearizable (its default)",
    ] {
        assert!(printed.contains(text), "{text}: {printed}");
    }
}

#[test]
fn the_terminal_gives_the_true_total() {
    let (exit, printed) = check("nats-280-lost.jsonl.zst", &["--promise", "eventual"]);
    assert!(exit == 1 && printed.contains("lost-element") && printed.contains("(and 279 more)"), "{printed}");
}

#[test]
fn results_have_the_facts_of_each_finding_and_the_anomalies_are_their_view() {
    let (_, printed) = check("lagging-replica-a.jsonl", &["--json"]);
    let results: Value = serde_json::from_str(&printed).unwrap();
    let finding = &results["findings"][0];
    assert_eq!((&finding["type"], &finding["facts"]["family"]), (&"stale-read".into(), &"register".into()));
    let anomaly = &results["checks"][finding["check"].as_str().unwrap()]["anomalies"][0];
    for (field, value) in anomaly.as_object().unwrap() {
        assert_eq!(&finding[field], value, "{field}");
    }
}

#[test]
fn an_allowed_finding_does_not_stand_in_for_the_same_finding_of_another_check() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases/sessions-phantom.jsonl");
    let allowing =
        |name| run(&["check", file, "--model", "register", "--promise", "causal", "--allow", name]);
    let output = allowing("causality-violated");
    assert!(code(output.status) == 1 && stdout(&output).contains("phantom-value"), "{}", stdout(&output));
}
