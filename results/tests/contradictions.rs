//! The graph of transactions and the picture of operations mark what the real checkers found.

use growler_checker::dynamodb::diagnosis::diagnose_findings;
use growler_checker::history::{Event, History, HistoryBuilder};
use growler_checker::promise::checks_for;
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Anomaly, Budget};
use serde_json::{Value, json};

use crate::support::stored;
use crate::support::verdicts::checked;
use crate::support::verdicts::{results_of, without_facts};
/// The page about a history with one event per millisecond, and only its first finding of this kind, after an edit.
fn page(events: Vec<Event>, terms: [&str; 2], kind: &str, edit: impl Fn(&mut Anomaly)) -> String {
    let events = events.into_iter().zip(1..);
    let events: Vec<Event> = events.map(|(event, ms)| Event { time: ms * 1_000_000, ..event }).collect();
    let history = History::new(&events).unwrap();
    let mut kinds = Vec::new();
    let check = checks_for(terms[0], terms[1]).unwrap().into_iter().find_map(|check| {
        let mut report = check.check(&history, &Budget::default(), &Interim::default());
        diagnose_findings(&history, &mut report.findings);
        report.explain(&history);
        let mut result = without_facts(report);
        kinds.extend(result.findings.iter().map(|found| found.anomaly.kind.clone()));
        result.findings = vec![result.findings.iter().find(|found| found.anomaly.kind == kind)?.clone()];
        edit(&mut result.findings[0].anomaly);
        Some((check.name().to_owned(), result))
    });
    assert!(check.is_some(), "no {kind} among {kinds:?}");
    let results = results_of(&checked(check));
    stored::page(&events, &results)
}

fn figure(page: &str, class: &str) -> Option<String> {
    Some(page.split_once(&format!("<figure class=\"{class}\""))?.1.split_once("</figure>")?.0.to_owned())
}

fn graph(history: HistoryBuilder, terms: [&str; 2], kind: &str) -> String {
    figure(&page(history.events(), terms, kind, |_| ()), "cycle")
        .unwrap_or_else(|| panic!("{kind} has no graph"))
}

fn picture(history: HistoryBuilder, model: &str, kind: &str) -> String {
    figure(&page(history.events(), [model, "linearizable"], kind, |_| ()), "picture").unwrap()
}

#[track_caller]
fn assert_says(figure: &str, phrases: &[&str]) {
    let text: String = figure.split('<').filter_map(|tag| Some(tag.split_once('>')?.1)).collect();
    for phrase in phrases {
        assert!(text.contains(phrase), "no `{phrase}` in {text}");
    }
}

fn attributes<'a>(figure: &'a str, start: &str) -> Vec<&'a str> {
    figure.split(start).skip(1).map(|rest| rest.split('"').next().unwrap()).collect()
}

/// Transactions that commit one after the other, each on its own client.
fn serial(transactions: &Value) -> HistoryBuilder {
    transactions
        .as_array()
        .unwrap()
        .iter()
        .zip(0..)
        .fold(HistoryBuilder::new(), |history, (steps, client)| {
            history.invoke(client, "txn", steps.clone()).ok(client, steps.clone())
        })
}

const LISTS: [&str; 2] = ["list-append", "serializable"];
const REGISTERS: [&str; 2] = ["rw-register", "serializable"];

/// Each transaction misses the next one's append.
fn skew(count: usize) -> HistoryBuilder {
    let steps =
        |at: usize| json!([["r", format!("k{}", (at + 1) % count), []], ["append", format!("k{at}"), 1]]);
    serial(&(0..count).map(steps).collect())
}

