//! The smallest history of each anomaly, and the weakest level that it refutes.

use std::collections::BTreeSet;

use growler_checker::evidence::dependencies;
use growler_checker::history::{Event, EventType, Process};
use growler_checker::transactions::LEVELS;
use growler_checker::verdict::{Budget, Validity};
use growler_checker::{anomaly, checks_for};
use serde_json::{Value, json};

use crate::support::{Anomalies, CheckEvents};

/// A transaction: its client, when it was open, and what it did. Moments are letters.
type Txn = (u64, [char; 2], EventType, Value);

fn ok(client: u64, open: &str, steps: Value) -> Txn {
    let mut moments = open.chars();
    (client, [moments.next().unwrap(), moments.next().unwrap()], EventType::Ok, steps)
}

fn fail(client: u64, open: &str, steps: Value) -> Txn {
    (client, ok(client, open, json!([])).1, EventType::Fail, steps)
}

/// The events, in the order of their moments. What a read shows stands in the answer alone.
fn events(txns: &[Txn]) -> Vec<Event> {
    let mut moments = Vec::new();
    for (client, [call, end], kind, steps) in txns {
        let asked: Vec<Value> = steps
            .as_array()
            .unwrap()
            .iter()
            .map(|step| if step[0] == "r" { json!(["r", step[1], null]) } else { step.clone() })
            .collect();
        let event = |kind, value| Event::new(Process::Client(*client), kind, "txn", value);
        moments.push((*call, event(EventType::Invoke, json!(asked))));
        moments.push((*end, event(*kind, if *kind == EventType::Ok { steps.clone() } else { json!(asked) })));
    }
    moments.sort_by_key(|(moment, _)| *moment);
    moments.into_iter().zip(0..).map(|((_, event), index)| Event { index, ..event }).collect()
}

/// What is found at the first level that refutes the history.
fn found(model: &str, events: &[Event]) -> (&'static str, BTreeSet<String>) {
    for level in LEVELS {
        let result = checks_for(model, level.name).unwrap()[0].report(events, &Budget::default());
        if result.valid == Validity::Invalid {
            let confirmed = dependencies::verify_all(events, model, &result.anomalies());
            assert!(confirmed.iter().all(Result::is_ok), "{confirmed:?} {:#?}", result.anomalies());
            return (level.name, result.anomalies().into_iter().map(|anomaly| anomaly.kind).collect());
        }
    }
    ("none", BTreeSet::new())
}

#[test]
#[expect(clippy::too_many_lines, reason = "it is a table")]
fn each_anomaly_has_a_history_that_shows_it() {
    let cases: Vec<(&str, &str, Vec<Txn>)> = vec![
        (
            "G0",
            "read-uncommitted",
            vec![
                ok(0, "ac", json!([["append", "x", 1], ["append", "y", 1]])),
                ok(1, "bd", json!([["append", "x", 2], ["append", "y", 2]])),
                ok(2, "ef", json!([["r", "x", [1, 2]], ["r", "y", [2, 1]]])),
            ],
        ),
        (
            "G1c",
            "read-committed",
            vec![
                ok(0, "ac", json!([["append", "x", 1], ["r", "y", [1]]])),
                ok(1, "bd", json!([["append", "y", 1], ["r", "x", [1]]])),
            ],
        ),
        (
            "aborted-read",
            "read-committed",
            vec![fail(0, "ab", json!([["append", "x", 1]])), ok(1, "cd", json!([["r", "x", [1]]]))],
        ),
        (
            "intermediate-read",
            "read-committed",
            vec![
                ok(0, "ac", json!([["append", "x", 1], ["append", "x", 2]])),
                ok(1, "bd", json!([["r", "x", [1]]])),
                ok(2, "ef", json!([["r", "x", [1, 2]]])),
            ],
        ),
        (
            "fractured-read",
            "read-atomic",
            vec![
                ok(0, "ac", json!([["append", "x", 1], ["append", "y", 1]])),
                ok(1, "bd", json!([["r", "x", [1]], ["r", "y", []]])),
            ],
        ),
        (
            "causality-violated",
            "causal",
            vec![
                ok(0, "ag", json!([["append", "x", 1]])),
                ok(1, "bh", json!([["r", "x", [1]], ["append", "y", 1]])),
                ok(2, "ci", json!([["r", "y", [1]], ["r", "x", []]])),
            ],
        ),
        (
            "G-single",
            "snapshot-isolation",
            vec![
                ok(0, "ac", json!([["r", "x", []], ["append", "x", 1]])),
                ok(1, "bd", json!([["r", "x", []], ["append", "x", 2]])),
            ],
        ),
        (
            "G-nonadjacent",
            "snapshot-isolation",
            vec![
                ok(0, "ae", json!([["append", "x", 1]])),
                ok(1, "bf", json!([["append", "y", 1]])),
                ok(2, "cg", json!([["r", "x", [1]], ["r", "y", []]])),
                ok(3, "dh", json!([["r", "x", []], ["r", "y", [1]]])),
            ],
        ),
        (
            "G2-item",
            "serializable",
            vec![
                ok(0, "ac", json!([["r", "x", []], ["append", "y", 1]])),
                ok(1, "bd", json!([["r", "y", []], ["append", "x", 1]])),
            ],
        ),
        (
            "G-single-process",
            "strong-session-snapshot-isolation",
            vec![
                ok(0, "ac", json!([["append", "x", 1], ["append", "y", 1]])),
                ok(1, "bd", json!([["append", "x", 2]])),
                ok(1, "ef", json!([["r", "y", []]])),
                ok(2, "gh", json!([["r", "x", [1, 2]]])),
            ],
        ),
        (
            "G-single-realtime",
            "strong-snapshot-isolation",
            vec![
                ok(0, "ab", json!([["append", "x", 1]])),
                ok(1, "cd", json!([["append", "y", 1]])),
                ok(2, "ae", json!([["r", "x", []], ["r", "y", [1]]])),
            ],
        ),
        (
            "G-single-key-realtime",
            "strong-snapshot-isolation",
            vec![ok(0, "ab", json!([["append", "x", 1]])), ok(1, "cd", json!([["r", "x", []]]))],
        ),
        ("internal", "read-uncommitted", vec![ok(0, "ab", json!([["append", "x", 1], ["r", "x", []]]))]),
        ("future-read", "read-uncommitted", vec![ok(0, "ab", json!([["r", "x", [1]], ["append", "x", 1]]))]),
        (
            "incompatible-order",
            "read-uncommitted",
            vec![
                ok(0, "ab", json!([["append", "x", 1]])),
                ok(1, "ac", json!([["append", "x", 2]])),
                ok(2, "de", json!([["r", "x", [1, 2]]])),
                ok(3, "df", json!([["r", "x", [2, 1]]])),
            ],
        ),
        (
            "double-apply",
            "read-uncommitted",
            vec![ok(0, "ab", json!([["append", "x", 1]])), ok(1, "cd", json!([["r", "x", [1, 1]]]))],
        ),
        ("phantom-value", "read-uncommitted", vec![ok(0, "ab", json!([["r", "x", [1]]]))]),
    ];
    for (kind, level, txns) in cases {
        let (weakest, kinds) = found("list-append", &events(&txns));
        assert!(kinds.contains(kind), "{kind}: found {kinds:?} at {weakest}");
        assert_eq!(weakest, level, "{kind}");
        assert!(anomaly::find(kind).is_some(), "{kind} is in no list");
    }
}

