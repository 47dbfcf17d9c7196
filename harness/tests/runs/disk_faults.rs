//! Which failures of a node a disk fault excuses, on the bundled store with real FUSE disks.

use serde_json::{Value, json};

use crate::support::skip::skip;
use crate::support::{TestRun, code, run, stderr, stdout};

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
#[ignore = "long"]
fn a_test_a_window_and_their_checks_all_say_that_a_power_loss_discarded_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let node = CLUSTER.replace("[nodes.n2]\n[nodes.n3]", "").replace("{{ data }}", "{{ shared }}/data");
    let synced = node.replace("\nexec ", "\necho >{{ data }}/file; sync {{ data }}/file {{ data }}; exec ");
    std::fs::write(path("cluster.toml"), format!("disks = true\n{synced}")).unwrap();
    let loss = json!({ "fault": "power-loss", "targets": ["n1"], "planned": [0, 100_000_000] });
    std::fs::write(path("plan.json"), json!({ "main_start_ns": 0, "faults": [loss] }).to_string()).unwrap();

    let test = TestRun::new(path("out"))
        .option("--cluster", path("cluster.toml"))
        .option("--plan", path("plan.json"));
    for command in [vec!["test"], vec!["watch", "--window", "2s", "--carried-keys", "0", "--no-metrics"]] {
        let output = run(&[command, test.arguments()].concat());
        let said = stdout(&output) + &stderr(&output);
        if said.contains("does not work on this machine") {
            return skip("fuse", &said);
        }

        let results = crate::support::json(path("out/latest/results.json").as_ref());
        assert!(results["notes"].to_string().contains("discarded nothing"), "{said}");
        let checked = run(&["check", "--json", &path("out/latest")]);
        assert_eq!(serde_json::from_slice::<Value>(&checked.stdout).unwrap(), results);
        std::fs::remove_dir_all(path("out")).unwrap();
    }
}

#[test]
fn a_plan_that_corrupts_a_majority_is_rejected() {
    let Some((code, said)) = run_fault("corrupt", &json!(["n1", "n2"])) else { return };
    assert!(code == 254 && said.contains("only a minority may be corrupted"), "{said}");
}
