//! A table of operations, each with its sentence and its label, and the faults of a story.

use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::dynamodb::restore::{BACKUP, RESTORE};
use growler_checker::history::{Event, EventType, Process};
use serde_json::json;

use super::label::{CALL_CHARS_MAX, Label, label};
use super::*;

/// Describes an operation of client 4 on `k7`. `end` has the fields in which its completion differs from an `ok` that
/// repeats the argument.
fn described(f: &str, argument: &Value, end: &Value, describe: impl Fn(&Operation<'_>) -> String) -> String {
    let mut line = json!({"process": 4, "type": "invoke", "f": f, "key": "k7", "value": argument});
    let invocation: Event = serde_json::from_str(&line.to_string()).unwrap();
    line["type"] = "ok".into();
    line.as_object_mut().unwrap().extend(end.as_object().unwrap().clone());
    let completion: Event = serde_json::from_str(&line.to_string()).unwrap();
    describe(&Operation {
        index: 0,
        call: 0,
        ret: Some(1),
        invocation: &invocation,
        completion: Some(&completion),
    })
}

/// Checks rows of a function, its argument, its completion, the sentence after `client 4`, and the label.
fn assert_table(rows: &Value) {
    for row in rows.as_array().unwrap() {
        let both =
            |op: &Operation<'_>| format!("{} | {}", Step { op: *op, proof: true }.sentence(), label(op));
        let [f, sentence, label] = [0, 3, 4].map(|column| row[column].as_str().unwrap());
        assert_eq!(described(f, &row[1], &row[2], both), format!("client 4 {sentence} | {label}"));
    }
}

#[test]
fn writes() {
    assert_table(&json!([
        ["write", 17, {"observed": 9, "node": "n1", "time": 3_100_000},
            "wrote 17 to k7 through n1: ok after 3.10 ms, replacing 9", "write 17"],
        ["write", 17, {"api": "PutItem"}, "wrote 17 to k7: ok", "PutItem 17"],
        ["write", null, {"value": 17}, "wrote 17 to k7: ok", "write 17"],
        ["put", "x", {}, "wrote \"x\" to k7: ok", "put \"x\""],
        ["write", null, {"api": "DeleteItem"}, "deleted k7: ok", "DeleteItem"],
        ["write", null, {"type": "info", "error": ["timeout", 1]},
            "tried to delete k7: indeterminate (timeout): it may or may not have been applied", "delete"],
        ["cas", [1, 2], {}, "changed 1 to 2 in k7: ok", "cas 2 if 1"],
        ["cas", [null, 2], {"api": "PutItem"}, "wrote 2 to k7 if the item was absent: ok", "PutItem 2 if absent"],
        ["cas", [1, null], {"type": "fail", "observed": 2},
            "tried to delete k7 if it was 1: rejected, because the value was 2", "delete if 1"],
        ["cas", 5, {}, "called `cas` with 5 on k7: ok", "cas 5"],
    ]));
}

#[test]
fn reads() {
    assert_table(&json!([
        ["read", null, {"value": "x"}, "read k7: found \"x\"", "read → \"x\""],
        ["get", null, {"value": "x"}, "read k7: found \"x\"", "get → \"x\""],
        ["read", null, {"api": "GetItem"}, "read k7: found nothing", "GetItem → nothing"],
        ["read", null, {"type": "fail"}, "tried to read k7: failed: definitely not applied", "read"],
        [FINAL_READ, null, {"value": 1}, "read k7: found 1", "final-read → 1"],
        ["replica-read", null, {}, "read the replica of k7: found nothing", "replica-read → nothing"],
        ["index-read", null, {"value": [[1, 2], [3]], "via": "gsi"}, "read index k7: 3 entries", "read gsi"],
        ["poll", null, {"value": [1, 2]}, "polled the stream: 2 records", "poll"],
        ["poll", 3, {"value": [[3, 1], [9, 2]]},
            "polled k7 from offset 3: found [[3,1], [9,2]]", "poll from 3 → 2 records, 3 to 9"],
    ]));
}

#[test]
fn operations_of_other_models() {
    let restore = json!([{"source": {"backup": 3}, "tolerance_ns": 0, "transactions": false}]);
    assert_table(&json!([
        ["add", 5, {"api": "PutItem"}, "added 5 to k7: ok", "PutItem: add 5"],
        ["remove", 5, {}, "removed 5 from k7: ok", "remove 5"],
        ["append", 5, {"value": [0, 5]}, "appended 5 to k7: ok, [0, 5],", "append [0,5]"],
        ["enqueue", 5, {}, "enqueued 5 in k7: ok", "enqueue 5"],
        ["dequeue", null, {"value": 5}, "dequeued from k7: found 5", "dequeue → 5"],
        ["drain", null, {"value": [5]}, "drained k7: found [5]", "drain [5]"],
        ["acquire", {"lease_ms": 30}, {"value": 8}, "acquired the lock k7 for 30 ms: ok, 8,", "acquire 8"],
        ["release", 8, {"api": "UpdateItem"}, "released the lock k7 with 8: ok", "UpdateItem: release, token 8"],
        ["transfer", {"amount": 2, "from": "a", "to": 1}, {},
            "transferred 2 from account a to account 1 in k7: ok", "move 2: a → 1"],
        ["txn", [["r", 1, null], ["append", 2, 7]], {"value": [["r", 1, [3, 4, 5]], ["append", 2, 7]]},
            "committed [[\"r\",1,[3,4,5]], [\"append\",2,7]] on k7: ok", "txn r(1) = […, 4, 5], append(2, 7)"],
        ["batch", [["r", 1, null]], {"type": "fail", "value": ["conflict"]},
            "tried to commit [[\"r\",1,null]] on k7: failed: definitely not applied", "batch r(1)"],
        [BACKUP, 3, {}, "took backup 3: ok", "backup 3"],
        [RESTORE, restore, {"value": [{"items": [1, 2]}]}, "restored backup 3: 2 items", "restore backup 3"],
        ["generate", null, {"value": 7}, "called `generate` on k7: ok, 7,", "generate 7"],
        ["write", {"argument": 1}, {"value": {"argument": 1, "result": 2}},
            "called `write` with 1 on k7: returned 2", "write 1 → 2"],
    ]));
}

#[test]
fn a_label_names_the_key_where_asked() {
    let with_key = |op: &Operation<'_>| Label { with_key: true, is_of_bank: false }.of(op);
    for (f, end, expected) in [
        ("write", json!({}), "write k7 5"),
        ("add", json!({}), "add 5 on k7"),
        ("add", json!({"api": "PutItem"}), "PutItem k7: add 5"),
    ] {
        assert_eq!(described(f, &json!(5), &end, with_key), expected);
    }
}

#[test]
fn a_long_label_is_clipped_between_characters() {
    let long = "é".repeat(100);
    assert_eq!(described(&long, &json!(long), &json!({}), label).chars().count(), CALL_CHARS_MAX + 1);
}

#[test]
fn a_story_names_the_faults_of_its_time_only() {
    let plan: Plan = serde_json::from_value(json!({"faults": [
        {"fault": "kill", "targets": ["n1"], "actual": [0, 4], "outcome": "installed"},
        {"fault": "pause", "targets": ["n1", "n2"], "actual": [8, 1_500_000_000], "outcome": "installed"},
        {"fault": "clock", "planned": [5, 9], "outcome": "skipped"},
    ]}))
    .unwrap();
    let event = |index, kind, time| Event {
        index,
        time,
        ..Event::new(Process::Client(0), kind, "read", Value::Null)
    };
    let events = [event(3, EventType::Invoke, 5), event(4, EventType::Ok, 9)];
    let anomaly = |ops: &[u64]| Anomaly {
        kind: "stale-read".to_owned(),
        key: None,
        ops: ops.to_vec(),
        context: vec![3, 77],
        explanation: String::new(),
        cycle: Vec::new(),
        irreducible: true,
        dropped: Vec::new(),
        dependencies: Vec::new(),
    };
    let operations = growler_checker::history::pair(&events).unwrap();
    let story = tell(&anomaly(&[3]), &operations, Some(&plan), 100).unwrap();
    assert_eq!((story.steps.len(), story.steps[0].proof, story.span), (1, true, (5, 9)));
    let faults: Vec<_> = story.faults.iter().map(|f| fault_sentence(f, 100)).collect();
    assert_eq!(faults, ["pause of n1 and n2, from 0.000 s to 1.500 s"]);
    let story = tell(&anomaly(&[]), &operations, None, 100).unwrap();
    assert!(!story.steps[0].proof);
}
