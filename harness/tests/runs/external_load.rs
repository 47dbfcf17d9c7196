//! The load of external clients: readers, sessions, conflicts and request faults.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{TestRun, code, json, latest, stderr, stdout};

const SUPPORT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support");
const LENIENT: &str = "--seed 1 --keys 4 --check-time 60s --timeout 20s";

/// A finished run.
struct Ran {
    code: i32,
    said: String,
    home: TempDir,
}

impl Ran {
    fn new(home: TempDir, options: &str, client: &str) -> Self {
        let test = TestRun::new(home.path().join("out")).option("--client", client);
        let output = test.options(LENIENT).options(options).output();
        Self { code: code(output.status), said: stdout(&output) + &stderr(&output), home }
    }

    fn file(&self, name: &str) -> PathBuf {
        latest(&self.home.path().join("out")).join(name)
    }

    /// The clients' events.
    fn history(&self) -> Vec<Value> {
        let text = std::fs::read_to_string(self.file("history.jsonl")).unwrap();
        let events = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        events.filter(|event| event["process"] != "nemesis").collect()
    }

    fn figure(&self, name: &str) -> Value {
        let figure = json(&self.file("results.json"))["performance"]["figures"][name].clone();
        assert!(figure.is_object(), "no {name}: {}", self.said);
        figure
    }

    /// The clients' events of the main phase.
    fn main_phase(&self) -> Vec<Value> {
        let test = json(&self.file("test.json"));
        let main = test["timings"]["phases"]
            .as_array()
            .unwrap()
            .iter()
            .find(|phase| phase["name"] == "main")
            .unwrap();
        let period = main["start_ns"].as_u64().unwrap()..main["end_ns"].as_u64().unwrap();
        self.history().into_iter().filter(|event| period.contains(&event["time"].as_u64().unwrap())).collect()
    }
}

/// Writes a plan with one fault from 1 s to 3 s, and returns its option.
fn plan(home: &TempDir, fault: &str, detail: &Value) -> String {
    let fault = json!({"fault": fault, "targets": ["n1"], "detail": detail, "planned": [1_000_000_000_u64, 3_000_000_000_u64]});
    let path = home.path().join("plan.json");
    std::fs::write(&path, json!({"schema": 1, "seed": 1, "main_start_ns": 0, "faults": [fault]}).to_string())
        .unwrap();
    format!("--plan {} --time 4s", path.display())
}

