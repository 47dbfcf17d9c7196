//! A Compose stack on a private Docker engine, beside a running copy that belongs to the user.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod sealed;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::skip::skip;
use crate::support::{TestRun, code, stderr, stdout};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Where `tools/support/docker/install.sh` has put the engine. `.ci/run` sets it.
const ENGINE: &str = "GROWLER_TEST_DOCKER";

const NODE_SCRIPT: &str = "exec python3 /app/server.py --name $1 --data /data --client-port 8000 \
                           --member first 7000 --member n2 7000 --member n3 7000";

/// The tutorial's server without its bug, and with host names in place of loopback. It does not sync, since a stack gets no
/// power loss, and a node responds to nothing while it waits for a busy disk.
fn server() -> String {
    let changes = [
        ("MAJORITY - 1", "MAJORITY"),
        ("os.fsync(descriptor)", "pass"),
        ("Member(int(port))", "Member((name, int(port)))"),
        ("open_connection(\"127.0.0.1\", self.port)", "open_connection(*self.port)"),
        ("members[node.name].port", "members[node.name].port[1]"),
        ("127.0.0.1", "0.0.0.0"),
    ];
    changes.into_iter().fold(
        include_str!("../../../examples/tutorial/server.py").to_owned(),
        |text, (old, new)| {
            assert!(text.contains(old), "{old}");
            text.replace(old, new)
        },
    )
}

/// Writes these files and growler into a new directory, and runs its `scenario.sh` beside a private engine. `None` if the test is
/// skipped.
fn run_scenario(files: &[(&str, &str)]) -> Option<TempDir> {
    let Some(engine) = std::env::var_os(ENGINE) else {
        skip("docker", format!("{ENGINE} is not set"));
        return None;
    };
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    // The ordinary user may not be able to reach the build directory.
    let copied = Command::new("install").arg(env!("CARGO_BIN_EXE_growler")).arg(directory.path()).status();
    assert!(copied.unwrap().success());
    fs::set_permissions(&directory, Permissions::from_mode(0o777)).unwrap();

    let mut command = Command::new(format!("{ROOT}/tools/support/docker/engine.sh"));
    command.arg(engine).args(["timeout", "900", "sh", "scenario.sh"]);
    let output = command.current_dir(&directory).stdin(Stdio::null()).output().unwrap();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    Some(directory)
}

