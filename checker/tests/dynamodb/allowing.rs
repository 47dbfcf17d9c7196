//! One defect has one name, and allowing that name hides no other defect of the same response, page, item or shard.

use std::collections::BTreeSet;

use growler_checker::history::{Event, History};
use growler_checker::{Evaluation, Options, evaluate};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::dynamodb::causes::{evaluated, expect, get, index_read, op, put, with, with_call};

/// An item of the composite layout in DynamoDB's JSON, with the value 4.
fn composite(sk: &str) -> Value {
    json!({"pk": {"S": "g0"}, "sk": {"S": sk}, "v": {"N": "4"}, "l": {"L": [{"N": "4"}]},
        "m": {"M": {"v": {"N": "4"}}}, "t": {"S": "4"}})
}

/// A name, and how to plant it in a response.
type Defect = (&'static str, fn(&mut Value));

/// Checks each defect alone and each pair, which must have exactly their own names.
fn expect_pairs(valid: &Value, defects: &[Defect], model: &str, ops: impl Fn(&Value) -> Vec<Value>) {
    expect("", model, &ops(valid));
    for (at, (first, plant)) in defects.iter().enumerate() {
        let mut one = valid.clone();
        plant(&mut one);
        expect(first, model, &ops(&one));
        for (second, plant) in &defects[..at] {
            let mut both = one.clone();
            plant(&mut both);
            expect(&format!("{first} {second}"), model, &ops(&both));
        }
    }
}

#[test]
fn each_defect_of_an_item_is_reported() {
    let defects: [Defect; 3] = [
        ("wrong-key", |item| item["sk"]["S"] = "02".into()),
        ("torn-item", |item| item["t"]["S"] = "8".into()),
        ("wrong-attributes", |item| item["z"] = json!({"N": "1"})),
    ];
    let key = json!(["g0", "01"]);
    let read = |api, request: &Value, response: &Value| {
        vec![put(4), with_call(with(get(4), "api", api), "composite", request, response)]
    };
    let get_item = |item: &Value| read("GetItem", &json!({"Key": key}), &json!({"Item": item}));
    expect_pairs(&composite("01"), &defects, "register", get_item);
    let mut keyless = composite("01");
    keyless.as_object_mut().unwrap().remove("sk");
    expect("wrong-key", "register", &get_item(&keyless));

    let torn = with(composite("02"), "t", json!({"S": "8"}));
    let request = json!({"RequestItems": {"t": {"Keys": [key]}}});
    let batch = read("BatchGetItem", &request, &json!({"Responses": {"t": [torn]}}));
    expect("wrong-batch-result torn-item", "register", &batch);

    let request = json!({"TransactItems": [{"Get": {"Key": ["g0", "00"]}}, {"Get": {"Key": key}}]});
    let short = |item: Value| read("TransactGetItems", &request, &json!({"Responses": [{"Item": item}]}));
    expect("wrong-transaction-result", "register", &short(composite("01")));
    expect("wrong-transaction-result wrong-key torn-item", "register", &short(torn));
}

#[test]
fn each_defect_of_a_page_is_reported() {
    let items = ["01", "02", "03", "04"].map(|sk| json!(["g0", sk, 1]));
    let valid =
        json!({"request": {"Limit": 4}, "Items": items, "Count": 4, "LastEvaluatedKey": ["g0", "04"]});
    let defects: [Defect; 5] = [
        ("repeated-item", |page| {
            let first = page["Items"][0].clone();
            page["Items"].as_array_mut().unwrap().push(first);
        }),
        ("page-out-of-order", |page| page["Items"].as_array_mut().unwrap().swap(1, 2)),
        ("wrong-count", |page| page["Count"] = 9.into()),
        ("wrong-cursor", |page| page["LastEvaluatedKey"] = json!(["g0", "00"])),
        ("page-over-limit", |page| page["request"]["Limit"] = 3.into()),
    ];
    expect_pairs(&valid, &defects, "register", |page| {
        let mut ops = ["g0/01", "g0/02", "g0/03", "g0/04"].map(|key| with(put(1), "key", key)).to_vec();
        ops.push(with_call(op("Query", "read", 1), "composite", &page["request"], page));
        ops
    });
}

#[test]
fn each_outdated_entry_of_an_item_is_reported_once() {
    // 1 and 5 have the same index key, and 2 has another.
    let mut ops = vec![put(1), put(2), put(5)];
    ops.extend(vec![index_read("lsi", &[1, 2]); 30]);
    let evaluation = evaluated("register", &ops, false);
    let found: Vec<_> = evaluation.findings().map(|finding| (finding.name(), finding.count)).collect();
    assert_eq!(found, [("orphaned-index-entry", 30), ("stale-index-entry", 30)]);
}

/// Interleaved write skews, each on two keys of its own and with its API call: first one half of each, then the other.
fn write_skews(apis: &[Option<&str>]) -> Evaluation {
    let mut events: Vec<Event> = Vec::new();
    let mut add = |kind: &str, process: usize, api: Option<&str>, value: Value| {
        let line = json!({"index": events.len(), "process": process, "type": kind, "f": "txn", "api": api, "value": value});
        events.push(serde_json::from_value(line).unwrap());
    };
    for half in 0..2 {
        for kind in ["invoke", "ok"] {
            for (skew, &api) in apis.iter().enumerate() {
                let (read, written) = (2 * skew + half, 2 * skew + 1 - half);
                let seen = if kind == "ok" { json!([]) } else { Value::Null };
                add(kind, skew, api, json!([["r", read, seen], ["append", written, 1]]));
            }
        }
    }
    // A last read shows that no write was lost.
    for (kind, seen) in [("invoke", Value::Null), ("ok", json!([1]))] {
        add(kind, 0, None, (0..2 * apis.len()).map(|key| json!(["r", key, seen])).collect());
    }
    let options = Options {
        model: Some("list-append".to_owned()),
        promise: Some("serializable".to_owned()),
        ..Options::default()
    };
    let evaluation = evaluate(&History::new(&events).unwrap(), &options).unwrap();
    assert_eq!(evaluation.defects, [""; 0]);
    evaluation
}

#[test]
#[ignore = "long"]
fn a_diagnosed_cycle_hides_no_other_of_its_kind() {
    let (check, ignored) = (Some("TransactWriteItems"), "condition-check-ignored");
    let found = |apis: &[Option<&str>]| {
        let evaluation = write_skews(apis);
        let mut found: Vec<_> =
            evaluation.findings().map(|one| format!("{} {}", one.count, one.name())).collect();
        found.sort();
        (found.join(", "), evaluation.passes(&[ignored]))
    };
    assert_eq!(found(&[check, None, check, None, None]), (format!("2 {ignored}, 3 G2-item"), false));
    assert_eq!(found(&[check, check]), (format!("2 {ignored}"), true));
    assert_eq!(found(&[None, check]), ("2 G2-item".to_owned(), false));
    assert_eq!(found(&[None, None]), ("2 G2-item".to_owned(), false));

    // Too many to diagnose all.
    let mut apis = vec![check; 1_010];
    apis.push(None);
    let evaluation = write_skews(&apis);
    assert!(!evaluation.passes(&[ignored]) && evaluation.passes(&["G2-item", ignored]));
}

/// A write of 1, and then a wrong read by each of these API calls, each followed by a right one.
fn wrong_reads(model: &str, wrong: &Value, apis: [&str; 2]) -> Evaluation {
    let mut ops = vec![("PutItem", "write", json!(1))];
    ops.extend(apis.iter().flat_map(|&api| [(api, "read", wrong.clone()), ("GetItem", "read", json!(1))]));
    let mut events: Vec<Event> = Vec::new();
    for (process, (api, f, value)) in ops.into_iter().enumerate() {
        for kind in ["invoke", "ok"] {
            let value = if (kind, f) == ("invoke", "read") { &Value::Null } else { &value };
            let mut line = json!({"index": events.len(), "process": process, "type": kind, "api": api});
            line = match model {
                "register" => with(with(with(line, "f", f), "key", "k"), "value", value.clone()),
                _ => with(with(line, "f", "txn"), "value", json!([[&f[..1], 0, value]])),
            };
            events.push(serde_json::from_value(line).unwrap());
        }
    }
    let options = Options { model: Some(model.to_owned()), ..Options::default() };
    evaluate(&History::new(&events).unwrap(), &options).unwrap()
}

#[test]
fn the_name_of_one_api_calls_defect_hides_no_read_by_another() {
    let cases = [
        ("skipped-item", Value::Null, "Query", "Query", ["GetItem", "BatchGetItem"]),
        ("skipped-item", Value::Null, "Query", "Scan", ["GetItem", "BatchGetItem"]),
        ("missing-batch-item", Value::Null, "BatchGetItem", "BatchGetItem", ["GetItem", "Query"]),
        ("repeated-item", json!([1, 1]), "Query", "Query", ["GetItem", "BatchGetItem"]),
    ];
    for model in ["register", "rw-register"] {
        for (name, wrong, first, alike, others) in &cases {
            let same = wrong_reads(model, wrong, [first, alike]);
            let found: BTreeSet<_> = same.findings().map(|one| (one.name(), one.count)).collect();
            assert_eq!(found, [(*name, 2)].into(), "{model} {:?}", same.defects);
            assert!(same.passes(&[name]), "{model} {name}");
            for other in others {
                let mixed = wrong_reads(model, wrong, [first, other]);
                assert_eq!(mixed.defects, [""; 0]);
                let named = mixed.findings().filter(|one| one.name() == *name);
                assert!(named.map(|one| one.count).max() <= Some(1), "{model} {name} {other}");
                assert!(!mixed.passes(&[name]), "{model} {name} {other}");
            }
        }
    }
}

/// Changes the records from a position on, and no more than four of them.
type StreamDefect = fn(&mut Vec<Value>, usize);

const STREAM_DEFECTS: [(&str, StreamDefect); 9] = [
    ("lost-stream-record", |records, at| drop(records.remove(at))),
    ("duplicate-stream-record", |records, at| records.insert(at + 2, records[at].clone())),
    ("reordered-stream-record", |records, at| records[at..at + 4].rotate_left(1)),
    ("reordered-stream-record", |records, at| records[at..at + 4].rotate_right(1)),
    ("phantom-stream-record", |records, at| records.insert(at, with(records[at].clone(), "new", 99))),
    ("wrong-stream-record", |records, at| records[at]["event"] = "UPSERT".into()),
    ("wrong-stream-record", |records, at| {
        let modify = records[at..].iter_mut().find(|record| record["event"] == "MODIFY").unwrap();
        modify["old"] = 77.into();
    }),
    ("wrong-stream-metadata", |records, at| records[at]["sequence"] = "0".into()),
    ("wrong-stream-metadata", |records, at| records[at]["sequence"] = "x".into()),
];

/// Writes and deletes of one item, one after the other, and their records.
fn stream(rng: &mut ChaCha8Rng) -> (Vec<Value>, Vec<Value>) {
    let (mut ops, mut records, mut old) = (Vec::new(), Vec::new(), None);
    for value in 1..=20_i64 {
        let new = (old.is_none() || value % 4 != 0 || rng.random()).then_some(value);
        ops.push(new.map_or_else(|| op("DeleteItem", "cas", json!([old, null])), put));
        let event = if new.is_none() { "REMOVE" } else { ["MODIFY", "INSERT"][usize::from(old.is_none())] };
        records.push(
            json!({"key": "g0/01", "sequence": value.to_string(), "event": event, "old": old, "new": new}),
        );
        old = new;
    }
    (ops, records)
}

#[test]
#[ignore = "long"]
fn each_defect_of_an_items_stream_is_reported() {
    for seed in 0..20 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let (writes, valid) = stream(rng);
        let names = |records: &Vec<Value>| {
            let ops = [&writes[..], &[op("GetRecords", "poll", records.clone())]].concat();
            evaluated("stream", &ops, false).findings().map(|one| one.name().to_owned()).collect::<Vec<_>>()
        };
        for (first, plant) in STREAM_DEFECTS {
            let mut one = valid.clone();
            plant(&mut one, rng.random_range(11..16));
            assert_eq!(names(&one), [first], "seed {seed}: {one:?}");
            for (second, plant) in STREAM_DEFECTS {
                let mut both = one.clone();
                plant(&mut both, rng.random_range(1..6));
                let expected = BTreeSet::from([first, second].map(str::to_owned));
                assert_eq!(BTreeSet::from_iter(names(&both)), expected, "seed {seed}: {both:?}");
            }
        }
    }
}
