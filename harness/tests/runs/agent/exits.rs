//! Crashes, reboots and lost hosts: what the driver records, and the verdicts of runs.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use growler_nemesis::agent::exit_log::RemoteExit;
use growler_nemesis::agent::protocol::Effect;
use growler_nemesis::agent::remote_node::{EarlyEnd, RemoteNode};
use growler_nemesis::cluster::ProcessState;
use growler_plan::ExitKind;
use nix::sys::signal::{Signal, kill};
use serde_json::json;

use super::{AGENT, Host, START};
use crate::support::store::{Store, free_ports};
use crate::support::{PATIENCE, Running, TestRun, code, eventually, stdout};

const KILL_NODE: &str = "kill -9 $(cat pid)";
/// The agent must not see its node die.
const POWER_OFF: &str =
    "touch offline; agent=$(cat state/*.lock); kill -STOP $agent; kill -9 $(cat pid) $agent";
const POWER_ON: &str = "sleep 600 >/dev/null 2>&1 & echo $! >pid; rm -f offline";
const UNWATCHED: &str = "only after growler has started";
const UNSEEN: &str = "may have crashed unseen";
const REBOOTED: &str = "n1 went down with its agent";

impl Host {
    fn sh(&self, script: &str) {
        assert!(
            Command::new("sh").args(["-c", script]).current_dir(self.path("")).status().unwrap().success()
        );
    }

    /// Writes a cluster file with the custom fault `reboot`, and returns its path.
    fn rebootable_cluster(&self, endpoint: &str, start: &str) -> String {
        let text = format!(
            "lease = '15s'\ndeadline = '20s'\n\
             [nodes.n1]\nendpoint = {endpoint:?}\nagent = \"test ! -e offline && exec {AGENT}\"\n\
             pid = 'cat pid 2>/dev/null'\nstart = {start:?}\n\
             [faults.reboot]\nbegin = {POWER_OFF:?}\nend = {POWER_ON:?}\nproof = 'test -e offline'\n"
        );
        fs::write(self.path("cluster.toml"), text).unwrap();
        self.path("cluster.toml").display().to_string()
    }

    /// The store serves whatever happens to the node, so that only the agent can keep the run from passing.
    fn run_beside(&self, store: &Store) -> TestRun {
        self.sh(POWER_ON);
        TestRun::new(self.path("out")).option("--cluster", self.rebootable_cluster(store.url(), "false"))
    }

    fn with_fault(&self, test: TestRun, name: &str, second: u64) -> TestRun {
        let planned = [second, second + 1].map(|second| second * 1_000_000_000);
        let fault =
            json!({ "fault": "custom", "detail": { "name": name }, "targets": ["n1"], "planned": planned });
        fs::write(self.path("plan.json"), json!({ "main_start_ns": 0, "faults": [fault] }).to_string())
            .unwrap();
        test.option("--plan", self.path("plan.json"))
    }

    /// Runs the script once the load has begun. Returns the exit code and the results.
    fn disturb(&self, test: TestRun, script: &str) -> (i32, String) {
        let running = test.options("--time 12s").start();
        let run = self.path("out/latest");
        eventually("the load begins", || {
            fs::metadata(run.join("history.jsonl")).is_ok_and(|file| file.len() > 0)
        });
        self.sh(script);

        let (status, _) = running.wait();
        (code(status), fs::read_to_string(run.join("results.json")).unwrap())
    }
}

async fn confirmed_exits(node: &RemoteNode) -> Vec<RemoteExit> {
    let end = Instant::now();
    tokio::time::timeout(PATIENCE, node.confirm_exits(end)).await.unwrap();
    node.take_exits(end)
}

async fn exit_kinds(node: &RemoteNode) -> Vec<ExitKind> {
    confirmed_exits(node).await.iter().map(|exit| exit.kind).collect()
}

async fn upgraded_node(host: &Host) -> RemoteNode {
    let node = host.start(PATIENCE).await;
    node.stop(false, START.to_owned()).await.unwrap();
    node.select_start(START.to_owned(), true);
    node.heal(Effect::Down).await.unwrap();
    node
}

