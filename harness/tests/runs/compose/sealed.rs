//! The copy of a stack runs the current source, reaches nothing outside itself, and gives faults to a store behind gateways.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;

use serde_json::{Value, json};

use super::{run_scenario, server};

const CLUSTER: &str = "compose = 'stack/compose.yaml'
deadline = '120s'
membership = { join = 'true', leave = 'true' }
node.ports = { client = 8000 }
nodes = { gateway1 = {}, gateway2 = {}, gateway3.spare = true, store = { clients = false, shutdown-signal = 'SIGINT' } }
";

/// Its first line comes at once, where a log can lose it.
const START: &str = "echo \"version $(cat /app/version)\"
cat /greeting /run/secrets/password 2>/dev/null
echo
exec python3 \"$@\"";

const HOOKS: &str = "services:
  store:
    post_start: [{command: [sh, -c, 'echo \"$$HOOK\" >/proc/1/fd/1'], environment: [HOOK=post_start]}]
    pre_stop: [{command: [sh, -c, 'echo pre_stop >/proc/1/fd/1']}]
";

#[test]
#[ignore = "long"]
fn a_copy_is_faithful_and_sealed() {
    let second = 1_000_000_000_u64;
    let plan = json!({ "main_start_ns": 0, "faults": [
        { "fault": "shutdown", "targets": ["store"], "planned": [second, 4 * second] },
        { "fault": "membership", "targets": ["gateway3"], "detail": { "change": "join" }, "planned": [9 * second, 12 * second] },
    ] });
    let (plan, server) = (plan.to_string(), server().replace("MAJORITY = 2", "MAJORITY = 1"));
    let Some(directory) = run_scenario(&[
        ("scenario.sh", include_str!("sealed/scenario.sh")),
        ("cluster.toml", CLUSTER),
        ("plan.json", &plan),
        ("stack/compose.yaml", include_str!("sealed/compose.yaml")),
        ("stack/hooks.yaml", HOOKS),
        ("stack/.env", "GREETED=swordfish9\nCOMPOSE_FILE=compose.yaml:hooks.yaml"),
        ("stack/caller.py", include_str!("sealed/caller.py")),
        ("stack/app/Dockerfile", "FROM host\nCOPY . /app"),
        ("stack/app/start.sh", START),
        ("stack/app/gateway.py", include_str!("sealed/gateway.py")),
        ("stack/app/server.py", &server),
    ]) else {
        return;
    };
    let read = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
    let said = |name: &str| read(name).split_whitespace().collect::<Vec<_>>().join(" ");
    let log = |node: &str| read(&format!("faults/latest/nodes/{node}/node.log"));

    let faults = said("faults.log");
    for expected in [
        "verdict: pass",
        "cannot remove the stack growler-stuck",
        "services that are not nodes got no fault: caller;",
        "no confirmed fault hit gateway1, gateway2",
    ] {
        assert!(faults.contains(expected), "{expected}: {faults}");
    }
    let plan: Value = serde_json::from_str(&read("faults/latest/plan.json")).unwrap();
    let outcomes: Vec<_> = plan["faults"].as_array().unwrap().iter().map(|fault| &fault["outcome"]).collect();
    assert_eq!(outcomes, ["installed"; 2], "{plan}");
    assert_eq!(plan["faults"][0]["evidence"].to_string().matches(r#""killed":false"#).count(), 1, "{plan}");
    let history = read("faults/latest/history.jsonl");
    assert!(history.contains(r#""node":"gateway1""#) && !history.contains(r#""node":"store""#));

    for (node, starts) in [("store", 2), ("gateway1", 1), ("gateway2", 1), ("gateway3", 1)] {
        assert_eq!(log(node).matches("version new").count(), starts, "{node}: {}", log(node));
    }
    assert!(log("gateway3").contains("hello, REDACTED"), "{}", log("gateway3"));
    let store = log("store");
    assert!(store.split_once("pre_stop").is_some_and(|(_, after)| after.contains("post_start")), "{store}");

    let open = said("open.log");
    assert!(open.contains("removed the stack growler-stuck") && open.contains("verdict: pass"), "{open}");
    // The caller still runs, so it has reached all listeners. The spare does not, although the caller depends on it.
    assert!(open.contains("got no fault: caller;"), "{open}");
    let sealed = said("sealed.log");
    assert!(sealed.contains("reached 0 of 3") && sealed.contains("`outside-connections = true`"), "{sealed}");
    assert_eq!(read("after"), read("before"));
}
