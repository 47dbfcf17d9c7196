//! Round trips through the page's own decoder, under Node.js. The tests are skipped, with a notice, if Node.js is
//! missing.

#[path = "../../../../../tools/support/test-modules/skip.rs"]
mod skip;

use std::io::ErrorKind;
use std::process::Command;

use growler_checker::history::{Event, pair};
use growler_checker::verdict::Anomaly;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{BYTES_MAX, encode_within};

const DRIVER: &str = "
const history = await loadHistory(JSON.stringify(input.data));
const index = position => history.index[position];
const operations = Array.from({ length: history.count }, (_, position) => history.operation(position));
console.log(JSON.stringify({
  operations,
  omitted: history.omitted,
  names: history.names,
  selected: input.filters.map(filter => Array.from(history.select(filter), index)),
}));";

/// What the decoder made of a history.
#[derive(Deserialize)]
struct Decoded {
    operations: Vec<Value>,
    omitted: Value,
    names: Value,
    /// For each filter, the indexes of the matches.
    selected: Vec<Vec<u64>>,
    #[serde(skip)]
    bytes: usize,
}

/// Builds a history of sequential operations that start 10 ms apart. Each JSON object gives the fields of both events,
/// plus `result` and `type` for the completion. The type `open` means that there is no completion.
fn history(operations: impl IntoIterator<Item = Value>) -> Vec<Event> {
    let mut events = Vec::new();
    for (mut fields, n) in operations.into_iter().zip(0_u64..) {
        let fields = fields.as_object_mut().unwrap();
        let result = fields.remove("result").or_else(|| fields.get("value").cloned());
        let outcome = fields.remove("type").unwrap_or(json!("ok"));
        let mut completion = Value::Object(fields.clone());
        fields.retain(|name, _| !["observed", "error", "api"].contains(&name.as_str()));
        let mut invocation = Value::Object(fields.clone());
        (invocation["type"], completion["type"]) = (json!("invoke"), outcome);
        completion["value"] = result.unwrap_or_default();
        let latency = 1_000_000 + n * n * 7_919 % 8_000 * 1_000;
        for (mut event, half) in [(invocation, 0), (completion, 1)] {
            (event["process"], event["client"]) = (json!(n), json!(n % 12));
            (event["index"], event["time"]) = (json!(2 * n + half), json!(n * 10_000_000 + half * latency));
            if event["type"] != "open" {
                events.push(serde_json::from_str(&event.to_string()).unwrap());
            }
        }
    }
    events
}

fn round_trip(events: &[Event], cited: &[&[u64]], limit: usize, filters: &[&Value]) -> Option<Decoded> {
    let anomaly = |ops| json!({"type": "stale-read", "explanation": "", "ops": ops});
    let anomalies: Vec<Anomaly> =
        cited.iter().map(|ops| serde_json::from_value(anomaly(ops)).unwrap()).collect();
    let (encoded, sentence) = encode_within(&pair(events).unwrap(), &Vec::from_iter(&anomalies), limit);
    assert!(encoded.len() <= limit, "{} bytes", encoded.len());
    let input = json!({"data": {"run_us": 99_000_000, "history": encoded}, "filters": filters});
    let directory = tempfile::tempdir().unwrap();
    let script = directory.path().join("decode.mjs");
    std::fs::write(
        &script,
        format!("{}\nconst input = {input};{DRIVER}", include_str!("../page/history.js")),
    )
    .unwrap();
    let output = match Command::new("node").arg(&script).output() {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            skip::skip("node", error);
            return None;
        }
        output => output.unwrap(),
    };
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let decoded: Decoded = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(decoded.omitted["sentence"], sentence);
    Some(Decoded { bytes: encoded.len(), ..decoded })
}

/// Compares every decoded operation with the history.
fn assert_faithful(events: &[Event], decoded: &Decoded) {
    let operations = pair(events).unwrap();
    for got in &decoded.operations {
        let op = &operations[got["index"].as_u64().unwrap() as usize / 2];
        let value = |field: &str| serde_json::from_str::<Value>(got[field].as_str().unwrap()).ok();
        assert_eq!(value("argument").unwrap_or_default(), *op.invocation.value, "{got}");
        assert_eq!(value("result").as_ref(), op.result().filter(|_| got["outcome"] == "ok"), "{got}");
        assert_eq!(value("observed").as_ref(), op.observed(), "{got}");
        let expected = json!({
            "start": op.start_ns() / 1000,
            "end": op.end_ns().map_or(99_000_000, |end| end / 1000),
            "completion": op.completion.map_or(-1, |event| event.index.cast_signed()),
            "outcome": op.outcome().name(),
            "client": format!("client {}", op.session().unwrap()),
            "node": op.node().unwrap_or_default(),
            "api": op.api().unwrap_or_default(),
            "via": op.via().unwrap_or_default(),
            "f": op.f(),
        });
        for (field, expected) in expected.as_object().unwrap() {
            assert_eq!(&got[field], expected, "{field} of {got}");
        }
    }
}

