//! The diagrams of pages, streams and indexes, drawn from what the real checks find in small histories.

use growler_checker::dynamodb::add_checks;
use growler_checker::dynamodb::diagnosis::diagnose_findings;
use growler_checker::history::{Event, History};
use growler_checker::verdict::interim::Interim;
use growler_checker::verdict::{Anomaly, Budget};
use growler_checker::{checks_for, default_promise};
use serde_json::{Value, json};

use crate::support::stored;
use crate::support::verdicts::checked;
use crate::support::verdicts::{results_of, without_facts};
/// An operation as its completion's line. With `"during": true` it begins before the one before it.
fn op(api: &str, f: &str, key: &str, value: impl Into<Value>) -> Value {
    json!({"type": "ok", "api": api, "f": f, "key": key, "value": value.into()})
}

fn with(mut line: Value, field: &str, value: impl Into<Value>) -> Value {
    line[field] = value.into();
    line
}

/// The operations of client 0, with a millisecond between events.
fn events(ops: &[Value]) -> Vec<Event> {
    let mut lines = Vec::new();
    for (op, process) in ops.iter().zip(0..) {
        let value = (op["f"] == "write" || op["f"] == "cas").then_some(&op["value"]);
        let start =
            json!({"process": process, "type": "invoke", "f": op["f"], "key": op["key"], "value": value});
        lines.insert(lines.len() - if op["during"] == true { 2 } else { 0 }, start);
        lines.push(with(op.clone(), "process", process));
    }
    let event = |(line, at): (Value, u64)| {
        serde_json::from_value(with(with(with(line, "index", at), "time", at * 1_000_000), "client", 0))
            .unwrap()
    };
    lines.into_iter().zip(0..).map(event).collect()
}

/// The diagram of the first finding of a kind, after `edit` has changed that finding.
fn edited(model: &str, kind: &str, ops: &[Value], edit: impl Fn(&mut Anomaly)) -> Option<String> {
    let events = events(ops);
    let history = History::new(&events).unwrap();
    let mut checks = checks_for(model, default_promise(model)).unwrap();
    add_checks(&mut checks, &history, true);
    let found = checks.iter().find_map(|check| {
        let mut report = check.check(&history, &Budget::default(), &Interim::default());
        diagnose_findings(&history, &mut report.findings);
        report.explain(&history);
        let mut result = without_facts(report);
        result.findings = vec![result.findings.iter().find(|one| one.name() == kind)?.clone()];
        edit(&mut result.findings[0].anomaly);
        Some((check.name().to_owned(), result))
    });
    let checks = [found.unwrap_or_else(|| panic!("no check found {kind}"))];
    let results = results_of(&checked(checks));
    let page = stored::page(&events, &results);
    Some(page.split_once("<figure class=\"table-diagram\">")?.1.split_once("</figure>")?.0.to_owned())
}

/// Checks that the diagram's text has these parts, in this order, and does not depend on the finding's sentence.
#[track_caller]
fn shows(model: &str, kind: &str, ops: &[Value], parts: &[&str]) {
    let html = edited(model, kind, ops, |_| {}).expect("a diagram");
    assert_eq!(edited(model, kind, ops, |found| found.explanation = "x".into()).as_ref(), Some(&html));
    let words = html.split('<').flat_map(|tag| tag.rsplit('>').next().unwrap().split_whitespace());
    let text = words.collect::<Vec<_>>().join(" ").replace("&#x2f;", "/").replace("&quot;", "\"");
    let mut rest = text.as_str();
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part:?} in its place in {text:?}")).1;
    }
}

fn item(sk: u32) -> Value {
    json!(["g0", format!("{sk:02}"), sk])
}

fn cursor(sk: u32) -> Value {
    json!(["g0", format!("{sk:02}")])
}

/// Pages with these sort keys, each of which continues after the one before.
fn pages(api: &str, keys: &[&[u32]]) -> Vec<Value> {
    let page = |(at, sks): (usize, &&[u32])| {
        let items: Vec<_> = sks.iter().copied().map(item).collect();
        let mut call = json!({"api": api, "request": {"Limit": keys[0].len()},
            "response": {"Items": items, "Count": sks.len(), "ScannedCount": sks.len()}});
        if at > 0 {
            call["request"]["ExclusiveStartKey"] = cursor(*keys[at - 1].last().unwrap());
        }
        if at + 1 < keys.len() {
            call["response"]["LastEvaluatedKey"] = cursor(*sks.last().unwrap());
        }
        call
    };
    keys.iter().enumerate().map(page).collect()
}

