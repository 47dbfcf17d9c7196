//! Which failures of a node a disk fault excuses, on the bundled store with real FUSE disks.

use serde_json::{Value, json};

use crate::support::skip::skip;
use crate::support::{TestRun, code, stderr, stdout};

const CLUSTER: &str = include_str!("../../../examples/clusters/growler.toml");

/// Runs this fault on a cluster whose node n1 panics instead of starting a second time. Returns the exit code and the output; none
/// where the machine has no disk faults.
fn run_fault(fault: &str, targets: &Value) -> Option<(i32, String)> {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let once =
        "[ {{ node }} != n1 ] || mkdir {{ shared }}/once || { echo panicked at start; exit 1; }\nexec ";
    let cluster = format!("disks = true\n{}", CLUSTER.replace("\nexec ", &format!("\n{once}")));
    std::fs::write(path("cluster.toml"), cluster).unwrap();
    // So short that often no operation is invoked before the heal. Those that follow still test the fault.
    let plan = json!({ "faults": [{ "fault": fault, "targets": targets, "planned": [0, 1_000_000] }] });
    std::fs::write(path("plan.json"), plan.to_string()).unwrap();
    let test = TestRun::new(path("out"))
        .option("--cluster", path("cluster.toml"))
        .option("--plan", path("plan.json"));
    let recovery = if fault == "corrupt" { "60s" } else { "1s" };
    let output = test.options("--time 4s").option("--recovery", recovery).output();
    let said = stdout(&output) + &stderr(&output);
    if let Some(line) = said.lines().find(|line| line.contains("does not work on this machine")) {
        skip("fuse", line);
        return None;
    }
    Some((code(output.status), said))
}

#[test]
#[ignore = "long"]
fn a_corrupted_node_may_refuse_to_start_and_the_run_says_so() {
    let Some((code, said)) = run_fault("corrupt", &json!(["n1"])) else { return };
    assert_eq!(code, 0, "{said}");
    for note in
        ["n1 was corrupted", "it failed to start", "panicked at start", "the final reads leave it out"]
    {
        assert!(said.contains(note), "{note}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_node_that_does_not_start_after_a_power_loss_is_a_finding() {
    let Some((code, said)) = run_fault("power-loss", &json!(["n1"])) else { return };
    assert!(code == 1 && said.contains("no recovery after a power loss"), "{said}");
}

#[test]
fn a_plan_that_corrupts_a_majority_is_rejected() {
    let Some((code, said)) = run_fault("corrupt", &json!(["n1", "n2"])) else { return };
    assert!(code == 254 && said.contains("only a minority may be corrupted"), "{said}");
}
