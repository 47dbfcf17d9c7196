//! `growler test --cluster`: clusters of the user's own, of processes that growler starts, and of others that it reaches by commands
//! only. Some of these commands lie.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::support::ports::reserve_address;
use crate::support::{TestRun, code, json, latest, run, stderr, stdout};

/// A single node of the bundled store that somebody else keeps: growler may only run commands.
struct Elsewhere {
    folder: TempDir,
    port: u16,
}

impl Elsewhere {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap(), port: reserve_address().port() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Starts the server in the background, as ssh or docker would.
    fn start(&self) -> String {
        let (growler, port) = (env!("CARGO_BIN_EXE_growler"), self.port);
        format!("setsid {growler} store --nodes 1 --data data --port {port} >log 2>&1 & echo $! >pid")
    }

    /// The cluster's file, with these commands.
    fn file(&self, kill: &str, more: &str) -> PathBuf {
        let file = self.path("cluster.toml");
        let text = format!(
            "deadline = '20s'\nfailover = '1s'\nmax-unavailable = 1\n{more}\n[nodes.only]\nendpoint = 'http://127.0.0.1:{}'\n\
             start = '''{}'''\nkill = '''{kill}'''\n",
            self.port,
            self.start()
        );
        fs::write(&file, text).unwrap();
        file
    }

    /// Starts it as somebody else does, before growler comes.
    fn is_there_before(&self) {
        assert!(
            Command::new("sh")
                .args(["-c", &self.start()])
                .current_dir(self.folder.path())
                .status()
                .unwrap()
                .success()
        );
        crate::support::eventually("the server", || self.listens());
    }

    /// Whether the server is there.
    fn listens(&self) -> bool {
        std::net::TcpStream::connect(("127.0.0.1", self.port)).is_ok()
    }
}

impl Drop for Elsewhere {
    fn drop(&mut self) {
        let _ = Command::new("sh").args(["-c", KILL]).current_dir(self.folder.path()).status();
    }
}

/// Kills the server with what it has started.
const KILL: &str = "kill -s KILL -- -$(cat pid) || true";

fn test(file: &Path, out: &TempDir, more: &[&str]) -> (i32, serde_json::Value, String) {
    let output = TestRun::new(out).option("--cluster", file).options("--seed 1").args(more).output();
    let results = json(&latest(out.path()).join("results.json"));
    (code(output.status), results, stderr(&output) + &stdout(&output))
}

/// The plan of a run that must pass, and of which little is asked.
fn passes(file: &Path, out: &TempDir, more: &[&str]) -> serde_json::Value {
    let little = ["--min-ok", "50", "--recovery", "60s"];
    let (code, results, said) = test(file, out, &[more, &little].concat());
    assert_eq!(code, 0, "{said} {results:#}");
    json(&latest(out.path()).join("plan.json"))
}

#[test]
#[ignore = "long"]
fn a_cluster_of_processes_is_broken_and_judged_as_the_bundled_store_is() {
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/clusters/growler.toml");
    let out = tempfile::tempdir().unwrap();
    let plan = passes(Path::new(example), &out, &["--time", "8s", "--faults", "partition,kill"]);
    let outcomes: Vec<_> = plan["faults"].as_array().unwrap().iter().map(|fault| &fault["outcome"]).collect();
    assert!(outcomes.iter().any(|outcome| *outcome == "installed"), "{plan:#}");
}

#[test]
#[ignore = "long"]
fn a_node_is_ready_when_its_log_says_so_since_it_was_started() {
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/clusters/growler.toml");
    let text = fs::read_to_string(example).unwrap();
    let out = tempfile::tempdir().unwrap();
    let file = out.path().join("cluster.toml");
    // It says so at its first start alone.
    let says = "run = \"\"\"\n[ -e {{ shared }}/{{ node }}.was ] || echo at your service\ntouch {{ shared }}/{{ node }}.was";
    let deadline = "ready = { log = 'at your service' }\n[nodes.n1]";
    let text = text.replace("run = \"\"\"", says).replace("[nodes.n1]", deadline);
    fs::write(&file, text.replace("failover = \"1s\"", "failover = \"1s\"\ndeadline = \"10s\"")).unwrap();
    let doctor = run(&["doctor", "--cluster", file.to_str().unwrap()]);
    let said = stdout(&doctor) + &stderr(&doctor);
    assert!(
        said.contains("partition") && said.contains("its log does not contain `at your service`"),
        "{said}"
    );
}

#[test]
#[ignore = "long"]
fn what_a_command_says_is_not_believed() {
    let lies = [
        ("true", "succeeded, but only is running"),
        ("echo no; false", "failed"),
        ("sleep 600", "timed out after"),
    ];
    for (kill, says) in lies {
        let there = Elsewhere::new();
        there.is_there_before();
        let file = there.file(kill, "");
        let text = fs::read_to_string(&file).unwrap().replace("'20s'", "'2s'");
        fs::write(&file, text).unwrap();
        let out = tempfile::tempdir().unwrap();
        let more = ["--time", "6s", "--faults", "kill"];
        let (code, results, said) = test(&file, &out, &more);
        assert!([3, 4].contains(&code), "{kill}: {code} {said} {results:#}");
        assert!(!results.to_string().contains("node-crashed"), "{results:#}");
        let plan = fs::read_to_string(latest(out.path()).join("plan.json")).unwrap_or_default();
        assert!((plan + &results.to_string()).contains(says), "{kill}: {said}");
    }
}

