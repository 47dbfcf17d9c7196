//! Every short, sequential story of one value has the same names in each model that can tell it.

use std::collections::BTreeSet;

use growler_checker::finding::Finding;
use growler_checker::history::{Event, HistoryBuilder};
use serde_json::{Value, json};

use super::support::evaluated;

/// Values count from 1, and a read of 0 finds nothing.
#[derive(Debug, Clone, Copy)]
enum Step {
    Write(u64),
    Failed(u64),
    Indeterminate(u64),
    Read(u64),
}

use Step::{Failed, Indeterminate, Read, Write};

const MODELS: [&str; 3] = ["register", "kv", "multi-register"];

fn call(model: &str, is_read: bool, number: u64) -> (&'static str, Value) {
    let value = (number > 0).then_some(number);
    match model {
        "register" => (if is_read { "read" } else { "write" }, json!(value)),
        "kv" => (if is_read { "get" } else { "put" }, json!(value.map(|value| format!("<{value}>")))),
        _ => ("txn", json!([[if is_read { "r" } else { "w" }, "k", value]])),
    }
}

fn events(model: &str, story: &[Step]) -> Vec<Event> {
    let mut history = HistoryBuilder::new();
    for (process, &step) in (0..).zip(story) {
        let (f, argument) = match step {
            Write(number) | Failed(number) | Indeterminate(number) => call(model, false, number),
            Read(_) => call(model, true, 0),
        };
        history = history.invoke(process, f, argument.clone());
        history = match step {
            Write(_) => history.ok(process, argument),
            Failed(_) => history.fail(process),
            Indeterminate(_) => history.info(process),
            Read(number) => history.ok(process, call(model, true, number).1),
        };
    }
    history.events()
}

/// The name that a finding had before the rule for lag left it undecided. Models cite different writes of one rollback,
/// so they may disagree on whether a delay near the limit is beyond it.
fn name_before_lag(finding: &Finding) -> Option<&str> {
    (json!(finding.diagnosis)["rule"] == "missed-within-lag").then(|| finding.also_fits[0].as_str())
}

/// The names of the findings, and `unknown` if allowing them all gives no pass.
fn names(model: &str, story: &[Step]) -> BTreeSet<String> {
    let evaluation = evaluated(model, "linearizable", &events(model, story));
    let mut names: Vec<&str> =
        evaluation.findings().map(|finding| name_before_lag(finding).unwrap_or(finding.name())).collect();
    let is_undecided = evaluation.findings().any(|finding| name_before_lag(finding).is_some());
    if !names.is_empty() && !is_undecided && !evaluation.passes(&names) {
        names.push("unknown");
    }
    names.into_iter().map(str::to_owned).collect()
}

fn extensions(story: &[Step], writes: &[fn(u64) -> Step]) -> impl Iterator<Item = Vec<Step>> {
    let next = 1 + story.iter().filter(|step| !matches!(step, Read(_))).count() as u64;
    let steps = writes.iter().map(move |write| write(next)).chain((0..next).map(Read));
    steps.map(move |step| [story, &[step]].concat())
}

#[test]
#[ignore = "long"]
fn all_stories_of_five_steps_have_the_same_names() {
    assert_same_names(5, &[Write, Failed, Indeterminate]);
}

#[test]
#[ignore = "long"]
fn all_stories_of_seven_steps_with_acknowledged_writes_have_the_same_names() {
    assert_same_names(7, &[Write]);
}

fn assert_same_names(steps: usize, writes: &[fn(u64) -> Step]) {
    let mut stories = vec![Vec::new()];
    let mut invalid = 0;
    let mut different = Vec::new();
    for _ in 0..steps {
        stories = stories.iter().flat_map(|story| extensions(story, writes)).collect();
        for story in
            stories.iter().filter(|story| matches!(story[..], [.., Read(_)] | [.., Read(_), Write(_)]))
        {
            let names = MODELS.map(|model| names(model, story));
            invalid += usize::from(!names[0].is_empty());
            if names.iter().any(|own| *own != names[0]) {
                different.push(format!("{story:?}: {names:?}"));
            }
        }
    }
    assert!(invalid > 1_000, "{invalid}");
    assert!(different.is_empty(), "{} of {invalid} differ:\n{}", different.len(), different.join("\n"));
}

#[test]
fn the_table_of_the_manual_holds() {
    let table: [(&[Step], &[&str]); 7] = [
        (&[Write(1), Write(2), Read(1), Read(2)], &["stale-read"]),
        (&[Write(1), Write(2), Read(1)], &["stale-read"]),
        (&[Write(1), Write(2), Read(1), Read(1), Write(3)], &["stale-read"]),
        (&[Write(1), Write(2), Read(1), Read(1)], &["lost-write"]),
        (&[Write(1), Write(2), Read(0), Read(1)], &["lost-write", "stale-read"]),
        (&[Write(1), Failed(2), Read(2), Read(1), Read(1)], &["aborted-read"]),
        (&[Indeterminate(1), Read(1), Write(2), Read(1), Read(1)], &["double-apply"]),
    ];
    for (story, expected) in table {
        for model in MODELS {
            assert_eq!(Vec::from_iter(names(model, story)), expected, "{model}: {story:?}");
        }
    }
}
