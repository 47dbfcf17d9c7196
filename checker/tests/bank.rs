//! The bank check: each of its anomalies, and what it must let pass.

use std::collections::BTreeMap;

use growler_checker::finding::Finding;
use growler_checker::history::{Consistency, Event, History, HistoryBuilder};
use growler_checker::invariants::bank::Bank;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Check, Report, Validity};
use serde_json::{Value, json};

use crate::support::CheckEvents;

fn check(events: &[Event]) -> Report {
    let initial = BTreeMap::from([("a".to_owned(), 10), ("b".to_owned(), 10)]);
    Bank::new(initial).report(events, &Budget::default())
}

fn kinds(result: &Report) -> Vec<&str> {
    result.findings.iter().map(Finding::name).collect()
}

fn move_money(amount: i64) -> Value {
    json!({"from": "a", "to": "b", "amount": amount})
}

fn read(balances: &Value, via: &str) -> Vec<Event> {
    HistoryBuilder::new().read(0, balances.clone()).edit(|event| event.via = Some(via.into())).events()
}

#[test]
fn passes_a_bank_that_keeps_its_money() {
    let events = HistoryBuilder::new()
        .invoke(0, "transfer", move_money(3))
        .read(1, json!({"a": 10, "b": 10}))
        .ok(0, move_money(3))
        .read(1, json!({"a": 7, "b": 13}))
        .events();
    let result = check(&events);
    assert_eq!((result.valid, result.stats["snapshots"].as_u64()), (Validity::Valid, Some(2)));
}

#[test]
fn a_total_that_no_transfer_explains_is_wrong() {
    let result = check(&HistoryBuilder::new().read(0, json!({"a": 10, "b": 9})).events());
    assert_eq!(kinds(&result), ["wrong-total"]);
    assert_eq!(result.findings[0].anomaly.ops, [0]);
}

#[test]
fn a_total_that_is_off_by_an_open_transfer_is_torn() {
    let during = HistoryBuilder::new()
        .read(1, json!({"a": 10, "b": 10}))
        .invoke(0, "transfer", move_money(3))
        .read(1, json!({"a": 7, "b": 10}))
        .ok(0, move_money(3));
    let lasts = during.clone().read(1, json!({"a": 7, "b": 10}));
    assert_eq!(kinds(&check(&lasts.events())), ["wrong-total"], "it was never right again");
    let result = check(&during.read(1, json!({"a": 7, "b": 13})).events());
    assert_eq!(kinds(&result), ["torn-read"]);
    assert_eq!(result.findings[0].anomaly.ops, [2, 3]);
    assert_eq!(result.findings[0].anomaly.context, [0]);
    assert_eq!(
        result.findings[0].anomaly.explanation,
        "Process 1 read a total of 17 (0.003 s to 0.004 s) instead of 20, and a later read had the right total, so this one \
         saw only part of a transfer. The difference fits this concurrent one, if it was debited but not credited, but others \
         may be the cause: process 0 transferred 3 from account a to account b (0.002 s to 0.005 s)."
    );

    let after = HistoryBuilder::new()
        .invoke(0, "transfer", move_money(3))
        .ok(0, move_money(3))
        .read(1, json!({"a": 7, "b": 10}));
    assert_eq!(kinds(&check(&after.events())), ["wrong-total"], "the transfer was over");

    let failed =
        HistoryBuilder::new().invoke(0, "transfer", move_money(3)).read(1, json!({"a": 7, "b": 10})).fail(0);
    assert_eq!(kinds(&check(&failed.events())), ["wrong-total"], "the transfer never was");
}