#[test]
fn a_cycle_shows_only_the_steps_and_elements_involved() {
    let appends: Value = (1..=40).map(|element| json!(["append", "a", element])).collect();
    let list: Value = (1..=40).collect();
    let history = serial(&json!([
        appends,
        [["append", "a", 41], ["append", "b", 7], ["append", "unrelated", 9]],
        [["r", "a", list], ["r", "b", [7]]],
    ]));
    let graph = graph(history, LISTS, "fractured-read");
    assert_eq!(attributes(&graph, "data-edge=\""), ["wr", "rw"]);
    assert_eq!(attributes(&graph, "href=\""), ["#op-2", "#op-4"].repeat(2), "for wide and narrow windows");
    assert_says(
        &graph,
        &[
            "T2 saw only part of T1: its write to b, but not its write to a",
            "read a → […, 39, 40]",
            "✕ no 41",
            "T2 read 7 in b, which T1 appended",
            "T2 read a without 41, which T1 appended",
            "1 step not involved",
        ],
    );
    assert!(!graph.contains("unrelated"));
}

#[test]
fn edges_of_time_and_of_writes_say_what_shows_them() {
    let stale = || serial(&json!([[["append", "a", 1]], [["r", "a", []]]]));
    let late = graph(stale(), ["list-append", "strict-serializable"], "G-single-key-realtime");
    assert_says(&late, &["T2 missed T1’s write to a, acknowledged 1.00 ms before T2 began", "real-time"]);

    let history = serial(&json!([
        [["append", "a", 1], ["append", "b", 1]],
        [["append", "a", 2], ["append", "b", 2]],
        [["r", "a", [1, 2]], ["r", "b", [2, 1]]],
    ]));
    let dirty = graph(history, LISTS, "G0");
    assert_eq!(attributes(&dirty, "data-edge=\""), ["ww", "ww"]);
    assert_says(&dirty, &["T2 appended 2 to b before T1 appended 1: operation 4 read [2, 1]"]);
}

#[test]
fn boxes_never_overlap_and_a_long_cycle_is_folded() {
    for count in [2, 3, 4, 5, 12, 15] {
        let graph = graph(skew(count), LISTS, "G2-item");
        let corners = attributes(&graph, "cycle-ok\" transform=\"translate(");
        let sizes = graph.split("class=\"cycle-frame\" ").skip(1);
        let boxes = corners.iter().zip(sizes).map(|(corner, size)| {
            let (x, y) = corner.trim_end_matches(')').split_once(' ').unwrap();
            let size: Vec<&str> = size.split('"').take(4).collect();
            [x, y, size[1], size[3]].map(|number| number.parse::<f64>().unwrap())
        });
        let boxes: Vec<[f64; 4]> = boxes.collect();
        assert_eq!(boxes.len(), if count > 12 { 11 } else { count });
        for (at, one) in boxes.iter().enumerate() {
            for other in &boxes[..at] {
                let apart =
                    |a: &[f64; 4], b: &[f64; 4]| a[0] + a[2] + 40.0 <= b[0] || a[1] + a[3] + 40.0 <= b[1];
                assert!(apart(one, other) || apart(other, one), "{one:?} and {other:?} of {count}");
            }
        }
        assert_eq!(graph.matches("data-edge=").count(), count.min(12));
        assert_eq!(graph.matches("<li ").count(), count, "every edge has its sentence");
        assert_eq!(graph.contains("T12 to T15"), count == 15);
    }
}

#[test]
fn an_assumed_order_of_writes_is_not_stated_as_a_fact() {
    let history = serial(&json!([
        [["w", "x", 1], ["w", "y", 1]],
        [["w", "x", 2], ["w", "y", 2]],
        [["r", "x", 1], ["r", "y", 2]],
    ]));
    let page = page(history.events(), REGISTERS, "fractured-read", |_| ());
    assert!(page.contains("in every order of their writes"));
    assert_says(&figure(&page, "cycle").unwrap(), &["Every possible order of the writes", "assume an order"]);
}

#[test]
fn of_several_repeated_elements_that_of_the_named_writer_is_marked() {
    let history = serial(&json!([[["append", "a", 1]], [["append", "a", 2]], [["r", "a", [1, 1, 2, 2]]]]));
    let page = page(history.events(), LISTS, "double-apply", |found| {
        (found.kind, found.context) = ("token-applied-twice".to_owned(), vec![2]);
    });
    assert_says(&figure(&page, "cycle").unwrap(), &["was applied twice", "a has 2 at positions 3 and 4"]);
}

