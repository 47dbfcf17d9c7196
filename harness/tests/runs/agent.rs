//! `growler agent` on this machine: leases, the watchdog, the lock and the handshake. No test here touches a firewall.

mod exits;
mod identity;
mod logs;
mod several;
mod slow_starts;
mod traffic;

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use growler_nemesis::agent::protocol::{ConnectError, Effect, Facility, NodeSpec};
use growler_nemesis::agent::remote_node::RemoteNode;
use growler_nemesis::agent::session::AgentConfig;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::store::Store;
use crate::support::{
    PATIENCE, TestRun, children_of, code, eventually, growler, json, latest, run, state_of, stderr, stdout,
};

const AGENT: &str = concat!("'", env!("CARGO_BIN_EXE_growler"), "' agent --state-dir state");
const START: &str = "test ! -e broken || { touch tried; exit 1; }; sleep 600 & echo $! >pid";
/// For the tests that wait for a lease to pass. The others have one that a busy machine cannot miss.
const SHORT_LEASE: Duration = Duration::from_secs(15);

/// A directory with a node that only sleeps.
struct Host(TempDir);

impl Host {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    fn config(&self, lease: Duration) -> AgentConfig {
        let spec = NodeSpec {
            port: None,
            is_owned: false,
            name: "n1".to_owned(),
            pid: "cat pid 2>/dev/null".to_owned(),
            cgroup: None,
            start: START.to_owned(),
            kill: None,
            shutdown: None,
            shutdown_signal: "SIGTERM".to_owned(),
            shutdown_timeout: PATIENCE,
            logs: None,
            lease,
            deadline: PATIENCE,
        };
        let command = format!("test ! -e offline && exec {AGENT}");
        AgentConfig { command, directory: self.path(""), log: self.path("node.log"), spec }
    }

    async fn start(&self, lease: Duration) -> RemoteNode {
        let node = RemoteNode::connect(self.config(lease)).await.unwrap();
        node.start().await.unwrap();
        node
    }

    /// The host must then heal without a new session.
    fn go_offline(&self) {
        fs::write(self.path("offline"), "").unwrap();
    }

    fn agent(&self) -> Pid {
        let mut files = fs::read_dir(self.path("state")).unwrap().map(|entry| entry.unwrap().path());
        read_pid(&files.find(|file| file.extension().unwrap() == "lock").unwrap()).unwrap()
    }

    fn watchdog(&self) -> Pid {
        children_of(self.agent()).into_iter().find(|child| is_watchdog(*child)).unwrap()
    }

    fn state(&self) -> Option<char> {
        state_of(read_pid(&self.path("pid"))?)
    }

    fn runs(&self) -> bool {
        matches!(self.state(), Some('S' | 'R'))
    }

    fn cluster_file(&self, agent: &str, endpoint: &str, pid: &str) -> String {
        let text = format!(
            "max-unavailable = 1\nlease = '90s'\ntear-down = 'touch torn-down'\nexists = 'false'\n\
             [nodes.n1]\nendpoint = {endpoint:?}\nagent = {agent:?}\npid = {pid:?}\nstart = {START:?}\n"
        );
        fs::write(self.path("cluster.toml"), text).unwrap();
        self.path("cluster.toml").display().to_string()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        if let Some(node) = read_pid(&self.path("pid")).filter(|_| self.state().is_some()) {
            let _ = kill(node, Signal::SIGKILL);
        }
    }
}

fn read_pid(file: &Path) -> Option<Pid> {
    fs::read_to_string(file).ok()?.trim().parse().ok().map(Pid::from_raw)
}

