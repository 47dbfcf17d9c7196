//! No file of a run holds a secret that growler knows, and redaction changes no verdict.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use serde_json::json;
use tempfile::TempDir;

use crate::support::http::answering;
use crate::support::store::Store;
use crate::support::{Running, TestRun, code, eventually, growler, json, latest, stderr, stdout};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/file_client.py");
const LITTLE: &str = "--cluster c.toml --workload set --concurrency 2 --rate 30 --recovery 60s";

/// A directory with `c.toml`, whose node and client print `line` when they start. `more` continues the node's table.
fn home(line: &str, more: &str) -> TempDir {
    let file = format!(
        r#"client = "echo {line} >&2; exec python3 '{CLIENT}' . honest"
failover = "300ms"
[vars]
password = ""
[nodes.n1]
ports = ["client"]
run = "echo {line}; exec python3 -m http.server -b 127.0.0.1 {{{{ port.client }}}}"
{more}"#
    );
    let home = tempfile::tempdir().unwrap();
    fs::write(home.path().join("c.toml"), file).unwrap();
    home
}

fn command(home: &Path, line: &str) -> Command {
    let mut command = growler(&Vec::from_iter(line.split(' ')));
    command.current_dir(home).env("TMPDIR", home);
    command
}

fn expect(command: &mut Command, expected: i32) -> String {
    let output = command.output().unwrap();
    let said = stdout(&output) + &stderr(&output);
    assert_eq!(code(output.status), expected, "{command:?}: {said}");
    said
}

fn files_with(path: &Path, text: &str) -> Vec<PathBuf> {
    if path.is_symlink() {
        return Vec::new();
    }
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_with(&entry.unwrap().path(), text)).collect(),
        Err(_) => {
            let holds = String::from_utf8_lossy(&fs::read(path).unwrap()).contains(text);
            Vec::from_iter(holds.then(|| path.to_owned()))
        }
    }
}

fn assert_nowhere(home: &Path, text: &str) {
    assert_eq!(files_with(&home.join("runs"), text), [] as [PathBuf; 0], "{text}");
}

fn node_log(home: &Path) -> String {
    fs::read_to_string(home.join("runs/latest/nodes/n1/node.log")).unwrap_or_default()
}

