//! Bursts at nodes that return from a fault.

use serde_json::{Value, json};

use crate::support::{TestRun, code, json, latest, stderr, stdout};

#[test]
#[ignore = "long"]
fn bursts_wait_at_a_paused_node_follow_a_restart_and_keep_to_the_rate() {
    let out = tempfile::tempdir().unwrap();
    let faults = json!({ "main_start_ns": 0, "faults": [
        { "fault": "pause", "targets": ["n1"], "planned": [500_000_000_u64, 2_000_000_000_u64] },
        { "fault": "kill", "targets": ["n2"], "planned": [2_500_000_000_u64, 3_000_000_000_u64] },
    ]});
    let plan = out.path().join("plan.json");
    std::fs::write(&plan, faults.to_string()).unwrap();
    let options = "--nodes 3 --workload cas-register --time 7s --rate 40 --seed 1 --min-ok 10";
    let run = TestRun::new(&out).option("--plan", &plan).options(options).output();
    assert_eq!(code(run.status), 0, "{}{}", stdout(&run), stderr(&run));

    let of_run = latest(out.path());
    let plan = json(&of_run.join("plan.json"));
    assert_eq!(plan["faults"][0]["evidence"]["burst_waiting"], 10, "{plan:#}");
    let history = std::fs::read_to_string(of_run.join("history.jsonl")).unwrap();
    let events = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let burst: Vec<_> = events.filter(|e| e["type"] == "invoke" && e["client"].as_u64() > Some(24)).collect();
    let sent = |node: &str| burst.iter().filter(|event| event["node"] == node).count();
    assert!((10..=30).contains(&sent("n1")) && sent("n2") <= 40 && sent("n3") == 0, "{burst:#?}");
    // On a busy machine the restart may outlast the load.
    let [due, restarted] = ["planned", "actual"].map(|times| plan["faults"][1][times][1].as_u64().unwrap());
    assert!(sent("n2") > 0 || restarted > due + 2_000_000_000, "{plan:#}");
}
