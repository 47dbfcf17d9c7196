//! `growler runs` and `growler export --format perfetto`, on the runs that releases recorded.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::support::fixture::unpack_into;
use crate::support::schema::Schema;
use crate::support::{code, growler, json, run, stderr, stdout};

/// A directory whose `runs` holds the runs of a release.
fn recorded(release: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let runs = directory.path().join("runs");
    fs::create_dir(&runs).unwrap();
    unpack_into(&runs, release, "runs", ".");
    directory
}

#[test]
#[ignore = "long"]
fn the_runs_of_every_release_are_listed_with_their_verdicts() {
    let schema =
        Schema::read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/schemas/runs.schema.json"));
    for release in ["6af20ac", "b6563cb"] {
        let directory = recorded(release);
        let count = fs::read_dir(directory.path().join("runs")).unwrap().count();
        let runs = |flags: &[&str]| {
            let output = growler(&[&["runs"], flags].concat()).current_dir(&directory).output().unwrap();
            assert_eq!(code(output.status), 0, "{}", stderr(&output));
            output
        };
        let listing: Value = serde_json::from_slice(&runs(&["--json"]).stdout).unwrap();
        assert_eq!(schema.fault(&listing), None);
        assert_eq!(listing["index"], "runs/index.html");
        assert_eq!(listing["runs"].as_array().unwrap().len(), count);
        for entry in listing["runs"].as_array().unwrap() {
            let results =
                json(&directory.path().join(entry["directory"].as_str().unwrap()).join("results.json"));
            assert_eq!(entry["status"], "finished", "{entry}");
            assert_eq!(
                (&entry["verdict"], &entry["operations"]),
                (&results["verdict"], &results["stats"]["ops"])
            );
        }

        let filtered = runs(&["--verdict", "violation,unknown", "--limit", "1"]);
        let table = stdout(&filtered);
        assert!(table.lines().count() == 2 && table.contains(" violation "), "{table}");
        assert_eq!(stderr(&filtered), format!("1 of {count} listed\nindex: runs/index.html\n"));
        let page = fs::read_to_string(directory.path().join("runs/index.html")).unwrap();
        assert_eq!(page.matches("<th scope=\"row\">").count(), count, "filters do not apply to the page");
    }
}

#[test]
fn missing_empty_and_damaged_directories_get_clear_messages() {
    let directory = tempfile::tempdir().unwrap();
    let runs = |name: &str, exit_code: i32, message: &str| {
        let output = run(&["runs", directory.path().join(name).to_str().unwrap()]);
        assert_eq!(code(output.status), exit_code, "{}", stderr(&output));
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
        stdout(&output)
    };
    assert_eq!(runs("", 0, "there are no runs in"), "");
    assert_eq!(runs("missing", 254, "does not exist"), "");
    fs::write(directory.path().join("test.json"), "{").unwrap();
    assert_eq!(runs("test.json", 254, "is not a directory"), "");
    assert!(runs("", 0, "test.json is malformed").contains(" damaged "));
    runs("", 0, "index.html was not written: the directory is itself a run");
}

#[test]
fn only_the_history_of_a_run_is_traced_with_its_findings() {
    let directory = recorded("b6563cb");
    let recorded = directory.path().join("runs/ttl+expires-renewed");
    fs::copy(recorded.join("history.jsonl"), recorded.join("other.jsonl")).unwrap();
    for (file, is_of_run) in [("", true), ("history.jsonl", true), ("other.jsonl", false)] {
        let output = run(&["export", recorded.join(file).to_str().unwrap(), "--format", "perfetto"]);
        assert_eq!((code(output.status), stderr(&output)), (0, String::new()));
        let trace: Value = serde_json::from_slice(&output.stdout).unwrap();
        let has =
            |category: &str| trace["traceEvents"].as_array().unwrap().iter().any(|e| e["cat"] == category);
        assert_eq!([has("operation"), has("phase"), has("finding")], [true, is_of_run, is_of_run], "{file}");
    }
    let refused = run(&["check", recorded.join("other.jsonl").to_str().unwrap(), "--format", "perfetto"]);
    assert_eq!(code(refused.status), 254);
    assert!(stderr(&refused).contains("does not read it"), "{}", stderr(&refused));
}
