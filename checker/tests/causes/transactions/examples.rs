//! Small histories of transactions: what an allowed cause must not hide, and how many responses it explains.

use growler_checker::Evaluation;
use growler_checker::history::{Event, EventType};
use serde_json::{Value, json};

use super::{names, sequential};
use crate::support::evaluated;

/// Sequential transactions, of which the first fails.
fn after_failure(transactions: &Value) -> Vec<Event> {
    let mut events = sequential(transactions);
    events[1].kind = EventType::Fail;
    events
}

fn counts(evaluation: &Evaluation) -> Vec<(&str, u64)> {
    evaluation.findings().map(|finding| (finding.name(), finding.count)).collect()
}

#[test]
fn an_aborted_or_phantom_value_does_not_hide_the_loss_of_a_later_write() {
    for (value, name) in [(1, "aborted-read"), (9, "phantom-value")] {
        let check = |last: u64| {
            let (read, last) = (json!([["r", "x", value]]), json!([["r", "x", last]]));
            let events = after_failure(&json!([[["w", "x", 1]], read, [["w", "x", 2]], last, last]));
            evaluated("rw-register", "dynamodb-region", &events)
        };
        assert_eq!(counts(&check(value)), [(name, 3)]);
        assert!(!check(value).passes(&[name]), "{name}");
        assert!(check(2).passes(&[name]), "{name}");
    }
}

#[test]
fn a_loss_does_not_hide_an_earlier_fractured_read_of_the_lost_write() {
    let check = |y: Value| {
        let events = sequential(&json!([
            [["append", "x", 1]],
            [["append", "x", 2], ["append", "y", 1]],
            [["r", "x", [1, 2]], ["r", "y", y]],
            [["r", "y", [1]]],
            [["append", "x", 3]],
            [["r", "x", [3]]],
            [["r", "x", [3]]]
        ]));
        evaluated("list-append", "serializable", &events)
    };
    assert!(check(json!([])).findings().any(|finding| finding.name() == "fractured-read"));
    assert!(!check(json!([])).passes(&["lost-write"]));
    assert!(check(json!([])).passes(&["lost-write", "fractured-read"]));
    assert!(check(json!([1])).passes(&["lost-write"]));
}

#[test]
fn the_reads_before_each_of_two_losses_are_checked() {
    let check = |y: Value| {
        let events = sequential(&json!([
            [["append", "x", 1]],
            [["r", "x", [1]], ["r", "y", []]],
            [["append", "x", 2], ["append", "y", 1]],
            [["r", "x", [2]], ["r", "y", y]],
            [["append", "x", 3]],
            [["r", "x", [3]], ["r", "y", [1]]],
            [["r", "x", [3]]]
        ]));
        evaluated("list-append", "strict-serializable", &events)
    };
    let fractured = check(json!([]));
    let mut found = names(&fractured);
    found.sort_unstable();
    // The fractured read began after the append that it missed had completed, so it is stale too.
    assert_eq!(found, ["G-single-key-realtime", "fractured-read", "lost-write", "lost-write"]);
    assert!(check(json!([1])).passes(&["lost-write"]));
}

#[test]
fn every_read_of_a_wrong_element_is_counted() {
    let history = |list: Value| {
        let read = json!([["r", "x", list]]);
        json!([[["append", "x", 1]], read, read, read])
    };
    for (events, name) in [
        (after_failure(&history(json!([1]))), "aborted-read"),
        (sequential(&history(json!([1, 1]))), "double-apply"),
        (sequential(&history(json!([1, 9]))), "phantom-value"),
    ] {
        assert_eq!(counts(&evaluated("list-append", "dynamodb-region", &events)), [(name, 3)]);
    }
}

#[test]
fn stale_reads_are_counted_by_response_and_grouped_by_cause() {
    let read = |x: Option<u64>, y: Option<u64>| json!([["r", "x", x], ["r", "y", y]]);
    let check = |transactions: Value| evaluated("rw-register", "dynamodb-region", &sequential(&transactions));
    let stale = ("G-single-key-realtime", 1);
    let one = check(json!([[["w", "x", 1], ["w", "y", 1]], read(None, None), read(Some(1), Some(1))]));
    assert_eq!(counts(&one), [stale]);
    let two = check(json!([
        [["w", "x", 1]],
        read(None, None),
        [["w", "x", 2], ["w", "y", 2]],
        read(Some(2), Some(2)),
        [["w", "y", 3]],
        read(Some(2), Some(2)),
        read(Some(2), Some(3))
    ]));
    assert_eq!(counts(&two), [stale, stale]);
}

/// The names of the findings other than the loss, and whether allowing the loss passes.
fn beside_loss(model: &str, promise: &str, events: &[Event]) -> (Vec<String>, bool) {
    let evaluation = evaluated(model, promise, events);
    let mut found: Vec<String> = names(&evaluation).into_iter().map(str::to_owned).collect();
    assert!(found.iter().any(|name| name == "lost-write"), "{evaluation:#?}");
    found.retain(|name| name != "lost-write");
    (found, evaluation.passes(&["lost-write"]))
}