fn is_watchdog(pid: Pid) -> bool {
    fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains("--watchdog"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fault_ends_when_the_driver_the_agent_or_the_watchdog_does() {
    for effect in [Effect::Paused, Effect::Down] {
        for lost in ["driver", "agent", "watchdog"] {
            let host = Host::new();
            let node = host.start(PATIENCE * 2).await;
            match effect {
                Effect::Paused => node.pause().await.unwrap(),
                _ => _ = node.stop(false, START.to_owned()).await.unwrap(),
            }
            assert!(!host.runs());

            host.go_offline();
            match lost {
                "driver" => node.close().await,
                "agent" => kill(host.agent(), Signal::SIGKILL).unwrap(),
                _ => kill(host.watchdog(), Signal::SIGKILL).unwrap(),
            }
            eventually(&format!("the {effect} ends without its {lost}"), || host.runs());
            assert_eq!(node.effects(), [effect], "nobody has confirmed the heal");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_agent_heals_when_its_driver_is_silent() {
    outlast_lease(false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_watchdog_heals_when_its_agent_hangs() {
    outlast_lease(true).await;
}

/// Pauses the node, lets the lease expire, and then sends a request that must do nothing.
async fn outlast_lease(is_frozen: bool) {
    let host = Host::new();
    host.start(PATIENCE).await.close().await;
    let pid = read_pid(&host.path("pid"));

    // A driver that never renews, and keeps the connection open.
    let mut command = growler(&["agent", "--state-dir", "state"]);
    command.current_dir(host.path("")).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut agent = command.spawn().unwrap();
    let mut input = agent.stdin.take().unwrap();
    let mut lines = BufReader::new(agent.stdout.take().unwrap()).lines().map(Result::unwrap);

    writeln!(input, "{}", json!({ "open": host.config(SHORT_LEASE).spec })).unwrap();
    writeln!(input, "{}", json!({ "request": { "id": 0, "request": "pause" } })).unwrap();
    let response = lines.find(|line| line.contains("response")).expect("a response within the lease");
    assert!(response.contains(r#""Ok":"done""#), "{response}");
    if is_frozen {
        kill(host.agent(), Signal::SIGSTOP).unwrap();
    }
    eventually("the pause ends", || host.runs());

    let late = json!({ "request": { "id": 1, "request": { "stop": { "is_graceful": false } } } });
    let _ = writeln!(input, "{late}");
    assert_eq!(agent.wait().unwrap().success(), !is_frozen);
    assert!(host.runs() && read_pid(&host.path("pid")) == pid);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_slow_kill_command_dies_with_its_agent() {
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.kill = Some("echo $$ >killer; kill -9 $PPID; sleep 600".to_owned());
    let node = RemoteNode::connect(config).await.unwrap();
    node.start().await.unwrap();

    assert!(node.stop(false, START.to_owned()).await.is_err());
    let killer = read_pid(&host.path("killer")).unwrap();
    eventually("the command is gone", || matches!(state_of(killer), None | Some('Z')));

    eventually("the host reports its heal", || node.expiry().is_some_and(|expiry| expiry.healed.is_some()));
    node.heal(Effect::Down).await.unwrap();
    assert!(host.runs() && node.effects().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_watchdog_repeats_a_heal_that_fails() {
    let host = Host::new();
    let node = host.start(PATIENCE).await;
    assert_eq!(node.stop(true, START.to_owned()).await, Ok(Some(false)));

    fs::write(host.path("broken"), "").unwrap();
    host.go_offline();
    kill(host.agent(), Signal::SIGKILL).unwrap();
    eventually("a start fails", || host.path("tried").exists());

    fs::remove_file(host.path("broken")).unwrap();
    eventually("the node runs", || host.runs());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn clean_heals_after_both_were_killed_and_fails_if_it_cannot_ask() {
    let host = Host::new();
    let node = host.start(PATIENCE).await;
    node.pause().await.unwrap();

    host.go_offline();
    kill(host.agent(), Signal::SIGSTOP).unwrap();
    kill(host.watchdog(), Signal::SIGKILL).unwrap();
    kill(host.agent(), Signal::SIGKILL).unwrap();
    node.close().await;

    let config = host.config(PATIENCE);
    let file = host.cluster_file(&config.command, "http://127.0.0.1:0", &config.spec.pid);
    assert_eq!(code(run(&["clean", "--cluster", &file]).status), 4);
    assert_eq!(host.state(), Some('T'));

    fs::remove_file(host.path("offline")).unwrap();
    let cleaned = run(&["clean", "--cluster", &file]);
    assert!(stdout(&cleaned).contains("healed `pause n1`"), "{}", stderr(&cleaned));
    assert!(host.runs());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_second_run_is_kept_off_the_node_under_any_name() {
    let host = Host::new();
    let first = host.start(PATIENCE).await;
    first.pause().await.unwrap();

    for name in ["n1", "alias"] {
        let mut config = host.config(Duration::from_millis(100));
        config.spec.name = name.to_owned();
        assert!(matches!(RemoteNode::connect(config).await, Err(ConnectError::Locked(_))), "{name}");
    }
    assert_eq!(host.state(), Some('T'));

    first.close().await;
    assert!(RemoteNode::connect(host.config(PATIENCE)).await.is_ok());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_agent_refuses_a_node_that_contains_it() {
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.spec.pid = "echo $PPID".to_owned();

    let node = RemoteNode::connect(config).await.unwrap();
    assert!(node.check(Facility::Signals).await.unwrap_err().contains("outside the node"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_log_arrives_after_a_login_banner() {
    let host = Host::new();
    let mut config = host.config(PATIENCE);
    config.command = format!("printf Welcome; exec {AGENT}");
    config.spec.logs = Some("echo out; echo error >&2; sleep 600".to_owned());

    let _node = RemoteNode::connect(config).await.unwrap();
    eventually("the log arrives", || fs::read(host.path("node.log")).is_ok_and(|log| log == b"out\nerror\n"));
}

#[test]
#[ignore = "long"]
fn doctor_names_what_a_host_lacks_and_tears_nothing_down() {
    let shared_state = format!("mkdir -m 777 state; exec {AGENT}");
    let cases = [
        ("./growler agent", "needs growler on the PATH"),
        (r#"echo '{"hello":{"version":"0.0.1"}}'"#, "the host has growler 0.0.1"),
        ("echo \"error: unrecognized subcommand 'agent'\" >&2; exit 254", "too old"),
        ("echo 'sudo: a password is required' >&2; exit 1", "NOPASSWD"),
        ("exit 255", "ssh logs in without a prompt"),
        (&shared_state, "--state-dir"),
    ];

    for (agent, remedy) in cases {
        let host = Host::new();
        let output = run(&["doctor", "--cluster", &host.cluster_file(agent, "http://127.0.0.1:0", "true")]);

        assert_eq!(code(output.status), 4, "{}", stderr(&output));
        assert!(stderr(&output).contains(remedy), "{}", stderr(&output));
        assert!(!host.path("torn-down").exists());
    }
}

#[test]
#[ignore = "long"]
fn a_run_survives_its_agent_and_records_when_the_fault_ended() {
    let host = Host::new();
    let store = Store::single_node(host.0.path(), &[]);
    let file = host.cluster_file(AGENT, store.url(), &format!("echo {}", store.pid()));
    let pause = json!({ "fault": "pause", "targets": ["n1"], "planned": [500_000_000, 6_000_000_000_u64] });
    let mut skipped = pause.clone();
    skipped["detail"] = json!({ "after_log": { "text": "elected" } });
    fs::write(host.path("plan.json"), json!({ "main_start_ns": 0, "faults": [pause, skipped] }).to_string())
        .unwrap();

    let test =
        TestRun::new(host.path("out")).option("--cluster", file).option("--plan", host.path("plan.json"));
    let running = test.options("--time 8s").start();
    eventually("the store is paused", || state_of(store.pid()) == Some('T'));
    eventually("the pause is recorded", || nemesis_event(&host, "pause").is_some());
    kill(host.agent(), Signal::SIGKILL).unwrap();

    let (status, lines) = running.wait();
    assert_eq!(code(status), 0, "{lines:#?}");
    assert!(lines.concat().contains("skipped the fault pause: after_log"), "{lines:#?}");
    let heal = nemesis_event(&host, "resume").unwrap();
    let plan = json(&latest(&host.path("out")).join("plan.json"));
    let results = json(&latest(&host.path("out")).join("results.json"));
    assert!(results["notes"].to_string().contains("a fault on n1 ended early"), "{results}");
    assert!(heal["value"]["lease_expired_ns"].is_u64(), "{heal}");
    assert_eq!(plan["faults"][0]["actual"][1], heal["value"]["ended_ns"]);
    assert!(matches!(state_of(store.pid()), Some('S' | 'R')), "it ran before, so it keeps running");
}

fn nemesis_event(host: &Host, function: &str) -> Option<Value> {
    let history = fs::read_to_string(latest(&host.path("out")).join("history.jsonl")).ok()?;
    let mut events = history.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    events.find(|event| event["f"] == function)
}

#[test]
fn a_wrong_file_is_rejected_before_any_agent_starts() {
    let node = "endpoint = 'http://{{ ip }}:1'\nagent = 'false'\npid = 'true'\nstart = 'true'";
    let cases = [
        ("[nodes.a]\nagent = 'false'".to_owned(), "needs `pid` and `start`"),
        (format!("[nodes.a]\n{}", node.replace("pid", "cgroup")), "needs `pid` and `start`"),
        ("[nodes.a]\npid = 'true'".to_owned(), "which need `agent`"),
        (format!("[nodes.a]\n{node}\nstatus = 'true'"), "remove `status`"),
        (format!("[nodes.a]\n{node}\nip = 'db1'"), "not an IP address"),
        (format!("[nodes.a]\n{node}\nip = '127.0.0.2'"), "peers cannot see"),
        (format!("[nodes.a]\n{node}\nip = '192.0.2.1'"), "--allow-remote"),
        (format!("[node]\n{node}\nip = '192.0.2.1'\n[nodes.a]\n[nodes.b]"), "given twice"),
        (format!("[nodes.a]\n{node}\n[nodes.b]\nendpoint = 'http://127.0.0.1:0'"), "b has no `agent`"),
        (format!("lease = '10ms'\n[nodes.a]\n{node}"), "`lease` must be from 1s"),
        (format!("[nodes.a]\n{node}\nalarms = ['panic']"), "which need `logs`"),
        (format!("[nodes.a]\n{node}\nenv.A = 'b'"), "remove `env`"),
        (format!("disks = true\n[nodes.a]\n{node}"), "needs `run`"),
    ];

    let host = Host::new();
    for (text, message) in cases {
        fs::write(host.path("cluster.toml"), &text).unwrap();
        let output = run(&["doctor", "--cluster", host.path("cluster.toml").to_str().unwrap()]);

        assert_eq!(code(output.status), 254, "{text}");
        assert!(stderr(&output).contains(message), "{}", stderr(&output));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_node_is_restarted_although_pid_fails_while_it_is_down() {
    let host = Host::new();
    host.start(PATIENCE).await.close().await;
    let mut config = host.config(PATIENCE);
    config.spec.pid = "cat pid".to_owned();
    let node = RemoteNode::connect(config).await.unwrap();

    node.stop(false, START.to_owned()).await.unwrap();
    fs::remove_file(host.path("pid")).unwrap();
    node.heal(Effect::Down).await.unwrap();
    eventually("the node runs", || host.runs());
}
