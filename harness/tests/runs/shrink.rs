//! `growler replay` and `growler shrink`, end to end. The search itself is tested against a fake oracle.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::support::{Running, code, eventually, growler, json, latest, processes_with, stderr, stdout};

/// A second of load in which a planted bug shows many times.
const FAILING: &str = "test --bug=condition-ignored --workload=cas-register --nodes=1 --time=1s --concurrency=1 \
                       --keys=1 --min-ok=1 --min-sensitivity=0 --recovery=60s";

fn run_in(directory: &Path, arguments: &str) -> Output {
    growler(&arguments.split(' ').collect::<Vec<_>>()).current_dir(directory).output().unwrap()
}

/// Writes a run directory `old` with this command and these faults, whose main phase began after 100 s.
fn recorded(directory: &Path, command: &str, faults: &Value) -> PathBuf {
    let run = directory.join("old");
    fs::create_dir_all(&run).unwrap();
    let main = json!({"name": "main", "start_ns": 100_000_000_000_u64, "end_ns": 101_000_000_000_u64});
    let test =
        json!({"command": command.split(' ').collect::<Vec<_>>(), "seed": 7, "timings": {"phases": [main]}});
    fs::write(run.join("test.json"), test.to_string()).unwrap();
    fs::write(run.join("plan.json"), json!({"faults": faults}).to_string()).unwrap();
    run
}

fn clock_fault() -> Value {
    let detail = json!({"clocks": {"n1": {"offset_ns": 1000, "drift_ppm": 0}}});
    json!([{"fault": "clock", "targets": ["n1"], "detail": detail, "planned": [100_100_000_000_u64, 100_400_000_000_u64]}])
}

#[test]
#[ignore = "long"]
fn a_replayed_failure_shrinks_to_a_command_without_its_needless_fault() {
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    recorded(home, &format!("-v {FAILING} --faults clock --out=old/runs --json"), &clock_fault());
    let replayed = run_in(home, "replay old --until-fail --repeat 20 --out new");
    assert_eq!(code(replayed.status), 1, "{}", stderr(&replayed));
    assert!(!home.join("old/runs").exists());
    let run = latest(&home.join("new"));
    let (test, plan) = (json(&run.join("test.json")), json(&run.join("plan.json")));
    assert_eq!(test["seed"], 7);
    assert!(plan["faults"][0]["planned"][0].as_u64().unwrap() < 100_000_000_000, "timed from the main phase");
    for file in ["test.json", "summary.md", "junit.xml"] {
        assert!(!fs::read_to_string(run.join(file)).unwrap().contains("--out"), "{file}");
    }

    let output = run_in(home, "shrink new/latest --json --tries 20 --repeat 3 --out small");
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    let shrunk: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&shrunk["original"]["faults"], &shrunk["smallest"]["faults"]), (&json!(1), &json!(0)));
    assert_eq!(shrunk["fresh"]["runs"], 3);
    let example = Path::new(shrunk["run"].as_str().unwrap());
    assert_eq!(json(&example.join("test.json"))["command"], shrunk["command"]);
    assert_eq!(fs::read_dir(example.ancestors().nth(3).unwrap()).unwrap().count(), 1, "one run is kept");
}

#[test]
fn a_replay_looks_for_the_first_anomaly_of_the_summary_that_is_not_allowed() {
    let home = tempfile::tempdir().unwrap();
    let run = recorded(home.path(), FAILING, &json!([]));
    let anomaly = |name: &str, op: u64| json!({"type": name, "ops": [op], "explanation": ""});
    let anomalies = [anomaly("lost-write", 0), anomaly("stale-read", 2), anomaly("stale-read", 4)];
    let checks = json!({"linearizability": {"valid": false, "anomalies": anomalies, "stats": {}}});
    let stats = json!({"ops": 3, "ok": 3, "fail": 0, "info": 0});
    let results = json!({"verdict": "violation", "valid": false, "checks": checks, "stats": stats});
    fs::write(run.join("results.json"), results.to_string()).unwrap();
    let tracked = || {
        let output = run_in(home.path(), "replay old --dry-run --json");
        assert_eq!(code(output.status), 0, "{}", stderr(&output));
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["anomaly"].clone()
    };
    assert_eq!(tracked(), "lost-write");

    let mut test = json(&run.join("test.json"));
    test["options"] = json!({"allow": ["lost-write"]});
    fs::write(run.join("test.json"), test.to_string()).unwrap();
    assert_eq!(tracked(), "stale-read");
}

