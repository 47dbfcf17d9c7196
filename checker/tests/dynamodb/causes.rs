//! Small histories, and the names under which they are reported.

use std::collections::BTreeSet;

use growler_checker::dynamodb::add_checks;
use growler_checker::dynamodb::diagnosis::diagnose_findings;
use growler_checker::dynamodb::indexes::Indexes;
use growler_checker::finding::Finding;
use growler_checker::history::{Event, History};
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Budget, Report, Validity};
use growler_checker::{Evaluation, Options, checks_for, default_promise, evaluate};
use serde_json::{Value, json};

use crate::support::CheckEvents;

/// A successful operation on the key `g0/01`, as its completion's line.
pub(crate) fn op(api: &str, f: &str, value: impl Into<Value>) -> Value {
    let key = (f != "txn").then_some("g0/01");
    json!({"type": "ok", "api": api, "f": f, "key": key, "value": value.into()})
}

pub(crate) fn with(mut op: Value, field: &str, value: impl Into<Value>) -> Value {
    op[field] = value.into();
    op
}

pub(crate) fn put(value: i64) -> Value {
    op("PutItem", "write", value)
}

pub(crate) fn get(value: impl Into<Value>) -> Value {
    op("GetItem", "read", value)
}

pub(crate) fn with_call(op: Value, layout: &str, request: &Value, response: &Value) -> Value {
    let call = json!({"api": op["api"], "request": request, "response": response});
    with(op, "calls", json!({"table": {"layout": layout}, "list": [call]}))
}

/// Operations that ran one after the other.
fn events(ops: &[Value]) -> Vec<Event> {
    let lines = ops.iter().zip(0..).flat_map(|(op, process)| {
        let is_read = ["read", "index-read", "poll", "acquire"].iter().any(|f| op["f"] == *f);
        let value = (!is_read).then_some(&op["value"]);
        let start =
            json!({"process": process, "type": "invoke", "f": op["f"], "key": op["key"], "value": value});
        [start, with(op.clone(), "process", process)]
    });
    lines.zip(0..).map(|(line, at)| serde_json::from_value(with(line, "index", at)).unwrap()).collect()
}

/// No proof may be wrong, and every finding must have a sentence and facts that survive JSON.
pub(crate) fn evaluated(model: &str, ops: &[Value], strict: bool) -> Evaluation {
    let options = Options { model: Some(model.to_owned()), strict_indexes: strict, ..Options::default() };
    let evaluation = evaluate(&History::new(&events(ops)).unwrap(), &options).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    for finding in evaluation.findings() {
        let stored: Finding = serde_json::from_str(&serde_json::to_string(finding).unwrap()).unwrap();
        assert_eq!(&stored, finding);
        let sentence = &finding.anomaly.explanation;
        assert!(
            sentence.ends_with('.') && !sentence.contains(" .") && !sentence.starts_with(' '),
            "{sentence}"
        );
    }
    evaluation
}

/// Each check's report with its diagnosis, without the other steps of an evaluation.
fn check(model: &str, ops: &[Value], strict: bool) -> Vec<Report> {
    let events = events(ops);
    let history = History::new(&events).unwrap();
    let mut checks = checks_for(model, default_promise(model)).unwrap();
    add_checks(&mut checks, &history, strict);
    let diagnosed = |mut report: Report| {
        diagnose_findings(&history, &mut report.findings);
        report.explain(&history);
        report
    };
    checks
        .iter()
        .map(|check| diagnosed(check.check(&history, &Budget::default(), &Interim::default())))
        .collect()
}

#[track_caller]
pub(crate) fn expect(names: &str, model: &str, ops: &[Value]) {
    let evaluated = evaluated(model, ops, false).reports.into_values().collect();
    for results in [evaluated, check(model, ops, false)] {
        let found: BTreeSet<_> =
            results.iter().flat_map(|report| &report.findings).map(|one| one.anomaly.kind.as_str()).collect();
        assert_eq!(found, names.split_whitespace().collect(), "{results:#?}");
        assert!(results.iter().all(|result| result.unknown.is_empty()), "{results:#?}");
    }
}