#[test]
fn a_region_keeps_real_time_on_one_item_and_not_between_two() {
    let stale = events(&[ok(0, "ab", json!([["append", "x", 1]])), ok(1, "cd", json!([["r", "x", []]]))]);
    let crossed = events(&[
        ok(0, "ab", json!([["append", "x", 1]])),
        ok(1, "cd", json!([["append", "y", 1]])),
        ok(2, "ae", json!([["r", "x", []], ["r", "y", [1]]])),
    ]);
    let judge = |level, events: &[Event]| {
        checks_for("list-append", level).unwrap()[0].report(events, &Budget::default()).valid
    };
    assert_eq!(judge("serializable", &stale), Validity::Valid);
    assert_eq!(judge("dynamodb-region", &stale), Validity::Invalid);
    assert_eq!(judge("dynamodb-region", &crossed), Validity::Valid);
    assert_eq!(judge("strict-serializable", &crossed), Validity::Invalid);
}

#[test]
fn a_transactions_own_appends_in_reverse_are_found() {
    // Elle passes this.
    let txns = [
        ok(0, "ab", json!([["append", "x", 1], ["append", "x", 2]])),
        ok(1, "cd", json!([["r", "x", [2, 1]]])),
    ];
    assert_eq!(found("list-append", &events(&txns)).1, BTreeSet::from(["incompatible-order".to_owned()]));
}

#[test]
fn an_own_append_that_took_place_twice_is_found_by_who_made_it() {
    let twice = [ok(0, "ab", json!([["append", "x", 1], ["r", "x", [1, 1]]]))];
    let expected = ("read-uncommitted", BTreeSet::from(["duplicate-element".to_owned()]));
    assert_eq!(found("list-append", &events(&twice)), expected);
}

/// Clients try again what failed, with the same value: that says whose it is.
#[test]
fn what_failed_may_be_written_again() {
    for (model, act, seen) in [("list-append", "append", json!([1])), ("rw-register", "w", json!(1))] {
        let write = json!([[act, "x", 1]]);
        let txns = [fail(0, "ab", write.clone()), ok(0, "cd", write), ok(1, "ef", json!([["r", "x", seen]]))];
        let check = &checks_for(model, "strict-serializable").unwrap()[0];
        assert_eq!(check.report(&events(&txns), &Budget::default()).valid, Validity::Valid, "{model}");
    }
}

/// Each read of the other what it replaced.
#[test]
fn registers_whose_writes_alone_are_a_circle_refute_the_weakest_level() {
    let circle = [
        ok(0, "ac", json!([["r", "x", 2], ["w", "x", 1], ["w", "y", 1]])),
        ok(1, "bd", json!([["r", "y", 1], ["w", "y", 2], ["w", "x", 2]])),
    ];
    let (level, kinds) = found("rw-register", &events(&circle));
    assert_eq!(level, "read-uncommitted", "{kinds:?}");
    assert!(kinds.contains("G0"), "{kinds:?}");
}

#[test]
fn registers_show_lost_updates_and_stale_reads() {
    let lost = [
        ok(0, "ab", json!([["w", "x", 1]])),
        ok(1, "ce", json!([["r", "x", 1], ["w", "x", 2]])),
        ok(2, "df", json!([["r", "x", 1], ["w", "x", 3]])),
    ];
    assert_eq!(
        found("rw-register", &events(&lost)),
        ("snapshot-isolation", BTreeSet::from(["lost-update".to_owned()]))
    );
    let stale = [ok(0, "ab", json!([["w", "x", 1]])), ok(1, "cd", json!([["r", "x", null]]))];
    assert_eq!(found("rw-register", &events(&stale)).0, "strong-snapshot-isolation");
}
