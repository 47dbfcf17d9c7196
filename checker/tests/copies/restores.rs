//! Histories of restores for each anomaly, and for those that prove nothing. Every event takes a millisecond.

use std::time::Duration;

use growler_checker::dynamodb::restore::{Contents, Request, Source};
use growler_checker::history::HistoryBuilder;
use growler_checker::infer_model;
use growler_checker::verdict::{Report, Validity};
use serde_json::{Value, json};

use super::{check, names};

/// `a` and `b` become 1 by 1 ms and 2 by 3 ms. Backup 7 lasts from 6 to 7 ms. From 8 ms `a` becomes 3 and `b` is deleted.
fn writes() -> HistoryBuilder {
    let both = |value: i64| json!([["w", "a", value], ["w", "b", value]]);
    let history = HistoryBuilder::new()
        .invoke(0, "txn", both(1))
        .ok(0, both(1))
        .invoke(0, "txn", both(2))
        .ok(0, both(2));
    let history = history.on("a").invoke(0, "write", 9).fail(0).without_key().invoke(0, "backup", 7).ok(0, 7);
    history.on("a").write(0, 3).on("b").write(0, ()).without_key()
}

fn at(ms: u64, tolerance_ms: u64) -> Request {
    Request::new(Source::Time(ms * 1_000_000), Duration::from_millis(tolerance_ms), true)
}

fn restore(history: HistoryBuilder, request: Request, items: &Value, index: &Value) -> HistoryBuilder {
    let contents = Contents::new(items.as_array().unwrap().clone(), index.as_array().cloned());
    history.invoke(0, "restore", request.to_value()).ok(0, contents.to_value())
}

fn run(request: Request, items: &Value) -> Report {
    check("restore", &restore(writes(), request, items, items).events())
}

#[test]
fn each_anomaly_has_its_name() {
    for request in [at(6, 1), Request::new(Source::Backup(7), Duration::ZERO, true)] {
        assert_eq!(run(request, &json!([["a", 2], ["b", 2]])).valid, Validity::Valid);
        for (items, expected) in [
            (json!([["a", 1], ["b", 1]]), "restore-missing-write"),
            (json!([["a", 2]]), "restore-missing-write"),
            (json!([["a", 3]]), "restore-future-write"),
            (json!([["a", 9], ["b", 2]]), "restore-phantom"),
            (json!([["a", 2], ["b", 2], ["c", 2]]), "restore-phantom"),
            (json!([["a", 2], ["a", 2], ["b", 2]]), "restore-phantom"),
            (json!([["a", 1], ["a", 2], ["b", 2]]), "restore-missing-write restore-phantom"),
            (json!([["a", 2], ["b", null]]), "restore-phantom"),
        ] {
            assert_eq!(names(&run(request, &items)), expected, "{items}");
        }
    }
    let items = json!([["a", 2], ["b", 2]]);
    for index in [json!([["a", 2]]), json!([["a", 2], ["b", 1]]), json!([["a", 2], ["b", 2], ["b", 2]])] {
        let events = restore(writes(), at(6, 1), &items, &index).events();
        assert_eq!(names(&check("restore", &events)), "restore-index-mismatch");
        assert_eq!(infer_model(&events), Ok("restore"));
    }
}

#[test]
fn transactions_must_be_whole_only_if_declared() {
    let (mut request, items) = (at(4, 2), json!([["a", 2], ["b", 1]]));
    assert_eq!(names(&run(request, &items)), "restore-torn-transaction");
    request.transactions = false;
    assert_eq!(run(request, &items).valid, Validity::Valid);
}

#[test]
fn an_absence_in_a_stale_restore_is_not_taken_for_a_torn_transaction() {
    let (steps, items) = (json!([["w", "a", null], ["w", "b", 5]]), json!([["b", 2]]));
    let history = writes().invoke(0, "txn", steps.clone()).ok(0, steps);
    let events = restore(history, at(16, 0), &items, &items).events();
    assert_eq!(names(&check("restore", &events)), "restore-missing-write");
}

#[test]
fn another_finding_does_not_hide_a_transaction_that_an_absence_tears() {
    let steps = json!([["w", "c", 5], ["w", "d", 5]]);
    let history = writes().invoke(0, "txn", steps.clone()).ok(0, steps);
    for (a, other) in [(9, "restore-phantom"), (2, "restore-missing-write")] {
        let items = json!([["a", a], ["c", 5]]);
        let events = restore(history.clone(), at(12, 0), &items, &items).events();
        assert_eq!(names(&check("restore", &events)), format!("{other} restore-torn-transaction"));
    }
}

#[test]
fn a_finding_says_what_was_expected() {
    let found = run(at(6, 1), &json!([["a", 3], ["b", 2]])).findings.remove(0).anomaly;
    assert_eq!((found.key, found.ops), (Some("a".into()), vec![8, 12]));
    for part in ["process 0 wrote 3", "restored the table as of 0.006 s", "between 0.005 s and 0.007 s: 2."] {
        assert!(found.explanation.contains(part), "{}", found.explanation);
    }
}

#[test]
fn a_run_needs_one_restore_that_could_have_been_wrong() {
    let (last, right) = (json!([["a", 3]]), json!([["a", 2], ["b", 2]]));
    let refused = writes().invoke(0, "restore", at(6, 1).to_value()).fail(0);
    assert!(check("restore", &refused.events()).unknown[0].starts_with("no restore completed"));
    let unknown_backup = Request::new(Source::Backup(8), Duration::ZERO, true);
    for result in [
        run(at(12, 0), &last),
        run(at(0, 0), &json!([])),
        run(at(6, 60), &right),
        run(unknown_backup, &right),
    ] {
        assert_eq!(result.valid, Validity::Unknown);
    }
    assert_eq!(run(at(12, 0), &right).valid, Validity::Invalid);
    let both = restore(restore(writes(), at(12, 0), &last, &last), at(6, 1), &right, &right);
    assert_eq!(check("restore", &both.events()).valid, Validity::Valid);
}

#[test]
fn an_indeterminate_backup_may_be_taken_at_any_later_time() {
    let history = HistoryBuilder::new()
        .on("a")
        .write(0, 1)
        .without_key()
        .invoke(1, "backup", 7)
        .info(1)
        .on("a")
        .write(0, 2);
    let request = Request::new(Source::Backup(7), Duration::ZERO, true);
    let found = |items: Value| {
        names(&check("restore", &restore(history.clone().without_key(), request, &items, &items).events()))
    };
    assert_eq!([found(json!([["a", 2]])), found(json!([]))], ["", "restore-missing-write"]);
}
