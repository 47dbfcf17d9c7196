//! A Compose stack on a private Docker engine, beside a running copy that belongs to the user.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::support::skip::skip;
use crate::support::{TestRun, code, stderr, stdout};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Where `tools/support/docker/install.sh` has put the engine. `.ci/run` sets it.
const ENGINE: &str = "GROWLER_TEST_DOCKER";

const NODE_SCRIPT: &str = "exec python3 /app/server.py --name $1 --data /data --client-port 8000 \
                           --member first 7000 --member n2 7000 --member n3 7000";

/// The tutorial's server without its bug, and with host names in place of loopback.
fn server() -> String {
    let changes = [
        ("MAJORITY - 1", "MAJORITY"),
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

fn write_files(directory: &Path) {
    let second = 1_000_000_000_u64;
    let grudge = json!({ "n1": ["n3"], "n2": ["n3"], "n3": ["n1", "n2"] });
    let plan = json!({ "main_start_ns": 0, "faults": [
        { "fault": "partition", "targets": ["n3"], "detail": { "grudge": grudge }, "planned": [second, 5 * second] },
        { "fault": "pause", "targets": ["n2"], "planned": [5 * second, 7 * second] },
        { "fault": "kill", "targets": ["n1", "n2", "n3"], "planned": [9 * second, 10 * second] },
    ] });

    fs::create_dir(directory.join("app")).unwrap();
    let files = [
        ("compose.yaml", include_str!("compose/compose.yaml").to_owned()),
        ("scenario.sh", include_str!("compose/scenario.sh").to_owned()),
        ("app/server.py", server()),
        ("app/node.sh", NODE_SCRIPT.to_owned()),
        ("plan.json", plan.to_string()),
    ];
    for (name, text) in files {
        fs::write(directory.join(name), text).unwrap();
    }

    // The ordinary user may not be able to reach the build directory.
    let copied = Command::new("install").arg(env!("CARGO_BIN_EXE_growler")).arg(directory).status().unwrap();
    assert!(copied.success());
    fs::set_permissions(directory, Permissions::from_mode(0o777)).unwrap();
}

#[test]
#[ignore = "long"]
fn a_copy_of_a_stack_is_tested_and_removed_beside_the_original() {
    let Some(engine) = std::env::var_os(ENGINE) else {
        return skip("docker", format!("{ENGINE} is not set"));
    };
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path();
    write_files(out);

    let mut command = Command::new(format!("{ROOT}/tools/support/docker/engine.sh"));
    command.arg(engine).args(["timeout", "900", "sh", "scenario.sh"]);
    let output = command.current_dir(out).stdin(Stdio::null()).output().unwrap();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    let read = |name: &str| fs::read_to_string(out.join(name)).unwrap();

    assert_eq!(read("draft.code").trim(), "254");
    assert!(
        read("cluster.toml").contains("\n[nodes.n3]\n# [nodes.front]\n# [nodes.init]"),
        "{}",
        read("cluster.toml")
    );
    assert!(read("dry-run.log").contains("scenarios"), "{}", read("dry-run.log"));

    let saving = read("saving.log");
    assert!(saving.contains("verdict: pass") && saving.contains("kept unsynced writes"), "{saving}");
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
fn a_file_with_compose_refuses_the_keys_that_it_replaces() {
    let cases = [
        ("ports = { client = 8000 }\nrun = 'true'", "remove `run`"),
        ("ports = { client = 8000 }\npid = 'true'", "remove `pid`"),
        ("ports = ['client']", "its port inside the container"),
        ("", "its port inside the container"),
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