#[test]
fn findings_about_items_are_named_after_their_cause() {
    let failed = |api, error: &str| with(with(op(api, "write", 1), "type", "fail"), "error", error);
    let register = |names, ops: &[Value]| expect(names, "register", ops);
    register("skipped-item", &[put(1), op("Query", "read", ()), get(1)]);
    register("lost-write", &[put(1), op("Query", "read", ()), get(())]);
    register("missing-batch-item", &[put(1), op("BatchGetItem", "read", ()), get(1)]);
    register("repeated-item", &[put(1), op("Scan", "read", [1, 1])]);
    register("torn-item", &[put(1), put(2), get(json!({"v": 2, "l": 1}))]);
    register("wrong-return-values", &[put(1), with(put(2), "observed", 2)]);
    register("lost-batch-write", &[put(1), op("BatchWriteItem", "write", 2), get(1), get(1)]);
    register("stale-read", &[put(1), op("BatchWriteItem", "write", 2), get(1)]);
    register("stale-read", &[put(1), op("BatchWriteItem", "write", 2), get(1), get(2)]);
    register("unprocessed-write-applied", &[failed("BatchWriteItem", "unprocessed"), get(1)]);
    register(
        "cancelled-write-applied",
        &[failed("TransactWriteItems", "TransactionCanceledException"), get(1)],
    );
    register("throttled-write-applied", &[failed("PutItem", "ThrottlingException"), get(1)]);
    let over = |new, old: i64| with(put(new), "observed", old);
    register("stale-image", &[put(1), over(2, 1), over(3, 1)]);
    register("stale-image", &[put(1), over(2, 1), get(2), over(3, 1)]);
    let add = op("UpdateItem", "add", 2);
    expect("lost-increment", "counter", &[add.clone(), add.clone(), get(2), get(2)]);
    expect("stale-read", "counter", &[add.clone(), add, get(2), get(4)]);
    expect("lock-held-twice", "mutex", &[op("UpdateItem", "acquire", 1), op("UpdateItem", "acquire", 2)]);
}

#[test]
fn a_renamed_finding_keeps_its_general_name() {
    let results = check("register", &[put(1), op("Query", "read", ()), get(1)], false);
    assert_eq!(results[0].findings[0].names().collect::<Vec<_>>(), ["skipped-item", "stale-read"]);
}

#[test]
fn a_loss_is_only_listed_where_a_stale_response_fits() {
    let item = json!({"Item": {"pk": {"S": "g0"}, "v": {"N": "1"}, "e": {"N": "99"}}});
    let over = |new, old: i64| with(put(new), "observed", old);
    for (ops, name, loss) in [
        ([put(1), op("BatchWriteItem", "write", 2), get(1)], "stale-read", "lost-batch-write"),
        ([put(1), over(2, 1), over(3, 1)], "stale-image", "lost-write"),
        ([with_call(put(1), "expiring", &item, &json!({})), get(1), get(())], "stale-read", "early-expiry"),
    ] {
        let evaluation = evaluated("cas-register", &ops, false);
        let [finding] = evaluation.findings().collect::<Vec<_>>()[..] else { panic!("{evaluation:#?}") };
        assert_eq!(finding.name(), name);
        assert!(finding.also_fits.iter().any(|other| other == loss), "{finding:#?}");
        assert!(evaluation.passes(&[name]) && !evaluation.passes(&[loss]));
    }
}

#[test]
fn an_item_keeps_its_expiry_time_and_lives_until_then() {
    let item = |time: &str| json!({"Item": {"pk": {"S": "g0"}, "v": {"N": "1"}, "e": {"N": time}}});
    let write = with_call(put(1), "expiring", &item("99"), &json!({}));
    let read = |time| with_call(get(1), "expiring", &json!({"Key": ["g0"]}), &item(time));
    expect("", "cas-register", &[write.clone(), read("99")]);
    expect("wrong-ttl", "cas-register", &[write.clone(), read("98")]);
    expect("early-expiry", "cas-register", &[write.clone(), read("99"), get(()), get(())]);
    let over = |write: &Value, old: Option<i64>| with(write.clone(), "observed", old);
    expect("early-expiry", "cas-register", &[put(7), over(&write, Some(7)), over(&put(2), None)]);
    expect("stale-image", "cas-register", &[over(&write, None), over(&put(2), None)]);
    expect("stale-read", "cas-register", &[write, read("99"), get(()), read("99")]);
}

