//! What the terminal says about convergence: the fault behind a divergence, the time to converge, and `--ordered-writes`.

use serde_json::{Value, json};

use crate::support::{code, run, stdout};

/// An operation on a key through a node, or an event of the nemesis, at a second of the history.
type Step = (u64, Value);

fn write(second: u64, key: &str, value: u64) -> Step {
    (second, json!({"process": 0, "f": "write", "key": key, "value": value, "node": "n1"}))
}

fn read(second: u64, key: &str, node: &str, value: u64) -> Step {
    (second, json!({"process": 1, "f": "read", "key": key, "value": value, "node": node}))
}

fn nemesis(second: u64, f: &str, node: &str) -> Step {
    (second, json!({"process": "nemesis", "f": f, "value": {"targets": [node]}}))
}

/// The exit code of `growler check --promise eventual`, and its output on one line.
fn check(steps: &[Step], options: &[&str]) -> (i32, String) {
    let mut lines = Vec::new();
    for (second, step) in steps {
        let kinds: &[&str] = if step["process"] == "nemesis" { &["info"] } else { &["invoke", "ok"] };
        for &kind in kinds {
            let mut event = step.clone();
            (event["type"], event["time"]) = (kind.into(), (second * 1_000_000_000).into());
            if kind == "invoke" && step["f"] == "read" {
                event["value"] = Value::Null;
            }
            lines.push(event.to_string());
        }
    }

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("history.jsonl");
    std::fs::write(&file, lines.join("\n") + "\n").unwrap();
    let output = run(&[&["check", file.to_str().unwrap(), "--promise", "eventual"], options].concat());
    (code(output.status), stdout(&output).split_whitespace().collect::<Vec<_>>().join(" "))
}

#[test]
fn a_divergence_names_the_fault_in_which_a_replica_missed_a_write() {
    for (second, clause) in [(3, "during partition"), (5, "after partition")] {
        let mut steps = vec![
            write(1, "k", 1),
            nemesis(2, "partition", "n2"),
            nemesis(4, "heal-partition", "n2"),
            write(second, "k", 2),
            nemesis(20, "pause", "n1"),
            nemesis(21, "resume", "n1"),
            read(40, "k", "n1", 2),
            read(41, "k", "n2", 1),
        ];
        steps.sort_by_key(|(second, _)| *second);
        let (exit, printed) = check(&steps, &[]);
        assert_eq!(exit, 1, "{printed}");
        assert!(
            printed.contains("write 2 ok ← a replica missed this write") && printed.contains(clause),
            "{printed}"
        );
    }
}

#[test]
fn a_diverged_element_names_the_fault_of_its_add() {
    let call = |second, f, node, value| {
        (second, json!({"process": 0, "f": f, "key": "k", "value": value, "node": node}))
    };
    let steps = [
        nemesis(2, "partition", "n2"),
        call(3, "add", "n1", json!(7)),
        nemesis(4, "heal-partition", "n2"),
        call(40, "read", "n1", json!([7])),
        call(41, "read", "n2", json!([])),
    ];
    let (exit, printed) = check(&steps, &["--model", "set"]);
    assert_eq!(exit, 1, "{printed}");
    assert!(printed.contains("during partition") && !printed.contains("no fault was active"), "{printed}");
}

#[test]
fn a_pass_gives_the_time_to_converge_and_counts_what_the_option_would_prove() {
    let mut steps = vec![write(1, "k", 1), write(2, "k", 2), read(9, "k", "n1", 1)];
    assert_eq!(check(&steps, &[]).0, 2);

    steps.insert(0, write(0, "once", 3));
    steps.push(read(9, "once", "n1", 3));
    let (exit, printed) = check(&steps, &[]);
    assert_eq!(exit, 0, "{printed}");
    for text in ["convergence: valid, converged within 7.00 s", "real time: 1;", "--ordered-writes"] {
        assert!(printed.contains(text), "{text}: {printed}");
    }

    let (exit, printed) = check(&steps, &["--ordered-writes"]);
    assert!(exit == 1 && printed.contains("lost-write on k"), "{printed}");
}