#[test]
fn a_fixed_bug_is_good_for_bisect_and_cannot_be_shrunk() {
    let home = tempfile::tempdir().unwrap();
    // A pass needs every function to succeed, which one second does not ensure on a busy machine.
    recorded(home.path(), &FAILING.replace("--time=1s", "--time=60s --max-requests=300"), &json!([]));
    let fixed = "old --without bug --anomaly lost-update";
    let good = run_in(home.path(), &format!("replay {fixed} --bisect"));
    assert_eq!(code(good.status), 0, "{}{}", stdout(&good), stderr(&good));
    let output = run_in(home.path(), &format!("shrink {fixed} --tries 1"));
    assert_eq!(code(output.status), 3, "{}", stderr(&output));
    assert!(stdout(&output).starts_with("lost-update was not reproduced (runs: 1)"), "{}", stdout(&output));
    let passed = run_in(home.path(), "shrink runs/latest");
    assert_eq!(code(passed.status), 254);
    assert!(stderr(&passed).contains("nothing to shrink"));
    assert_eq!(code(run_in(home.path(), "replay missing --bisect").status), 125);
}

#[test]
#[ignore = "long"]
fn commands_remote_endpoints_and_secrets_are_not_carried_over() {
    let home = tempfile::tempdir().unwrap();
    for (command, message) in [
        ("test --client=./client", "executes the client `./client`; add --allow-commands"),
        ("test --cluster c.toml", "executes the commands in c.toml"),
        ("test --endpoint https://db.invalid --allow-remote", "add --allow-remote"),
        ("test --client=TOKEN=REDACTED", "--client held a secret"),
        ("clean --yes", "only those of `growler test`"),
    ] {
        recorded(home.path(), command, &json!([]));
        // A dry run sends nothing, even if a guard fails.
        let output = run_in(home.path(), "replay old --dry-run");
        assert_eq!(code(output.status), 254, "{command}");
        assert!(stderr(&output).contains(message), "{command}: {}", stderr(&output));
    }
    recorded(home.path(), "test --client=TOKEN=REDACTED", &json!([]));
    let output = run_in(home.path(), "replay old --dry-run -- --client=TOKEN=hunter2");
    assert_eq!(
        stdout(&output),
        "growler test --seed=7 --faults=none --client=TOKEN=REDACTED --longest-load=300s\n"
    );
}

#[test]
#[ignore = "long"]
fn a_recorded_client_runs_in_its_directory_and_a_lost_password_is_noticed() {
    let (home, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    run_in(home.path(), &format!("test --endpoint kv://me:hunter2@{address} --client :>started"));
    fs::remove_file(home.path().join("started")).unwrap();
    let replay = format!("replay {} --allow-commands", latest(&home.path().join("runs")).display());
    assert!(stderr(&run_in(elsewhere.path(), &replay)).contains("--endpoint held a secret"));
    let output = run_in(elsewhere.path(), &format!("{replay} --bisect -- --endpoint kv://{address}"));
    assert_eq!(code(output.status), 125, "{}", stderr(&output));
    assert!(home.path().join("started").exists(), "{}", stderr(&output));
}

#[test]
#[ignore = "long"]
fn an_interrupted_shrink_leaves_nothing_behind() {
    let home = tempfile::tempdir().unwrap();
    let run = recorded(home.path(), "test --nodes=1 --rate=5 --time=60s", &json!([]));
    let out = home.path().join("out");
    let (run, out) = (run.to_str().unwrap(), out.to_str().unwrap());
    let shrinking = Running::start(&["shrink", run, "--anomaly", "stale-read", "--out", out]);
    let child = format!("--out={out}");
    eventually("a candidate runs", || !processes_with(&child).is_empty());
    shrinking.signal(Signal::SIGINT);
    let (status, said) = shrinking.wait();
    assert_eq!(code(status), 130, "{said:?}");
    assert_eq!(processes_with(out), []);
    assert_eq!(fs::read_dir(Path::new(out).join("shrink")).unwrap().count(), 0);
}
