//! The same stories in every data model of the catalogue: verdicts and causes agree, with one client and with five.

mod dialect;
mod endings;
mod lag_or_loss;
mod store;

use std::collections::BTreeSet;

use dialect::{Dialect, INITIAL_BALANCE, PLANTED};
use growler_checker::history::EventType;
use growler_checker::{Evaluation, Options, model};
use serde_json::json;
use store::{NODES, Store};

use super::support::evaluated_with;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Story {
    Healthy,
    LaggingReads,
    Loss,
    LagAndLoss,
    FailedWrite,
    RepeatedWrite,
    DamagedValue,
    EmptyNode,
    LagAndEmptyNode,
    LossReadOnce,
    FailedFinalReads,
}

use Story::{
    DamagedValue, EmptyNode, FailedFinalReads, FailedWrite, Healthy, LagAndEmptyNode, LagAndLoss,
    LaggingReads, Loss, LossReadOnce, RepeatedWrite,
};

/// How a model tells the stories, and the consistency models to check. A new model must be added here.
fn telling(model: &str) -> Option<(Dialect, &'static [&'static str])> {
    Some(match model {
        "register" | "cas-register" => (Dialect::Register, &["linearizable", "eventual"]),
        "multi-register" => (Dialect::Registers, &["linearizable"]),
        "kv" => (Dialect::Text, &["linearizable"]),
        "counter" => (Dialect::Counter, &["linearizable", "bounded", "eventual"]),
        "set" => (Dialect::Set, &["linearizable", "eventual"]),
        "cart" => (Dialect::Set, &["eventual"]),
        "bank" => (Dialect::Bank, &["strict-serializable"]),
        "rw-register" => (Dialect::Registers, &["strict-serializable"]),
        "list-append" => (Dialect::List, &["strict-serializable"]),
        "queue" | "unordered-queue" => (Dialect::Queue, &["linearizable"]),
        "log" => (Dialect::Log, &["append-only"]),
        "global-table" => (Dialect::Regions, &["dynamodb-global"]),
        // These store nothing that a client can read.
        "mutex" | "leased-mutex" | "unique-ids" => return None,
        // These compare a copy or a response with a reference, and have no replicated state of their own.
        "stream" | "restore" | "api" | "api-concurrent" => return None,
        _ => panic!("tell the stories in the model {model}"),
    })
}

/// Runs the load with the story's fault at its end, where no later write hides it, and then reads every node.
fn tell(story: Story, store: &mut Store, requests: usize) {
    let lagging = if matches!(story, LaggingReads | LagAndLoss | LagAndEmptyNode) { 0.3 } else { 0.0 };
    store.traffic(requests, 0.5, lagging);

    match story {
        Loss | LagAndLoss | LossReadOnce => {
            store.write(PLANTED, EventType::Ok);
            store.state.pop();
        }
        FailedWrite => store.write(PLANTED, EventType::Fail),
        RepeatedWrite => {
            store.write(PLANTED, EventType::Info);
            store.read();
            store.write(3 * PLANTED + 2, EventType::Ok);
            store.state.push(PLANTED);
        }
        DamagedValue => {
            store.state.push(77 * PLANTED);
            store.read();
            store.state.pop();
        }
        Healthy | LaggingReads | EmptyNode | LagAndEmptyNode | FailedFinalReads => {
            store.write(PLANTED, EventType::Ok);
        }
    }
    if story == LossReadOnce {
        return store.final_read(NODES[0], EventType::Ok);
    }
    if story != FailedFinalReads {
        store.traffic(6, 0.0, lagging);
    }

    let end = if story == FailedFinalReads { EventType::Fail } else { EventType::Ok };
    store.final_read(NODES[0], end);
    if matches!(story, EmptyNode | LagAndEmptyNode) {
        store.state.clear();
    }
    store.final_read(NODES[1], end);
}

fn evaluate(model: &str, promise: &str, store: Store) -> Evaluation {
    let options = Options {
        model: Some(model.to_owned()),
        promise: Some(promise.to_owned()),
        initial: (model == "bank").then(|| json!(INITIAL_BALANCE)),
        ..Options::default()
    };
    evaluated_with(&options, &store.events())
}