#[test]
fn findings_without_a_cycle_have_their_steps_marked() {
    let cases = [
        ("internal", json!([[["append", "a", 1], ["r", "a", []]]]), "T1 did not see its own write of 1 to a"),
        ("future-read", json!([[["r", "a", [1]], ["append", "a", 1]]]), "T1 read 1 in a before it wrote"),
        ("phantom-value", json!([[["append", "a", 1]], [["r", "a", [1, 8]]]]), "T1 read 8 in a, which no"),
        (
            "double-apply",
            json!([[["append", "a", 1]], [["r", "a", [1, 1]]]]),
            "1 is in a twice, at positions 1 and 2",
        ),
        (
            "intermediate-read",
            json!([[["append", "a", 1], ["append", "a", 2]], [["r", "a", [1]]]]),
            "T2 read 1 in a from the middle of T1, before its write of 2",
        ),
        (
            "incompatible-order",
            json!([[["append", "a", 1]], [["append", "a", 2]], [["r", "a", [1, 2]]], [["r", "a", [2, 1]]]]),
            "T1 read 1 in a at position 1, where T2 read 2",
        ),
        (
            "incompatible-order",
            json!([[["append", "a", 1], ["append", "a", 2]], [["r", "a", [2, 1]]]]),
            "T2 read 2 in a ahead of 1, although T1 appended them in the other order",
        ),
    ];
    for (kind, transactions, headline) in cases {
        assert_says(&graph(serial(&transactions), LISTS, kind), &[headline, "✕"]);
    }
    let read = json!([["r", "a", [1]]]);
    let failed = HistoryBuilder::new().invoke(0, "txn", json!([["append", "a", 1]])).fail(0);
    let aborted = graph(failed.invoke(1, "txn", read.clone()).ok(1, read), LISTS, "aborted-read");
    assert_says(&aborted, &["T2 read 1 in a, although T1, which wrote it, failed"]);
    let both =
        serial(&json!([[["w", "a", 1]], [["r", "a", 1], ["w", "a", 2]], [["r", "a", 1], ["w", "a", 3]]]));
    assert_says(&graph(both, REGISTERS, "lost-update"), &["T1 and T2 both replaced 1 in a"]);
}

#[test]
fn a_partial_transaction_has_its_missing_write_marked() {
    let read = json!([["r", "a", [1]], ["r", "b", []]]);
    let steps = json!([[["append", "a", 1], ["append", "b", 2]], read, read]);
    let calls = ["", "TransactWriteItems", "", "TransactGetItems", "", "TransactGetItems"];
    let with_calls = serial(&steps).events().into_iter().zip(calls);
    let events = with_calls.map(|(event, api)| {
        let mut line = serde_json::to_value(event).unwrap();
        line["api"] = api.into();
        serde_json::from_str::<Event>(&line.to_string()).unwrap()
    });
    let page = page(events.collect(), LISTS, "partial-transaction", |_| ());
    let headline = "TransactWriteItems T1 committed only in part: no response shows its write of 2 to b";
    assert_says(&figure(&page, "cycle").unwrap(), &[headline, "✕ never seen", "append 1 to a"]);
}

#[test]
fn a_lost_write_is_marked_with_the_read_that_missed_it() {
    let terms = ["list-append", "dynamodb-region"];
    let (write, has, lacks) =
        (json!([["append", "a", 1]]), json!([["r", "a", [1]]]), json!([["r", "a", []]]));
    let unseen = graph(serial(&json!([write, lacks, lacks])), terms, "lost-write");
    assert_says(
        &unseen,
        &["T1 was acknowledged, then lost: no response shows its write of 1 to a", "✕ no 1"],
    );
    let undone = graph(serial(&json!([write, has, lacks, lacks])), terms, "lost-write");
    assert_says(&undone, &["T1’s write of 1 to a was read, then lost", "✕ lost", "✕ no 1"]);
    assert_eq!(
        attributes(&undone, "href=\""),
        ["#op-0", "#op-2", "#op-4"].repeat(2),
        "for wide and narrow windows"
    );
}

