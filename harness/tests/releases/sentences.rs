//! Nothing is derived from a sentence. With every explanation and note of a stored run replaced by "x", its diagrams, its
//! causes in an audit and its repro script stay the same.

use std::collections::BTreeSet;
use std::path::Path;

use growler_checker::history::History;
use growler_results::history::read_history;
use growler_results::views::report;
use growler_results::views::repro::Repro;
use growler_results::{Results, RunFolder};
use growler_workloads::GUARANTEES;
use growler_workloads::audit::{Attribution, Evidence, attribute};
use serde_json::Value;

use crate::support::fixture::{names_in, unpack};
use crate::support::{json, run};

/// The diagrams that the last release drew for these runs, beside the picture of their operations.
const DIAGRAMS: [(&str, &str); 10] = [
    ("bank+torn-transaction", "range"),
    ("cart+siblings-collapsed", "range elements"),
    ("counter+add-not-atomic", "range"),
    ("index+index-entry-stays", "table-diagram"),
    ("list-append+torn-read", "cycle"),
    ("long-fork+torn-read", "cycle"),
    ("register+hint-dropped", "picture key-life"),
    ("scan+page-skips-one", "table-diagram"),
    ("set+ack-before-quorum", "range elements"),
    ("stream+stream-record-lost", "table-diagram"),
];

/// All that is derived from a run's findings.
#[derive(Debug, PartialEq)]
struct Derived {
    figures: Vec<String>,
    causes: Vec<Attribution>,
    /// Without the line that quotes the finding.
    script: Option<Vec<String>>,
}

fn derive(directory: &Path) -> Derived {
    let folder = RunFolder::open(directory).unwrap();
    let page = std::fs::read_to_string(report::build(&folder).unwrap()).unwrap();
    let figures =
        page.split("<figure class=").skip(1).map(|rest| rest.split_once("</figure>").unwrap().0.to_owned());
    let script = Repro::of(&folder, 1).unwrap().script.ok();
    let script = script
        .map(|text| text.lines().filter(|line| !line.contains("\"finding\": ")).map(str::to_owned).collect());
    Derived { figures: figures.collect(), causes: causes(directory), script }
}

fn causes(directory: &Path) -> Vec<Attribution> {
    let workload = &json(&directory.join("test.json"))["workload"];
    let Some(guarantee) = GUARANTEES.iter().find(|guarantee| workload == guarantee.workload) else {
        return Vec::new();
    };
    let results: Results = serde_json::from_value(json(&directory.join("results.json"))).unwrap();
    let events = read_history(directory).unwrap().events;
    let history = History::new(&events).unwrap();
    let findings = results.findings_of_all_checks();
    attribute(
        &findings.map(|finding| Evidence::of(guarantee, finding, history.operations())).collect::<Vec<_>>(),
    )
}

fn blank(value: &mut Value) {
    let x = || Value::from("x");
    match value {
        Value::Array(items) => items.iter_mut().for_each(blank),
        Value::Object(fields) => {
            for (name, field) in fields {
                match (name.as_str(), field) {
                    ("explanation" | "text", field @ Value::String(_)) => *field = x(),
                    ("notes" | "warnings" | "reasons", Value::Array(all)) => all.fill_with(x),
                    (_, field) => blank(field),
                }
            }
        }
        _ => {}
    }
}

/// Stores these results with the run, and asserts that blanking their sentences changes nothing. Returns the kinds of figure.
fn assert_independent(directory: &Path, mut results: Value, label: &str) -> BTreeSet<String> {
    let file = directory.join("results.json");
    std::fs::write(&file, results.to_string()).unwrap();
    let before = derive(directory);
    blank(&mut results);
    std::fs::write(&file, results.to_string()).unwrap();
    assert!(derive(directory) == before, "{label} depends on its sentences");
    before.figures.iter().map(|figure| figure.split('"').nth(1).unwrap().to_owned()).collect()
}

#[test]
#[ignore = "long"]
fn diagrams_causes_and_scripts_do_not_depend_on_sentences() {
    let runs = unpack("32d22bc", "runs");
    for name in names_in(runs.path()).iter().filter(|name| name.contains('+')) {
        let directory = runs.path().join(name);
        let stored = json(&directory.join("results.json"));
        let current =
            serde_json::from_slice(&run(&["check", directory.to_str().unwrap(), "--json"]).stdout).unwrap();
        for (version, results) in [("as stored", stored), ("checked again", current)] {
            let label = format!("{name}, {version},");
            let figures = assert_independent(&directory, results, &label);
            for (_, diagram) in DIAGRAMS.iter().filter(|(run, _)| run == name) {
                assert!(figures.contains(*diagram), "{label} lacks its diagram `{diagram}`: {figures:?}");
            }
        }
    }
}