fn paged(value: impl Into<Value>, calls: &[Value]) -> Value {
    let read = op(calls[0]["api"].as_str().unwrap(), "read", "g0/05", value);
    with(read, "calls", json!({"table": {"layout": "composite"}, "list": calls}))
}

fn put(key: &str, value: i64) -> Value {
    op("PutItem", "write", key, value)
}

#[test]
fn an_item_that_a_query_skipped_stands_in_its_gap() {
    let skips = |calls: &[Value], parts: &[&str]| {
        shows("register", "skipped-item", &[put("g0/05", 5), paged((), calls)], parts);
    };
    skips(
        &pages("Query", &[&[1, 2], &[3, 4], &[6, 7], &[8, 9], &[10]]),
        &[
            "Query skipped item g0/05, which was written 1.00 ms before it began",
            "9 items on 5 pages",
            "1 other page with 2 items page 2",
            "page 3 g0/04 2 ✗ g0/05 skipped g0/06 g0/07 g0/07",
            "1 other page with 1 item",
            "PutItem by client 0 wrote g0/05 = 5",
        ],
    );
    skips(&pages("Query", &[&[3, 4], &[]]), &["page 2 g0/04 2 ✗ g0/05 skipped none"]);
    let mut descending = pages("Query", &[&[7, 6, 4]]);
    descending[0]["request"]["ScanIndexForward"] = false.into();
    skips(&descending, &["ScanIndexForward: false", "g0/07 g0/06 ✗ g0/05 skipped g0/04"]);
    let long: Vec<u32> = (1..40).filter(|sk| *sk != 5).collect();
    skips(&pages("Query", &[&long]), &["g0/04 ✗ g0/05 skipped g0/06 g0/07 30 more g0/38 g0/39"]);
}

#[test]
fn an_item_that_a_scan_skipped_has_a_place_only_if_another_scan_shows_it() {
    let skipping = paged((), &pages("Scan", &[&[9, 2, 7]]));
    let after = |witness: &[u32], part| {
        let ops = [put("g0/05", 5), paged(5, &pages("Scan", &[witness])), skipping.clone()];
        shows("register", "skipped-item", &ops, &[part]);
    };
    after(&[9, 5, 2, 7], "g0/09 ✗ g0/05 skipped g0/02");
    after(&[9, 5, 7], "on no page ✗ g0/05 skipped");
    after(&[7, 5, 9, 2], "on no page ✗ g0/05 skipped");
}

#[test]
fn the_pages_are_those_of_the_first_operation_of_the_request() {
    let first = with(paged((), &pages("Query", &[&[4, 6]])), "key", "g0/00");
    let mut ops = [put("g0/05", 5), op("Query", "read", "g0/05", ()), first];
    assert_eq!(
        edited("register", "skipped-item", &ops, |_| {}),
        None,
        "those of another request are not used"
    );
    ops[2]["during"] = true.into();
    shows("register", "skipped-item", &ops, &["g0/04 ✗ g0/05 skipped g0/06"]);
}

#[test]
fn an_account_that_a_query_skipped_stands_in_its_branch() {
    let branch = |pk: &str, accounts: &[&str]| {
        let items: Vec<_> = accounts.iter().map(|account| json!([pk, account, 100])).collect();
        json!({"api": "Query", "request": {"ExpressionAttributeValues": {":pk": {"S": pk}}}, "response": {"Items": items}})
    };
    let read = |api, via, balances| with(with(op(api, "read", "", balances), "key", ()), "via", via);
    let query = |balances, second: &[&str]| {
        let calls =
            json!({"table": {"layout": "account"}, "list": [branch("b0", &["a0"]), branch("b1", second)]});
        with(read("Query", "query", balances), "calls", calls)
    };
    let all = json!({"a0": 100, "a1": 100, "a2": 100});
    let ops = [
        read("TransactGetItems", "txn", all.clone()),
        query(all.clone(), &["a1", "a2"]),
        query(json!({"a0": 100, "a2": 100}), &["a2"]),
        read("TransactGetItems", "txn", all),
    ];
    shows("bank", "skipped-item", &ops, &["Query skipped item b1/a1", "page 2", "✗ b1/a1 skipped b1/a2"]);
}