#[test]
fn a_graph_does_not_depend_on_sentences() {
    let phantom = serial(&json!([[["r", "a", 8]]]));
    let assumed = serial(&json!([
        [["w", "x", 1], ["w", "y", 1]],
        [["w", "x", 2], ["w", "y", 2]],
        [["r", "x", 1], ["r", "y", 2]]
    ]));
    for (history, kind) in [(phantom, "phantom-value"), (assumed, "fractured-read")] {
        let blank = page(history.clone().events(), REGISTERS, kind, |found| {
            found.explanation = "x".to_owned();
            found.dependencies.iter_mut().for_each(|edge| edge.because = "x".to_owned());
        });
        assert_eq!(figure(&blank, "cycle"), Some(graph(history, REGISTERS, kind)));
    }
}

#[test]
fn a_cycle_that_the_history_does_not_bear_out_is_not_drawn() {
    let edits: [fn(&mut Anomaly); 4] = [
        |found| found.dependencies[0].values = vec![json!(99)],
        |found| found.dependencies[0].key = None,
        |found| found.dependencies[0].after = 77,
        |found| found.dependencies.truncate(1),
    ];
    for edit in edits {
        let page = page(skew(2).events(), LISTS, "G2-item", edit);
        assert!(figure(&page, "cycle").is_none() && figure(&page, "picture").is_some());
    }
}

#[test]
fn keys_and_values_stay_text() {
    let (key, value) = ("<img>\u{202e}", "\u{202e}<img>");
    let history = serial(&json!([[["append", key, value], ["r", key, []]]]));
    let stale = HistoryBuilder::new().on(key).write(0, value).write(0, 2).read(1, value);
    for figure in [graph(history, LISTS, "internal"), picture(stale, "register", "stale-read")] {
        assert!(figure.contains("&lt;img") && !figure.contains("<img") && !figure.contains('\u{202e}'));
    }
}

/// The link of the marked bar.
fn marked(picture: &str) -> Vec<&str> {
    let bars = picture.split("<a href=\"").skip(1);
    let marked = bars.filter(|bar| bar.lines().next().unwrap().contains("picture-marked"));
    marked.map(|bar| bar.split('"').next().unwrap()).collect()
}

#[test]
fn the_impossible_operation_is_marked_with_its_reason() {
    let new = || HistoryBuilder::new().on("k");
    let cases = [
        (
            "stale-read",
            new().write(0, 12).write(1, 17).read(2, 12),
            "#op-4",
            "returned 12, but write 17 had been acknowledged 1.00 ms earlier",
        ),
        (
            "condition-held-though-it-failed",
            new().write(0, 1).invoke(1, "cas", json!([2, 3])).ok_observed(1, 1),
            "#op-2",
            "required 2, but replaced 1",
        ),
        (
            "condition-failed-though-it-held",
            new().write(0, 1).invoke(1, "cas", json!([1, 3])).condition_met(1, 1),
            "#op-2",
            "required 1, found 1, and was rejected",
        ),
        (
            "phantom-value",
            new().write(0, 1).read(1, 5),
            "#op-2",
            "returned 5, a value that was never written",
        ),
        (
            "aborted-read",
            new().invoke(0, "write", 5).fail(0).read(1, 5),
            "#op-2",
            "returned 5, but write 5 failed",
        ),
        ("future-read", new().read(1, 5).write(0, 5), "#op-0", "returned 5, before write 5 was sent"),
        (
            "lost-update",
            new().write(0, 1).cas(1, 1, 2).cas(2, 1, 3),
            "#op-4",
            "cas 2 and cas 3 both replaced 1 in k",
        ),
    ];
    for (kind, history, culprit, reason) in cases {
        let picture = picture(history, "cas-register", kind);
        assert_eq!(marked(&picture), [culprit], "{kind}");
        assert_says(&picture, &[reason]);
    }
}

