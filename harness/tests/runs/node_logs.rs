//! What a run records of its nodes: who led, what they logged, and when.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support::{TestRun, code, json, latest, stderr, stdout};

const SECOND: u64 = 1_000_000_000;
/// A fault that lasts the whole main phase, however long a busy machine takes to get there.
const THROUGHOUT: [u64; 2] = [0, 600 * SECOND];

/// The directory of a light run with these faults, and the faults as they happened.
fn test(out: &Path, options: &[&str], faults: &Value) -> (PathBuf, Vec<Value>) {
    let plan = out.join("faults.json");
    fs::write(&plan, json!({ "seed": 1, "faults": faults }).to_string()).unwrap();
    let test = TestRun::new(out).option("--plan", plan).options("--rate 30 --concurrency 4 --recovery 60s");
    let output = test.args(options).output();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    assert!(!stderr(&output).contains("INFO"), "{}", stderr(&output));
    let directory = latest(out);
    let faults = json(&directory.join("plan.json"))["faults"].as_array().unwrap().clone();
    assert!(faults.iter().all(|fault| fault["outcome"] == "installed"), "{faults:#?}");
    (directory, faults)
}

fn window(fault: &Value) -> Range<u64> {
    fault["actual"][0].as_u64().unwrap()..fault["actual"][1].as_u64().unwrap()
}

/// Each line of a node's log, with its time on the run's clock.
fn log(directory: &Path, node: &str) -> Vec<(u64, String)> {
    let read = |name: &str| fs::read_to_string(directory.join("nodes").join(node).join(name)).unwrap();
    let parse =
        |line: &str| line.split_once(' ').map(|(ns, bytes)| (ns.parse().unwrap(), bytes.parse().unwrap()));
    let times: Vec<(u64, usize)> = read("node.times").lines().map(|line| parse(line).unwrap()).collect();
    assert!(times.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1), "{times:?}");
    let mut end = 0;
    let timed = |line: &str| {
        end += line.len();
        (times.iter().find(|(_, length)| *length >= end).expect("every line has a time").0, line.to_owned())
    };
    read("node.log").split_inclusive('\n').map(timed).collect()
}

fn assert_logged(directory: &Path, node: &str, text: &str, within: &Range<u64>) {
    let log = log(directory, node);
    let found = log.iter().any(|(time, line)| line.contains(text) && within.contains(time));
    assert!(found, "{node} did not log `{text}` in {within:?}: {log:#?}");
}

/// The nodes that claimed the partition, from each time on.
fn leaders(directory: &Path, partition: &str) -> Vec<(u64, Vec<String>)> {
    let parse = |line: &str| {
        let line: Value = serde_json::from_str(line).unwrap();
        let claims =
            line["leaders"].as_array().unwrap().iter().filter(|claim| claim["partition"] == partition);
        (
            line["time"].as_u64().unwrap(),
            claims.map(|claim| claim["node"].as_str().unwrap().to_owned()).collect(),
        )
    };
    fs::read_to_string(directory.join("leaders.jsonl")).unwrap().lines().map(parse).collect()
}

/// The node that led alone after the killed leader, which must have led before.
fn successor(directory: &Path, partition: &str, kill: &Value) -> String {
    let (killed, leaders) = (kill["targets"][0].as_str().unwrap(), leaders(directory, partition));
    let led =
        leaders.iter().any(|(time, nodes)| *time < window(kill).end && nodes.iter().any(|n| n == killed));
    assert!(led, "{kill}: {leaders:?}");
    let mut meanwhile = leaders.iter().filter(|(time, _)| window(kill).contains(time));
    let next = meanwhile.find(|(_, nodes)| nodes.len() == 1 && nodes[0] != killed);
    next.unwrap_or_else(|| panic!("{kill}: {leaders:?}")).1[0].clone()
}

fn kill_leader() -> Value {
    json!({ "fault": "kill", "targets": ["n1"], "detail": { "role": "leader" }, "planned": THROUGHOUT })
}

#[test]
fn a_failover_is_recorded_on_the_runs_clock_while_the_nodes_clocks_are_wrong() {
    let out = tempfile::tempdir().unwrap();
    let skew = json!({ "offset_ns": 3_600 * SECOND, "drift_ppm": 0 });
    let clock = json!({
        "fault": "clock",
        "targets": ["n1", "n2", "n3"],
        "detail": { "clocks": { "n1": skew, "n2": skew, "n3": skew } },
        "planned": THROUGHOUT,
    });
    let options = ["--nodes", "3", "--time", "7s", "--set", "partitions=1"];
    let (directory, faults) = test(out.path(), &options, &json!([clock, kill_leader()]));
    let (kill, during) = (&faults[1], window(&faults[1]));
    let (killed, successor) = (kill["targets"][0].as_str().unwrap(), successor(&directory, "p0", kill));
    assert_logged(&directory, &successor, "p0: elected leader in term", &during);
    assert_logged(&directory, &successor, "p0: elected leader in term", &window(&faults[0]));
    // A fault's window opens once the process is gone, which its peers may notice first.
    assert_logged(&directory, &successor, &format!(" peer {killed}: "), &(0..during.end));
    assert_logged(&directory, killed, "members: n1, n2, n3", &(0..during.start));
    // The restart ends the fault. A line may be seen much later than it was written, but not the hour of the skew.
    let restart = during.start + SECOND..during.end + 600 * SECOND;
    for text in ["recovered the write-ahead log (segments: 1", "p0: recovered (", "serving clients"] {
        assert_logged(&directory, killed, text, &restart);
    }
    assert!(log(&directory, &successor).len() < 200, "requests are not logged");
}

#[test]
#[ignore = "long"]
fn a_cluster_file_gets_leaders_without_partitions_and_times_for_its_logs() {
    let out = tempfile::tempdir().unwrap();
    let example = include_str!("../../../examples/clusters/growler.toml");
    // The example's probe would also count the leader of the catalogue.
    let leads = r#"json = "/partitions/0/role", is = "leader""#;
    let file = out.path().join("cluster.toml");
    fs::write(&file, example.replace(r#"line = ['"role":"leader"']"#, leads)).unwrap();
    let options = ["--time", "7s", "--cluster", file.to_str().unwrap()];
    let (directory, faults) = test(out.path(), &options, &json!([kill_leader()]));
    let successor = successor(&directory, "", &faults[0]);
    assert_logged(&directory, &successor, "p0: elected leader in term", &window(&faults[0]));
}

#[test]
#[ignore = "long"]
fn a_quorum_store_logs_membership_and_has_no_leaders() {
    let out = tempfile::tempdir().unwrap();
    let kill = json!([{ "fault": "kill", "targets": ["n3"], "detail": {}, "planned": THROUGHOUT }]);
    // Few partitions, so that the recovery probes do not overload a busy machine.
    let options = ["--store", "quorum", "--nodes", "3", "--set", "partitions=4", "--time", "7s"];
    let (directory, faults) = test(out.path(), &options, &kill);
    let during = window(&faults[0]);
    assert_logged(&directory, "n1", "member n3 is down", &during);
    assert_logged(&directory, "n1", "member n3 is back", &(during.start..u64::MAX));
    assert!(!directory.join("leaders.jsonl").exists());
}
