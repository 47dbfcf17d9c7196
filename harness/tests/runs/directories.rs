//! Every command recognises each kind of result directory, and none replaces its files.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::fixture::{unpack, unpack_into};
use crate::support::{code, growler, stderr, stdout};

const RUN: &str = "counter+add-not-atomic";

/// Runs growler in a directory, and returns its standard output.
#[track_caller]
fn expect(home: &Path, line: &str, expected: i32) -> String {
    let output = growler(&line.split(' ').collect::<Vec<_>>()).current_dir(home).output().unwrap();
    assert_eq!(code(output.status), expected, "{line}: {}{}", stdout(&output), stderr(&output));
    stdout(&output)
}

/// Makes `suite`, with one run that has a violation, and records these verdicts for it.
fn write_suite(home: &Path, verdict: &str, counts_as: &str) {
    let runs = home.join("suite/runs");
    fs::create_dir_all(&runs).unwrap();
    unpack_into(&runs, "7994766", "runs", &format!("./{RUN}"));

    let run = json!({"seed": 1, "verdict": verdict, "counts_as": counts_as, "run": format!("runs/{RUN}")});
    let row = json!({"name": "counter", "test": "counter", "options": {}, "judge": true, "runs": [run]});
    let suite = json!({"verdict": counts_as, "versions": {"growler": "0.1.0"}, "seeds": [1], "rows": [row]});
    fs::write(home.join("suite/suite.json"), suite.to_string()).unwrap();
}

#[test]
fn a_suite_and_an_audit_are_checked_run_by_run() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();

    write_suite(home, "pass", "pass");
    let printed: Value = serde_json::from_str(&expect(home, "check suite/suite.json --json", 1)).unwrap();
    assert_eq!(printed["rows"][0]["runs"][0]["verdict"], "violation");
    expect(home, "check suite --html page.html", 254);

    // An audit counts a known violation as a pass.
    write_suite(home, "violation", "pass");
    fs::write(home.join("suite/audit.json"), "{}").unwrap();
    expect(home, "check suite", 0);
    expect(home, "check --model bank suite", 254);

    fs::remove_dir_all(home.join("suite/runs")).unwrap();
    assert!(expect(home, "check suite", 4).contains("is missing"));

    fs::write(home.join("suite/suite.json"), "{}").unwrap();
    expect(home, "check suite", 254);
}

#[test]
#[ignore = "long"]
fn the_check_of_a_suite_has_its_own_notes_and_names_another_model() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    write_suite(home, "violation", "violation");
    let add_notes = |file: &str, notes: Value| {
        let mut document = crate::support::json(&home.join(file));
        document["notes"] = notes;
        fs::write(home.join(file), document.to_string()).unwrap();
    };
    add_notes(&format!("suite/runs/{RUN}/results.json"), json!(["of the first check"]));
    add_notes("suite/suite.json", json!({"counter": ["of the first check", "of the suite"]}));

    let printed = expect(home, "check suite --allow lost-increment", 0);
    assert!(printed.contains("note: counter: allowed or expected: 26 lost-increment"), "{printed}");
    assert!(printed.contains("of the suite") && !printed.contains("of the first check"), "{printed}");

    let printed = expect(home, "check suite --promise eventual", 2);
    assert!(printed.contains("note: counter: checked as eventual, not as linearizable"), "{printed}");
}

#[test]
#[ignore = "long"]
fn no_output_replaces_a_file_of_any_kind_of_directory() {
    let directory = unpack("7994766", "app");
    let home = directory.path();
    write_suite(home, "violation", "violation");
    let run = format!("suite/runs/{RUN}");

    fs::write(home.join("baseline.json"), r#"{"schema": 1, "workloads": {}}"#).unwrap();

    for file in ["baseline.json", "results/app.json", "suite/suite.json", &format!("{run}/results.json")] {
        let before = fs::read(home.join(file)).unwrap();
        expect(home, &format!("export {run} --format perfetto --out {file}"), 254);
        expect(home, &format!("check {run} --html {file}"), 254);
        expect(home, &format!("compare {run} {run} --html {file}"), 254);
        assert_eq!(fs::read(home.join(file)).unwrap(), before);
    }

    expect(home, &format!("export {run} --format jsonl --out bare.jsonl"), 0);
    expect(home, "check bare.jsonl --html ./bare.jsonl", 254);

    fs::write(home.join("app.json"), r#"{"name": "of another tool"}"#).unwrap();
    expect(home, &format!("export {run} --format perfetto --out app.json"), 0);
}

#[test]
#[ignore = "long"]
fn neither_a_report_nor_a_rebuilt_one_quotes_a_secret_that_a_node_logged() {
    const CLUSTER: &str = r#"
[nodes.n1]
ports = ["client"]
env = { OWN_PASSWORD = "Xk29ofthenode" }
alarms = ["logins"]
run = """
set -- --token Xk29ofthecommand
(until [ -e began ]; do sleep 0.1; done; sleep 1; echo logins $OWN_PASSWORD $2 $DB_PASSWORD) &
exec python3 -m http.server -b 127.0.0.1 {{ port.client }}
"""
"#;
    let client = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/file_client.py");
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    let file = format!("client = \"touch began; exec python3 '{client}' . honest\"{CLUSTER}");
    fs::write(home.join("c.toml"), file).unwrap();

    let line = "test --cluster c.toml --workload set --concurrency 2 --rate 20 --time 4s --faults none";
    let mut test = growler(&line.split(' ').collect::<Vec<_>>());
    let output = test.current_dir(home).env("DB_PASSWORD", "Xk29inherited").output().unwrap();
    assert_eq!(code(output.status), 1, "{}{}", stdout(&output), stderr(&output));

    let page = || fs::read_to_string(home.join("runs/latest/index.html")).unwrap();
    assert!(page().contains("logins REDACTED REDACTED REDACTED") && !page().contains("Xk29"));

    expect(home, "report runs/latest", 0);
    assert!(page().contains("logins REDACTED REDACTED REDACTED") && !page().contains("Xk29"));
}
