//! Growler harms only the process behind a node's endpoint, and stops only a node that it started.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::time::{Duration, Instant};

use growler_nemesis::agent::protocol::Effect;
use growler_nemesis::agent::remote_node::RemoteNode;
use nix::sys::signal::{Signal, kill};

use super::{AGENT, Host, START, read_pid};
use crate::support::ports::reserve_address;
use crate::support::{PATIENCE, TestRun, code, eventually, run, stderr, stdout};

/// Never sends a byte. Given a second port, it opens a connection to that for each of its own.
const SERVER: &str = "
import socket, sys, threading
def serve(client):
    with client:
        upstream = [socket.create_connection(('127.0.0.1', port)) for port in sys.argv[2:]]
        while client.recv(4096): pass
server = socket.create_server(('127.0.0.1', int(sys.argv[1])))
while True: threading.Thread(target=serve, args=[server.accept()[0]]).start()
";

struct Server {
    host: Host,
    port: u16,
    start: String,
}

impl Server {
    fn stopped(upstream: &str) -> Self {
        let host = Host::new();
        let port = reserve_address().port();
        fs::write(host.path("server.py"), SERVER).unwrap();

        Self {
            host,
            port,
            start: format!("setsid python3 server.py {port} {upstream} >log 2>&1 & echo $! >pid"),
        }
    }

    fn running(upstream: &str) -> Self {
        let server = Self::stopped(upstream);
        Command::new("sh").args(["-c", &server.start]).current_dir(server.host.path("")).status().unwrap();
        eventually("the server listens", || TcpStream::connect(("127.0.0.1", server.port)).is_ok());
        server
    }

    /// A cluster file that starts this server, and has its endpoint on `port`.
    fn file(&self, port: u16, top: &str, keys: &str) -> String {
        let text = format!(
            "max-unavailable = 1\nfailover = '200ms'\n{top}\n\
             [nodes.n1]\nendpoint = 'http://127.0.0.1:{port}'\nstart = {:?}\n{keys}\n",
            self.start
        );
        fs::write(self.host.path("cluster.toml"), text).unwrap();
        self.host.path("cluster.toml").display().to_string()
    }

    /// What a run with pauses prints. Its client is started only after the check of `pid`, and ends the run.
    fn test_pauses(&self, port: u16, key: &str) -> String {
        let top = "lease = '90s'\nclient = 'touch accepted'";
        let file = self.file(port, top, &format!("{}\n{key}", agent_keys()));
        let test = TestRun::new(self.host.path("out")).option("--cluster", file);
        let output = test.options("--faults pause --time 10s --recovery 1s").output();

        let text = stderr(&output) + &stdout(&output);
        assert_eq!(code(output.status), 4, "{text}");
        text
    }
}

fn agent_keys() -> String {
    format!("agent = {AGENT:?}\npid = 'cat pid 2>/dev/null'")
}

#[test]
#[ignore = "long"]
fn pid_must_name_the_server_behind_a_tcp_endpoint() {
    let server = Server::running("");
    let forwarder = Server::running(&server.port.to_string());
    let other = Server::running("");
    let cases = [
        (server.port, String::new(), true),
        (forwarder.port, String::new(), true),
        (other.port, String::new(), false),
        (other.port, format!("listen-port = {}", server.port), true),
        (other.port, format!("listen-port = {}", other.port), false),
    ];

    for (port, key, is_accepted) in cases {
        let text = server.test_pauses(port, &key);

        assert_eq!(text.contains("correct `pid`"), !is_accepted, "{text}");
        assert_eq!(text.contains("assumed that each gateway"), !key.is_empty(), "{text}");
        assert_eq!(fs::remove_file(server.host.path("accepted")).is_ok(), is_accepted, "{text}");
    }
}

