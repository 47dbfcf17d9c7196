//! `--client`: correct, lying and misbehaving clients, whose database is a directory.

mod objects;

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Output;

use nix::sys::signal::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::support::{TestRun, code, eventually, json, latest, processes_with, run, stderr, stdout};

const CLIENT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/file_client.py");
const WORKLOADS: [&str; 7] =
    ["register", "cas-register", "set", "counter", "bank", "list-append", "rw-register"];

/// A database, an output directory, and a port for the endpoint to name.
struct Place {
    data: TempDir,
    out: TempDir,
    listener: TcpListener,
}

impl Place {
    fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        Self { data: tempfile::tempdir().unwrap(), out: tempfile::tempdir().unwrap(), listener }
    }

    fn client(&self, habit: &str) -> String {
        format!("python3 -S {CLIENT} {} {habit}", self.data.path().display())
    }

    fn url(&self) -> String {
        format!("files://me:hunter2@{}", self.listener.local_addr().unwrap())
    }

    /// A short run on two nodes.
    fn test_run(&self, client: &str, more: &str) -> TestRun {
        let test =
            TestRun::new(&self.out).endpoint(&self.url()).endpoint(&self.url()).option("--client", client);
        test.options("--seed 1 --keys 4 --check-time 60s")
            .options(more)
            .or_default("--concurrency", "3")
            .or_default("--min-ok", "20")
    }

    /// The exit code of a run, and all that it printed.
    fn test(&self, client: &str, more: &str) -> (i32, String) {
        outcome_of(&self.test_run(client, more).output())
    }

    fn run_directory(&self) -> PathBuf {
        latest(self.out.path())
    }

    fn history(&self) -> Vec<Value> {
        let text = std::fs::read_to_string(self.run_directory().join("history.jsonl")).unwrap();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn has_clients(&self) -> bool {
        !processes_with(self.data.path().to_str().unwrap()).is_empty()
    }
}

fn outcome(arguments: &[&str]) -> (i32, String) {
    outcome_of(&run(arguments))
}

fn outcome_of(output: &Output) -> (i32, String) {
    (code(output.status), stdout(output) + &stderr(output))
}

fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