fn of_every_workload() -> Vec<Event> {
    history([
        json!({"f": "write", "key": "k10", "value": 17, "observed": null, "node": "n2", "api": "PutItem"}),
        json!({"f": "read", "key": "k1", "result": 170, "node": "n1", "api": "GetItem"}),
        json!({"f": "cas", "key": "k2", "value": [-17, 5], "type": "fail", "observed": 17, "error": "condition-failed"}),
        json!({"f": "write", "key": "k1", "value": null, "type": "info", "error": ["timeout", "after 1700 ms"]}),
        json!({"f": "txn", "value": [["append", 17, 4], ["r", "k1", null]], "result": [["append", 17, 4], ["r", "k1", [1, 2, 3]]]}),
        json!({"f": "transfer", "value": {"amount": 2, "from": "a1", "to": "a2"}}),
        json!({"f": "read", "result": {"a1": 98, "a2": 102, "a3": 17}, "via": "scan"}),
        json!({"f": "index-read", "key": "gsi", "result": [[["k2", 5], ["k1", 6]], []]}),
        json!({"f": "poll", "key": "stream", "result": [{"event": "INSERT", "key": "k2", "new": 17, "old": null}]}),
        json!({"f": "write", "key": i64::MIN, "value": [u64::MAX, 9_007_199_254_740_993_u64, (1_i64 << 48) - 1, 1 - (1_i64 << 48), 1.5]}),
        json!({"f": "write", "key": "</script>\u{202e}\n", "value": {"\u{1}\"": "\u{2}é😀$&", "": [[], {}, true, ""]}}),
        json!({"f": "add", "key": "k3", "value": 1, "type": "open"}),
    ])
}

