//! Planted causes: counters, sets, strings, queues and registers of transactions.

mod by_hand;
mod vacuity;

use std::collections::BTreeMap;

use growler_checker::Evaluation;
use growler_checker::history::{Event, HistoryBuilder};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::support::{assert_cause, assert_not_hidden, evaluated};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// A write is acknowledged and not applied.
    Dropped,
    /// A write is applied, read, and undone.
    RolledBack,
    Twice,
    /// A write fails and is applied.
    Failed,
    /// One read returns the state before the last write.
    Stale,
    /// An element is removed, read as absent, and comes back.
    Resurrected,
    /// A remove fails and is applied.
    FailedRemove,
}

use Fault::{Dropped, Failed, FailedRemove, Resurrected, RolledBack, Stale, Twice};

type Case = (&'static str, &'static str, Vec<(Fault, &'static str)>);

/// Each model and consistency model, with the name of each fault that applies to it.
fn cases() -> Vec<Case> {
    let lost = |name| vec![(Dropped, name), (RolledBack, name), (Failed, "aborted-read")];
    let (stale, twice) = ((Stale, "stale-read"), (Twice, "double-apply"));
    let removes = [(Resurrected, "resurrected"), (FailedRemove, "aborted-read")];
    let queue = vec![(Dropped, "lost-enqueue"), (Twice, "double-dequeue"), (Failed, "aborted-read")];
    vec![
        ("counter", "linearizable", [lost("lost-increment"), vec![stale, twice]].concat()),
        ("counter", "bounded", [lost("lost-increment"), vec![stale, twice]].concat()),
        ("counter", "eventual", [lost("lost-increment"), vec![twice]].concat()),
        ("set", "linearizable", [lost("lost-write"), vec![stale, twice], removes.into()].concat()),
        ("kv", "linearizable", [lost("lost-write"), vec![stale, twice]].concat()),
        ("multi-register", "linearizable", [lost("lost-write"), vec![stale]].concat()),
        ("queue", "linearizable", queue.clone()),
        ("unordered-queue", "linearizable", queue),
    ]
}

type Request = (&'static str, Value);

/// A store of one key, and the history of its clients.
struct Run {
    model: &'static str,
    history: HistoryBuilder,
    random: ChaCha8Rng,
    /// The arguments of the writes that are in effect.
    state: Vec<Value>,
    writes: u64,
}

impl Run {
    fn record(&mut self, step: impl FnOnce(HistoryBuilder) -> HistoryBuilder) {
        self.history = step(std::mem::take(&mut self.history));
    }

    fn write(&mut self, register: &str) -> Request {
        self.writes += 1;
        match self.model {
            "counter" => ("add", json!(self.random.random_range(1..4))),
            "set" => ("add", json!(self.writes)),
            "kv" => ("append", json!(format!("<{}>", self.writes))),
            "multi-register" => ("txn", json!([["w", register, self.writes]])),
            _ => ("enqueue", json!(self.writes)),
        }
    }

    fn read(&self) -> Request {
        match self.model {
            "counter" | "set" => ("read", Value::Null),
            "kv" => ("get", Value::Null),
            "multi-register" => ("txn", json!([["r", "x", null], ["r", "y", null]])),
            _ => ("dequeue", Value::Null),
        }
    }

    fn apply(&mut self, (f, argument): &Request) -> Value {
        let state = &mut self.state;
        match *f {
            "read" if self.model == "counter" => json!(state.iter().filter_map(Value::as_i64).sum::<i64>()),
            "read" => json!(state),
            "get" => json!(state.iter().filter_map(Value::as_str).collect::<String>()),
            "txn" if argument[0][0] == "r" => {
                let value = |register| state.iter().rfind(|txn| txn[0][1] == register).map(|txn| &txn[0][2]);
                json!([["r", "x", value("x")], ["r", "y", value("y")]])
            }
            "dequeue" => json!((!state.is_empty()).then(|| state.remove(0))),
            "drain" => json!(std::mem::take(state)),
            "remove" => {
                state.retain(|element| element != argument);
                argument.clone()
            }
            _ => {
                state.push(argument.clone());
                argument.clone()
            }
        }
    }

    /// Runs one request while no other is open.
    fn alone(&mut self, request: &Request, succeeds: bool) {
        let result = self.apply(request);
        self.record(|history| history.invoke(0, request.0, request.1.clone()));
        self.record(|history| if succeeds { history.ok(0, result) } else { history.fail(0) });
    }

    /// Three clients make so many requests at once.
    fn traffic(&mut self, mut left: usize) {
        let mut open: BTreeMap<u64, (Request, Option<Value>)> = BTreeMap::new();
        while left > 0 || !open.is_empty() {
            let client = self.random.random_range(0..3);
            match open.remove(&client) {
                None if left == 0 => {}
                None => {
                    left -= 1;
                    let request = if self.random.random_bool(0.6) { self.write("x") } else { self.read() };
                    self.record(|history| history.invoke(client, request.0, request.1.clone()));
                    open.insert(client, (request, None));
                }
                Some((request, None)) => {
                    let result = self.apply(&request);
                    open.insert(client, (request, Some(result)));
                }
                Some((_, Some(result))) => self.record(|history| history.ok(client, result)),
            }
        }
    }

    fn plant(&mut self, fault: Fault) {
        let (write, read, before) = (self.write("y"), self.read(), self.state.clone());
        let remove = ("remove", write.1.clone());
        self.alone(&write, fault != Failed);
        match fault {
            Dropped => self.state = before,
            RolledBack => {
                self.alone(&read, true);
                self.state = before;
            }
            Twice => _ = self.apply(&write),
            Failed => {}
            Stale => {
                let now = std::mem::replace(&mut self.state, before);
                self.alone(&read, true);
                self.state = now;
            }
            Resurrected => {
                self.alone(&remove, true);
                self.alone(&read, true);
                self.apply(&write);
            }
            FailedRemove => self.alone(&remove, false),
        }
    }
}

/// Appends a run on one key, with each fault after some traffic. `after` requests follow the last, and then final reads.
fn run(
    history: HistoryBuilder,
    model: &'static str,
    key: &str,
    seed: u64,
    faults: &[Fault],
    after: usize,
) -> HistoryBuilder {
    let random = ChaCha8Rng::seed_from_u64(seed);
    let mut run = Run { model, history: history.on(key), random, state: Vec::new(), writes: 0 };
    for &fault in faults {
        run.traffic(20);
        run.plant(fault);
    }
    run.traffic(after);
    let last = if model.ends_with("queue") { ("drain", Value::Null) } else { run.read() };
    for _ in 0..2 {
        run.alone(&last, true);
        run.record(|history| history.edit(|event| event.via = Some("final".into())));
    }
    run.history
}

fn history(model: &'static str, seed: u64, faults: &[Fault], after: usize) -> Vec<Event> {
    run(HistoryBuilder::new(), model, "a", seed, faults, after).events()
}

fn main_findings(evaluation: &Evaluation) -> Vec<(&str, u64)> {
    let main = evaluation.findings().filter(|finding| finding.check != "provenance");
    main.map(|finding| (finding.name(), finding.count)).collect()
}

#[test]
fn one_cause_is_one_finding_with_its_name() {
    for (model, promise, faults) in cases() {
        assert!(evaluated(model, promise, &history(model, 0, &[], 40)).passes(&[]), "{model} as {promise}");
        for (fault, name) in faults {
            for (seed, after) in (0..8).zip([20, 0].into_iter().cycle()) {
                let label = format!("{model} as {promise}, {fault:?}, seed {seed}");
                let evaluation = evaluated(model, promise, &history(model, seed, &[fault], after));
                assert_cause(&evaluation, name, &label);
                let findings: Vec<_> = evaluation.findings().collect();
                assert_eq!(main_findings(&evaluation).len(), 1, "{label}: {findings:#?}");
                let is_same =
                    |at: usize| findings[at].name() == name && findings[at].cause == findings[0].cause;
                assert!(findings.len() <= 2 && (0..findings.len()).all(is_same), "{label}: {findings:#?}");
                assert!(evaluation.passes(&[name]), "{label}: {evaluation:#?}");
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn allowing_one_cause_hides_no_other() {
    for (model, promise, faults) in cases() {
        let alone = |fault| evaluated(model, promise, &history(model, 1, &[fault], 20));
        let alone: Vec<Evaluation> = faults.iter().map(|&(fault, _)| alone(fault)).collect();
        for (&(first, allowed), one) in faults.iter().zip(&alone) {
            for (&(second, name), other) in faults.iter().zip(&alone) {
                let label = format!("{model} as {promise}, {first:?} and {second:?}");
                let keys = run(
                    run(HistoryBuilder::new(), model, "a", 1, &[first], 20),
                    model,
                    "b",
                    1,
                    &[second],
                    20,
                );
                let both = evaluated(model, promise, &keys.events());
                assert_not_hidden(one, other, &both, &label);
                assert_eq!(both.passes(&[allowed]), allowed == name, "{label}: {both:#?}");
                // On one key, the weaker models of a counter let two faults cancel, and a later write hides a lost one.
                if promise == "linearizable" && model != "multi-register" && allowed != name {
                    let same = evaluated(model, promise, &history(model, 1, &[first, second], 20));
                    assert!(!same.passes(&[allowed]), "{label}, on one key: {same:#?}");
                }
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn every_cause_is_counted_and_a_late_name_is_listed() {
    for (model, many, name, last, last_name) in [
        ("set", Dropped, "lost-write", Resurrected, "resurrected"),
        ("set", Stale, "stale-read", RolledBack, "lost-write"),
        ("counter", Stale, "stale-read", Twice, "double-apply"),
        ("unordered-queue", Twice, "double-dequeue", Dropped, "lost-enqueue"),
    ] {
        let faults: Vec<Fault> = std::iter::repeat_n(many, 70).chain([last]).collect();
        let evaluation = evaluated(model, "linearizable", &history(model, 3, &faults, 0));
        let result = &evaluation.reports["linearizable"];
        assert_eq!(
            [name, last_name].map(|name| result.stats.get(name)?.as_u64()),
            [Some(70), Some(1)],
            "{model}: {:?}",
            result.stats
        );
        assert_eq!(main_findings(&evaluation).len(), 11, "{model}");
        assert!(
            !evaluation.passes(&[name]) && evaluation.passes(&[name, last_name]),
            "{model}: {:?}",
            result.unknown
        );
    }
}

fn sequence(calls: &[(&str, Value)]) -> Vec<Event> {
    let call = |history: HistoryBuilder, (f, value): &(&str, Value)| {
        let is_read = matches!(*f, "read" | "get" | "dequeue" | "drain");
        history.invoke(0, f, if is_read { Value::Null } else { value.clone() }).ok(0, value.clone())
    };
    calls.iter().fold(HistoryBuilder::new(), call).events()
}

#[test]
fn a_stale_read_returns_a_value_that_once_existed() {
    let names = |model, reads: &[Value]| {
        let reads = reads.iter().map(|value| ("read", value.clone()));
        let calls: Vec<_> = [("add", json!(2)), ("add", json!(3))].into_iter().chain(reads).collect();
        let evaluation = evaluated(model, "linearizable", &sequence(&calls));
        let found = evaluation.findings().map(|finding| format!("{} {}", finding.name(), finding.count));
        found.collect::<Vec<_>>().join(", ")
    };
    for (model, lost, [old, never, all]) in [
        ("set", "lost-write", [json!([2]), json!([3]), json!([2, 3])]),
        ("counter", "lost-increment", [json!(2), json!(3), json!(5)]),
    ] {
        assert_eq!(names(model, std::slice::from_ref(&old)), "stale-read 1");
        assert_eq!(names(model, &[old.clone(), old.clone(), all.clone()]), "stale-read 2");
        assert_eq!(names(model, &[all.clone(), old.clone(), old]), format!("{lost} 2"));
        assert_eq!(names(model, std::slice::from_ref(&never)), format!("{lost} 1"));
        assert_eq!(names(model, &[never, all]), "nonlinearizable 1");
    }
}

#[test]
fn a_fifo_drain_keeps_the_order() {
    let names = |last: &[(&str, Value)]| {
        let calls = [&[1, 2, 3].map(|element| ("enqueue", json!(element)))[..], last].concat();
        let evaluation = evaluated("queue", "linearizable", &sequence(&calls));
        evaluation.findings().map(|finding| finding.name().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(names(&[("dequeue", json!(1)), ("drain", json!([2, 3]))]), [""; 0]);
    assert_eq!(names(&[("dequeue", json!(2)), ("drain", json!([1, 3]))]), ["out-of-order-dequeue"]);
    assert_eq!(names(&[("drain", json!([1, 3, 2]))]), ["out-of-order-dequeue"]);
    assert_eq!(names(&[("drain", json!([2, 1]))]), ["lost-enqueue", "out-of-order-dequeue"]);
}
