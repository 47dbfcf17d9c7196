//! Every case of three steps, in up to three attempts, from its history to the gate's verdict.

use std::collections::BTreeMap;

use growler_checker::history::{History, Names};
use growler_checker::{Options, evaluate};
use serde_json::Value;

use super::*;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Right,
    Warned,
    Wrong,
    TimedOut,
}
use Step::{Right, TimedOut, Warned, Wrong};

type Server = [Step; 3];

fn servers() -> Vec<Server> {
    let results = [Right, Warned, Wrong];
    (0..27).map(|number| [number / 9, number / 3 % 3, number % 3].map(|at| results[at])).collect()
}

/// Any steps may time out. An attempt ends at a violation.
fn attempts(server: Server) -> BTreeSet<Vec<Step>> {
    let mut attempts = BTreeSet::new();
    for timeouts in 0..8 {
        let mut steps =
            Vec::from_iter((0..3).map(|at| if timeouts >> at & 1 == 1 { TimedOut } else { server[at] }));
        steps.truncate(steps.iter().position(|step| *step == Wrong).map_or(3, |at| at + 1));
        attempts.insert(steps);
    }
    attempts
}

fn scan(attempt: &Value, at: usize, step: Step) -> [Value; 2] {
    let role = json!({"step": {"attempt": attempt, "step": at}});
    let page = |count: u32| json!({"Reads": [{"Pages": [{"Items": [], "Count": count}]}]});
    let completion = match step {
        Right => json!({"type": "ok", "value": page(0)}),
        Warned => json!({"type": "ok", "value": {"Error": "ValidationException"}}),
        Wrong => json!({"type": "ok", "value": page(1)}),
        TimedOut => json!({"type": "info", "error": "timeout"}),
    };
    [
        json!({"type": "invoke", "value": {"request": {"call": {"search": {"table": "t"}}}, "role": role}}),
        completion,
    ]
}

/// The case `a` has these attempts, and `b` passes.
fn run(attempts: &[&Vec<Step>]) -> Run {
    let table = json!({"name": "t", "key": {"partition": {"name": "pk", "type": "S"}}});
    let start = json!({"request": {"call": {"create_table": table}}, "role": {"start": {"sweep_size": 2}}});
    let mut lines = vec![json!({"type": "invoke", "value": start}), json!({"type": "ok", "value": {}})];

    lines.extend(scan(&json!({"case": "b", "number": 9, "steps": 1}), 0, Right));
    for (number, steps) in attempts.iter().enumerate() {
        let attempt = json!({"case": "a", "number": number, "steps": 3});
        lines.extend(steps.iter().enumerate().flat_map(|(at, step)| scan(&attempt, at, *step)));
    }

    let mut names = Names::default();
    let mut events = Vec::new();
    for (index, mut line) in lines.into_iter().enumerate() {
        line["f"] = if index < 2 { "CreateTable" } else { "Scan" }.into();
        (line["index"], line["time"], line["process"]) = (index.into(), index.into(), (index / 2).into());
        events.push(names.event(line.to_string().as_bytes()).unwrap());
    }

    let options = Options { model: Some("api".to_owned()), ..Options::default() };
    let history = History::new(&events).unwrap();
    Run { evaluation: evaluate(&history, &options).unwrap(), ..races("") }
}

/// One run for each outcome that the case can have on this server.
fn runs(server: Server) -> Vec<Run> {
    let attempts = attempts(server);
    let mut sequences: Vec<Vec<&Vec<Step>>> = vec![Vec::new()];
    let mut by_outcome = BTreeMap::new();
    for _ in 0..3 {
        let longer =
            sequences.iter().flat_map(|start| attempts.iter().map(|next| [&start[..], &[next]].concat()));
        sequences = longer.collect();

        for run in sequences.iter().map(|sequence| run(sequence)) {
            let outcome = match &cases_of(&run.evaluation).unwrap().outcomes[0].status {
                CaseStatus::Failed(failure) => format!("{} {}", failure.signature, failure.is_partial),
                other => format!("{other:?}"),
            };
            by_outcome.entry(outcome).or_insert(run);
        }
    }
    by_outcome.into_values().collect()
}

/// Whether a step that the earlier server reached and got right is no longer right.
fn has_regressed(before: Server, now: Server) -> bool {
    let reached = before.iter().take_while(|step| **step != Wrong);
    reached.zip(now).any(|(before, now)| *before == Right && now != Right)
}

#[test]
#[ignore = "long"]
fn timeouts_neither_raise_an_alarm_nor_hide_a_regression() {
    let all: Vec<_> = servers().into_iter().map(|server| (server, runs(server))).collect();
    let mut regressions = 0;

    for (before, updates) in &all {
        for update in updates {
            let own = gate(update, update.clone(), &["a", "b"]);
            assert_eq!(own.verdict, Pass, "{before:?} fails its own baseline: {}", totals(&own));

            let is_recorded = record(update).recorded.contains("a");
            for (now, runs) in all.iter().filter(|(now, _)| now == before || has_regressed(*before, *now)) {
                for run in runs {
                    let results = gate(update, run.clone(), &["a", "b"]);
                    if now == before {
                        assert_ne!(results.verdict, Violation, "{before:?}: {}", totals(&results));
                    } else if is_recorded {
                        assert_ne!(results.verdict, Pass, "{before:?} → {now:?}: {}", totals(&results));
                        regressions += 1;
                    }
                }
            }
        }
    }
    assert_eq!(regressions, 841, "the pairs of distinct outcomes");
}