#[test]
#[ignore = "long"]
fn a_copy_of_a_stack_is_tested_and_removed_beside_the_original() {
    let second = 1_000_000_000_u64;
    let grudge = json!({ "n1": ["n3"], "n2": ["n3"], "n3": ["n1", "n2"] });
    let plan = json!({ "main_start_ns": 0, "faults": [
        { "fault": "partition", "targets": ["n3"], "detail": { "grudge": grudge }, "planned": [second, 5 * second] },
        { "fault": "pause", "targets": ["n2"], "planned": [5 * second, 7 * second] },
        { "fault": "kill", "targets": ["n1", "n2", "n3"], "planned": [9 * second, 10 * second] },
    ] });
    let Some(directory) = run_scenario(&[
        ("compose.yaml", include_str!("compose/compose.yaml")),
        ("scenario.sh", include_str!("compose/scenario.sh")),
        ("app/server.py", &server()),
        ("app/node.sh", NODE_SCRIPT),
        ("plan.json", &plan.to_string()),
    ]) else {
        return;
    };
    let read = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();

    assert_eq!(read("draft.code").trim(), "254");
    let draft = read("cluster.toml");
    for expected in ["\n[nodes.n3]\n", "\n# [nodes.front]\n", "cannot be nodes: init."] {
        assert!(draft.contains(expected), "{draft}");
    }
    assert!(read("dry-run.log").contains("scenarios"), "{}", read("dry-run.log"));

    let saving = read("saving.log");
    for expected in ["verdict: pass", "kept unsynced writes", "got no fault: front;"] {
        assert!(saving.contains(expected), "{saving}");
    }
    let plan: Value = serde_json::from_str(&read("saving/latest/plan.json")).unwrap();
    let outcomes: Vec<_> = plan["faults"].as_array().unwrap().iter().map(|fault| &fault["outcome"]).collect();
    assert_eq!(outcomes, ["installed"; 3], "{plan}");
    let test: Value = serde_json::from_str(&read("saving/latest/test.json")).unwrap();
    assert!(test["outside_cpu"]["measured_ns"].as_u64() > Some(0), "{test}");
    let events = read("saving/latest/node-events.jsonl");
    assert!(events.contains(r#""nodes":{"n1":"stack","n2":"stack","n3":"stack"}"#), "{events}");

    let forgetting = read("forgetting.log");
    assert!(forgetting.contains("has lost growler's table"), "{forgetting}");
    assert!(forgetting.contains("verdict: violation"), "{forgetting}");

    assert!(read("clean.log").contains("removed the stack growler-"), "{}", read("clean.log"));
    assert_eq!(read("after"), read("before"));
    assert_eq!(read("cleaned"), read("before"));
}

#[test]
#[ignore = "long"]
fn a_stack_has_the_files_that_compose_would_read() {
    let script = "for file in */compose.yaml both/docker-compose.yml listed/more.yaml; do
                    ./growler test --cluster $file | sed -n 's/^\\[nodes.\\(.*\\)]/\\1/p' | xargs echo $file
                  done >nodes
                  ./growler test --cluster cluster.toml --dry-run 2>dry-run.log || echo $? >>dry-run.log";
    let [db1, db2, db3] = [1, 2, 3].map(|number| format!("services: {{db{number}: {{image: db}}}}"));
    let Some(directory) = run_scenario(&[
        ("scenario.sh", script),
        ("cluster.toml", "compose = 'both/compose.yaml'\nnodes.db9.ports = { client = 1 }"),
        ("both/compose.yaml", &db1),
        ("both/docker-compose.yml", &db2),
        ("both/docker-compose.override.yml", &db3),
        ("listed/.env", "COMPOSE_FILE=compose.yaml:more.yaml"),
        ("listed/compose.yaml", &db1),
        ("listed/more.yaml", &db2),
        ("listed/compose.override.yaml", &db3),
        ("profiles/.env", "COMPOSE_PROFILES=on"),
        (
            "profiles/compose.yaml",
            "services: {db1: {image: db, profiles: ['on']}, db2: {image: db, profiles: ['off']}}",
        ),
    ]) else {
        return;
    };
    let read = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();

    let expected = [
        "both/compose.yaml db1 db3",
        "listed/compose.yaml db1 db2",
        "profiles/compose.yaml db1",
        "both/docker-compose.yml db2",
        "listed/more.yaml db1 db2",
    ];
    assert_eq!(Vec::from_iter(read("nodes").lines()), expected);
    let refusal = read("dry-run.log");
    assert!(refusal.contains("db9 is no service") && refusal.ends_with("254\n"), "{refusal}");
}

#[test]
fn a_dry_run_refuses_replaced_keys_and_a_missing_compose_file() {
    let cases = [
        ("ports = { client = 8000 }\nrun = 'true'", "remove `run`"),
        ("ports = { client = 8000 }\npid = 'true'", "remove `pid`"),
        ("ports = ['client']", "its port inside the container"),
        ("", "its port inside the container"),
        ("ports = { client = 8000 }", "compose.yaml does not exist"),
    ];

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cluster.toml");
    for (keys, expected) in cases {
        fs::write(&file, format!("compose = 'compose.yaml'\n[nodes.n1]\n{keys}")).unwrap();
        let output = TestRun::new(directory.path()).option("--cluster", &file).options("--dry-run").output();
        assert_eq!(code(output.status), 254, "{keys}");
        assert!(stderr(&output).contains(expected), "{}", stderr(&output));
    }
}