#[test]
fn findings_about_transactions_are_named_after_their_cause() {
    let write = |steps| op("TransactWriteItems", "txn", steps);
    let append = |element| write(json!([["append", 0, element]]));
    let read = |list: &[i64]| op("GetItem", "txn", json!([["r", 0, list]]));
    expect("token-applied-twice", "list-append", &[append(1), read(&[1, 1])]);
    expect("token-mismatch-accepted", "list-append", &[with(append(1), "via", "used-token"), read(&[])]);
    expect("lost-write", "list-append", &[append(1), append(2), read(&[1]), read(&[1])]);
    let both = write(json!([["append", 0, 1], ["append", 1, 2]]));
    expect(
        "partial-transaction",
        "list-append",
        &[both, op("GetItem", "txn", json!([["r", 1, [2]]])), read(&[]), read(&[])],
    );
    let checks = write(json!([["r", 0, [1]], ["append", 1, 3]]));
    expect("condition-check-ignored", "list-append", &[append(1), append(2), checks, read(&[1, 2])]);
    // An excerpt of a long list shows the duplicate.
    let mut ops: Vec<_> = (1..=9).map(|element| with(append(element), "api", "UpdateItem")).collect();
    ops.push(read(&[1, 2, 2, 3, 4, 5, 6, 7, 8, 9]));
    let explanation = &check("list-append", &ops, false)[0].findings[0].anomaly.explanation;
    assert!(explanation.contains("[1, 2, 2, 3, 4, …]"), "{explanation}");
}

#[test]
fn a_page_is_checked_against_its_request() {
    let request = json!({"KeyConditionExpression": "pk = :pk", "ExpressionAttributeValues": {":pk": {"S": "g0"}}, "Limit": 2});
    let [a, b, c] = ["01", "02", "03"].map(|sk| json!(["g0", sk, 1]));
    for (names, page) in [
        ("", json!({"Items": [a, b], "Count": 2, "LastEvaluatedKey": ["g0", "02"]})),
        ("page-out-of-order", json!({"Items": [b, a]})),
        ("repeated-item", json!({"Items": [a, a]})),
        ("page-over-limit", json!({"Items": [a, b, c]})),
        ("wrong-count", json!({"Items": [a], "Count": 2})),
        ("wrong-cursor", json!({"Items": [a, b], "LastEvaluatedKey": ["g0", "03"]})),
        ("phantom-item", json!({"Items": [a, ["g0", "09", 1]]})),
        ("item-outside-query", json!({"Items": [a, ["g1", "02", 1]]})),
        ("wrong-attributes", json!({"Items": [a, ["g0", "02"]]})),
    ] {
        let mut ops = ["g0/01", "g0/02", "g0/03", "g1/02"].map(|key| with(put(1), "key", key)).to_vec();
        ops.push(with_call(op("Query", "read", 1), "composite", &request, &page));
        expect(names, "register", &ops);
    }
}

pub(crate) fn index_read(index: &str, values: &[i64]) -> Value {
    let page: Vec<_> = values.iter().map(|value| json!(["g0/01", value])).collect();
    with(with(op("Query", "index-read", json!([page])), "via", index), "key", index)
}

