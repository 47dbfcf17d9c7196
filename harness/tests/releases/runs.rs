//! Run directories of each release. `WORKLOAD` passed; `WORKLOAD+BUG` found a planted bug.

use std::collections::BTreeSet;
use std::path::Path;

use growler_checker::anomaly::{admits, find};
use growler_nemesis::scenario::stored_plan::StoredPlan;
use growler_results::files::former_names::recorded_expectations;
use growler_results::{Results, TestFile};
use serde_json::{Value, json};

use super::data::extends;
use crate::support::fixture::{names_in, releases, unpack, unpack_into};
use crate::support::skip::skip;
use crate::support::{code, growler, json, run, stderr, stdout};

/// Calls `test` with the label, directory and recorded results of every run.
fn each_run(mut test: impl FnMut(&str, &str, &Value)) {
    for release in releases() {
        let runs = unpack(&release, "runs");
        for name in names_in(runs.path()) {
            let directory = runs.path().join(&name);
            let recorded = json(&directory.join("results.json"));
            test(&format!("{release}/{name}"), directory.to_str().unwrap(), &recorded);
        }
    }
}

/// Runs in which a release gave a wrong name: here a dirty write, to a lost record.
const CORRECTED: [&str; 1] = ["b6563cb/stream+stream-record-lost"];

/// Whether every finding in `results` would be allowed, had the run that stored `recorded` allowed all that it found.
fn is_covered(results: &Value, recorded: &Value) -> bool {
    let test = serde_json::from_value(json!({"options": {"allow": anomaly_types(recorded)}})).unwrap();
    let allowed = recorded_expectations(&test, &serde_json::from_value(recorded.clone()).unwrap()).allow;
    let results: Results = serde_json::from_value(results.clone()).unwrap();
    let is_allowed = |name| allowed.iter().any(|allowed| admits(allowed, name));
    results.findings.iter().all(|finding| finding.names().any(is_allowed))
}

fn anomaly_types(results: &Value) -> BTreeSet<&str> {
    let checks = results["checks"].as_object().unwrap().values();
    let anomalies = checks.filter_map(|check| check["anomalies"].as_array()).flatten();
    anomalies.map(|anomaly| anomaly["type"].as_str().unwrap()).collect()
}

/// Whether a field is there only with certain findings, or if something is undecided. A better check may have neither.
fn depends_on_findings(name: &str) -> bool {
    ["general_names", "also", "unknown"].contains(&name) || find(name).is_some()
}

/// The paths of the object fields that `old` has and `new` lacks.
fn missing_fields(old: &Value, new: &Value) -> Vec<String> {
    let missing = |(name, old): (&String, &Value)| match new.get(name) {
        None => vec![name.clone()],
        Some(new) => missing_fields(old, new).iter().map(|path| format!("{name}.{path}")).collect(),
    };
    old.as_object()
        .into_iter()
        .flatten()
        .filter(|(name, _)| !depends_on_findings(name))
        .flat_map(missing)
        .collect()
}

#[test]
#[ignore = "long"]
fn check_keeps_the_verdict_anomalies_and_fields() {
    each_run(|label, directory, recorded| {
        let output = run(&["check", directory, "--json"]);
        let printed = stdout(&output) + &stderr(&output);
        assert_eq!(code(output.status), i32::from(label.contains('+')), "{label}: {printed}");
        let results: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(results["verdict"], recorded["verdict"], "{label}");
        let (then, now) = (anomaly_types(recorded), anomaly_types(&results));
        assert!(then.is_empty() == now.is_empty(), "{label} had {then:?} and has {now:?}");
        // An `--allow` list with the names that the release reported still covers all that is found.
        let is_corrected = CORRECTED.contains(&label);
        assert_eq!(is_covered(&results, recorded), !is_corrected, "{label} had {then:?} and has {now:?}");
        // What the release's own `check --json` printed.
        let checked = json(&Path::new(directory).join("check.json"));
        assert_eq!(missing_fields(&checked, &results), [""; 0], "{label}");
    });
}

/// The exit code of `growler check` with `arguments` on a stored run of an index that lags its table, after `option` was set to
/// `stale-read` in its `test.json`, and `allowed` in its results.
fn check_lagging_index(release: &str, option: &str, allowed: &[&str], arguments: &[&str]) -> i32 {
    const RUN: &str = "./index+local-index-apart";
    let runs = tempfile::tempdir().unwrap();
    unpack_into(runs.path(), release, "runs", RUN);
    let edit = |file: &str, change: &dyn Fn(&mut Value)| {
        let path = runs.path().join(RUN).join(file);
        let mut stored = json(&path);
        change(&mut stored);
        std::fs::write(path, stored.to_string()).unwrap();
    };
    edit("test.json", &|test| test["options"][option] = json!(["stale-read"]));
    edit("results.json", &|results| results["allowed"] = json!(allowed));

    code(growler(&["check", RUN]).args(arguments).current_dir(&runs).output().unwrap().status)
}