#[test]
#[ignore = "long"]
fn the_clients_of_a_busy_server_do_not_pass_for_forwarded_connections() {
    let busy = Server::running("");
    let other = Server::running("");

    let text = std::thread::scope(|scope| {
        let run = scope.spawn(|| busy.test_pauses(other.port, ""));

        // Each connection lasts about as long as those of the check.
        let mut clients = Vec::new();
        while !run.is_finished() {
            clients.push((Instant::now(), TcpStream::connect(("127.0.0.1", busy.port))));
            clients.retain(|(opened, _)| opened.elapsed() < Duration::from_millis(420));
            std::thread::sleep(Duration::from_millis(8));
        }
        run.join().unwrap()
    });

    assert!(text.contains("correct `pid`"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn another_server_does_not_pass_for_the_restarted_node() {
    let other = Server::running("");
    let host = Host::new();
    let node = RemoteNode::connect(host.config(PATIENCE)).await.unwrap();
    node.start().await.unwrap();
    node.stop(false, START.to_owned()).await.unwrap();

    fs::copy(other.host.path("pid"), host.path("pid")).unwrap();
    node.heal(Effect::Down).await.unwrap();

    assert_ne!(read_pid(&host.path("pid")), read_pid(&other.host.path("pid")));
}

#[test]
#[ignore = "long"]
fn clean_stops_a_node_that_a_killed_run_started() {
    let commands = "kill = 'kill -9 $(cat pid)'\nstatus = 'kill -0 $(cat pid)'".to_owned();

    for keys in [agent_keys(), commands] {
        let server = Server::stopped("");
        let file = server.file(server.port, "after-start = 'touch started'", &keys);
        let running = TestRun::new(server.host.path("out")).option("--cluster", &file).start();

        eventually("the node is started", || server.host.path("started").exists());
        kill(running.pid(), Signal::SIGKILL).unwrap();
        running.wait();
        eventually("the node outlives the run", || server.host.runs());

        let cleaned = run(&["clean", "--cluster", &file]);
        assert!(stdout(&cleaned).contains("healed `start n1`"), "{}{}", stdout(&cleaned), stderr(&cleaned));
        assert!(!server.host.runs() && !server.host.path("cluster.broken.json").exists());
    }
}

#[test]
#[ignore = "long"]
fn doctor_fails_for_an_unfit_host_although_other_faults_work() {
    let server = Server::running("");
    let other = Server::running("");
    let file = server.file(
        other.port,
        "lease = '90s'",
        &agent_keys().replace("agent = \"", "agent = \"PATH=$PWD:$PATH "),
    );
    // Stands in for the real one, which would ask this machine's firewall.
    std::os::unix::fs::symlink("/bin/false", server.host.path("nft")).unwrap();

    let output = run(&["doctor", "--cluster", &file, "--faults", "partition,kill,pause,request"]);

    let text = stdout(&output);
    assert_eq!(code(output.status), 4, "{text}{}", stderr(&output));
    assert!(["`nft` failed", "correct `pid`", " works "].iter().all(|part| text.contains(part)), "{text}");
}

#[test]
#[ignore = "long"]
fn doctor_names_a_process_that_does_not_return_with_its_node() {
    let mut server = Server::stopped("");
    server.start += "; test -e second || { setsid sleep 600 >log 2>&1 & echo $! >second; }";
    let keys = format!("agent = \"PATH=$PWD:$PATH {AGENT}\"\npid = 'cat pid second 2>/dev/null'");
    let file = server.file(server.port, "lease = '90s'\ndeadline = '8s'", &keys);
    std::os::unix::fs::symlink("/bin/false", server.host.path("nft")).unwrap();

    let output = run(&["doctor", "--cluster", &file, "--faults", "partition,kill,pause"]);

    let text = stdout(&output) + &stderr(&output);
    assert!(text.contains("n1 lost its process `sleep`, and none replaced it within `deadline`"), "{text}");
}

#[test]
#[ignore = "long"]
fn a_start_without_a_process_is_reported_first_and_is_unhealed_only_if_something_listens() {
    for (mut server, listens) in [(Server::stopped(""), false), (Server::running(""), true)] {
        server.start = "true".to_owned();
        let file = server.file(
            server.port,
            "lease = '90s'\ndeadline = '10s'",
            &format!("agent = {AGENT:?}\npid = 'true'"),
        );
        let output = TestRun::new(server.host.path("out")).option("--cluster", &file).output();

        let summary = stdout(&output);
        assert!(
            summary.contains("verdict: environment\n  start n1: `start` succeeded, but `pid`"),
            "{summary}"
        );
        assert_eq!(summary.contains("could not stop it: it may be running"), listens, "{summary}");
        assert!(!summary.contains("another file"), "{summary}");

        if let Some(pid) = read_pid(&server.host.path("pid")) {
            kill(pid, Signal::SIGKILL).unwrap();
        }
        assert_eq!(code(run(&["clean", "--cluster", &file]).status), 0);
    }
}
