//! The report, the bug report and the script of a finding of the check `api`, from a small history.

use std::fs;

use growler_checker::history::{Event, History};
use growler_checker::{Options, evaluate};
use growler_results::RunFolder;
use growler_results::views::report;
use growler_results::views::repro::Repro;
use serde_json::{Value, json};

use crate::support::verdicts::{checked, results_of};

/// A run in which an update of `l[0]` removed the wrong element, and a GetItem shows it.
fn run(out: &std::path::Path, element: &str) -> RunFolder {
    let list =
        |elements: &[&str]| json!({"L": elements.iter().map(|text| json!({"S": text})).collect::<Value>()});
    let key = json!({"pk": {"N": "1.0"}});
    let write = |change: Value| json!({"write": {"table": "theirs", "key": key, "change": change}});
    let schema = json!({"name": "theirs", "key": {"partition": {"name": "pk", "type": "N"}}});
    let item = json!({"Item": {"pk": {"N": "1"}, "l": list(&[element])}});
    let steps = [
        ("CreateTable", json!({"create_table": schema}), json!({})),
        ("PutItem", write(json!({"put": {"l": list(&[element, "b"])}})), json!({})),
        ("UpdateItem", write(json!({"update": [{"remove": ["l", 0]}]})), json!({})),
        ("GetItem", json!({"get": {"table": "theirs", "key": key}}), item),
    ];
    let lines = steps.into_iter().flat_map(|(f, call, response)| {
        [("invoke", json!({"request": {"call": call}})), ("ok", response)]
            .map(|(kind, value)| (f, kind, value))
    });
    let lines = lines.zip(0_u64..).map(|((f, kind, value), index)| {
        json!({"index": index, "time": index * 1000, "process": 0, "type": kind, "f": f, "value": value})
            .to_string()
    });
    let lines: Vec<String> = lines.collect();
    let events: Vec<Event> = lines.iter().map(|line| serde_json::from_str(line).unwrap()).collect();
    let options = Options { model: Some("api".to_owned()), ..Options::default() };
    let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
    let mut results = results_of(&checked(evaluation.reports.clone()));
    results.findings = evaluation.findings().cloned().collect();
    fs::write(out.join("history.jsonl"), lines.join("\n") + "\n").unwrap();
    let run = RunFolder::open(out).unwrap();
    fs::write(run.results_json(), serde_json::to_string(&results).unwrap()).unwrap();
    run
}

#[track_caller]
fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} in its place in {text}")).1;
    }
}

#[test]
fn the_report_shows_the_table_the_requests_and_both_responses_as_text() {
    let out = tempfile::tempdir().unwrap();
    let page = fs::read_to_string(report::build(&run(out.path(), "<img>")).unwrap()).unwrap();
    assert!(!page.contains("<img>") && !page.contains("The operations over time"));
    let parts = [
        "theirs: partition key pk (N)",
        "1. PutItem",
        "2. UpdateItem",
        "REMOVE",
        "3. GetItem",
        "the returned item",
        "<li class=\"api-expected\">",
        "<li class=\"api-actual\">",
        "l[0] is ",
    ];
    assert_in_order(page.split_once("<figure class=\"table-diagram\">").unwrap().1, &parts);
}

#[test]
fn the_bug_report_and_the_script_need_no_exchanges_and_touch_no_table_of_the_run() {
    let out = tempfile::tempdir().unwrap();
    let repro = Repro::of(&run(out.path(), "a"), 1).unwrap();
    let parts =
        ["**2. UpdateItem.**", "## Expected", r#"- l: {"L":[{"S":"b"}]}"#, r#"+ l: {"L":[{"S":"a"}]}"#];
    assert_in_order(&repro.bug_report, &parts);
    let script = repro.script.unwrap();
    let parts =
        ["repro-table-1", "\"PutItem\"", "\"UpdateItem\"", r#"{"N": "1.0"}"#, "\"GetItem\"", r#"{"S": "b"}"#];
    assert_in_order(script.split_once("\"tables\":").unwrap().1, &parts);
    assert!(!script.contains("theirs"), "{script}");
}