#[test]
fn a_former_name_matches_only_what_the_stored_run_accepted() {
    let specific = ["missing-index-entry", "orphaned-index-entry", "stale-index-entry"];
    for option in ["allow", "expect"] {
        assert_eq!(check_lagging_index("b6563cb", option, &[], &[]), 0, "it found them as stale reads");
        assert_eq!(check_lagging_index("c2280ab", option, &specific, &[]), 0, "it accepted them");
        assert_eq!(check_lagging_index("c2280ab", option, &[], &[]), 1, "it counted them as violations");
    }
    assert_eq!(check_lagging_index("c2280ab", "allow", &specific, &["--allow", "stale-read"]), 1);
}

/// Facts that cannot be read become `unstated` without an error, so only a comparison shows their loss.
#[test]
fn stored_facts_are_read_whole() {
    let mut compared = 0;
    each_run(|label, _, recorded| {
        let results: Results = serde_json::from_value(recorded.clone()).unwrap();
        for (at, stored) in recorded["findings"].as_array().into_iter().flatten().enumerate() {
            let read = serde_json::to_value(&results.findings[at]).unwrap();
            assert_eq!(read["facts"], stored["facts"], "{label}");
            assert_eq!(read["diagnosis"], stored["diagnosis"], "{label}");
            compared += 1;
        }
    });
    assert!(compared > 20, "{compared}");
}

/// Unknown fields are ignored, so only a comparison shows their loss.
#[test]
fn what_a_run_stored_about_its_cluster_is_read_whole() {
    let runs = unpack("cc3feee", "runs");
    let mut compared = BTreeSet::new();

    for name in names_in(runs.path()) {
        let test = json(&runs.path().join(&name).join("test.json"));
        let plan = json(&runs.path().join(&name).join("plan.json"));
        let read_test = json!(serde_json::from_value::<TestFile>(test.clone()).unwrap());
        let read_plan = json!(serde_json::from_value::<StoredPlan>(plan.clone()).unwrap());

        let of_test = ["disruptions", "service", "pacing"].map(|field| (field, &test, &read_test));
        let of_plan = ["scenarios", "sites"].map(|field| (field, &plan, &read_plan));
        for (field, stored, read) in of_test.into_iter().chain(of_plan) {
            let Some(stored) = stored.get(field) else { continue };
            assert!(extends(&read[field], stored), "{name}: {stored} became {}", read[field]);
            compared.insert(field);
        }
    }
    assert_eq!(compared.len(), 5, "{compared:?}");
}

/// Its final reads return earlier writes, without versions. That is a loss only if writes are ordered in real time, as
/// the release assumed of every endpoint.
#[test]
fn a_stored_run_under_eventual_keeps_its_order_of_writes() {
    let runs = tempfile::tempdir().unwrap();
    unpack_into(runs.path(), "cc3feee", "runs", "./external-eventual+lie");

    let output = growler(&["check", "external-eventual+lie", "--json"]).current_dir(&runs).output().unwrap();

    assert_eq!(code(output.status), 1, "{output:?}");
    let results: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(anomaly_types(&results), BTreeSet::from(["lost-write"]));
}

#[test]
#[ignore = "long"]
fn report_shows_the_recorded_anomalies() {
    each_run(|label, directory, recorded| {
        let output = run(&["report", directory]);
        assert_eq!(code(output.status), 0, "{label}: {}", stderr(&output));
        let report = std::fs::read_to_string(Path::new(directory).join("index.html")).unwrap();
        for word in anomaly_types(recorded).into_iter().chain(recorded["verdict"].as_str()) {
            assert!(report.contains(word), "{label}: the report lacks `{word}`");
        }
    });
}

/// Why disk faults do not work on this machine, if they do not.
fn obstacle_to_disk_faults() -> Option<String> {
    let findings: Vec<Value> = serde_json::from_slice(&run(&["doctor", "--json"]).stdout).unwrap();
    let fuse = findings.iter().find(|finding| finding["backend"] == "fuse").unwrap();

    (fuse["works"] != true).then(|| fuse["reason"].to_string())
}

#[test]
#[ignore = "long"]
fn replay_accepts_the_recorded_options() {
    let out = tempfile::tempdir().unwrap();
    each_run(|label, directory, recorded| {
        // Even a dry run checks that its faults work.
        if label.contains("crash-points")
            && let Some(reason) = obstacle_to_disk_faults()
        {
            return skip("fuse", format!("{label}: {reason}"));
        }

        let mut arguments = vec!["replay", directory, "--dry-run", "--out", out.path().to_str().unwrap()];
        if label.contains("/external-") {
            arguments.push("--allow-commands");
        }
        // A run of a cluster has its cluster file in its directory.
        let output = growler(&arguments).current_dir(directory).output().unwrap();
        assert_eq!(code(output.status), 0, "{label}: {}", stderr(&output));
        assert!(stdout(&output).contains(&format!(" --seed={} ", recorded["seed"])), "{label}");
    });
}