fn await_next_agent(node: &RemoteNode) {
    eventually("another agent has the node", || node.expiry().is_some() && node.is_connected());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_crash_outlasts_the_connection_and_no_heal_hides_it() {
    let host = Host::new();
    let node = host.start(PATIENCE).await;
    let before = Instant::now();
    host.sh(KILL_NODE);
    eventually("the crash is seen", || node.state() == ProcessState::Dead);

    let exits = confirmed_exits(&node).await;
    assert!(exits[0].kind == ExitKind::OfStartedNode && exits[0].time() >= before, "{exits:?}");
    kill(host.agent(), Signal::SIGKILL).unwrap();
    await_next_agent(&node);
    assert_eq!(confirmed_exits(&node).await, exits);

    assert!(node.stop(false, START.to_owned()).await.is_err());
    node.close().await;
    assert!(node.effects().is_empty() && !host.runs());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn staying_down_is_a_crash_only_if_start_has_worked_before() {
    let host = Host::new();
    let node = RemoteNode::connect(host.config(PATIENCE)).await.unwrap();
    let dies = "echo $$ >pid";

    node.select_start(dies.to_owned(), false);
    assert!(node.start().await.is_err() && node.take_stayed_down());

    node.select_start(START.to_owned(), false);
    node.start().await.unwrap();
    node.stop(false, START.to_owned()).await.unwrap();
    node.select_start(dies.to_owned(), false);
    node.heal(Effect::Down).await.unwrap();
    assert_eq!(node.state(), ProcessState::Dead);
    assert_eq!(exit_kinds(&node).await, [ExitKind::OfStartedNode]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_failed_rollback_is_no_exit_and_is_finished_later() {
    let host = Host::new();
    let node = upgraded_node(&host).await;
    host.sh("touch broken");
    for _ in 0..2 {
        assert!(node.heal(Effect::Upgraded).await.is_err() && !host.runs());
    }

    host.sh("rm broken");
    node.heal(Effect::Upgraded).await.unwrap();
    assert!(node.effects().is_empty() && node.status().pid().is_some());
    assert_eq!(exit_kinds(&node).await, []);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_rollback_of_a_host_is_no_exit_but_its_reboot_is() {
    let reboot = format!("rm state/*.json; {POWER_OFF}; {POWER_ON}");
    for (script, exit) in [("kill -9 $(cat state/*.lock)", None), (&reboot, Some(ExitKind::WithAgent))] {
        let host = Host::new();
        let node = upgraded_node(&host).await;
        let upgraded = node.status().pid();

        host.sh(script);
        await_next_agent(&node);
        assert_ne!(node.status().pid(), upgraded);
        assert_eq!(exit_kinds(&node).await, exit.as_slice());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_heal_completes_a_slow_shutdown() {
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.shutdown = Some("true".to_owned());
    config.spec.shutdown_timeout = Duration::from_millis(10);
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();
    let draining = node.status().pid();

    assert!(node.stop(true, START.to_owned()).await.is_err());
    node.heal(Effect::Down).await.unwrap();
    assert_ne!(node.status().pid(), draining);
    assert_eq!(exit_kinds(&node).await, []);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_kill_that_a_supervisor_undoes_has_ended_early() {
    let host = Host::new();
    let node = host.start(PATIENCE).await;
    for (script, end) in [(POWER_ON, Some(EarlyEnd::Restart)), ("true", None)] {
        node.stop(false, START.to_owned()).await.unwrap();
        host.sh(script);
        node.heal(Effect::Down).await.unwrap();
        assert_eq!(Vec::from_iter(node.take_early_ends()), end.as_slice());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_node_that_a_supervisor_started_first_is_not_upgraded() {
    let host = Host::new();
    let node = upgraded_node(&host).await;
    assert!(node.status().is_upgraded);

    node.stop(false, START.to_owned()).await.unwrap();
    host.sh(POWER_ON);
    node.heal(Effect::Down).await.unwrap();
    assert!(!node.status().is_upgraded);
}

#[test]
#[ignore = "long"]
fn a_crash_fails_the_run_although_a_supervisor_restarts_the_node() {
    let host = Host::new();
    let port = free_ports(2);
    let start = format!(
        "XDG_STATE_HOME=$PWD '{}' store node --name n1 --data data --client 127.0.0.1:{port} \
         --listen 127.0.0.1:{} >>log 2>&1 & echo $! >pid",
        env!("CARGO_BIN_EXE_growler"),
        port + 1
    );
    let file = host.rebootable_cluster(&format!("http://127.0.0.1:{port}"), &start);

    let test = TestRun::new(host.path("out")).option("--cluster", file);
    let (code, results) = host.disturb(test, &format!("sleep 3; {KILL_NODE}; sleep 3; {start}"));
    assert!(code == 1 && results.contains("node-crashed"), "{code}: {results}");
    assert!(!results.contains(UNWATCHED), "{results}");
}

#[test]
#[ignore = "long"]
fn a_run_does_not_pass_if_a_host_stays_off() {
    let store = Store::start(&["--nodes", "1"]);
    let host = Host::new();
    // Growler's wait for the agent must not use up the test's patience.
    let (code, results) = host.disturb(host.run_beside(&store), &format!("{POWER_OFF}; sleep 45"));
    assert!(code == 4 && results.contains("n1 has no agent"), "{code}: {results}");
    assert!(results.contains(UNSEEN), "{results}");
}

#[test]
#[ignore = "long"]
fn a_custom_fault_may_reboot_its_host() {
    let store = Store::start(&["--nodes", "1"]);
    let host = Host::new();
    let output = host.with_fault(host.run_beside(&store), "reboot", 1).options("--time 6s").output();

    let summary = stdout(&output);
    assert!(
        output.status.success() && summary.contains("n1 went down during the fault reboot"),
        "{output:?}"
    );
    assert!(summary.contains(UNWATCHED), "{summary}");
}

#[test]
#[ignore = "long"]
fn a_watch_passes_again_once_its_lost_node_is_back() {
    let store = Store::start(&["--nodes", "1"]);
    let host = Host::new();
    host.sh(POWER_ON);
    let file = host.rebootable_cluster(store.url(), "false");
    let out = host.path("out");
    let options = "watch --window 1s --time 10m --faults none --rate 60 --keys 4 --min-ok 1 --min-sensitivity 0 \
                   --keep-passing 999 --no-metrics";
    let places = ["--cluster", &file, "--out", out.to_str().unwrap()];
    let watch = Running::start(&options.split_whitespace().chain(places).collect::<Vec<_>>());

    let windows_with = |text: &str| {
        let tests = fs::read_dir(&out).into_iter().flatten().flatten();
        let windows = tests.flat_map(|test| fs::read_dir(test.path()).into_iter().flatten().flatten());
        let results =
            windows.filter_map(|window| fs::read_to_string(window.path().join("results.json")).ok());
        results.filter(|results| results.contains(text)).count()
    };
    let pass = r#""verdict": "pass""#;
    eventually("a window passes", || windows_with(pass) > 0);

    host.sh(&format!("{POWER_OFF}; rm offline"));
    eventually("each window reports the loss", || windows_with(REBOOTED) >= 3);
    let passes = windows_with(pass);
    host.sh(POWER_ON);
    eventually("a window passes again", || windows_with(pass) > passes);

    watch.signal(Signal::SIGTERM);
    assert_eq!(code(watch.wait().0), 4);
}