#[test]
fn an_arrow_joins_only_operations_that_did_not_overlap() {
    let arrows = |picture: &str| picture.matches("class=\"picture-arrow").count();
    let first = || HistoryBuilder::new().on("k").write(0, 1);
    assert_eq!(arrows(&picture(first().write(1, 2).read(2, 1), "register", "stale-read")), 2);
    // The writes overlap, so only the first read shows that 2 is the newer value.
    let writes = HistoryBuilder::new().invoke(0, "write", 1).invoke(1, "write", 2).ok(0, 1);
    let reads = writes.invoke(2, "read", ()).ok(1, 2).invoke(3, "read", ()).ok(3, 1).ok(2, 2);
    assert_eq!(arrows(&picture(reads, "register", "stale-read")), 2);
    let (one, other) = (json!([1, 2]), json!([1, 3]));
    let race = first().invoke(1, "cas", one.clone()).invoke(2, "cas", other.clone()).ok(1, one).ok(2, other);
    assert_eq!(arrows(&picture(race, "cas-register", "lost-update")), 0);
}

#[test]
fn an_absence_that_a_delete_explains_is_not_called_stale() {
    let created = HistoryBuilder::new().on("k").invoke(0, "write", 1).ok_observed(0, ());
    let deleted = created.invoke(1, "read", ()).invoke(2, "write", ()).ok(1, 1).invoke(3, "write", 3);
    let history = deleted.invoke(1, "write", 4).ok_observed(2, 1).ok_observed(3, ()).ok_observed(1, ());
    let picture = picture(history, "register", "stale-image");
    assert_says(&picture, &["write 3 and write 4 both found k absent, and created it"]);
}

#[test]
fn a_queue_names_the_element() {
    let history = HistoryBuilder::new().invoke(0, "enqueue", 4).ok(0, 4);
    let history = history.invoke(1, "dequeue", ()).ok(1, 4).invoke(2, "dequeue", ()).ok(2, 4);
    let picture = picture(history, "queue", "double-dequeue");
    assert_eq!(marked(&picture), ["#op-4"]);
    assert_says(&picture, &["returned 4, which client 1 also dequeued"]);
}

#[test]
fn the_wrong_response_is_marked_in_other_models_too() {
    let transfer = json!({"from": "a", "to": "b", "amount": 1});
    let bank = HistoryBuilder::new()
        .read(1, json!({"a": 5, "b": 5}))
        .invoke(0, "transfer", transfer.clone())
        .ok(0, transfer);
    let ids = HistoryBuilder::new().invoke(0, "generate", ()).ok(0, 7).invoke(1, "generate", ()).ok(1, 7);
    let stale = serial(&json!([[["append", "a", 1]], [["r", "a", []]]]));
    let cases = [
        (bank.read(0, json!({"a": 2, "b": 8})), ["bank", "serializable"], "nonserializable", "#op-4"),
        (ids, ["unique-ids", "linearizable"], "duplicate-id", "#op-2"),
        (stale, ["list-append", "strict-serializable"], "G-single-key-realtime", "#op-2"),
    ];

    for (history, terms, kind, wrong) in cases {
        let picture = figure(&page(history.events(), terms, kind, |_| ()), "picture").unwrap();
        assert_eq!(marked(&picture), [wrong], "{kind}");
    }
}

#[test]
fn a_lost_enqueue_marks_the_dequeue_that_missed_it() {
    let history = HistoryBuilder::new().invoke(0, "enqueue", 4).ok(0, 4).invoke(1, "dequeue", ()).ok(1, ());
    let picture = picture(history.invoke(1, "dequeue", ()).ok(1, ()), "queue", "lost-enqueue");
    assert_says(&picture, &["found nothing, but 4 had been enqueued"]);
}