#[test]
fn a_total_that_is_wrong_for_good_is_money_made_or_lost() {
    // A transfer has just the amount that is missing in the end.
    let end = |balances: Value| {
        let during = HistoryBuilder::new().invoke(0, "transfer", move_money(3)).read(1, balances.clone());
        let over = during.ok(0, move_money(3)).read(1, balances.clone());
        over.read(1, balances).edit(|event| event.time += 2_000_000_000).events()
    };
    let lost = end(json!({"a": 7, "b": 10}));
    let result = check(&lost);
    assert_eq!(kinds(&result), ["money-lost"]);
    assert_eq!(result.findings[0].anomaly.ops, [1, 4, 6]);
    assert_eq!(
        result.findings[0].anomaly.explanation,
        "The total was wrong from process 1's read (0.001 s to 0.002 s) on. \
         After the last transfer, process 1 read a total of 17 (0.004 s to 0.005 s) instead of 20, and every snapshot \
         agreed until process 1 read a total of 17 (0.006 s to 2.007 s). Transfers never change the total, so 3 was lost."
    );
    assert_eq!(kinds(&check(&end(json!({"a": 10, "b": 15})))), ["money-created"]);
    assert_eq!(kinds(&check(&end(json!({"a": 7, "b": 13})))), Vec::<&str>::new());
    assert_eq!(kinds(&check(&lost[..6])), ["wrong-total"], "one look in the end is not for good");
}

#[test]
fn reads_in_pages_may_miss_the_total_but_nothing_else() {
    let off = json!({"a": 7, "b": 10});
    for via in ["query", "scan", "batch"] {
        assert_eq!(check(&read(&off, via)).valid, Validity::Valid, "{via}");
        assert_eq!(kinds(&check(&read(&json!({"a": -1, "b": 11}), via))), ["negative-value"], "{via}");
    }
    assert_eq!(check(&read(&off, "txn")).valid, Validity::Invalid);
    let mut eventual = read(&off, "txn");
    eventual[0].consistency = Some(Consistency::Eventual);
    assert_eq!(check(&eventual).valid, Validity::Valid);
}

#[test]
fn accounts_must_be_those_that_exist_with_whole_balances() {
    assert_eq!(kinds(&check(&read(&json!({"a": 20}), "txn"))), ["nil-balance"]);
    let empty = check(&read(&json!({"a": 20, "b": null}), "query"));
    assert_eq!(kinds(&empty), ["nil-balance"]);
    assert_eq!(
        empty.findings[0].anomaly.explanation,
        "Process 0 read nothing in account b (0.000 s to 0.001 s). That account exists, so it must have an integer balance."
    );
    assert_eq!(kinds(&check(&read(&json!({"a": 5, "b": 10, "c": 5}), "txn"))), ["unexpected-key"]);
    assert_eq!(kinds(&check(&read(&json!({"a": -5, "b": 25}), "txn"))), ["negative-value"]);
}

#[test]
fn reads_with_the_same_cause_are_one_finding() {
    let events = HistoryBuilder::new()
        .read(0, json!({"a": 1, "b": 1}))
        .read(0, json!({"a": 0, "b": 2}))
        .read(0, json!({"a": -2, "b": 22}))
        .read(0, json!({"a": -3, "b": 23}))
        .read(0, json!({"a": 2, "b": 2}))
        .events();
    let initial = BTreeMap::from([("a".to_owned(), 10), ("b".to_owned(), 10)]);
    let report =
        Bank::new(initial).check(&History::new(&events).unwrap(), &Budget::default(), &Interim::default());
    let found: Vec<_> = report.findings.iter().map(|finding| (finding.name(), finding.count)).collect();
    assert_eq!(found, [("wrong-total", 2), ("negative-value", 2), ("wrong-total", 1)]);
    assert_eq!(report.stats["wrong-total"], json!(2));
}

#[test]
fn without_first_balances_the_first_snapshot_sets_the_total() {
    let events = HistoryBuilder::new()
        .read(0, json!({"a": 1, "b": 1}))
        .edit(|event| event.via = Some("query".into()))
        .read(0, json!({"a": 10, "b": 10}))
        .read(0, json!({"a": 7, "b": 13}))
        .read(0, json!({"a": 7, "b": 12}))
        .events();
    let result = Bank::from_history().report(&events, &Budget::default());
    assert_eq!(kinds(&result), ["wrong-total"]);
    assert_eq!(result.findings[0].anomaly.ops, [2, 6]);
}

#[test]
fn a_read_that_is_no_object_cannot_be_judged() {
    let result = check(&HistoryBuilder::new().read(0, 5).events());
    assert_eq!(result.valid, Validity::Unknown);
    assert!(result.unknown[0].contains("event 0"), "{:?}", result.unknown);
}