#[test]
fn every_operation_comes_back_whole() {
    let events = of_every_workload();
    let Some(decoded) = round_trip(&events, &[&[0, 2], &[2, 2, 999]], BYTES_MAX, &[]) else { return };
    assert_eq!(
        decoded.omitted,
        json!({"count": 0, "all": 12, "sentence": "This report holds all 12 operations."})
    );
    assert_faithful(&events, &decoded);
    let column = |field: &str| Value::from_iter(decoded.operations.iter().map(|op| op[field].clone()));
    let labels = ["write 17", "read 170", "cas -17 → 5", "delete"];
    assert_eq!(column("label").as_array().unwrap()[..4], labels);
    assert_eq!(column("label")[5], "move 2: a1 → a2");
    assert_eq!(column("error")[3], r#"["timeout","after 1700 ms"]"#);
    assert_eq!(column("findings").as_array().unwrap()[..3], [json!([1]), json!([1, 2]), json!([])]);
    assert_eq!(column("keys")[7], json!(["gsi", "k2", "k1"]));
    assert_eq!(column("keys")[9], json!(["-9223372036854775808"]));
    assert_eq!(column("keys")[10], json!([r"</script>\u202e\n"]));
    assert_eq!(decoded.names["node"], json!(["", "n1", "n2"]));
    assert_eq!(decoded.names["client"][10], "client 10");
}

#[test]
fn filters_match_whole_tokens_and_reach_inside_values() {
    let cases: [(Value, &[u64]); 22] = [
        (json!({"value": "17"}), &[0, 4, 12, 16]),
        (json!({"value": "-17"}), &[4]),
        (json!({"value": "2"}), &[8, 10]),
        (json!({"value": "9007199254740993"}), &[18]),
        (json!({"value": "9007199254740992"}), &[]),
        (json!({"value": "INSERT"}), &[16]),
        (json!({"key": "17"}), &[8]),
        (json!({"key": "k1"}), &[2, 6, 8, 14]),
        (json!({"key": "k2", "value": "17"}), &[4, 16]),
        (json!({"key": "a2"}), &[10, 12]),
        (json!({"client": "1"}), &[2]),
        (json!({"node": "n2"}), &[0]),
        (json!({"api": "getitem"}), &[2]),
        (json!({"f": "read"}), &[2, 12]),
        (json!({"outcome": "fail,info"}), &[4, 6, 22]),
        (json!({"from": 10_500, "to": 20_000}), &[2, 4]),
        (json!({"text": "17"}), &[0, 4, 8, 12, 16]),
        (json!({"text": " k1  TimeOut "}), &[6]),
        (json!({"text": "client 11"}), &[22]),
        (json!({"text": "#4"}), &[4]),
        (json!({"text": "#5"}), &[4]),
        (json!({"text": "(.*"}), &[]),
    ];
    let filters: Vec<_> = cases.iter().map(|(filter, _)| filter).collect();
    let Some(decoded) = round_trip(&of_every_workload(), &[], BYTES_MAX, &filters) else { return };
    for ((filter, expected), got) in cases.iter().zip(&decoded.selected) {
        assert_eq!(got, expected, "{filter}");
    }
}

#[test]
fn an_empty_history_decodes() {
    let Some(decoded) = round_trip(&[], &[], BYTES_MAX, &[&json!({"text": "k1"})]) else { return };
    assert!(decoded.operations.is_empty() && decoded.selected[0].is_empty());
}

#[test]
fn long_reads_cost_only_their_changes_and_every_element_is_found() {
    // Two sets in hash order, which gain elements anywhere, lose some, and hold some twice.
    let mut sets: [Vec<u64>; 2] = [0, 1].map(|_| (0..1_000).map(|n| n * 7_919 % 997).collect());
    let reads: Vec<Vec<u64>> = (0..200)
        .map(|n| {
            let set = &mut sets[n % 2];
            set.insert(n * 613 % 900, 5_000 + n as u64 / 4);
            set.drain(n * 389 % 700..n * 389 % 700 + n % 3);
            set.clone()
        })
        .collect();
    let events =
        history(reads.iter().enumerate().map(|(n, set)| json!({"f": "read", "key": n % 2, "result": set})));
    let wanted: Vec<u64> = (0..997).step_by(13).chain(5_000..5_051).collect();
    let filters: Vec<_> = wanted.iter().map(|value| json!({"value": value.to_string()})).collect();
    let Some(decoded) = round_trip(&events, &[], BYTES_MAX, &Vec::from_iter(&filters)) else { return };
    assert!(decoded.bytes < 8_000, "{} bytes for 190,000 elements", decoded.bytes);
    assert_faithful(&events, &decoded);
    for (value, got) in wanted.iter().zip(&decoded.selected) {
        let expected = (0..).step_by(2).zip(&reads).filter(|(_, set)| set.contains(value));
        assert_eq!(*got, Vec::from_iter(expected.map(|(index, _)| index)), "{value}");
    }
}

/// 6,000 writes to 50 keys in 60 s, of which every 70th is indeterminate.
fn too_long() -> Vec<Event> {
    history((0..6_000_u64).map(|n| {
        let outcome = if n % 70 == 1 { "info" } else { "ok" };
        json!({"f": "write", "key": n % 50, "value": n * n * n % 100_003, "type": outcome})
    }))
}

fn kept(decoded: &Decoded) -> Vec<u64> {
    decoded.operations.iter().map(|op| op["index"].as_u64().unwrap() / 2).collect()
}

#[test]
fn past_the_limit_what_is_near_a_finding_stays_and_the_rest_is_counted() {
    let events = too_long();
    let Some(decoded) = round_trip(&events, &[&[8_000]], 12_000, &[]) else { return };
    assert_faithful(&events, &decoded);
    assert!(decoded.bytes > 10_000, "only {} bytes are used", decoded.bytes);
    let kept = kept(&decoded);
    let omitted: Vec<u64> = (0..6_000).filter(|n| kept.binary_search(n).is_err()).collect();
    assert!(omitted.iter().all(|n| n % 50 != 0 && n % 70 != 1 && n.abs_diff(4_000) > 100));
    assert_eq!(decoded.omitted["count"], omitted.len());
    let sentence = decoded.omitted["sentence"].as_str().unwrap().replace('\u{202f}', "");
    let (start, bound) = sentence.split_once(" successful on other keys (at least ").unwrap();
    let (kept, left) = (kept.len(), omitted.len());
    assert_eq!(
        start,
        format!(
            "This report holds {kept} of 6000 operations, since it limits the history to 0.012 MB. It leaves out {left}"
        )
    );
    // Starts are 10 ms apart, and an operation takes less than that.
    let bound_ms: u64 = bound.split_once(' ').unwrap().0.replace('.', "").parse().unwrap();
    let closest_ms = omitted.iter().map(|n| n.abs_diff(4_000) * 10).min().unwrap();
    assert!((closest_ms - 10..=closest_ms).contains(&bound_ms), "{sentence}");
}

#[test]
fn past_the_limit_a_run_without_findings_keeps_its_errors_and_its_beginning() {
    let Some(decoded) = round_trip(&too_long(), &[], 6_000, &[]) else { return };
    let kept = kept(&decoded);
    let cut = (0..).find(|n| !kept.contains(n)).unwrap();
    assert_eq!(kept, Vec::from_iter((0..6_000).filter(|n| *n < cut || n % 70 == 1)));
    let bound = format!("successful (invoked at {}.{:02}0 s or later)", cut / 100, cut % 100);
    assert!(decoded.omitted["sentence"].as_str().unwrap().contains(&bound), "{}", decoded.omitted);
}

#[test]
fn an_operation_that_cannot_fit_is_left_out_even_of_a_finding() {
    let events = history([json!({"f": "write", "key": "k", "value": "x".repeat(50_000)})]);
    let Some(decoded) = round_trip(&events, &[&[0]], 1_000, &[]) else { return };
    assert!(decoded.operations.is_empty());
    assert!(decoded.omitted["sentence"].as_str().unwrap().contains("leaves out 1 cited by findings."));
}