/// The cause behind a name that is special to one model.
fn cause(name: &str) -> &str {
    match name {
        "lost-increment" | "lost-element" | "lost-enqueue" | "lost-record" | "replicated-write-lost" => {
            "lost-write"
        }
        "double-dequeue" | "duplicate-record" | "duplicate-element" => "double-apply",
        "regions-diverged" => "diverged",
        // Transactions name a stale read after the cycle that it closes.
        "G-single-key-realtime" | "G-nonadjacent-process" | "causality-violated" => "stale-read",
        other => other,
    }
}

/// The causes of a violation, `pass`, or `no pass`.
fn outcome(evaluation: &Evaluation) -> String {
    let causes: BTreeSet<&str> = evaluation.findings().map(|finding| cause(finding.name())).collect();
    match Vec::from_iter(causes).join(", ") {
        causes if !causes.is_empty() => causes,
        _ if evaluation.passes(&[]) => "pass".to_owned(),
        _ => "no pass".to_owned(),
    }
}

/// The outcome of a story, if the model can express it.
fn expected(story: Story, model: &str, dialect: Dialect, promise: &str) -> Option<&'static str> {
    let may_lag = promise == "eventual" || dialect == Dialect::Log;
    Some(match (story, dialect) {
        // A drain changes the queue, so it cannot lag, and drains are combined.
        (LaggingReads | LagAndLoss | EmptyNode | LagAndEmptyNode, Dialect::Queue) => return None,
        // The same write may just have been applied late, and a cart merges its copies.
        (RepeatedWrite, _) if may_lag && (dialect == Dialect::Register || model == "cart") => return None,
        // Balances with the right total do not show which transfer they came from.
        (DamagedValue, Dialect::Bank) => "nonlinearizable",
        // The invented record is polled once, and then gone.
        (DamagedValue, Dialect::Log) => "lost-write, phantom-value",
        // A write that did not reach one region is lost there.
        (EmptyNode, Dialect::Regions) => "lost-write",
        (LagAndEmptyNode, Dialect::Regions) => "lost-write, stale-read",

        (Healthy, _) => "pass",
        (LaggingReads, _) if may_lag => "pass",
        (LaggingReads, _) => "stale-read",
        (LagAndLoss, _) if !may_lag => "lost-write, stale-read",
        (Loss | LagAndLoss | LossReadOnce, _) => "lost-write",
        (FailedWrite, _) => "aborted-read",
        (RepeatedWrite, _) => "double-apply",
        (DamagedValue, _) => "phantom-value",
        (LagAndEmptyNode, _) if !may_lag => "diverged, stale-read",
        (EmptyNode | LagAndEmptyNode, _) => "diverged",
        (FailedFinalReads, _) => "no pass",
    })
}

#[test]
#[ignore = "long"]
fn every_model_agrees_on_every_story() {
    let stories = [
        Healthy,
        LaggingReads,
        Loss,
        LagAndLoss,
        FailedWrite,
        RepeatedWrite,
        DamagedValue,
        EmptyNode,
        LagAndEmptyNode,
        LossReadOnce,
        FailedFinalReads,
    ];
    let mut wrong = BTreeSet::new();
    for model in model::catalogue().iter().map(|model| model.name) {
        let Some((dialect, promises)) = telling(model) else { continue };
        for (promise, story) in promises.iter().flat_map(|promise| stories.map(|story| (promise, story))) {
            let Some(expected) = expected(story, model, dialect, promise) else { continue };
            for (seed, clients) in (0..).zip([1, 1, 1, 5, 5, 5]) {
                let mut store = Store::new(dialect, clients, seed);
                tell(story, &mut store, 120);
                let outcome = outcome(&evaluate(model, promise, store));
                if outcome != expected {
                    wrong.insert(format!("{story:?}, {model} as {promise}, {clients} clients: {outcome}"));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
#[ignore = "long"]
fn allowing_stale_reads_accepts_lag_and_no_loss() {
    let mut wrong = Vec::new();
    for model in ["register", "kv", "multi-register", "counter", "set", "bank"] {
        let (dialect, promises) = telling(model).unwrap();
        for (seed, story) in (0..100).flat_map(|seed| [(seed, LaggingReads), (seed, LagAndLoss)]) {
            let mut store = Store::new(dialect, 5, seed);
            tell(story, &mut store, 300);
            let evaluation = evaluate(model, promises[0], store);
            if evaluation.passes(&[]) || evaluation.passes(&["stale-read"]) != (story == LaggingReads) {
                wrong.push(format!("{story:?}, {model}, seed {seed}: {}", outcome(&evaluation)));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
