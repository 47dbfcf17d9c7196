//! Baselines of each release: what they recorded is still known, so the gates that use them stay green.

use std::collections::BTreeSet;
use std::path::Path;

use growler_results::baseline::Record;
use growler_results::files::audit::read_as_baseline;
use growler_results::files::baseline_file::BaselineFile;
use growler_workloads::builtin::api::sweep_ids;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::fixture::{releases_with, unpack};
use crate::support::store::Store;
use crate::support::{TestRun, code, growler, json};

fn projects() -> impl Iterator<Item = TempDir> {
    releases_with("baselines.tar.zst").into_iter().map(|release| unpack(&release, "baselines"))
}

/// The projects that have a file which some releases lack. There must be one.
fn projects_with(file: &str) -> Vec<TempDir> {
    let found = Vec::from_iter(projects().filter(|project| project.path().join(file).exists()));
    assert!(!found.is_empty(), "no release has {file}");
    found
}

fn words(array: &Value) -> Vec<&str> {
    array.as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect()
}

/// Runs a command that must pass, and returns what it prints with `--json`.
fn passes(project: &Path, command: &str, arguments: &[&str]) -> Value {
    let output = growler(&[command, "--json"]).args(arguments).current_dir(project).output().unwrap();
    assert_eq!(code(output.status), 0, "{command} {arguments:?}: {output:?}");

    serde_json::from_slice(&output.stdout).unwrap()
}

/// The store with the bugs that the baselines record.
fn defective_store(project: &Path) -> Store {
    Store::start(&words(&json(&project.join("commands.json"))["store"]))
}

/// A gate also passes if it ignores the recorded cases, so this counts them.
fn assert_all_known(changes: &Value, stored: &Value) {
    let record: Record = serde_json::from_value(stored.clone()).unwrap();

    assert!(!record.failures.is_empty());
    assert_eq!(changes["known_cases"], record.failures.len(), "{changes:#}");
    assert_eq!(changes["retired"], 0, "{changes:#}");
}

/// Unknown fields are ignored, so only a comparison shows their loss.
#[test]
fn baselines_are_read_whole() {
    let files =
        [("baseline.json", "workloads"), ("crashes.json", "workloads"), ("audit/audit.json", "baseline")];

    for project in projects() {
        for (name, field) in files {
            let file = project.path().join(name);
            let mut stored = json(&file);
            // This key selected a weaker test, and is no result.
            let records = stored[field].as_object_mut().into_iter().flat_map(|all| all.values_mut());
            records.filter_map(Value::as_object_mut).for_each(|record| _ = record.remove("planner"));
            let read = json!(BaselineFile::read(&file).unwrap().unwrap());

            assert_eq!(read["workloads"], stored[field], "{name}");
            assert_eq!(read["app"], stored["app"], "{name}");
        }
    }
}

/// Writes an `audit.json` without the field `baseline`.
fn audit_without_baseline(file: &Path, rows: &[(&str, &str, Value)], causes: &[Value]) {
    let rows = rows.iter().map(|(workload, answer, anomalies)| {
        json!({"promise": "", "source": "", "workload": workload, "answer": answer, "anomalies": anomalies,
            "operations": 1, "races": 1})
    });
    let audit = json!({"schema": 1, "verdict": "violation", "target": "", "started": "", "command": [],
        "promises": Vec::from_iter(rows), "causes": causes});
    std::fs::write(file, audit.to_string()).unwrap();
}

#[test]
fn an_audit_without_a_baseline_gives_the_names_of_its_anomalies() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("audit.json");
    let rows = [
        ("api", "broken", json!({"wrong-item": 1})),
        ("register", "broken", json!({"lost-write": 2})),
        ("counter", "kept", json!({})),
        ("scan", "not-shown", json!({})),
        ("ttl", "not-shown", json!({})),
        ("bank", "not-offered", json!({})),
    ];
    let finding = json!({"anomaly": "skipped-item", "workload": "scan", "count": 1, "side_effect": true, "example": ""});
    let cause = json!({"cause": "", "summary": "", "breaks": [], "undecided": [], "known": false, "findings": [finding]});
    audit_without_baseline(&file, &rows, &[cause]);

    let read = read_as_baseline(&file).unwrap().unwrap();

    assert!(read.is_audit(), "an update must not replace it");
    assert_eq!(
        json!(read.workloads),
        json!({"counter": {}, "register": {"anomalies": ["lost-write"]}, "scan": {"anomalies": ["skipped-item"]}})
    );
}

