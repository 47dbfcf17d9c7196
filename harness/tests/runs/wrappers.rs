//! Nodes whose first process is not the server: a client that asks a daemon for it, or a supervisor.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::support::ports::reserve_address;
use crate::support::{TestRun, code, stderr, stdout};

fn directory_with_server() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("server.py"), include_str!("wrappers/server.py")).unwrap();
    fs::write(directory.path().join("tutorial.py"), include_str!("../../../examples/tutorial/server.py"))
        .unwrap();
    directory
}

/// The exit code and the output of a test of one node with these keys.
fn test(directory: &Path, keys: &str, options: &str) -> (i32, String) {
    let file = directory.join("cluster.toml");
    fs::write(&file, format!("failover = '1s'\ndeadline = '120s'\n[nodes.n1]\n{keys}")).unwrap();
    let output = TestRun::new(directory.join("runs")).option("--cluster", &file).options(options).output();
    (code(output.status), stdout(&output) + &stderr(&output))
}

#[test]
#[ignore = "long"]
fn a_fault_that_hits_only_a_wrapper_has_no_effect() {
    let directory = directory_with_server();
    let address = reserve_address();
    let mut command = Command::new("python3");
    command.args(["server.py", &address.port().to_string(), "0"]).current_dir(directory.path());
    let mut server = command.stderr(Stdio::null()).spawn().unwrap();

    let keys = format!("endpoint = 'http://{address}'\nrun = 'exec sleep 600'");
    let results = ["kill", "pause"]
        .map(|kind| test(directory.path(), &keys, &format!("--faults {kind} --time 8s --rate 20")));
    server.kill().unwrap();
    server.wait().unwrap();

    for (code, log) in results {
        assert_eq!(code, 3, "{log}");
        assert!(log.contains("`run` is probably a wrapper"), "{log}");
    }
}

/// Whether the kernel tells the exit status of a process to others than its parent.
fn knows_exit_status() -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
    let version: Vec<u32> = release.split(['.', '-']).take(2).map(|number| number.parse().unwrap()).collect();
    version[..] >= [6, 15][..]
}

#[test]
#[ignore = "long"]
fn a_supervisor_hides_neither_a_crash_nor_a_restart() {
    let cases = [
        (Signal::SIGABRT as i32, true, "died of SIGABRT"),
        (-101, true, "exited with status 101"),
        (Signal::SIGTERM as i32, false, "which is no crash"),
    ];
    for (end, is_crash, said) in cases {
        let directory = directory_with_server();
        let run = format!("ulimit -c 0; while true; do python3 server.py {{{{ port.client }}}} {end}; done");
        let keys = format!("ports = ['client']\nrun = '{run}'");

        let (code, log) = test(directory.path(), &keys, "--faults none --time 10s --rate 50");
        let log = Vec::from_iter(log.split_whitespace()).join(" ");
        // An older kernel tells the status only if growler looks before the supervisor reaps the server.
        if !knows_exit_status() && !log.contains(said) {
            assert!(code == 2 && log.contains("only Linux 6.15 or later can tell"), "{log}");
            continue;
        }
        assert!(log.contains(said), "{log}");
        assert_eq!(log.contains("node-crashed"), is_crash, "{log}");
    }
}

#[test]
#[ignore = "long"]
fn a_supervisor_hides_no_crash_on_the_first_request_after_a_restart() {
    let directory = directory_with_server();
    let run = "while true; do python3 server.py {{ port.client }} -101 later; done";
    let keys = format!("ports = ['client']\nrun = '{run}'");

    let (_, log) =
        test(directory.path(), &keys, "--faults kill --plan random --time 10s --rate 100 --seed 188494103");
    let log = Vec::from_iter(log.split_whitespace()).join(" ");
    let is_crash = log.contains("node-crashed") && log.contains("exited with status 101");
    assert!(is_crash || (!knows_exit_status() && log.contains("only Linux 6.15 or later can tell")), "{log}");
}