#[test]
fn a_page_that_breaks_a_rule_is_marked_where_it_does() {
    let breaks = |kind, keys: &[&[u32]], edit: fn(&mut Value), parts: &[&str]| {
        let mut calls = pages("Query", keys);
        edit(&mut calls[0]);
        let mut ops: Vec<_> = (1..=4).map(|sk| put(&format!("g0/{sk:02}"), sk)).collect();
        ops.push(paged((), &calls));
        shows("register", kind, &ops, parts);
    };
    let parts = ["g0/02 on page 1, and again on page 2", "✗ g0/02 first", "✗ g0/02 again g0/03"];
    breaks("repeated-item", &[&[1, 2], &[2, 3]], |_| {}, &parts);
    breaks("page-out-of-order", &[&[1, 3, 2]], |_| {}, &["g0/01 ✗ g0/03 too early ✗ g0/02 too late"]);
    breaks("page-out-of-order", &[&[1, 3], &[2]], |_| {}, &["page 2 ✗ g0/03 2 ✗ g0/02 too late"]);
    breaks("phantom-item", &[&[1, 9]], |_| {}, &["g0/01 ✗ g0/09 never written"]);
    let limit = |call: &mut Value| call["request"]["Limit"] = 2.into();
    breaks("page-over-limit", &[&[1, 2, 3]], limit, &["✗ 2 g0/01 g0/02 ✗ g0/03 over the limit"]);
    let count = |call: &mut Value| call["response"]["ScannedCount"] = 7.into();
    breaks("wrong-count", &[&[1, 2]], count, &["ScannedCount 7 for a page of 2 items", "none 2 ✗ 7"]);
    let stop = |call: &mut Value| call["response"]["LastEvaluatedKey"] = cursor(3);
    breaks("wrong-cursor", &[&[1, 2], &[4]], stop, &["Expected LastEvaluatedKey g0/02", "g0/02 ✗ g0/03"]);
    let condition = |call: &mut Value| {
        call["request"]["KeyConditionExpression"] = "pk = :pk".into();
        call["request"]["ExpressionAttributeValues"] = json!({":pk": {"S": "g1"}});
    };
    breaks("item-outside-query", &[&[1]], condition, &["pk = \"g1\"", "✗ g0/01 does not match"]);
}

/// Writes of 1 to 9, and a poll with records of these new values, each after the value below it.
fn stream(delivered: &[i64], edit: fn(&mut Value)) -> Vec<Value> {
    let record = |(new, at): (&i64, u32)| {
        let (event, old) = if *new == 1 { ("INSERT", None) } else { ("MODIFY", Some(new - 1)) };
        json!({"key": "s0", "sequence": format!("{at}"), "event": event, "old": old, "new": new})
    };
    let mut records = delivered.iter().zip(100..).map(record).collect();
    edit(&mut records);
    (1..=9).map(|value| put("s0", value)).chain([op("GetRecords", "poll", "stream", records)]).collect()
}

#[test]
fn stream_records_stand_beside_their_writes() {
    let delivers =
        |kind, values: &[i64], parts: &[&str]| shows("stream", kind, &stream(values, |_| {}), parts);
    delivers(
        "lost-stream-record",
        &[1, 2, 3, 4, 6, 7, 8, 9],
        &[
            "The stream lost the record of the write of 5 to item s0",
            "the record of the write of 6 has 5 as its OldImage",
            "9 acknowledged writes",
            "8 records",
            "2 other records",
            "write 4 MODIFY 3 4 103",
            "write 5 ✗ no record",
            "write 6 MODIFY 5 6 104",
            "2 other records",
        ],
    );
    let parts = ["had not delivered the write of 9", "write 8 MODIFY 7 8", "write 9 ✗ no record"];
    delivers("lost-stream-record", &[1, 2, 3, 4, 5, 6, 7, 8], &parts);
    let parts =
        ["write 2 MODIFY 1 2 101", "first", "write 3", "no second write MODIFY 1 2 103", "✗ duplicate"];
    delivers("duplicate-stream-record", &[1, 2, 3, 2], &parts);
    let parts = [
        "Expected the write of 2 before the write of 3",
        "write 2 MODIFY 2 3",
        "✗ too early",
        "write 3 MODIFY 1 2",
    ];
    delivers("reordered-stream-record", &[1, 3, 2, 4], &parts);
    let parts = ["that no client requested", "no such write MODIFY 76 77 101", "✗ phantom"];
    delivers("phantom-stream-record", &[1, 77], &parts);
}

