//! Histories that have responses, of which none could fail the main check.

use growler_checker::history::{Consistency, HistoryBuilder};
use serde_json::{Value, json};

use crate::causes::support::evaluated;

fn done(f: &str, value: impl Into<Value> + Clone) -> HistoryBuilder {
    HistoryBuilder::new().invoke(0, f, value.clone()).ok(0, value)
}

fn assert_vacuous(model: &str, promise: &str, history: HistoryBuilder, is_vacuous: bool) {
    let events = history.events();
    let evaluation = evaluated(model, promise, &events);
    let found = (evaluation.vacuity().is_some(), evaluation.passes(&[]));
    assert_eq!(found, (is_vacuous, !is_vacuous), "{model}: {events:#?}");
}

#[test]
fn a_mutex_needs_two_acquires_of_one_lock() {
    let held = || done("acquire", ());
    let released = || held().invoke(0, "release", ()).ok(0, ());
    for (history, is_vacuous) in [
        (held(), true),
        (released(), true),
        (held().invoke(1, "acquire", ()).info(1), true),
        (held().on(1).invoke(1, "acquire", ()).ok(1, ()), true),
        (held().invoke(1, "acquire", ()).fail(1), false),
        (held().invoke(1, "acquire", ()).condition_failed(1), false),
        (released().invoke(1, "acquire", ()).ok(1, ()), false),
    ] {
        assert_vacuous("mutex", "linearizable", history, is_vacuous);
    }
}

#[test]
fn a_response_that_the_model_does_not_use_is_not_examined() {
    for (model, history) in [
        ("counter", done("add", 1).invoke(1, "read", ()).condition_failed(1)),
        ("queue", done("enqueue", 1).invoke(1, "dequeue", ()).condition_failed(1)),
        ("set", done("add", 1).invoke(1, "add", 2).ok_observed(1, json!([1]))),
        ("kv", done("put", "a").invoke(1, "put", "b").ok_observed(1, "a")),
    ] {
        assert_vacuous(model, "linearizable", history, true);
    }
}

#[test]
fn the_reads_of_an_eventually_consistent_transaction_are_not_examined() {
    for (model, promise) in [("multi-register", "linearizable"), ("rw-register", "serializable")] {
        let read = || {
            let written = done("txn", json!([["w", 1, 1]]));
            written.invoke(1, "txn", json!([["r", 1, null]])).ok(1, json!([["r", 1, 1]]))
        };
        assert_vacuous(model, promise, read(), false);
        let eventual = read().edit(|event| event.consistency = Some(Consistency::Eventual));
        assert_vacuous(model, promise, eventual, true);
    }
}

#[test]
fn a_single_snapshot_of_a_bank_is_a_blind_spot() {
    let read = |history: HistoryBuilder| history.read(0, json!({"a": 1, "b": 2}));
    let notes =
        |history: HistoryBuilder| evaluated("bank", "conservation", &history.events()).notes().count();
    assert_eq!((notes(read(HistoryBuilder::new())), notes(read(read(HistoryBuilder::new())))), (1, 0));
}
