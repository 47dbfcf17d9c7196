//! The Rust library: a test's own client and model, through `Test::run`.

use std::collections::HashMap;
use std::net::TcpListener;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use growler::{Client, ClientError, Model, Node, Outcome, Request, Response, Test, Value, Verdict, json};
use tempfile::TempDir;

use crate::support::TestRun;

/// What the system does wrong at its 40th write.
#[derive(Clone, Copy, Default, PartialEq)]
enum Bug {
    #[default]
    None,
    LosesIt,
    /// It takes effect, and then the client fails in this way.
    Error,
    Hang,
    Panic,
    /// From the start, every read of a key that was written fails.
    Unreadable,
}

/// Integers in the test's own memory, which serve as registers and as ticket dispensers.
#[derive(Default)]
struct Memory {
    values: Mutex<HashMap<String, i64>>,
    writes: AtomicU64,
    bug: Bug,
}

impl Client for Memory {
    type Connection = ();

    async fn connect(&self, _node: &Node) -> Result<(), ClientError> {
        Ok(())
    }

    async fn invoke(&self, (): &mut (), request: &Request) -> Result<Response, ClientError> {
        let key = request.key.clone().unwrap();
        let is_write = matches!(request.function, "write" | "take");
        let is_buggy = is_write && self.writes.fetch_add(1, Ordering::Relaxed) == 40;
        let bug = if is_buggy { self.bug } else { Bug::None };
        let result = {
            let mut values = self.values.lock().unwrap();
            let old = values.get(&key).copied();
            if self.bug == Bug::Unreadable && !is_write && old.is_some() {
                return Ok(Response::Fail("damaged".to_owned()));
            }
            let new = request.value.as_i64().unwrap_or(old.unwrap_or(0) + 1);
            if is_write && bug != Bug::LosesIt {
                values.insert(key, new);
            }
            match request.function {
                "read" => json!(old),
                "last" => json!(old.unwrap_or(0)),
                _ => json!(new),
            }
        };
        match bug {
            Bug::Error => return Err("reset".into()),
            Bug::Hang => std::future::pending().await,
            Bug::Panic => panic!("the client broke"),
            Bug::None | Bug::LosesIt | Bug::Unreadable => {
                tokio::time::sleep(std::time::Duration::from_millis(1)).await;
            }
        }
        Ok(Response::Ok(result))
    }
}

struct Tickets;

impl Model for Tickets {
    type State = i64;

    const NAME: &str = "tickets";
    const WRITES: &[&str] = &["take"];
    const READS: &[&str] = &["last"];

    fn argument(&self, _function: &str, _unique: u64, _random: u64) -> Value {
        json!("ignored")
    }

    fn apply(&self, last: &mut i64, function: &str, _argument: &Value) -> Value {
        *last += i64::from(function == "take");
        json!(last)
    }
}

fn run(test: &Test, more: &[&str]) -> (Result<Outcome, growler::Error>, TempDir) {
    // Growler waits for the endpoint to accept a connection.
    let (listener, out) = (TcpListener::bind("127.0.0.1:0").unwrap(), TempDir::new().unwrap());
    let endpoint = format!("tcp://{}", listener.local_addr().unwrap());
    let options = "--seed 1 --rate 200 --concurrency 3 --keys 2 --timeout 1s --min-ok 50";
    let run = TestRun::new(&out).without("--workload").endpoint(&endpoint).options(options).args(more);
    (test.run(run.without("--min-exposure --min-sensitivity").arguments()), out)
}

fn tickets(bug: Bug) -> Test {
    Test::new(Memory { bug, ..Memory::default() }).model(Tickets)
}

#[test]
fn a_correct_system_passes_with_its_own_model_and_with_a_built_in_workload() {
    for workload in ["tickets", "register"] {
        let options = ["--workload", workload, "--min-exposure", "0", "--min-sensitivity", "0"];
        let outcome = run(&tickets(Bug::None), &options).0.unwrap();
        assert_eq!(
            (outcome.verdict(), outcome.results.model.as_str()),
            (Verdict::Pass, workload),
            "{outcome}"
        );
        assert_eq!(outcome.to_string().contains("model tickets was not used"), workload == "register");
    }
}