#[test]
fn index_entries_are_named_by_how_they_differ_from_the_table() {
    // 1 and 5 have the same index key.
    for (names, second, shown) in [
        ("", 2, &[2][..]),
        ("missing-index-entry", 2, &[]),
        ("orphaned-index-entry", 2, &[1, 2]),
        ("stale-index-entry", 5, &[1]),
        ("phantom-index-entry", 2, &[3]),
    ] {
        for index in ["lsi", "gsi"] {
            expect(names, "register", &[put(1), put(second), index_read(index, shown)]);
        }
        let lagging = with(index_read("gsi", shown), "consistency", "eventual");
        expect(if shown == [3] { names } else { "" }, "register", &[put(1), put(second), lagging]);
    }
    // One correct index hides nothing of another.
    expect("missing-index-entry", "register", &[put(1), index_read("gsi", &[]), index_read("gsi-2", &[1])]);
    // The table may show an unacknowledged write before a local index does, but a global one has to converge.
    let ops = |index| [put(1), with(put(5), "type", "info"), get(5), index_read(index, &[1])];
    expect("", "register", &ops("lsi"));
    expect("stale-index-entry", "register", &ops("gsi"));
}

fn call(api: &str, request: &Value, response: &Value, error: Option<&str>) -> Value {
    json!({"api": api, "request": request, "response": response, "error": error})
}

fn with_calls(op: Value, layout: &str, calls: &[Value]) -> Value {
    with(op, "calls", json!({"table": {"layout": layout}, "list": calls}))
}

#[test]
fn a_cursor_without_the_index_key_is_the_cause_only_if_paging_goes_wrong() {
    let [a, b] = [json!(["g0", "01", 1, "p1"]), json!(["g0", "02", 2, "p1"])];
    let ops = |cursor: Value, second: &[&Value], error| {
        let (request, next) =
            (json!({"IndexName": "lsi"}), json!({"IndexName": "lsi", "ExclusiveStartKey": cursor}));
        let calls = [
            call("Query", &request, &json!({"Items": [a], "LastEvaluatedKey": cursor}), None),
            call("Query", &next, &json!({"Items": second}), error),
        ];
        let entry = |item: &&Value| json!([format!("g0/{}", item[1].as_str().unwrap()), item[2]]);
        let pages = json!([[entry(&&a)], second.iter().map(entry).collect::<Value>()]);
        let read = with(with(index_read("lsi", &[]), "value", pages), "type", error.map_or("ok", |_| "fail"));
        vec![put(1), with(put(2), "key", "g0/02"), with_calls(read, "indexed", &calls)]
    };
    let (short, whole) = (|| json!(["g0", "01"]), || json!(["g0", "01", null, "p1"]));
    expect("", "register", &ops(short(), &[&b], None));
    expect("repeated-item", "register", &ops(whole(), &[&a, &b], None));
    expect("repeated-item wrong-cursor", "register", &ops(short(), &[&a, &b], None));
    expect("wrong-cursor", "register", &ops(short(), &[], Some("ValidationException")));
    expect("missing-index-entry", "register", &ops(whole(), &[], None));
    // Unless another read shows the entry, it may really be lost.
    expect("missing-index-entry", "register", &ops(short(), &[], None));
    let control = with(index_read("lsi", &[]), "value", json!([[["g0/01", 1], ["g0/02", 2]]]));
    let controlled = [ops(short(), &[], None), vec![control]].concat();
    expect("missing-index-entry wrong-cursor", "register", &controlled);
    // A single page lacks the entry too, so the cursor does not explain that.
    expect("missing-index-entry", "register", &[controlled, vec![index_read("lsi", &[1])]].concat());
}

#[test]
fn an_entry_that_later_writes_overtook_is_named_with_the_lag_that_fails_it() {
    let reason = |first: &str, second: &str| {
        let read = with(index_read("gsi", &[1]), "consistency", "eventual");
        let write = |key: &str| with(put(1), "key", key);
        let mut events = events(&[write(first), write(second), read.clone(), read]);
        events.iter_mut().for_each(|event| event.time = event.index * 1_600_000_000);
        events[6].value = json!(["deadline"]).into();
        let result = Indexes::new(false).report(&events, &Budget::default());
        assert_eq!(result.valid, Validity::Unknown);
        result.unknown.concat()
    };
    let (overtaken, last) = (reason("g0/02", "g0/01"), reason("g0/01", "g0/02"));
    for words in ["key g0/02 is probably lost: it was still missing 8.000 s", "1 later write. --max-lag 3s"] {
        assert!(overtaken.contains(words), "{overtaken}");
    }
    assert!(last.contains("may only be late") && last.contains("g0/02"), "{last}");
}

