//! Clusters with one endpoint, with nodes that take no requests, or in which only the leader writes.

use std::net::TcpListener;
use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{TestRun, code, json, latest, stderr, stdout};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/leader_client.py");

/// Two nodes, of which n2 leads until the fault.
const LED: &str = "set-up = 'echo n2 >leader'\nnode.endpoint = 'files://ADDRESS/{{ node }}'\nnodes = { n1 = {}, n2 = {} }\n\
                   faults.it = { begin = 'echo n1 >leader', end = 'true', proof = 'grep n1 leader' }";

const HARMLESS: &str =
    "faults.it = { begin = 'touch active', end = 'rm -f active', proof = 'test -e active' }";

struct Ran {
    code: i32,
    said: String,
    home: TempDir,
}

impl Ran {
    /// Tests this cluster under its fault `it`.
    fn new(cluster: &str, options: &str) -> Self {
        Self::with_fault_at(300, cluster, options)
    }

    fn with_fault_at(start_ms: u64, cluster: &str, options: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let cluster = cluster.replace("ADDRESS", &listener.local_addr().unwrap().to_string());
        let file = home.path().join("cluster.toml");
        std::fs::write(&file, format!("client = 'exec python3 -S {CLIENT}'\n{cluster}")).unwrap();

        let planned = [start_ms, start_ms + 1000].map(|ms| ms * 1_000_000);
        let fault = json!({"fault": "custom", "detail": {"name": "it"}, "planned": planned});
        let plan = home.path().join("plan.json");
        std::fs::write(&plan, json!({"main_start_ns": 0, "faults": [fault]}).to_string()).unwrap();

        let test = TestRun::new(home.path().join("out")).option("--cluster", file).option("--plan", plan);
        let output = test.options("--workload register --concurrency 2").options(options).output();
        Self { code: code(output.status), said: stdout(&output) + &stderr(&output), home }
    }

    fn file(&self, name: &str) -> PathBuf {
        latest(&self.home.path().join("out")).join(name)
    }

    fn completions(&self) -> Vec<Value> {
        let text = std::fs::read_to_string(self.file("history.jsonl")).unwrap();
        let events = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        events.filter(|event| event["process"] != "nemesis" && event["type"] != "invoke").collect()
    }
}

#[test]
fn workers_follow_the_leader_while_others_try_the_deposed_one() {
    let ran = Ran::new(&format!("leader-only = 'requests'\n{LED}"), "--time 3s --timeout 20s");
    assert!(ran.code == 0 && !ran.said.contains("left behind"), "{}", ran.said);

    let (ordinary, deliberate): (Vec<_>, Vec<_>) =
        ran.completions().into_iter().partition(|event| event["client"].as_u64() < Some(2));
    assert_eq!([&ordinary[0]["node"], &ordinary.last().unwrap()["node"]], ["n2", "n1"]);

    // The last client is the one that tries n2 while it does not lead.
    let end = json(&ran.file("test.json"))["pacing"]["deliberate_clients"][1]["end"].as_u64().unwrap();
    assert!(deliberate.iter().any(|event| event["client"] == end - 1 && event["node"] == "n2"));
}

#[test]
#[ignore = "long"]
fn a_set_up_that_meets_an_undeclared_leader_names_the_key() {
    let ran = Ran::new(LED, "--recovery 1s --timeout 5s");
    assert_eq!(ran.code, 4, "{}", ran.said);
    for part in ["n1 rejects", "ask another node", "`leader-only = \"writes\"`"] {
        assert!(ran.said.contains(part), "{part}: {}", ran.said);
    }
}

#[test]
#[ignore = "long"]
fn a_node_behind_the_clusters_endpoint_must_recover_by_its_own_probe() {
    let cluster = "endpoint = 'files://ADDRESS'\nnodes = { n1 = { ready = 'test ! -e broken' }, n2 = {} }\n\
                   faults.it = { begin = 'touch broken active', end = 'rm -f active', proof = 'test -e active' }";
    let ran = Ran::new(cluster, "--recovery 3s");

    assert_ne!(ran.code, 0, "{}", ran.said);
    for part in ["test ! -e broken", "the health of n2 was not checked"] {
        assert!(ran.said.contains(part), "{part}: {}", ran.said);
    }
    assert!(ran.completions().iter().all(|event| event["node"] == "link 1" || event["node"] == "link 2"));
    assert_eq!(json(&ran.file("test.json"))["pacing"]["has_shared_endpoint"], true);
}