#[test]
fn a_violation_of_an_own_model_is_minimised_and_reported() {
    let (outcome, _out) = run(&tickets(Bug::LosesIt), &[]);
    let outcome = outcome.unwrap();
    assert_eq!(outcome.verdict(), Verdict::Violation, "{outcome}");
    assert!(!outcome.results.findings.is_empty(), "{outcome}");
    for finding in &outcome.results.findings {
        assert_eq!(finding.name(), "nonlinearizable");
        assert!(finding.anomaly.explanation.contains(r#" with "ignored" and got "#), "{outcome}");
        assert!(finding.anomaly.irreducible && finding.anomaly.ops.len() <= 3, "{outcome}");
    }
    let report = std::fs::read_to_string(outcome.report.as_ref().unwrap()).unwrap();
    assert!(report.contains("nonlinearizable") && report.contains("take"));

    // The plain command lacks the client and the model, and says so.
    for command in ["replay", "check"] {
        let output = crate::support::run(&[command, outcome.directory.to_str().unwrap()]);
        let message = crate::support::stderr(&output);
        assert!(output.status.code() == Some(254) && message.contains("Test::main"), "{command}: {message}");
    }
}

#[test]
#[ignore = "long"]
fn a_run_whose_final_reads_fail_is_no_pass() {
    let outcome = run(&tickets(Bug::Unreadable), &["--recovery", "1s"]).0.unwrap();
    assert_eq!(outcome.verdict(), Verdict::Vacuous, "{outcome}");
    assert!(outcome.to_string().contains("no final read"), "{outcome}");
}

#[test]
#[ignore = "long"]
fn the_report_repeats_a_run_as_it_was_started() {
    let (outcome, _out) = run(&tickets(Bug::None), &[]);
    let summary = std::fs::read_to_string(outcome.unwrap().directory.join("summary.md")).unwrap();
    assert!(
        summary.contains(r#"test.run(["--endpoint", "#) && !summary.contains("growler check"),
        "{summary}"
    );
}

#[test]
#[ignore = "long"]
fn an_operation_whose_client_fails_may_have_taken_effect() {
    for (bug, name) in
        [(Bug::Error, "client:reset"), (Bug::Hang, "client:timeout"), (Bug::Panic, "client-bug")]
    {
        let (outcome, _out) = run(&tickets(bug), &[]);
        let outcome = outcome.unwrap();
        assert_eq!((outcome.verdict(), outcome.results.stats.fail), (Verdict::Pass, 0), "{outcome}");
        let history = std::fs::read_to_string(outcome.directory.join("history.jsonl")).unwrap();
        assert!(history.lines().any(|line| line.contains(r#""info""#) && line.contains(name)), "{name}");
        assert_eq!(outcome.to_string().contains("the client broke"), bug == Bug::Panic, "{outcome}");
    }
}

#[test]
#[ignore = "long"]
fn under_sequential_consistency_a_new_connection_is_a_new_session() {
    let test = Test::new(Memory { bug: Bug::Error, ..Memory::default() });
    let (outcome, _out) = run(&test, &["--workload", "register", "--promise", "sequential"]);
    let history = std::fs::read_to_string(outcome.unwrap().directory.join("history.jsonl")).unwrap();
    let events: Vec<Value> = history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let reset = events.iter().position(|event| event["error"] == "client:reset").unwrap();
    let client = events[reset]["client"].as_u64().unwrap();
    let is_later_session = |event: &Value| event["client"] == client + 1000;
    assert!(events[reset + 1..].iter().all(|event| event["client"] != client));
    assert!(events[reset + 1..].iter().any(is_later_session));
}

#[test]
#[ignore = "long"]
fn a_write_that_returns_false_is_not_taken_for_applied() {
    struct Refuses;
    impl Client for Refuses {
        type Connection = ();
        async fn connect(&self, _node: &Node) -> Result<(), ClientError> {
            Ok(())
        }
        async fn invoke(&self, (): &mut (), request: &Request) -> Result<Response, ClientError> {
            Ok(Response::Ok(if request.function == "write" { json!(false) } else { Value::Null }))
        }
    }
    let outcome = run(&Test::new(Refuses), &[]).0.unwrap();
    assert!(outcome.results.findings.is_empty() && outcome.to_string().contains("Ok(false)"), "{outcome}");
}

#[test]
#[ignore = "long"]
fn a_client_that_offers_delete_is_tested_for_values_that_come_back() {
    struct IgnoresDeletes(Memory);
    impl Client for IgnoresDeletes {
        type Connection = ();
        const OFFERS_DELETE: bool = true;
        async fn connect(&self, _node: &Node) -> Result<(), ClientError> {
            Ok(())
        }
        async fn invoke(&self, (): &mut (), request: &Request) -> Result<Response, ClientError> {
            if request.function == "delete" {
                return Ok(Response::Ok(Value::Null));
            }
            self.0.invoke(&mut (), request).await
        }
    }
    let outcome = run(&Test::new(IgnoresDeletes(Memory::default())), &["--time", "15s"]).0.unwrap();
    assert_eq!(outcome.verdict(), Verdict::Violation, "{outcome}");
}

#[test]
fn what_a_run_cannot_do_is_a_usage_error() {
    struct Queue;
    impl Model for Queue {
        type State = ();
        const NAME: &str = "queue";
        const WRITES: &[&str] = &["enqueue"];
        const READS: &[&str] = &[];
        fn argument(&self, _: &str, _: u64, _: u64) -> Value {
            Value::Null
        }
        fn apply(&self, (): &mut (), _: &str, _: &Value) -> Value {
            Value::Null
        }
    }
    let test = tickets(Bug::None);
    for (result, expected) in [
        (test.run(["--time", "1s"]), "Test::main"),
        (run(&test, &["--no-such-option"]).0, "--no-such-option"),
        (run(&test, &["--client", "true"]).0, "--client"),
        (run(&test, &["--promise", "eventual"]).0, "linearizable"),
        (run(&test.clone().model(Queue), &[]).0, "built-in"),
    ] {
        let error = result.unwrap_err();
        assert!(
            error.verdict == Verdict::Usage && error.to_string().contains(expected),
            "{expected}: {error}"
        );
    }
}

#[test]
#[ignore = "long"]
fn a_partition_of_nodes_with_one_port_is_noted_to_cut_only_client_links() {
    const CLUSTER: &str = r#"
failover = "300ms"
[node]
ports = ["client"]
run = "exec python3 -m http.server --bind 127.0.0.1 {{ port.client }}"
[nodes.n1]
[nodes.n2]
"#;
    const NOTE: &str = "network faults affected only client links: links between nodes need a second port";

    let directory = TempDir::new().unwrap();
    let file = directory.path().join("cluster.toml");
    std::fs::write(&file, CLUSTER).unwrap();
    let place = ["--cluster", file.to_str().unwrap(), "--out", directory.path().to_str().unwrap()];

    for faults in ["partition", "none"] {
        let options = ["--time", "3s", "--rate", "50", "--fault-window", "300ms", "--faults", faults];
        let outcome = tickets(Bug::None).run(options.into_iter().chain(place)).unwrap();
        let is_noted = outcome.results.notes.iter().any(|note| note.text.contains(NOTE));
        assert_eq!(is_noted, faults == "partition", "{outcome}");
    }
}