#[test]
fn an_update_that_creates_no_item_is_a_finding_if_it_works_on_an_existing_one() {
    let ops = |control: Option<&str>, error: Option<&str>, read: Value| {
        let update = |key, error| {
            call("UpdateItem", &json!({"Key": [key], "UpdateExpression": "ADD n :d"}), &json!({}), error)
        };
        let get =
            |key, item: Value| call("GetItem", &json!({"Key": [key], "ConsistentRead": true}), &item, None);
        let calls = [
            update("a", control),
            get("a", json!({"Item": ["a", null, 1]})),
            update("b", error),
            get("b", read),
        ];
        [with_calls(with(op("GetItem", "add", 1), "type", "fail"), "counter", &calls)]
    };
    for error in [None, Some("condition-failed"), Some("ResourceNotFoundException")] {
        expect("item-not-created", "counter", &ops(None, error, json!({})));
    }
    expect("", "counter", &ops(None, None, json!({"Item": ["b", null, 1]})));
    expect("", "counter", &ops(None, Some("http-500"), json!({})));
    let missing_table = Some("ResourceNotFoundException");
    expect("", "counter", &ops(missing_table, missing_table, json!({})));
}

#[test]
fn an_item_that_vanishes_while_it_moves_is_a_warning_unless_strict() {
    let ops = |pages| [put(1), with(put(2), "type", "info"), with(index_read("lsi", &[]), "value", pages)];
    let counts = |pages, strict| {
        let result = check("register", &ops(pages), strict).pop().unwrap();
        (result.notes.len(), result.findings.len())
    };
    assert_eq!(
        [counts(json!([[]]), false), counts(json!([[]]), true), counts(json!([[], []]), true)],
        [(1, 0), (0, 1), (0, 0)]
    );
}

#[test]
fn stream_records_are_named_by_how_they_differ_from_the_writes() {
    let record = |new: i64| {
        let (event, old) = if new == 1 { ("INSERT", None) } else { ("MODIFY", Some(new - 1)) };
        json!({"key": "g0/01", "sequence": new.to_string(), "event": event, "old": old, "new": new})
    };
    let [a, b, c, d] = [1, 2, 3, 4].map(record);
    let ops = |records| [put(1), put(2), put(3), op("GetRecords", "poll", records)];
    for (names, records) in [
        ("", json!([a, b, c])),
        ("lost-stream-record", json!([a, c])),
        ("lost-stream-record", json!([a, b])),
        ("duplicate-stream-record", json!([a, b, b, c])),
        ("reordered-stream-record", json!([a, c, b])),
        ("phantom-stream-record", json!([a, b, c, d])),
        ("wrong-stream-record", json!([a, b, with(record(3), "event", "INSERT")])),
        ("wrong-stream-record", json!([a, b, with(record(3), "old", 1)])),
        ("wrong-stream-metadata", json!([a, b, with(record(3), "sequence", "2")])),
    ] {
        expect(names, "stream", &ops(records));
    }

    // An item moves from shard A to C. Without all ancestors of C, nothing is known.
    let first = with(with(record(1), "shard", "A"), "parents", json!({"A": "R", "R": null}));
    for (names, parents) in [
        ("", json!({"C": "A"})),
        ("", json!({"C": "B", "B": "A"})),
        ("", json!({"C": "trimmed"})),
        ("wrong-stream-metadata", json!({"C": "R"})),
        ("wrong-stream-metadata", json!({"C": null})),
    ] {
        let moved = with(with(record(3), "shard", "C"), "parents", parents);
        expect(names, "stream", &ops(json!([first, with(record(2), "shard", "A"), moved])));
    }

    // Before the deadline, a late record is not lost.
    let mut early = ops(json!([a, b]));
    early[3]["consistency"] = json!("eventual");
    expect("", "stream", &early);
}
