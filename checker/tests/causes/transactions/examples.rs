//! Small histories of transactions: what an allowed cause must not hide, and how many responses it explains.

use growler_checker::Evaluation;
use growler_checker::history::{Event, EventType};
use serde_json::{Value, json};

use super::{names, sequential};
use crate::causes::support::evaluated;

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
fn an_indeterminate_write_that_comes_back_for_good_was_applied_twice() {
    for (last, name) in [(1, "double-apply"), (2, "G-single-key-realtime")] {
        let old = json!([["r", "x", 1]]);
        let mut events = sequential(&json!([[["w", "x", 1]], old, [["w", "x", 2]], old, [["r", "x", last]]]));
        events[1].kind = EventType::Info;

        let evaluation = evaluated("rw-register", "strict-serializable", &events);
        assert_eq!(names(&evaluation), [name]);
        assert!(evaluation.passes(&[name]));
    }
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

/// A read of the last element of the list x.
fn last(length: u64, element: u64) -> Value {
    json!(["r", "x", {"length": length, "last": [element]}])
}

#[test]
fn elements_before_the_tail_are_lost_with_it() {
    let append = |value: u64| json!(["append", "x", value]);
    let before = [json!([append(1)]), json!([last(1, 1)]), json!([append(2)]), json!([last(2, 2)])];
    let check = |promise: &str, after: Value| {
        let middle = [json!([append(3)]), json!([last(3, 3)]), json!([["r", "x", []]])];
        let all = [&before[..], &middle, after.as_array().unwrap()].concat();
        evaluated("list-append", promise, &sequential(&all.into()))
    };
    for promise in ["serializable", "strict-serializable"] {
        let crash =
            check(promise, json!([[append(4)], [last(1, 4)], [append(5)], [last(2, 5)], [last(2, 5)]]));
        assert!(names(&crash).contains(&"lost-write") && crash.passes(&["lost-write"]), "{crash:#?}");
    }
    // The later tails continue the list, so the empty read was only stale.
    let stale = check("strict-serializable", json!([[append(4)], [last(4, 4)], [last(4, 4)]]));
    assert_eq!(names(&stale), ["G-single-key-realtime"]);
}

#[test]
fn a_slow_read_of_a_lost_tail_is_not_joined_to_the_new_list() {
    let append = |value: u64| json!(["append", "x", value]);
    let mut events = sequential(&json!([
        [append(1)],
        [last(1, 1), append(2)],
        [last(2, 2)],
        [["r", "x", []], append(3)],
        [last(3, 5)],
        [last(1, 3), append(4)],
        [last(2, 4), append(5)],
        [last(3, 5)]
    ]));
    // The first read after the crash that is long enough for 2 does not show its position.
    let response = events.remove(9);
    events.push(response);
    events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
    assert_eq!(beside_loss("list-append", "snapshot-isolation", &events), (vec![], true));
}

#[test]
fn a_write_is_lost_with_the_one_it_replaced_although_a_slow_read_returned_it() {
    let update = |old: Option<u64>, new: u64| json!([["r", "x", old], ["w", "x", new]]);
    let check = |promise: &str| {
        let mut events = sequential(&json!([
            update(None, 1),
            update(Some(1), 2),
            update(Some(2), 3),
            update(None, 4),
            update(Some(4), 5),
            update(Some(5), 6),
            [["r", "x", 6]]
        ]));
        // The read of 2 completes after the first update that follows the crash.
        events[5..8].rotate_left(1);
        events.iter_mut().zip(0..).for_each(|(event, index)| event.index = index);
        beside_loss("rw-register", promise, &events)
    };
    for promise in ["serializable", "strict-serializable"] {
        assert_eq!(check(promise), (vec![], true), "{promise}");
    }
}

#[test]
fn two_crashes_under_tails_of_one_element_make_no_write_cycle() {
    let tail =
        |key: &str, length: u64, element: u64| json!(["r", key, {"length": length, "last": [element]}]);
    // The index of each transaction's invocation and completion, and its steps.
    let transactions = [
        ([0, 3], json!([tail("y", 1, 9)])),
        ([1, 2], json!([["r", "x", []], ["r", "y", []], ["append", "x", 8], ["append", "y", 9]])),
        ([4, 7], json!([tail("x", 1, 8), tail("y", 1, 9), ["append", "x", 10]])),
        ([5, 10], json!([tail("x", 2, 10), tail("y", 1, 9), ["append", "y", 11]])),
        ([6, 9], json!([tail("y", 1, 9)])),
        ([8, 16], json!([tail("x", 2, 10), tail("y", 2, 11), ["append", "y", 12]])),
        ([11, 14], json!([tail("x", 2, 10), tail("y", 3, 12)])),
        ([12, 13], json!([tail("x", 2, 10), tail("y", 2, 11), ["append", "x", 13]])),
        ([15, 19], json!([tail("y", 2, 14)])),
        ([17, 18], json!([tail("x", 1, 8), tail("y", 1, 9), ["append", "y", 14], ["append", "x", 15]])),
        ([20, 22], json!([tail("x", 2, 15), tail("y", 2, 14), ["append", "x", 16]])),
        ([21, 23], json!([tail("x", 2, 15), tail("y", 2, 14), ["append", "y", 17]])),
        ([24, 30], json!([["r", "x", []]])),
        ([25, 29], json!([tail("x", 4, 19), tail("y", 4, 20), ["append", "y", 18]])),
        ([26, 27], json!([tail("x", 3, 16), tail("y", 3, 17), ["append", "x", 19]])),
        ([28, 31], json!([tail("x", 4, 19), tail("y", 3, 17), ["append", "y", 20]])),
        ([32, 33], json!([["r", "x", []], ["r", "y", []]])),
        ([34, 35], json!([["r", "x", []], ["r", "y", []]])),
    ];
    let mut events = sequential(&transactions.iter().map(|(_, steps)| steps.clone()).collect());
    let indexes = transactions.iter().flat_map(|(span, _)| *span);
    events.iter_mut().zip(indexes).for_each(|(event, index)| event.index = index);
    events.sort_by_key(|event| event.index);
    assert_eq!(beside_loss("list-append", "snapshot-isolation", &events), (vec![], true));
}
