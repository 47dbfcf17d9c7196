//! Scenarios on real processes. Their decisions are tested in the nemesis.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::support::{TestRun, code, json as read, latest, run, stderr, stdout};

const RAFT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tools/systems/raft/cluster.toml");

/// The last of the default workers and the clients of bursts, on three nodes.
const LAST_OTHER_CLIENT: u64 = 24 + 3 * 32;

#[test]
fn a_written_scenario_follows_the_leader_and_is_counted_and_replayed() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("plan.json");
    let steps = json!([
        {"until": "writes", "deadline": "60s"},
        {"inject": "kill", "nodes": "leader", "until": "failover", "deadline": "60s"},
        {"until": "read", "deadline": "60s"},
        {"inject": "kill", "nodes": "all", "hold": "200ms"},
    ]);
    std::fs::write(&file, json!({"scenarios": [{"name": "mine", "steps": steps}]}).to_string()).unwrap();

    let test = TestRun::new(directory.path()).option("--cluster", RAFT).option("--plan", &file);
    let output = test.options("--min-failovers 50 --recovery 60s").without("--time").output();
    let summary = stdout(&output);
    assert_eq!(code(output.status), 3, "{summary}{}", stderr(&output));
    assert!(
        summary.contains("1 full restart, in 1 scenario") && summary.contains("--min-failovers requires 50"),
        "{summary}"
    );

    let folder = latest(directory.path());
    let plan = read(&folder.join("plan.json"));
    assert_eq!(plan["scenarios"][0]["outcome"], "completed");
    assert_eq!(plan["faults"][0]["targets"], plan["scenarios"][0]["steps"][1]["targets"]);
    assert!(read(&folder.join("test.json"))["disruptions"]["failovers"].as_u64() > Some(0));
    assert_witnesses_are_kept(&std::fs::read_to_string(folder.join("history.jsonl")).unwrap());

    let folder = folder.to_str().unwrap();
    assert_eq!(code(run(&["check", folder]).status), 3);

    let out = directory.path().to_str().unwrap();
    let replay = run(&["replay", folder, "--allow-commands", "--dry-run", "--out", out]);
    assert_eq!(code(replay.status), 0, "{}", stderr(&replay));
    let session = std::fs::read_dir(directory.path().join("replay")).unwrap().next().unwrap().unwrap();
    let replayed = read(&session.path().join("plan.json"));
    assert_eq!((&replayed["scenarios"][0]["steps"], &replayed["faults"]), (&steps, &json!([])));
}

/// Each has one value at most, and is read in the end.
fn assert_witnesses_are_kept(history: &str) {
    let mut keys: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for event in history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()) {
        if event["type"] == "invoke" {
            keys.entry(event["key"].to_string()).or_default().push(event);
        }
    }
    keys.retain(|_, events| {
        events[0]["f"] == "write" && events[0]["client"].as_u64() > Some(LAST_OTHER_CLIENT)
    });

    assert!(keys.len() >= 3, "{keys:?}");
    for events in keys.values() {
        assert!(events[1..].iter().all(|event| event["value"].is_null()), "{events:?}");
        assert_eq!(events.last().unwrap()["f"], "read");
    }
}

#[test]
fn a_dry_run_lists_the_scenarios_that_apply_and_the_others() {
    let listed = stdout(&run(&["test", "--cluster", RAFT, "--faults", "kill,partition", "--dry-run"]));
    assert!(listed.contains("\n  full-restart: kills all nodes"), "{listed}");
    assert!(
        listed.contains("pause-leader, pause-followers, because the fault pause is not enabled"),
        "{listed}"
    );
}

#[test]
#[ignore = "long"]
fn the_default_test_finds_a_stale_read_and_names_its_scenario() {
    let directory = tempfile::tempdir().unwrap();
    let test = TestRun::new(directory.path()).option("--cluster", RAFT).without("--time --faults");
    // The minimum keeps a run on a busy machine going until the bug shows.
    let output =
        test.options("--var bug=read-before-no-op --fail-fast --recovery 60s --min-ok 1000000").output();

    let summary = stdout(&output);
    assert_eq!(code(output.status), 1, "{summary}");
    assert!(summary.lines().any(|line| line.starts_with("  ") && line.contains("scenario")), "{summary}");
}