#[test]
fn the_wrong_member_of_a_stream_record_is_named() {
    let all: Vec<_> = (1..=9).collect();
    let ops = stream(&all, |records| records[3]["event"] = "INSERT".into());
    shows(
        "stream",
        "wrong-stream-record",
        &ops,
        &["Expected eventName MODIFY", "INSERT 3 4", "✗ wrong eventName"],
    );
    let ops = stream(&all, |records| records[3]["old"] = 77.into());
    shows("stream", "wrong-stream-record", &ops, &["Expected OldImage 3", "MODIFY 77 4", "✗ wrong OldImage"]);
}

/// A read of an index that shows these values of `g0/01`, whose index key is `p` and the value modulo 4.
fn index(name: &str, values: &[i64]) -> Value {
    let page: Vec<_> = values.iter().map(|value| json!(["g0/01", value])).collect();
    with(op("Query", "index-read", name, json!([page])), "via", name)
}

#[test]
fn an_index_stands_beside_its_table() {
    let after = |kind, second: Value, values: &[i64], parts: &[&str]| {
        shows("register", kind, &[put("g0/01", 1), second, index("lsi", values)], parts);
    };
    let parts = [
        "Local index lsi has no entry for item g0/01, 1.00 ms after PutItem wrote 2",
        "Expected 2 under p2 Observed",
    ];
    after("missing-index-entry", put("g0/01", 2), &[], &parts);
    let parts =
        ["still has the old value 1", "Table", "1 under p1", "5 under p1", "1.00 ms later", "✗ 1 under p1"];
    after("stale-index-entry", put("g0/01", 5), &[1], &parts);
    let parts = [
        "still lists item g0/01 under index key p1, 1.00 ms after DeleteItem deleted it",
        "Expected no entry",
    ];
    after("orphaned-index-entry", op("DeleteItem", "write", "g0/01", ()), &[1], &parts);
    after("orphaned-index-entry", put("g0/01", 2), &[1, 2], &["two versions", "✗ 1 under p1 and 2 under p2"]);
    after("phantom-index-entry", put("g0/01", 2), &[7], &["value 7, which no write gave it", "✗ 7 under p3"]);
    after("phantom-index-entry", put("g0/01", 4), &[4], &["value 4, although that value has no index key"]);
    let ops = [put("g0/01", 1), put("g0/01", 2), with(index("lsi", &[]), "during", true)];
    shows("register", "vanished-index-entry", &ops, &["moved it from p1 to p2", "✗ no entry"]);
}

#[test]
fn the_table_lane_begins_at_an_acknowledged_write() {
    let timed_out = |value| with(put("g0/01", value), "type", "info");
    let ops = [put("g0/01", 9), timed_out(2), timed_out(3), index("lsi", &[7])];
    shows("register", "phantom-index-entry", &ops, &["9, no index key", "✗ 7 under p3"]);
}

#[test]
fn like_reads_and_other_writes_are_folded() {
    let mut ops: Vec<_> = [1, 5, 13, 17, 21].map(|value| put("g0/01", value)).into();
    ops.extend(vec![with(index("gsi", &[1]), "consistency", "eventual"); 30]);
    ops.extend([op("GetItem", "read", "g0/01", 21), index("other", &[21]), index("gsi", &[1])]);
    let parts = [
        "Global index gsi",
        "2 more writes 21 under p1",
        "21 under p1 GetItem",
        "no later write",
        "1 under p1 30 reads",
        "✗ 1 under p1",
    ];
    shows("register", "stale-index-entry", &ops, &parts);
}

#[test]
fn a_finding_that_the_history_does_not_show_gets_no_diagram() {
    let cases = [
        ("register", "repeated-item", vec![paged((), &pages("Query", &[&[1, 1]]))]),
        ("stream", "lost-stream-record", stream(&[1, 3], |_| {})),
        ("register", "stale-index-entry", vec![put("g0/01", 1), put("g0/01", 5), index("lsi", &[1])]),
    ];
    let edits: [fn(&mut Anomaly); 3] =
        [|found| found.key = Some("other".into()), |found| found.ops.clear(), |found| found.ops.push(999)];
    for (model, kind, ops) in cases {
        assert!(edited(model, kind, &ops, |_| {}).is_some(), "{kind}");
        edits.iter().for_each(|edit| assert_eq!(edited(model, kind, &ops, edit), None, "{kind}"));
    }
}

#[test]
fn text_from_the_server_stays_text() {
    let ops = stream(&[1], |records| records[0]["event"] = "<script>\u{202e}".into());
    let html = edited("stream", "wrong-stream-record", &ops, |_| {}).unwrap();
    assert!(
        html.contains(r"&lt;script&gt;\u202e") && !html.contains("<script") && !html.contains('\u{202e}')
    );
}
