//! Values as people type them, the values that earlier releases stored, and output paths that name a run's files.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use serde_json::json;

use crate::support::{code, growler, json, latest, stderr, stdout};

/// Runs a command in `home`, which must exit with `expected` and print every fragment. `_` stands for a space.
pub(super) fn expect(home: &Path, line: &str, expected: i32, fragments: &[&str]) -> String {
    let output = growler(&[])
        .args(line.split(' ').map(|word| word.replace('_', " ")))
        .current_dir(home)
        .output()
        .unwrap();
    let said = stderr(&output) + &stdout(&output);
    assert_eq!(code(output.status), expected, "{line}: {said}");
    for fragment in fragments {
        assert!(said.contains(fragment), "{line}: `{fragment}` should be in: {said}");
    }
    said
}

#[test]
fn an_ambiguous_value_is_rejected_with_its_readings() {
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("p.json"), r#"{"faults": [{"fault": "kill", "planned": [2, 5]}]}"#).unwrap();
    fs::write(home.path().join("c.toml"), "deadline = '1,500s'\n[nodes.a]\nrun = 'true'").unwrap();
    for (line, readings) in [
        ("test --dry-run --time 1,800s", "1800s or 1.800s"),
        ("test --dry-run --slo p50<1,500ms", "p50<1500ms or p50<1.500ms"),
        ("test --dry-run --slo throughput>1,500", "throughput>1500 or throughput>1.500"),
        ("test --dry-run --rate 1,500", "1500 or 1.500"),
        ("test --dry-run --min-sensitivity 1,500%", "1500% or 1.500%"),
        ("test --dry-run --key-popularity zipf:1,200", "1200 or 1.200"),
        ("test --dry-run --cluster c.toml", "1500s or 1.500s"),
        ("test --dry-run --plan p.json", "for 2 s to 5 s, write [2000000000, 5000000000]"),
        ("check absent --slo p50<1,500ms", "p50<1500ms or p50<1.500ms"),
        ("compare a b --threshold 1,500%", "1500 or 1.500"),
        ("suite absent.toml --seeds 1,000", "write 1000"),
    ] {
        expect(home.path(), line, 254, &[readings]);
    }
}

#[test]
fn usual_spellings_and_long_runs_are_accepted() {
    let home = tempfile::tempdir().unwrap();
    for (options, said) in [
        ("--faults none --time 1,5s --timeout .5s", "for 1.5s"),
        ("--faults kill,_pause", "× pause"),
        ("--allow stale-read,_lost-update --min-sensitivity 99% --slo read.P99<.5s", "dry run"),
        ("--time 7d", "faults: about "),
        ("--time 3650d --faults none", "faults: none"),
    ] {
        expect(home.path(), &format!("test --dry-run {options}"), 0, &[said]);
    }
    expect(home.path(), "test --dry-run --time 3650d", 254, &["too many faults"]);
    expect(home.path(), "test --dry-run --time 999999d --faults none", 254, &["ten years"]);
    expect(home.path(), "runs . --verdict pass,_vacuous", 0, &[]);
}

#[test]
fn a_stored_run_names_its_build_keeps_its_values_and_is_never_overwritten() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let short =
        "--nodes 1 --faults none --time 1s --rate 200 --min-ok 1 --min-exposure 0 --min-sensitivity 0";
    expect(home, &format!("test {short}"), 0, &[]);
    let run = latest(&home.join("runs"));
    let mut test = json(&run.join("test.json"));
    let build = test["versions"]["growler-build"].as_str().unwrap().to_owned();
    assert_eq!(build.len(), 16);
    assert_eq!(
        expect(home, "--version", 0, &[]),
        format!("growler {} (build {build})\n", env!("CARGO_PKG_VERSION"))
    );

    let history = fs::read(run.join("history.jsonl")).unwrap();
    for name in
        ["history.jsonl", "test.json", "nodes/n1/node.log", "nodes/../results.json", "history.jsonl.zst"]
    {
        let export = format!("export runs/latest --format jsonl --out runs/latest/{name}");
        expect(home, &export, 254, &["a run's own files"]);
    }
    expect(
        home,
        "compare runs/latest runs/latest --html runs/latest/index.html",
        254,
        &["a run's own files"],
    );
    assert_eq!(fs::read(run.join("history.jsonl")).unwrap(), history);
    expect(home, "export runs/latest --format jsonl.zst --out runs/latest/history.jsonl.zst", 0, &[]);
    for _ in 0..2 {
        expect(home, "export runs/latest --format jsonl --out runs/latest/copy.jsonl", 0, &[]);
    }
    expect(&run, "export copy.jsonl --format perfetto --out ./copy.jsonl", 254, &["the history to export"]);

    test["command"] = json!(["test", "--time", "1,800s", "--slo", "p50 < 60,000s"]);
    test["options"]["slo"] = json!(["p50<60,000s"]);
    fs::write(run.join("test.json"), test.to_string()).unwrap();
    expect(home, "check runs/latest", 0, &["p50<60,000s"]);
    let start = test["timings"]["phases"].as_array().unwrap().iter().find(|phase| phase["name"] == "main");
    let start = start.unwrap()["start_ns"].as_u64().unwrap();
    let plan = json!({"faults": [{"fault": "kill", "planned": [start + 2, start + 5]}]});
    fs::write(run.join("plan.json"), plan.to_string()).unwrap();
    expect(home, "replay runs/latest --dry-run --out again", 0, &["--time=1.800s", "p50<60.000s"]);
}

#[test]
fn doctor_gives_up_on_a_silent_endpoint_at_its_deadline() {
    let (home, silent) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let doctor =
        format!("doctor --endpoint http://{} --timeout 10m --deadline 1s", silent.local_addr().unwrap());
    expect(home.path(), &doctor, 4, &["the deadline passed without an answer for", "cas-register"]);
}