/// systemd says `active` of a process that is stopped.
#[test]
#[ignore = "long"]
fn a_pause_that_no_status_shows_ends_all_the_same() {
    let there = Elsewhere::new();
    there.is_there_before();
    let file = there.file(KILL, "");
    let blind = "pause = 'kill -STOP -- -$(cat pid)'\nresume = 'echo >>resumed; kill -CONT -- -$(cat pid)'\nstatus = 'echo active'\n";
    let text = fs::read_to_string(&file).unwrap().replace("'20s'", "'2s'");
    fs::write(&file, text + blind).unwrap();
    let out = tempfile::tempdir().unwrap();
    let more = ["--time", "8s", "--faults", "pause"];
    let (code, results, said) = test(&file, &out, &more);
    assert_eq!(code, 3, "no fault can be shown: {said} {results:#}");
    assert!(there.path("resumed").exists() && !there.path("cluster.broken.json").exists(), "{said}");
    let (code, results, said) = test(&file, &out, &["--min-ok", "50"]);
    assert_eq!(code, 0, "it goes on: {said} {results:#}");
}

#[test]
fn what_a_killed_harness_broke_is_mended_by_the_next_one() {
    let there = Elsewhere::new();
    there.is_there_before();
    let begin = "[faults.sign]\nbegin = 'touch broken'\nend = 'rm -f broken'\nproof = 'test -e broken'";
    let file = there.file(KILL, begin);
    let out = tempfile::tempdir().unwrap();
    let options = "--faults custom --time 60s --fault-window 20s --rate 20";
    let running = TestRun::new(&out).option("--cluster", &file).options(options).start();
    crate::support::eventually("the fault", || there.path("broken").exists());
    nix::sys::signal::kill(running.pid(), nix::sys::signal::Signal::SIGKILL).unwrap();
    running.wait();
    assert!(there.path("broken").exists() && there.path("cluster.broken.json").exists());
    let (_, _, said) = test(&file, &out, &["--min-ok", "50"]);
    assert!(!there.path("broken").exists() && !there.path("cluster.broken.json").exists(), "{said}");
    assert!(there.listens(), "it was there before, and stays");
}

#[test]
fn a_mistake_in_the_file_is_told_with_its_line_before_anything_starts() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("c.toml");
    fs::write(&file, "[nodes.a]\nrun = 'server {{ address.client }}'\n").unwrap();
    let output = run(&["test", "--cluster", file.to_str().unwrap()]);
    assert_eq!(code(output.status), 254);
    assert!(stderr(&output).contains("c.toml:2: run: "), "{}", stderr(&output));
}

/// One node after the other goes on with another version, on the same data, and back: here the same program again.
#[test]
#[ignore = "long"]
fn nodes_are_upgraded_one_after_the_other() {
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/clusters/growler.toml");
    let text = fs::read_to_string(example).unwrap();
    let run = text.split_once("run = ").unwrap().1.split("\"\"\"").nth(1).unwrap();
    let there = tempfile::tempdir().unwrap();
    let file = there.path().join("c.toml");
    let upgrade =
        format!("alarms = [\"panicked at\"]\nupgrade = \"\"\"touch {{{{ shared }}}}/new; {run}\"\"\"");
    fs::write(&file, text.replace("alarms = [\"panicked at\"]", &upgrade)).unwrap();
    let out = tempfile::tempdir().unwrap();
    let plan = passes(&file, &out, &["--time", "10s", "--faults", "upgrade"]);
    assert!(plan["faults"][0]["evidence"]["upgraded"].as_u64() >= Some(1), "{plan:#}");
}

/// Somebody else's alarm ends the run, and nothing stays broken.
#[test]
#[ignore = "long"]
fn a_run_ends_when_the_cluster_s_own_condition_says_so() {
    let there = Elsewhere::new();
    let file = there.file(KILL, "halt-when = 'grep alarm alarms'");
    let out = tempfile::tempdir().unwrap();
    let mut running = TestRun::new(&out).option("--cluster", &file).options("--time 300s").start();
    running.wait_for_line("main");
    fs::write(there.path("alarms"), "an alarm: the disk is full\n").unwrap();
    let (status, said) = running.wait();
    assert_eq!(code(status), 130, "{said:#?}");
    let results = json(&latest(out.path()).join("results.json")).to_string();
    assert!(results.contains("halt-when") && results.contains("the disk is full"), "{results}");
}

#[test]
#[ignore = "long"]
fn a_suite_passes_on_the_warnings_of_its_runs() {
    let there = Elsewhere::new();
    let file = there.file(KILL, "[faults.sign]\nbegin = 'false'\nend = 'true'\nproof = 'false'");
    let (suite, out) = (there.path("suite.toml"), there.path("out"));
    let options = format!("cluster = '{}', faults = 'custom', time = '6s', rate = 50", file.display());
    fs::write(&suite, format!("name = 's'\n[[test]]\nname = 'row'\noptions = {{ {options} }}\n")).unwrap();
    let output = run(&["suite", suite.to_str().unwrap(), "--out", out.to_str().unwrap()]);
    assert_eq!(code(output.status), 3, "the fault never takes effect: {}", stderr(&output));
    let notes = json(&latest(&out).join("suite.json"))["notes"].to_string();
    assert!(notes.contains("\"warning: cannot inject custom: "), "{notes}\n{}", stderr(&output));
    let log = json(&latest(&out).join("suite.json"))["rows"][0]["runs"][0]["log"].clone();
    let log = fs::read_to_string(latest(&out).join(log.as_str().unwrap())).unwrap();
    assert!(log.contains(" WARN cannot inject custom: "), "{log}");
    let command = &json(&latest(&latest(&out).join("runs")).join("test.json"))["command"];
    assert_eq!(command[0], "test", "the status file is no part of {command}");
}