#[test]
#[ignore = "long"]
fn a_follower_that_returns_only_new_errors_is_no_pass() {
    let cluster = LED.replace("echo n1 >leader", "echo n1 >leader; touch broken-n2");
    let ran = Ran::new(&format!("leader-only = 'requests'\n{cluster}"), "--recovery 3s");

    assert_eq!(ran.code, 4, "{}", ran.said);
    assert!(
        ran.said.contains("the health of n2 is unknown") && ran.said.contains("checksum"),
        "{}",
        ran.said
    );
}

#[test]
#[ignore = "long"]
fn a_fault_is_not_blamed_for_a_node_that_failed_before_it() {
    // Only the load shows the first failure, and only the health probes the second.
    for layout in [
        "node.endpoint = 'files://ADDRESS/{{ node }}'",
        "endpoint = 'files://ADDRESS'\nnode.ready = 'test ! -e broken-{{ node }}'",
    ] {
        let cluster =
            format!("{layout}\nset-up = 'touch doomed-n2'\nnodes = {{ n1 = {{}}, n2 = {{}} }}\n{HARMLESS}");
        let ran = Ran::with_fault_at(3000, &cluster, "--time 4s --recovery 2s");

        assert_eq!(ran.code, 4, "{}", ran.said);
        assert!(ran.said.contains("the endpoint stopped serving"), "{}", ran.said);
    }
}

#[test]
#[ignore = "long"]
fn final_reads_compare_the_links_to_the_clusters_endpoint() {
    for (set_up, code, words) in
        [("touch stale-n2", 1, "diverged"), ("true", 2, "the check convergence could not")]
    {
        let cluster = format!(
            "endpoint = 'files://ADDRESS'\nset-up = '{set_up}'\nnodes = {{ n1 = {{}}, n2 = {{}} }}\n{HARMLESS}"
        );
        let ran = Ran::new(&cluster, "--promise eventual --recovery 3s");
        assert!(ran.code == code && ran.said.contains(words), "{}", ran.said);
    }
}

#[test]
fn the_search_for_the_leader_and_the_nodes_of_init_leave_out_a_backend() {
    let nodes = LED.replace("nodes = { ", "nodes = { a = { clients = false }, ");
    let ran = Ran::new(&format!("leader-only = 'requests'\n{nodes}"), "--time 3s --timeout 20s");
    assert_eq!(ran.code, 0, "{}", ran.said);
    assert!(ran.completions().iter().all(|event| event["node"] != "a"));

    let listed = std::fs::read_to_string(ran.home.path().join("listed")).unwrap();
    assert!(listed.lines().all(|nodes| nodes == "n1 n2"), "{listed}");
}

#[test]
#[ignore = "long"]
fn a_backend_gets_faults_and_health_probes_but_no_requests() {
    let cluster = "node.ports = ['client']
        nodes.b.run = 'exec {{ growler }} store --nodes 1 --port {{ port.client }} --set partitions=1'
        [nodes.a]
        clients = false
        run = 'exec python3 -m http.server --bind 127.0.0.1 {{ port.client }}'
        ready = 'true'";
    let home = tempfile::tempdir().unwrap();
    let [file, plan, out] = ["cluster.toml", "plan.json", "out"].map(|name| home.path().join(name));
    let kill = json!({"fault": "kill", "targets": ["a"], "planned": [300_000_000, 600_000_000]});
    std::fs::write(&file, cluster).unwrap();
    std::fs::write(&plan, json!({"main_start_ns": 0, "faults": [kill]}).to_string()).unwrap();

    let output =
        TestRun::new(&out).option("--cluster", file).option("--plan", plan).options("--time 3s").output();
    assert_eq!(code(output.status), 0, "{}{}", stdout(&output), stderr(&output));
    let read = |name: &str| std::fs::read_to_string(latest(&out).join(name)).unwrap();
    assert_eq!(json(&latest(&out).join("plan.json"))["faults"][0]["outcome"], "installed");
    assert!(!read("history.jsonl").contains(r#""node":"a""#));

    let events = read("node-events.jsonl");
    let events: Vec<Value> = events.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let probes = events.iter().filter_map(|event| event["probes"].as_array()).flatten();
    let requests: Vec<_> =
        probes.filter(|probe| probe["node"] == "a").map(|probe| &probe["request"]).collect();
    assert!(!requests.is_empty() && requests.iter().all(|request| *request == "health"), "{events:?}");
}