/// Tests two nodes of `replica_client.py`, which has the command of a cut that a run may plan.
fn replicas(habit: &str, cut: Option<&str>, options: &str) -> Ran {
    let (home, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (data, address) = (home.path().display().to_string(), listener.local_addr().unwrap());
    let faults = cut.map_or(String::new(), |_| plan(&home, "custom", &json!({"name": "cut"})));
    let cut = cut.unwrap_or("cut");
    let file = format!(
        "failover = '300ms'\n[node]\nendpoint = 'files://{address}'\n[nodes.n1]\n[nodes.n2]\n[faults.cut]\n\
         begin = 'echo {{{{ node }}}} > {data}/{cut}'\nend = 'rm -f {data}/{cut}'\nproof = 'test -e {data}/{cut}'\n"
    );
    std::fs::write(home.path().join("cluster.toml"), file).unwrap();
    let options =
        format!("--cluster {data}/cluster.toml --workload register --concurrency 2 {faults} {options}");
    Ran::new(home, &options, &format!("python3 -S {SUPPORT}/replica_client.py {data} {habit}"))
}

#[test]
#[ignore = "long"]
fn readers_find_the_stale_reads_of_a_node_whose_worker_waits_for_a_write() {
    let ran = replicas("", Some("cut"), "--rate 50");
    assert!(
        ran.code == 1 && ran.said.contains("stale-read") && !ran.said.contains("no read reached"),
        "{}",
        ran.said
    );
    let first_reader = json(&ran.file("test.json"))["pacing"]["first_reader"].as_u64().unwrap();
    let main = ran.main_phase();
    let invocations = main.iter().filter(|event| event["type"] == "invoke");
    let (readers, others): (Vec<_>, Vec<_>) =
        invocations.partition(|event| event["client"].as_u64() >= Some(first_reader));
    assert!(readers.iter().all(|event| event["f"] == "read" && event["intended"].is_null()));
    let homes: BTreeSet<_> = readers
        .iter()
        .map(|event| (event["client"].as_u64().unwrap() - first_reader, event["node"].as_str().unwrap()))
        .collect();
    assert_eq!(homes, [(0, "n1"), (1, "n2")].into());
    let at_first = json(&ran.home.path().join("clients-at-first"));
    assert_eq!(at_first, 6, "each node's prober, worker and reader start before the load");

    let is_counted = |event: &&Value| event["type"] == "ok" && event["client"].as_u64() < Some(first_reader);
    let seconds = json(&ran.file("results.json"))["performance"]["duration_ns"].as_f64().unwrap() / 1e9;
    let served = ran.figure("throughput")["value"].as_f64().unwrap() * seconds;
    assert_eq!(served.round() as usize, main.iter().filter(is_counted).count());
    assert_eq!(ran.figure("availability")["samples"], others.len());
}

#[test]
#[ignore = "long"]
fn a_node_that_no_read_reached_is_noted() {
    let ran = replicas("no-load-on-n1", Some("harmless"), "");
    assert!(ran.said.contains("no read reached n1 during its fault (custom cut at"), "{}", ran.said);
    assert!(!ran.said.contains("n2 during its fault"), "{}", ran.said);
}

#[test]
#[ignore = "long"]
fn each_session_has_its_own_processes_and_client_from_its_first_operation_on() {
    let ran = replicas("sessions", None, "--fail-fast");
    assert_eq!(ran.code, 0, "{}", ran.said);
    let log = std::fs::read_to_string(ran.home.path().join("writes")).unwrap();
    let lines = log.lines().map(|line| line.split(' ').collect::<Vec<_>>());
    let sessions: BTreeMap<_, _> =
        lines.filter(|line| !line[2].starts_with("probe")).map(|line| (line[0], line[1])).collect();
    let history = ran.history();
    assert!(history.windows(2).all(|pair| pair[0]["index"].as_u64() < pair[1]["index"].as_u64()));
    for field in ["process", "client"] {
        let writes = history.iter().filter(|event| event["f"] == "write");
        let pairs: BTreeSet<_> = writes
            .map(|event| (event[field].as_u64().unwrap(), sessions[&*event["value"].to_string()]))
            .collect();
        let (numbers, ids): (BTreeSet<_>, BTreeSet<_>) = pairs.iter().copied().unzip();
        assert!(
            pairs.len() > 2 && numbers.len() == pairs.len() && ids.len() == pairs.len(),
            "{field}: {pairs:?}"
        );
    }
    let sent = ran.main_phase().iter().filter(|event| event["type"] == "invoke").count();
    assert_eq!(ran.figure("availability")["samples"], sent, "every session is in the figures");
}

#[test]
#[ignore = "long"]
fn workers_with_sessions_stay_at_their_node_during_its_outage() {
    let home = tempfile::tempdir().unwrap();
    let plan = plan(&home, "pause", &json!({}));
    let options = format!("--nodes 3 --workload register --promise sequential --concurrency 6 {plan}");
    let client = format!("python3 -S {SUPPORT}/file_client.py {}", home.path().display());
    let ran = Ran::new(home, &options, &client);
    let main = ran.main_phase();
    let places = main.iter().map(|event| (event["client"].as_u64().unwrap() % 1000, event["node"].as_str()));
    let places: BTreeSet<_> = places.filter(|(client, _)| *client < 6).collect();
    assert_eq!(places.len(), 6, "{places:?}: {}", ran.said);
}

#[test]
#[ignore = "long"]
fn a_session_in_only_some_responses_is_reported() {
    let ran = replicas("late-session", None, "");
    assert!(ran.said.contains("either every `ok` has a `session`, or none"), "{}", ran.said);
}

#[test]
#[ignore = "long"]
fn only_a_certain_conflict_counts_as_served() {
    for (habit, is_served) in [("conflict", true), ("uncertain-conflict", false), ("busy", false)] {
        let ran = replicas(habit, None, "");
        assert!(ran.main_phase().iter().any(|event| event["error"].is_array()), "{habit}: {}", ran.said);
        assert_eq!(ran.figure("availability")["value"] == 1.0, is_served, "{habit}: {}", ran.said);
    }
}

/// Tests `counter_client.py` on the bundled store, under these request faults.
fn counters(habit: &str, mishaps: &[&str]) -> Ran {
    let home = tempfile::tempdir().unwrap();
    let plan = plan(&home, "request", &json!({"mishaps": mishaps, "every": 3, "delay_ms": 50}));
    let options = format!("--workload counter --concurrency 4 --rate 150 {plan}");
    Ran::new(home, &options, &format!("python3 -S {SUPPORT}/counter_client.py {habit}"))
}

#[test]
fn request_faults_reach_an_external_client_and_keep_its_history_true() {
    let mishaps = ["answer-lost", "late", "twice", "error", "throttled"];
    let ran = counters("", &mishaps);
    assert_eq!(ran.code, 0, "{}", ran.said);
    let evidence = &json(&ran.file("plan.json"))["faults"][0]["evidence"];
    assert!(mishaps.iter().all(|mishap| evidence["requests"][mishap].as_u64() > Some(0)), "{evidence}");
    let history = ran.history();
    for (kind, error) in
        [("info", "closed"), ("info", "InternalServerError"), ("fail", "ThrottlingException")]
    {
        assert!(
            history.iter().any(|event| event["type"] == kind && event["error"] == format!("client:{error}")),
            "{error}"
        );
    }
}

#[test]
#[ignore = "long"]
fn request_faults_expose_a_client_that_retries() {
    for mishap in ["answer-lost", "late"] {
        let ran = counters("retry", &[mishap]);
        assert_eq!(ran.code, 1, "{mishap}: {}", ran.said);
    }
}
