//! How a history is spelled does not change its verdict, and an operation that is not understood is an error with its line.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use growler_checker::accounting::{account, event_of, understand};
use growler_checker::history::History;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Validity};
use growler_checker::{checks_for, infer_model, model, promise, validate};
use growler_results::files::{formats, locate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Names {
    Numbers,
    Strings,
    Keywords,
}

const SPELLINGS: [(&str, Names); 7] = [
    ("jsonl", Names::Numbers),
    ("jsonl", Names::Strings),
    ("json", Names::Numbers),
    ("json", Names::Strings),
    ("edn", Names::Numbers),
    ("edn", Names::Strings),
    ("edn", Names::Keywords),
];

/// The spellings of a model's histories. Jepsen's EDN has no field for a region.
fn spellings(model: &str) -> impl Iterator<Item = (&'static str, Names)> {
    SPELLINGS.into_iter().filter(move |(format, _)| model != "global-table" || *format != "edn")
}

/// A name, until it is spelled. Text starts with `$`; all other strings are keywords in EDN.
fn name(number: impl std::fmt::Display) -> Value {
    format!("@{number}").into()
}

fn spell(value: &Value, is_edn: bool, names: Names) -> String {
    let separator = if is_edn { " " } else { ", " };
    match value {
        Value::Null if is_edn => "nil".to_owned(),
        Value::String(text) => match (text.split_at(1), names) {
            (("@", number), Names::Numbers) => number.to_owned(),
            (("@", number), Names::Strings) => format!("\"n{number}\""),
            (("@", number), Names::Keywords) => format!(":n{number}"),
            (("$", text), _) => format!("{text:?}"),
            _ if is_edn => format!(":{text}"),
            _ => format!("{text:?}"),
        },
        Value::Array(all) => {
            format!(
                "[{}]",
                all.iter().map(|one| spell(one, is_edn, names)).collect::<Vec<_>>().join(separator)
            )
        }
        Value::Object(all) => {
            let entry = |(key, value): (&String, &Value)| {
                let (key, value) = (spell(&key.as_str().into(), is_edn, names), spell(value, is_edn, names));
                if is_edn {
                    format!("{key} {value}")
                } else {
                    format!("\"{}\": {value}", key.trim_matches('"'))
                }
            };
            format!("{{{}}}", all.iter().map(entry).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

/// Writes event number n, counted from 0, to line 2 n + 1.
fn write(directory: &Path, events: &[Value], (format, names): (&str, Names)) -> PathBuf {
    let lines: Vec<String> = events.iter().map(|event| spell(event, format == "edn", names)).collect();
    let text = if format == "json" { format!("[{}]", lines.join(",\n\n")) } else { lines.join("\n\n") };
    let file = directory.join(format!("history.{format}"));
    std::fs::write(&file, text + "\n").unwrap();
    file
}

/// As [`step`], for DynamoDB's own operations on one item. Their requests have no names to spell.
fn api_step(held: &mut Vec<i64>, n: i64, is_read: bool) -> (&'static str, Value, Value) {
    let (key, value) = (json!({"S": "$k"}), |n: i64| json!({"N": format!("${n}")}));
    let (f, call, response) = if n == 1 {
        let partition = json!({"name": "pk", "type": "S"});
        ("CreateTable", json!({"create_table": {"name": "t", "key": {"partition": partition}}}), json!({}))
    } else if is_read {
        let item = held.last().map(|last| json!({"pk": key, "v": value(*last)}));
        ("GetItem", json!({"get": {"table": "t", "key": {"pk": key}}}), json!({"Item": item}))
    } else {
        held.push(n);
        let change = json!({"put": {"v": value(n)}});
        ("PutItem", json!({"write": {"table": "t", "key": {"pk": key}, "change": change}}), json!({}))
    };
    (f, json!({"request": {"call": call}}), response)
}

/// The function, argument and result of operation `n` on an object that holds a list of numbers.
fn step(model: &str, held: &mut Vec<i64>, n: i64, is_read: bool) -> (&'static str, Value, Value) {
    let (all, last) = (held.iter().map(name).collect::<Value>(), held.last().map(name).unwrap_or_default());
    let sum: i64 = held.iter().sum();
    let txn = |read: Value| ("txn", json!([["r", name(1), null]]), json!([["r", name(1), read]]));
    let record = |(at, new): (usize, &i64)| {
        let (event, old) =
            at.checked_sub(1).map_or(("$INSERT", None), |before| ("$MODIFY", Some(held[before])));
        json!({"sequence": format!("${new}"), "event": event, "key": name(7), "old": old, "new": new})
    };
    let (f, argument) = match (model, is_read) {
        ("api" | "api-concurrent", _) => return api_step(held, n, is_read),
        ("restore", _) if n == LAST => {
            let request = json!({"source": {"time_ns": 100}, "tolerance_ns": 0, "transactions": true});
            let items: Value = held.last().iter().map(|last| json!([name(7), name(last)])).collect();
            return ("restore", json!([request]), json!([{"items": items}]));
        }
        ("register" | "cas-register" | "global-table" | "restore", true) => {
            return ("read", Value::Null, last);
        }
        ("set" | "cart", true) => return ("read", Value::Null, all),
        ("counter", true) => return ("read", Value::Null, sum.into()),
        ("kv", true) => {
            return (
                "get",
                Value::Null,
                held.iter().fold("$".to_owned(), |text, n| format!("{text}{n}.")).into(),
            );
        }
        ("bank", true) => return ("read", Value::Null, json!({"@1": 500 - sum, "@2": sum})),
        ("queue" | "unordered-queue", true) if held.is_empty() => {
            return ("dequeue", Value::Null, Value::Null);
        }
        ("queue" | "unordered-queue", true) => return ("dequeue", Value::Null, name(held.remove(0))),
        ("log", true) => return ("poll", 0.into(), held.iter().map(|n| json!([n, name(n)])).collect()),
        ("log", false) => {
            held.push(n);
            return ("append", name(n), json!([n, name(n)]));
        }
        ("list-append", true) => return txn(all),
        ("multi-register" | "rw-register", true) => return txn(last),
        ("stream", _) if n == LAST => {
            return ("poll", Value::Null, held.iter().enumerate().map(record).collect());
        }
        ("mutex", _) if held.pop().is_some() => return ("release", Value::Null, Value::Null),
        ("mutex", _) => ("acquire", Value::Null),
        ("leased-mutex", _) if held.len() % 2 == 1 => ("release", held.len().into()),
        ("leased-mutex", _) => {
            held.push(n);
            return ("acquire", json!({"lease_ms": 5}), held.len().into());
        }
        ("unique-ids", _) => {
            held.push(n);
            return ("generate", Value::Null, name(held.len()));
        }
        ("stream", _) => ("write", n.into()),
        ("cas-register", _) if n % 2 == 0 => ("cas", json!([last, name(n)])),
        ("register" | "cas-register" | "global-table" | "restore", _) => ("write", name(n)),
        ("set" | "cart", _) if n % 4 == 0 && held.pop().is_some() => return ("remove", last.clone(), last),
        ("set" | "cart", _) => ("add", name(n)),
        ("counter", _) => ("add", n.into()),
        ("kv", _) => ("append", format!("${n}.").into()),
        ("bank", _) => ("transfer", json!({"from": name(1), "to": name(2), "amount": n})),
        ("queue" | "unordered-queue", _) => ("enqueue", name(n)),
        ("list-append", _) => ("txn", json!([["append", name(1), name(n)]])),
        ("multi-register" | "rw-register", _) => ("txn", json!([["w", name(1), name(n)]])),
        _ => panic!("no generator for {model}"),
    };
    held.push(n);
    (f, argument.clone(), argument)
}

const LAST: i64 = 14;

/// Operations that overlap in pairs, some of them indeterminate, and a final read. A faulty object forgets some changes.
fn history(model: &str, seed: u64, is_faulty: bool) -> Vec<Value> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let has_key = ["stream", "global-table", "restore"].contains(&model)
        || (seed.is_multiple_of(2) && !["bank", "list-append", "rw-register"].contains(&model));
    let (mut held, mut events) = (Vec::new(), Vec::new());
    for n in 1..=LAST {
        let (before, is_read) = (held.clone(), n == 1 || n == LAST || rng.random_bool(0.4));
        let (f, argument, result) = step(model, &mut held, n, is_read);
        if is_faulty && rng.random_bool(0.4) {
            held = before;
        }
        let end = if !is_read && rng.random_bool(0.1) { "info" } else { "ok" };
        for (kind, value) in [("invoke", argument), (end, result)] {
            let time = if n == LAST { 60_000_000_000_u64 } else { 1 };
            let mut event = json!({"process": name(n), "type": kind, "f": f, "value": value, "time": time});
            if has_key {
                event["key"] = name(7);
            }
            match model {
                "global-table" => event["region"] = json!("$east"),
                "restore" if n < LAST => event["time"] = json!(n),
                _ => {}
            }
            events.push(event);
        }
        // In `api`, a table has only one client.
        if n % 2 == 0 && n < LAST && model != "api" && rng.random() {
            let length = events.len();
            events.swap(length - 3, length - 2);
        }
    }
    events
}

/// Each check's result, its anomalies and whether it examined nothing, under each promise of the model.
type Verdicts = BTreeMap<(&'static str, &'static str), (Validity, BTreeSet<String>, bool)>;

fn verdicts(model: &str, history: &History<'_>) -> Verdicts {
    let mut verdicts = Verdicts::new();
    for promise in promise::catalogue() {
        for check in checks_for(model, promise.name).unwrap_or_default() {
            let mut result = check.check(history, &Budget::default(), &Interim::default());
            account(check.name(), model, history, &mut result);
            let counts = result
                .stats
                .iter()
                .filter(|(name, _)| name.starts_with("used_") || name.starts_with("ignored_"));
            assert_eq!(
                counts.map(|(_, count)| count.as_u64().unwrap()).sum::<u64>(),
                history.operations().len() as u64
            );
            let kinds = result.findings.iter().map(|finding| finding.name().to_owned()).collect();
            verdicts.insert((promise.name, check.name()), (result.valid, kinds, result.unchecked.is_some()));
        }
    }
    verdicts
}

#[test]
#[ignore = "long"]
fn every_spelling_gets_the_same_verdict_in_every_model() {
    let directory = tempfile::tempdir().unwrap();
    for model in model::catalogue().iter().map(|model| model.name) {
        let mut found = 0;
        for (seed, is_faulty) in (0..4).flat_map(|seed| [(seed, false), (seed, true)]) {
            let events = history(model, seed, is_faulty);
            let all = spellings(model).map(|spelling| {
                let (_, read) = formats::read(&write(directory.path(), &events, spelling), None).unwrap();
                let history = History::new(&read.events).unwrap();
                assert_eq!((understand(model, &history), validate(model, &history)), (Ok(()), Ok(())));
                (infer_model(&read.events), verdicts(model, &history))
            });
            let all: Vec<_> = all.collect();
            for (spelling, verdicts) in spellings(model).zip(&all) {
                assert_eq!(verdicts, &all[0], "{model}, seed {seed}, {spelling:?}");
            }
            let is_invalid = all[0].1.values().any(|(valid, ..)| *valid == Validity::Invalid);
            assert!(is_faulty || !is_invalid, "{model}, seed {seed}: {:?}", all[0]);
            found += usize::from(is_invalid);
        }
        assert!(found > 0, "{model}: no faulty history was found");
    }
}

/// Operations that the model does not have: function, argument, result, and whether the result is at fault.
fn malformed(model: &str) -> Vec<(&'static str, Value, Value, bool)> {
    let argument = |f, value: Value| (f, value.clone(), value, false);
    let result = |f, value| (f, Value::Null, value, true);
    let mut all = match model {
        "register" => vec![argument("cas", json!([1, 2]))],
        "cas-register" => vec![argument("cas", json!(1)), argument("cas", json!([1, 2, 3]))],
        "set" | "cart" => {
            vec![result("read", json!(5)), result("read", json!({"a": 1})), argument("write", json!(1))]
        }
        "counter" => {
            vec![result("read", json!([1])), result("read", json!("$1")), argument("add", json!(1.5))]
        }
        "kv" => vec![result("get", json!(1)), argument("put", json!(1))],
        "bank" => vec![
            result("read", json!([1, 2])),
            result("read", Value::Null),
            argument("transfer", json!({"from": 1, "amount": 1})),
        ],
        "api" | "api-concurrent" => {
            vec![argument("PutItem", json!(1)), argument("GetItem", json!({"request": {"call": "get"}}))]
        }
        "log" => vec![result("poll", json!([1])), argument("poll", json!(-1))],
        "queue" => vec![argument("replica-read", Value::Null)],
        "unordered-queue" => vec![result("drain", json!(1))],
        "global-table" => vec![argument("write", json!(1))],
        "restore" => vec![argument("backup", json!(-1)), argument("txn", json!([["r", 1, null]]))],
        "stream" => vec![result("poll", json!(1)), argument("write", json!("$1"))],
        "multi-register" | "list-append" | "rw-register" => {
            vec![argument("txn", json!(1)), argument("txn", json!([["r", 1, null], ["pop", 1, 2]]))]
        }
        _ => Vec::new(),
    };
    all.push(argument("frobnicate", json!(1)));
    all
}

#[test]
fn an_operation_that_is_not_understood_is_an_error_that_names_its_line() {
    let directory = tempfile::tempdir().unwrap();
    for model in model::catalogue().iter().map(|model| model.name) {
        for (f, argument, result, is_result) in malformed(model) {
            let mut events = history(model, 1, false);
            let line = 2 * (events.len() + usize::from(is_result)) + 1;
            for (kind, value) in [("invoke", &argument), ("ok", &result)] {
                events.push(json!({"process": name(99), "type": kind, "f": f, "value": value}));
            }
            for spelling in spellings(model) {
                let file = write(directory.path(), &events, spelling);
                let (_, read) = formats::read(&file, None).unwrap();
                let history = History::new(&read.events).unwrap();
                let label = format!("{model}: {f} {argument} {result} in {spelling:?}");
                let error =
                    understand(model, &history).map_err(Into::into).and_then(|()| validate(model, &history));
                let index = event_of(&error.expect_err(&label)).unwrap();
                assert_eq!(
                    locate::event(&file, None, None, index),
                    Some(format!("{}:{line}", file.display())),
                    "{label}"
                );
                let verdicts = verdicts(model, &history);
                let passes = |promise| {
                    verdicts.iter().all(|(of, verdict)| of.0 != promise || verdict.0 == Validity::Valid)
                };
                assert!(!verdicts.keys().any(|of| passes(of.0)), "{label}: {verdicts:?}");
            }
        }
    }
}