#[test]
#[ignore = "long"]
fn a_correct_client_passes_every_workload() {
    for workload in WORKLOADS {
        let place = Place::new();
        let test = place.test_run(&place.client("honest"), &format!("--workload {workload}"));
        let (code, said) = outcome_of(&test.measuring_sensitivity().output());
        assert!(code == 0 && !said.contains("client-"), "{workload}: {said}");
        let names = files(place.data.path());
        for f in ["set-up", "tear-down"] {
            assert!(names.iter().any(|name| name.to_string_lossy().ends_with(f)), "{workload}: no {f}");
        }
        let is_mixed = |event: &Value| {
            let steps = event["value"].as_array().unwrap();
            steps.iter().any(|r| r[0] == "r" && steps.iter().any(|w| w[0] != "r" && w[1] != r[1]))
        };
        if ["list-append", "rw-register"].contains(&workload) {
            assert!(place.history().iter().any(is_mixed), "{workload}: transactions read and write");
            let test = json(&place.run_directory().join("test.json"));
            assert_eq!(test["promise"], "serializable");
            let kinds = test["end"]["coverage"]["sensitivity"]["isolation"].as_object().unwrap();
            assert!(
                !kinds.is_empty() && !kinds.contains_key("stale-read") && !kinds.contains_key("lost-write")
            );
        }
        let (code, said) = outcome(&["check", place.run_directory().to_str().unwrap()]);
        assert!(code == 0 && !said.contains("API calls"), "{workload}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_client_that_loses_writes_is_caught_in_every_workload() {
    for workload in WORKLOADS {
        let place = Place::new();
        let promise = if ["list-append", "rw-register"].contains(&workload) {
            "--promise strict-serializable"
        } else {
            ""
        };
        let (code, said) = place.test(&place.client("lie"), &format!("--workload {workload} {promise}"));
        assert_eq!(code, 1, "{workload}: {said}");
        let (code, said) = outcome(&["repro", place.run_directory().to_str().unwrap()]);
        assert!(code == 254 && said.contains("external client"), "{said}");
    }
}

#[test]
#[ignore = "long"]
fn a_misbehaving_client_is_restarted_and_reported_without_its_secrets() {
    for (habit, error, what) in [
        ("crash", "client-exit", "exit status: 3"),
        ("silence", "client-timeout", "did not respond within 2s"),
        ("garbage", "client-garbage", "not a JSON object"),
        ("wrong-id", "client-garbage", "expected the id"),
        ("endless", "client-garbage", "more than 1 MiB"),
        ("flood", "client-garbage", "not a JSON object"),
    ] {
        let place = Place::new();
        // The shell stays between growler and the client.
        let client = format!("{} --token swordfish; exit $?", place.client(habit));
        let timeout = if habit == "silence" { "1s" } else { "60s" };
        let (code, said) =
            place.test(&client, &format!("--timeout {timeout} --time 1s --concurrency 1 --min-ok 5"));
        assert!(code == 0 && said.contains(&format!("× {error}")) && said.contains(what), "{habit}: {said}");
        assert!(habit == "flood" || said.contains("about to misbehave"), "{habit}: {said}");
        let history = place.history();
        let at = history.iter().position(|event| event["error"][0] == error).unwrap();
        assert_eq!(history[at]["type"], "info");
        let is_served = |event: &Value| event["client"] == history[at]["client"] && event["type"] == "ok";
        assert!(history[at..].iter().any(is_served), "{habit}: the worker goes on");
        eventually("the clients are gone", || !place.has_clients());

        let directory = place.run_directory();
        let logs = files(&directory.join("clients"));
        assert!(
            !logs.is_empty() && logs.iter().all(|log| log.metadata().unwrap().len() < 300_000),
            "{habit}"
        );
        let texts = files(&directory).into_iter().map(|file| std::fs::read(file).unwrap());
        for text in texts.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).chain([said]) {
            assert!(!text.contains("hunter2") && !text.contains("swordfish"), "{habit}: {text}");
        }
        let stored = client.replace("swordfish", "REDACTED");
        assert_eq!(json(&directory.join("test.json"))["options"]["client"], stored);
        assert!(std::fs::read_to_string(directory.join("summary.md")).unwrap().contains(&stored));
    }
}

#[test]
#[ignore = "long"]
fn one_successful_response_without_a_possible_value_prevents_a_pass() {
    for (habit, workload, expected, why) in [
        ("wrong-type", "register", 1, "phantom-value"),
        ("wrong-type", "counter", 1, "phantom-value"),
        ("no-value", "register", 2, "without a usable result"),
    ] {
        let place = Place::new();
        let options = format!("--workload {workload} --timeout 60s --time 1s --concurrency 1 --min-ok 5");
        let (code, said) = place.test(&place.client(habit), &options);
        assert!(code == expected && said.contains(why), "{habit} in {workload}: {code}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_client_that_cannot_serve_ends_the_run() {
    let place = Place::new();
    for (client, more, expected, why) in [
        ("echo no such module >&2; exit 7".to_owned(), "", 4, "no such module"),
        ("no-such-growler-client".to_owned(), "", 4, "not found"),
        ("sleep 600".to_owned(), "--recovery 100ms --timeout 100ms", 4, "before it was ready"),
        ("cat".to_owned(), "", 4, "instead of `ready`"),
        (place.client("only-garbage"), "", 4, "sent `garbage`"),
        (place.client("garbage-from-load"), "--recovery 3s", 4, "client-garbage"),
        (place.client("newer"), "", 254, "speaks protocol 2"),
        (place.client("no-write"), "", 254, "lacks write"),
    ] {
        let _ = std::fs::remove_file(place.data.path().join("done"));
        let (code, said) = place.test(&client, more);
        assert!(code == expected && said.contains(why), "{client}: {code}: {said}");
    }
}

#[test]
#[ignore = "long"]
fn a_broken_client_is_not_blamed_on_the_store() {
    let place = Place::new();
    let test = TestRun::new(&place.out).option("--client", place.client("garbage-from-load"));
    let (code, said) = outcome_of(&test.options("--time 1s --concurrency 1 --recovery 3s").output());
    assert!(code == 4 && said.contains("recovery was not measured"), "{code}: {said}");
}

#[test]
fn what_needs_growlers_own_client_is_refused() {
    let place = Place::new();
    for (more, why) in [
        ("--faults request", "own client"),
        ("--max-requests 9", "cannot count"),
        ("--table t", "configure your client"),
        ("--workload ttl", "it can run: register"),
        ("--workload counter --promise serializable", "cannot be checked"),
        ("--endpoint redis://db.invalid:6379 --dry-run", "--allow-remote"),
        ("--endpoint redis://127.0.0.1 --dry-run", "port"),
    ] {
        let (code, said) = place.test("true", more);
        assert!(code == 254 && said.contains(why), "{more}: {said}");
    }
    let (code, said) = outcome(&["audit", "--client", "true", "--dry-run"]);
    assert!(code == 254 && said.contains("external client"), "{said}");
    assert!(files(place.out.path()).is_empty());
    let (code, said) = place.test("true", "--dry-run");
    assert!(
        code == 0 && said.contains("client: true") && !said.contains("hunter2") && !said.contains("IAM"),
        "{said}"
    );
}

#[test]
#[ignore = "long"]
fn clients_end_with_growler() {
    // The wrappers leave the process group.
    let cases = [
        (Signal::SIGKILL, ""),
        (Signal::SIGINT, ""),
        (Signal::SIGKILL, "timeout 600"),
        (Signal::SIGINT, "setsid"),
        (Signal::SIGKILL, "timeout 600 env -i \"PATH=$PATH\""),
    ];
    for (signal, wrapper) in cases {
        let place = Place::new();
        let running =
            place.test_run(&format!("{wrapper} {}; true", place.client("silence")), "--time 10m").start();
        eventually("a client ignores its input", || place.data.path().join("silent").exists());
        assert!(place.has_clients());
        running.signal(signal);
        assert!(!running.wait().0.success());
        eventually("the clients are gone", || !place.has_clients());
    }
}

#[test]
fn a_cluster_file_and_a_suite_name_a_client() {
    let place = Place::new();
    let (data, out) = (place.data.path(), place.out.path().to_str().unwrap());
    let (cluster, suite) = (data.join("cluster.toml"), data.join("suite.toml"));
    let text = format!("client = \"python3 -S {CLIENT} .\"\n[nodes.n1]\nendpoint = \"{}\"\n", place.url());
    std::fs::write(&cluster, text).unwrap();
    let text = format!(
        "name = \"s\"\n[defaults]\ncluster = {cluster:?}\ntime = \"1s\"\nrate = 100\nconcurrency = 2\nmin-ok = 1\n\
         min-exposure = 0\nmin-sensitivity = 0\n[[test]]\nname = \"file\"\n[[test]]\nname = \"option\"\n\
         expect-verdict = \"environment\"\nmatrix.client = [\"false --token swordfish\"]\n"
    );
    std::fs::write(&suite, text).unwrap();
    let (code, said) = outcome(&["suite", suite.to_str().unwrap(), "--out", out]);
    assert!(code == 0 && data.join("lock").exists(), "{said}");
    for file in files(place.out.path()) {
        let text = String::from_utf8_lossy(&std::fs::read(&file).unwrap()).into_owned();
        assert!(!text.contains("swordfish") && !text.contains("hunter2"), "{}", file.display());
    }
    let (code, said) = outcome(&["audit", "--cluster", cluster.to_str().unwrap(), "--dry-run"]);
    assert!(code == 254 && said.contains("external client"), "{said}");
}

#[test]
#[ignore = "long"]
fn stale_final_reads_are_repeated_so_that_lag_is_no_loss() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/lagging_client.py");
    for options in ["", "--fail-fast"] {
        let place = Place::new();
        let client = format!("python3 -S {program} {}", place.data.path().display());
        let (code, said) =
            place.test(&client, &format!("--time 1s --rate 40 --concurrency 1 --min-ok 1 {options}"));
        assert_eq!(code, 1, "{said}");
        assert!(said.contains("stale-read") && !said.contains("lost-write"), "{said}");
    }
}

/// Plain `serializable` may order a transaction that only appends after all reads.
#[test]
#[ignore = "long"]
fn dropped_commits_are_lost_also_without_real_time() {
    let place = Place::new();
    let (code, said) =
        place.test(&place.client("drop-appends"), "--workload list-append --time 4s --rate 100");
    assert!(code == 1 && said.contains("lost-write"), "{said}");

    let run = place.run_directory();
    assert_eq!(outcome(&["check", run.to_str().unwrap()]).0, 1);

    let copy = place.data.path().join("history.jsonl");
    std::fs::copy(run.join("history.jsonl"), &copy).unwrap();
    let (code, said) = outcome(&["check", copy.to_str().unwrap(), "--promise", "serializable"]);
    assert!(code == 0 && !said.contains("durability"), "{said}");
}

#[test]
#[ignore = "long"]
fn lag_past_the_deadline_is_a_violation_only_if_the_user_set_that() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/lagging_client.py");
    for (lag, deadline, expected) in
        [(8, "--recovery 2m", "valid"), (600, "", "unknown"), (600, "--recovery 6s", "invalid")]
    {
        let place = Place::new();
        let client = format!("python3 -S {program} {} {lag}", place.data.path().display());
        let options =
            format!("--promise sequential --time 1s --rate 40 --concurrency 1 --min-ok 1 {deadline}");
        let (_, said) = place.test(&client, &options);

        let valid = &json(&place.run_directory().join("results.json"))["checks"]["durability"]["valid"];
        let found = valid.as_bool().map_or("unknown", |is_valid| if is_valid { "valid" } else { "invalid" });
        assert_eq!(found, expected, "{said}");
    }
}
