//! Values as people type them, the values that earlier releases stored, and output paths that name a run's files.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use serde_json::json;

use crate::support::store::Store;
use crate::support::{TestRun, code, growler, json, latest, stderr, stdout};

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
        ("suite absent.toml --seeds 1,000", "write 1000 for a count, or 1,0 for a list"),
        ("test --dry-run --time 1,800.5s", "cannot separate thousands: write 1800.5s"),
    ] {
        expect(home.path(), line, 254, &[readings]);
    }
}

#[test]
#[ignore = "long"]
fn usual_spellings_and_long_runs_are_accepted() {
    let home = tempfile::tempdir().unwrap();
    let plan = |times| format!(r#"{{"faults": [{{"fault": "kill", "planned": {times}}}]}}"#);
    fs::write(home.path().join("at-once.json"), format!("\u{feff}{}", plan("[0, 1]"))).unwrap();
    let mixed = plan(r#"[0, 10]}, {"fault": "pause", "planned": [2000000000, 4000000000]"#);
    fs::write(home.path().join("mixed.json"), mixed).unwrap();
    // These need combining marks, which are neither letters nor digits.
    let cluster = "[vars]\n'ชื่อ' = 'a'\n[nodes.'केन्द्र']\nports = ['client']\nrun = \"echo {{ vars['ชื่อ'] }}\"";
    fs::write(home.path().join("c.toml"), cluster).unwrap();
    fs::write(home.path().join("dot.toml"), cluster.replace("['ชื่อ']", ".ชื่อ")).unwrap();
    expect(home.path(), "test --dry-run --cluster dot.toml", 254, &["write vars['ชื่อ']"]);
    for (options, said) in [
        ("--plan at-once.json", "1 × kill"),
        ("--plan mixed.json", "1 × pause"),
        ("--cluster c.toml --var ชื่อ=b --faults none", "c.toml, 1 node"),
        ("--time 1h --rate 10/s", "kill-leader"),
        ("--time 2h --fault-window 1ms", "faults: about "),
        ("--time 99999999999d --fault-window 1ms", "this machine cannot run it"),
        ("--faults none --time 1,5s --timeout .5s", "for 1.5s"),
        ("--faults kill,_pause", "faults: kill, pause"),
        ("--allow stale-read,_lost-update --min-sensitivity 99% --slo read.P99<.5s", "dry run"),
        ("--time 7d", "for 604800s"),
        ("--time 7d --plan random", "faults: about "),
        ("--time 99999999999d --faults none", "faults: none"),
    ] {
        expect(home.path(), &format!("test --dry-run {options}"), 0, &[said]);
    }
    expect(home.path(), "test --time 99999999999d --fault-window 1ms", 4, &["raise --fault-window"]);
    expect(home.path(), "audit --dry-run --time 99999999999d", 0, &[]);
    let until_the_cap =
        TestRun::new(&home).options("--time 99999999999d --max-requests 300").unthrottled().output();
    assert_eq!(code(until_the_cap.status), 0, "{until_the_cap:?}");
    fs::write(home.path().join("s.toml"), "name = 's'\n[[test]]\nname = 'a'").unwrap();
    expect(home.path(), "suite s.toml --dry-run --seeds 1-3,7", 0, &["total: 4 runs"]);
    expect(home.path(), "runs . --verdict pass,_vacuous", 0, &[]);
}

#[test]
#[ignore = "long"]
fn a_stored_run_names_its_build_keeps_its_values_and_is_never_overwritten() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    let output = TestRun::new("runs").options("--time 1s").command().current_dir(home).output().unwrap();
    assert_eq!(code(output.status), 0, "{output:?}");
    let run = latest(&home.join("runs"));
    let mut test = json(&run.join("test.json"));
    let build = test["versions"]["growler-build"].as_str().unwrap().to_owned();
    assert_eq!(build.len(), 16);
    assert_eq!(
        expect(home, "--version", 0, &[]),
        format!("growler {} (build {build})\n", env!("CARGO_PKG_VERSION"))
    );

    let history = fs::read(run.join("history.jsonl")).unwrap();
    let onto_itself = "export runs/latest --format jsonl --out runs/latest/history.jsonl";
    expect(home, onto_itself, 254, &["the history to export"]);
    for name in ["test.json", "nodes/n1/node.log", "nodes/../results.json", "history.jsonl.zst"] {
        let export = format!("export runs/latest --format jsonl --out runs/latest/{name}");
        expect(home, &export, 254, &["a run's own files"]);
    }
    expect(home, "compare runs/latest runs/latest --html runs/latest/test.json", 254, &["a run's own files"]);
    assert_eq!(fs::read(run.join("history.jsonl")).unwrap(), history);
    expect(
        home,
        "export runs/latest/history.jsonl --format jsonl.zst --out runs/latest/history.jsonl.zst",
        0,
        &[],
    );
    for _ in 0..2 {
        expect(home, "export runs/latest --format jsonl --out runs/latest/copy.jsonl", 0, &[]);
        // Outside a run, these are ordinary names.
        expect(home, "export runs/latest --format perfetto --out test.json", 0, &[]);
        expect(home, "export runs/latest --format jsonl --out history.jsonl", 0, &[]);
    }
    expect(&run, "export copy.jsonl --format jsonl --out ./copy.jsonl", 0, &[]);
    expect(&run, "export copy.jsonl --format perfetto --out ./copy.jsonl", 254, &["the history to export"]);
    expect(home, "export runs/latest --format jsonl --out x.jsonl.zst", 0, &["is not compressed"]);
    expect(home, "export runs/latest --format jsonl.zst --out x.jsonl", 0, &["is compressed"]);
    expect(home, "export . --format perfetto --out history.jsonl", 254, &["the history to export"]);

    expect(home, "replay runs/latest --dry-run --out again", 0, &["--faults=none"]);
    assert_eq!(fs::read_dir(home.join("again/replay")).unwrap().count(), 0);

    test["command"] = json!(["test", "--time", "1,800s", "--slo", "p50 < 60,000s"]);
    test["options"]["slo"] = json!(["p50<60,000s"]);
    fs::write(run.join("test.json"), test.to_string()).unwrap();
    // On a busy machine, the objective may be undecided.
    let checked = growler(&["check", "runs/latest"]).current_dir(home).output().unwrap();
    assert!(stdout(&checked).contains("objective p50<60,000s: "), "{}", stderr(&checked));
    let start = test["timings"]["phases"].as_array().unwrap().iter().find(|phase| phase["name"] == "main");
    let start = start.unwrap()["start_ns"].as_u64().unwrap();
    let plan = json!({"faults": [{"fault": "kill", "planned": [start + 2, start + 5]}]});
    fs::write(run.join("plan.json"), plan.to_string()).unwrap();
    expect(home, "replay runs/latest --dry-run --out again", 0, &["--time=1.800s", "p50<60.000s"]);
}

#[test]
#[ignore = "long"]
fn doctor_gives_up_on_a_silent_endpoint_at_its_deadline() {
    let (home, silent) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let doctor =
        format!("doctor --endpoint http://{} --timeout 10m --deadline 1s", silent.local_addr().unwrap());
    expect(home.path(), &doctor, 4, &["the deadline passed without a result for", "cas-register"]);
}

#[test]
#[ignore = "long"]
fn clean_takes_the_variables_of_the_killed_run_and_keeps_their_secrets() {
    let home = tempfile::tempdir().unwrap();
    let cluster = "[vars]\npassword = ''\n[nodes.a]\nports = ['client']\nrun = 'true'";
    fs::write(home.path().join("c.toml"), cluster).unwrap();
    fs::write(home.path().join("c.broken.json"), r#"{"kill a": "echo hunter2 >healed"}"#).unwrap();
    let said = expect(home.path(), "clean --cluster c.toml --var password=hunter2", 0, &["1 fault healed"]);
    assert!(!said.contains("hunter2"), "{said}");
    assert_eq!(fs::read_to_string(home.path().join("healed")).unwrap(), "hunter2\n");
}

#[test]
#[ignore = "long"]
fn clean_fails_if_it_cannot_tell_whether_the_named_run_has_ended() {
    let (home, store) = (tempfile::tempdir().unwrap(), Store::start(&["--nodes", "1"]));
    let prefix = "growler-20200101T000000000Zc08fef";
    // With this key, the heartbeat cannot be read.
    let table = json!({
        "TableName": format!("{prefix}-canary"), "BillingMode": "PAY_PER_REQUEST",
        "KeySchema": [{"AttributeName": "other", "KeyType": "HASH"}],
        "AttributeDefinitions": [{"AttributeName": "other", "AttributeType": "N"}],
    });
    store.ask(0, "CreateTable", &table.to_string(), &[]);
    let clean = format!("clean --endpoint {} --run {prefix} --yes --watch 1s", store.url());
    expect(home.path(), &clean, 4, &["cannot determine whether its run is active"]);
}