#[test]
fn a_baseline_of_a_junit_suite_is_read_whole() {
    for project in projects_with("junit.json") {
        let file = project.path().join("junit.json");
        let stored = json(&file);
        let read = BaselineFile::read(&file).unwrap().unwrap();

        // One by one, because a file also keeps the fields that it does not understand.
        assert_eq!(json!(read.app), stored["app"]);
        assert_eq!(json!(read.app_set_aside), stored["app_set_aside"]);
        assert_eq!(json!(read.app_exit_codes), stored["app_exit_codes"]);
        assert_eq!(json!(read.app_not_run.unwrap()), stored["app_not_run"]);
        assert_eq!(json!(read.app_revision.unwrap()), stored["app_revision"]);
    }
}

#[test]
fn every_recorded_case_still_exists() {
    let cases: BTreeSet<_> = sweep_ids().collect();

    for project in projects_with("sweep.json") {
        let read = BaselineFile::read(&project.path().join("sweep.json")).unwrap().unwrap();
        let recorded = &read.workloads["api"].recorded;
        let retired = Vec::from_iter(recorded.iter().filter(|case| !cases.contains(case.as_str())));

        assert!(recorded.len() > 9000, "{}", recorded.len());
        assert!(retired.is_empty(), "{retired:?}");
    }
}

#[test]
fn a_stored_run_passes_by_its_own_copy_of_the_baseline() {
    for project in projects() {
        std::fs::remove_file(project.path().join("baseline.json")).unwrap();

        let results = passes(project.path(), "check", &["run"]);

        assert_eq!(results["valid"], false);
        assert!(!words(&results["baseline"]["known"]).is_empty());
    }
}

#[test]
#[ignore = "long"]
fn a_test_knows_every_recorded_failure() {
    for project in projects() {
        let here = project.path();
        let store = defective_store(here);
        let test = TestRun::new("runs").endpoint(store.url()).unthrottled();
        let test = test.options("--workload api --baseline baseline.json --time 1s --timeout 30s");

        let results = passes(here, "test", &test.arguments());

        assert_all_known(&results["baseline"], &json(&here.join("baseline.json"))["workloads"]["api"]);
    }
}

#[test]
#[ignore = "long"]
fn a_stored_audit_keeps_its_verdict_and_gates_the_next() {
    let options =
        "--only api --baseline audit/audit.json --max-requests 2000 --timeout 30s --min-sensitivity 0";

    for project in projects() {
        let here = project.path();
        let checked = growler(&["check", "audit"]).current_dir(here).output().unwrap();
        assert_eq!(code(checked.status), 1, "{checked:?}");

        let store = defective_store(here);
        passes(here, "audit", &Vec::from_iter(options.split(' ').chain(["--endpoint", store.url()])));

        let results = json(&here.join("runs/latest/runs/latest/results.json"));
        assert_all_known(&results["baseline"], &json(&here.join("audit/audit.json"))["baseline"]["api"]);
    }
}

#[test]
#[ignore = "long"]
fn an_application_passes_with_its_known_finding() {
    for project in projects() {
        let commands = json(&project.path().join("commands.json"));

        let results = passes(project.path(), "app", &words(&commands["app"]));

        assert!(results["notes"].to_string().contains("1 known"), "{results:#}");
    }
}

#[test]
#[ignore = "long"]
fn a_junit_suite_passes_with_its_known_and_failing_tests() {
    for project in projects_with("junit.json") {
        let commands = json(&project.path().join("commands.json"));

        let results = passes(project.path(), "app", &words(&commands["junit"]));

        assert!(results["notes"].to_string().contains("2 known"), "{results:#}");
        assert_eq!(results["set_aside_tests"][0]["allowed"], true, "{results:#}");
    }
}