#[test]
fn a_killed_run_leaves_its_logs_without_secrets() {
    let line = "with $DB_PASS $STRIPE_KEY $GOOGLE_CREDENTIALS $OWN_TOKEN --user root:Hush5 {{ vars.password }} $SORT_KEY";
    let home = home(line, "env = { OWN_TOKEN = 'Hush4' }");
    let mut test =
        command(home.path(), &format!("test {LITTLE} --faults none --time 600s --var password=Hush6"));
    test.envs([("DB_PASS", "Hush1"), ("STRIPE_KEY", "sk_Hush2"), ("SORT_KEY", "created_at")]);
    test.env("GOOGLE_CREDENTIALS", r#"{"private_key":"Hush3"}"#);
    let running = Running::of(test);

    let redacted = "with REDACTED REDACTED REDACTED REDACTED --user root:REDACTED REDACTED created_at\n";
    eventually("the node's log is copied", || node_log(home.path()).starts_with(redacted));
    let clients = home.path().join("runs/latest/clients");
    eventually("a client logs", || clients.exists() && !files_with(&clients, "root:REDACTED").is_empty());
    running.signal(Signal::SIGKILL);
    running.wait();
    assert_nowhere(home.path(), "Hush");
}

#[test]
fn a_stored_command_loses_a_short_password_and_a_history_a_leaked_one() {
    let home = tempfile::tempdir().unwrap();
    let client = r#"import json, sys
input()
print(json.dumps({"type": "ready", "protocol": 1, "functions": ["read", "write"]}), flush=True)
for request in map(json.loads, sys.stdin):
    value = "as Hush12" if request["id"] > 10 else None
    print(json.dumps({"id": request["id"], "type": "ok", "value": value}), flush=True)"#;
    fs::write(home.path().join("client.py"), client).unwrap();
    let mut test =
        command(home.path(), "test --endpoint kv://127.0.0.1:1 --time 2s --concurrency 1 --rate 50 --client");
    test.arg("python3 client.py admin qzx").envs([("DB_PASS", "qzx"), ("API_TOKEN", "Hush12")]);
    expect(&mut test, 1);
    assert_nowhere(home.path(), "admin qzx");
    assert_nowhere(home.path(), "Hush12");

    let said = expect(&mut command(home.path(), "check runs/latest"), 1);
    assert!(said.contains("as REDACTED"), "{said}");
}

#[test]
fn a_node_that_cannot_start_is_quoted_without_its_short_password() {
    let home = home("as admin/{{ vars.password }}; exit 1", "");
    let line = format!("test {LITTLE} --faults none --var password=abc12");
    let said = expect(&mut command(home.path(), &line), 4);
    assert!(said.contains("as admin/REDACTED") && !said.contains("abc12"), "{said}");
    assert_eq!(node_log(home.path()), "as admin/REDACTED\n");
    assert_nowhere(home.path(), "admin/abc12");

    // The message names the log that stays.
    let results = fs::read_to_string(home.path().join("runs/latest/results.json")).unwrap();
    assert!(results.contains("see runs/cluster-set/") && !results.contains("growler-scratch"), "{results}");
}

#[test]
#[ignore = "long"]
fn a_watch_keeps_its_logs_without_secrets() {
    let example = include_str!("../../../examples/clusters/growler.toml");
    let home = tempfile::tempdir().unwrap();
    let watch = |before: &str, expected| {
        fs::write(home.path().join("c.toml"), example.replace("exec {{", &format!("{before}; exec {{{{")))
            .unwrap();
        let line = "watch --cluster c.toml --faults none --window 3s --time 5s --rate 50 --recovery 60s";
        expect(command(home.path(), line).env("DB_PASS", "Hush1"), expected);
        assert_nowhere(home.path(), "Hush");
        files_with(&home.path().join("runs"), "as REDACTED")
    };
    assert!(watch("echo as $DB_PASS; exit 1", 4).iter().any(|file| file.ends_with("n1/node.log")));
    watch("(while sleep 0.2; do echo as $DB_PASS; done &)", 0);
    assert!(node_log(home.path()).contains("as REDACTED\n"));
}

#[test]
#[ignore = "long"]
fn trivial_passwords_change_no_verdict_alarm_or_probe() {
    let faults = r#"alarms = ["denied admin/1", "denied admin/ok", "denied admin/test"]
[faults.probed]
begin = "echo probed admin/{{ vars.password }} >>{{ log }}"
proof = { log = "probed admin/PASSWORD" }
[faults.searched]
begin = "echo searched admin/{{ vars.password }} >>{{ log }}; echo $ALARM admin/{{ vars.password }} >>{{ log }}"
proof = "grep 'searched admin/{{ vars.password }}' {{ log }}"
"#;
    let fault = |name: &str| json!({"fault": "custom", "targets": ["n1"], "detail": {"name": name}, "planned": [0, 600_000_000_000_u64]});
    for password in ["1", "ok", "test"] {
        let home = home("as admin/{{ vars.password }}", &faults.replace("PASSWORD", password));
        let home = home.path();
        let plan = json!({"seed": 1, "faults": [fault("probed"), fault("searched")]});
        fs::write(home.join("plan.json"), plan.to_string()).unwrap();
        let test = format!(
            "test {LITTLE} --plan plan.json --time 4s --var password={password} --min-ok 1 --min-exposure 0 --min-sensitivity 0"
        );
        let replay = format!("replay runs/latest --allow-commands -- --var password={password}");

        for (line, alarm, expected) in
            [(&*test, "quiet", 0), ("check runs/latest", "", 0), (&replay, "denied", 1)]
        {
            expect(command(home, line).envs([("DB_PASSWORD", password), ("ALARM", alarm)]), expected);
            let plan = json(&home.join("runs/latest/plan.json"));
            assert!(
                plan["faults"].as_array().unwrap().iter().all(|fault| fault["outcome"] == "installed"),
                "{plan}"
            );
        }
        assert!(expect(&mut command(home, "check runs/latest"), 1).contains("denied admin/REDACTED"));
        assert_nowhere(home, &format!("admin/{password}"));
        assert_eq!(files_with(&home.join("runs/latest/history.jsonl"), "REDACTED"), [] as [PathBuf; 0]);
    }
}

#[test]
#[ignore = "long"]
fn a_servers_errors_lose_their_secrets() {
    let store = Store::start(&["--nodes", "1"]);
    let body = r#"{"__type": "com.amazonaws.dynamodb.v20120810#AccessDeniedException", "message": "no login as admin/abc12"}"#;
    for (operation, workload) in
        [("CreateTable", "register"), ("DeleteItem", "register"), ("DeleteItem", "api")]
    {
        let home = tempfile::tempdir().unwrap();
        let url = answering(store.url(), operation, 400, body);
        let out = home.path().join("runs");
        let test = TestRun::new(&out).endpoint(&url).option("--workload", workload).options("--time 3s");
        test.command().env("DB_PASS", "abc12").output().unwrap();
        assert!(
            !files_with(&latest(&out).canonicalize().unwrap(), "admin/REDACTED").is_empty(),
            "{operation}"
        );
        assert_nowhere(home.path(), "admin/abc12");
    }
}