#[test]
fn a_loss_hides_no_cycle_with_reads_on_both_sides_of_it() {
    // Each history is valid but for the loss of x = 1, unless the marked read returns nothing.
    let histories = |marked: Value| {
        let u = json!([["r", "u", [1]]]);
        let long_fork = json!([
            [["append", "x", 1], ["append", "u", 1]],
            [["r", "x", [1]], ["r", "y", []]],
            [["r", "x", []], ["r", "u", [1]]],
            [["r", "x", []]],
            [["append", "y", 1]],
            [["r", "y", [1]], ["r", "u", marked]],
            u
        ]);
        let through_the_key = json!([
            [["append", "x", 1], ["append", "u", 1]],
            [["r", "x", [1]], ["r", "y", []]],
            [["append", "x", 2], ["append", "y", 1]],
            [["r", "x", [2]], ["r", "u", marked]],
            [["r", "x", [2]], ["r", "y", [1]]],
            u
        ]);
        let write_skew = json!([
            [["append", "x", 1]],
            [["r", "x", [1]], ["append", "u", 1]],
            [["r", "u", marked], ["append", "x", 2]],
            [["r", "x", [2]]],
            [["r", "x", [2]]],
            u
        ]);
        [long_fork, through_the_key, write_skew].map(|transactions| sequential(&transactions))
    };
    for (events, name) in histories(json!([])).iter().zip(["G-nonadjacent", "G-single", "G2-item"]) {
        assert_eq!(beside_loss("list-append", "serializable", events), (vec![name.to_owned()], false));
    }
    for events in histories(json!([1])) {
        assert_eq!(beside_loss("list-append", "serializable", &events), (vec![], true));
    }
}

#[test]
fn a_loss_in_a_register_hides_no_long_fork() {
    let check = |u: Value| {
        let events = sequential(&json!([
            [["w", "x", 1], ["w", "u", 1]],
            [["r", "x", 1], ["r", "y", null]],
            [["r", "x", null], ["r", "u", 1]],
            [["r", "x", null]],
            [["w", "y", 1]],
            [["r", "y", 1], ["r", "u", u]],
            [["r", "u", 1]]
        ]));
        beside_loss("rw-register", "serializable", &events)
    };
    assert_eq!(check(json!(null)), (vec!["G-nonadjacent".to_owned()], false));
    assert_eq!(check(json!(1)), (vec![], true));
}

#[test]
fn a_loss_hides_no_earlier_intermediate_read() {
    let events = sequential(&json!([
        [["append", "x", 1], ["append", "x", 2]],
        [["r", "x", [1]]],
        [["r", "x", [1, 2]]],
        [["append", "x", 3]],
        [["r", "x", [3]]],
        [["r", "x", [3]]]
    ]));
    let (found, passes) = beside_loss("list-append", "read-committed", &events);
    assert_eq!((found, passes), (vec!["intermediate-read".to_owned()], false));
}

#[test]
fn the_unread_writes_of_an_unacknowledged_transaction_are_lost_with_it() {
    let check = |y: Value| {
        let gone = json!([["r", "x", []], ["r", "y", []]]);
        let mut events = sequential(&json!([[["append", "x", 1], ["append", "y", 1]], y, gone, gone]));
        events[1].kind = EventType::Info;
        beside_loss("list-append", "strict-serializable", &events)
    };
    assert_eq!(check(json!([["r", "x", [1]]])), (vec![], true));
    assert_eq!(check(json!([["r", "x", [1]], ["r", "y", []]])), (vec!["fractured-read".to_owned()], false));
}

#[test]
fn reads_that_no_prefix_has_leave_the_result_unknown() {
    let passes = |losses: u64| {
        let round = |value: u64| [json!([["append", "x", value]]), json!([["r", "x", [value]]])];
        let mut transactions: Vec<Value> = (0..=losses).flat_map(round).collect();
        transactions.push(json!([["r", "x", [losses]]]));
        beside_loss("list-append", "strict-serializable", &sequential(&transactions.into())).1
    };
    assert!(passes(64) && !passes(65));
}

#[test]
fn a_cycle_is_confirmed_although_a_crash_cut_a_list_deeper_than_its_tails() {
    // With tails of one element, no two reads overlap.
    for width in [1, 2] {
        let check = |u: Value| {
            let tail = |list: &[u64]| json!({"length": list.len(), "last": list[list.len().saturating_sub(width)..]});
            let (read, append) =
                (|list| json!(["r", "x", tail(list)]), |value| json!(["append", "x", value]));
            let events = sequential(&json!([
                [append(1)],
                [read(&[1])],
                [append(2)],
                [read(&[1, 2])],
                [append(3)],
                [read(&[1, 2, 3]), ["append", "u", 1]],
                [["r", "u", u], append(4)],
                [read(&[4])],
                [append(5)],
                [read(&[4, 5])],
                [append(6)],
                [read(&[4, 5, 6]), ["r", "u", [1]]],
                [read(&[4, 5, 6])]
            ]));
            beside_loss("list-append", "serializable", &events).0.contains(&"G2-item".to_owned())
        };
        assert!(check(json!([])) && !check(json!([1])), "{width}");
    }
}

#[test]
fn a_diagnosed_cycle_hides_none_of_its_kind_before_a_loss() {
    let check = |u: Value| {
        let mut events = sequential(&json!([
            [["r", "a", []], ["append", "b", 1]],
            [["r", "b", []], ["append", "a", 1]],
            [["r", "a", [1]], ["r", "b", [1]]],
            [["append", "x", 1]],
            [["r", "x", [1]], ["append", "u", 1]],
            [["r", "u", u], ["append", "x", 2]],
            [["r", "x", [2]]],
            [["r", "x", [2]]],
            [["r", "u", [1]]]
        ]));
        for at in [1, 3] {
            let mut line = serde_json::to_value(&events[at]).unwrap();
            line["api"] = json!("TransactWriteItems");
            events[at] = serde_json::from_value(line).unwrap();
        }
        evaluated("list-append", "serializable", &events)
    };
    let allowed = ["condition-check-ignored", "lost-write"];
    assert!(check(json!([1])).passes(&allowed));
    assert_eq!(names(&check(json!([1]))), allowed);
    assert!(!check(json!([])).passes(&allowed));
    assert!(check(json!([])).passes(&["G2-item", "lost-write"]));
}
