//! Traces for Perfetto: every operation appears once, at its time, and no two slices of a thread overlap.

use std::collections::BTreeMap;
use std::path::Path;

use growler_checker::history::{Event, pair};
use growler_results::files::formats::{Annotations, ExportOptions, Format, export_annotated, read_from};
use growler_results::history::read_history;
use proptest::prelude::*;
use serde_json::{Value, json};

use crate::support;

#[derive(Debug)]
struct Slice {
    process: String,
    thread: String,
    name: String,
    category: String,
    span: (u64, u64),
    args: Value,
}

/// The slices and the counter events of a trace. Panics if slices of one thread overlap, or a thread has no name.
fn trace(events: &[Event], annotations: &Annotations, key: Option<&str>) -> (Vec<Slice>, Vec<Value>) {
    let options = ExportOptions { format: Format::Perfetto, key: key.map(str::to_owned), for_knossos: false };
    let mut out = Vec::new();
    export_annotated(events, annotations, &options, &mut out).unwrap();
    let trace: Value = serde_json::from_slice(&out).unwrap();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let ns = |value: &Value| (value.as_f64().unwrap() * 1e3).round() as u64;
    let (mut names, mut ends) = (BTreeMap::new(), BTreeMap::new());
    let (mut slices, mut counters) = (Vec::new(), Vec::new());
    for event in trace["traceEvents"].as_array().unwrap() {
        let (pid, tid) = (event["pid"].as_u64().unwrap(), event["tid"].as_u64().unwrap());
        match event["ph"].as_str().unwrap() {
            "M" if text(&event["name"]).ends_with("_name") => {
                let name = text(&event["args"]["name"]).trim_matches(['[', ']']).to_owned();
                assert_eq!(names.insert(tid, name), None);
            }
            "M" => {}
            "C" => counters.push(event.clone()),
            phase => {
                assert_eq!(phase, "X");
                let span = (ns(&event["ts"]), ns(&event["ts"]) + ns(&event["dur"]));
                assert!(ends.insert(tid, span.1).is_none_or(|end| end <= span.0), "{event} overlaps");
                slices.push(Slice {
                    process: names[&pid].clone(),
                    thread: names[&tid].clone(),
                    name: text(&event["name"]),
                    category: text(&event["cat"]),
                    span,
                    args: event["args"].clone(),
                });
            }
        }
    }
    (slices, counters)
}

fn events(lines: &[Value]) -> Vec<Event> {
    let text: String = lines.iter().map(|line| format!("{line}\n")).collect();
    read_from(text.as_bytes(), Path::new("history"), Format::Jsonl).unwrap().events
}

fn bare(lines: &[Value]) -> Vec<Slice> {
    trace(&events(lines), &Annotations::default(), None).0
}

fn event(process: u64, kind: &str, time: u64) -> Value {
    json!({"process": process, "client": 7, "type": kind, "f": "write", "key": "k", "value": process, "time": time})
}

#[test]
fn a_run_has_its_operations_findings_phases_faults_recoveries_and_throughput() {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 600, true);
    let events = read_history(run.path()).unwrap().events;
    let annotations = Annotations::of_run(&run, &events).unwrap();
    let (slices, counters) = trace(&events, &annotations, None);
    let of = |category: &'static str| slices.iter().filter(move |slice| slice.category == category);

    let operations = pair(&events).unwrap();
    assert_eq!(of("operation").count(), operations.len());
    for op in &operations {
        let slice = of("operation").find(|slice| slice.args["index"] == op.index).unwrap();
        assert_eq!((slice.span.0, Some(slice.span.1)), (op.start_ns(), op.end_ns().or(Some(slice.span.1))));
        assert_eq!(slice.process, format!("node {}", op.node().unwrap()));
        assert_eq!(slice.args["outcome"], op.outcome().name());
    }
    let phases: Vec<_> =
        of("phase").map(|slice| (slice.name.as_str(), slice.span.1 / 1_000_000_000)).collect();
    assert_eq!(phases, [("warm-up", 2), ("main", 26), ("recovery", 30)]);
    let read = |path| serde_json::from_slice::<Value>(&std::fs::read(path).unwrap()).unwrap();
    let faults = read(run.plan_json())["faults"].as_array().unwrap().clone();
    let actual: Vec<_> = faults.iter().map(|fault| fault["actual"].clone()).filter(Value::is_array).collect();
    assert_eq!(of("fault").map(|slice| json!(slice.span)).collect::<Vec<_>>(), actual);
    assert_eq!(
        of("recovery").count(),
        read(run.test_json())["timings"]["recoveries"].as_array().unwrap().len()
    );

    let finding = of("finding").find(|slice| slice.args["finding"] == 1).unwrap();
    let members: Vec<u64> = serde_json::from_str(finding.args["ops"].as_str().unwrap()).unwrap();
    let members: Vec<_> =
        of("operation").filter(|op| members.iter().any(|&index| op.args["index"] == index)).collect();
    assert!(members.iter().all(|op| op.args["findings"].as_str().unwrap().starts_with("[1")));
    assert_eq!(members.iter().map(|op| op.span.0).min(), Some(finding.span.0));
    assert_eq!(members.iter().map(|op| op.span.1).max(), Some(finding.span.1));

    let bucket_s = counters[1]["ts"].as_f64().unwrap() / 1e6;
    let ok: f64 = counters.iter().map(|counter| counter["args"]["ok"].as_f64().unwrap() * bucket_s).sum();
    assert_eq!(ok.round() as usize, of("operation").filter(|op| op.args["outcome"] == "ok").count());

    let other = of("operation").map(|op| &op.args["key"]).find(|key| **key != finding.args["key"]).unwrap();
    let (chosen, _) = trace(&events, &annotations, other.as_str());
    assert!(chosen.iter().all(|slice| slice.args.get("key").is_none_or(|key| key == other)));
    assert!(chosen.iter().any(|slice| slice.category == "fault"));
}

#[test]
fn two_leaders_of_a_partition_are_side_by_side() {
    let out = tempfile::tempdir().unwrap();
    let run = support::run(out.path(), 50, false);
    let claims = [(1, &["n1"][..]), (2, &["n1", "n2"]), (3, &["n2"]), (4, &[])].map(|(time, nodes)| {
        let leaders: Vec<_> = nodes.iter().map(|node| json!({"partition": "p0", "node": node})).collect();
        format!("{}\n", json!({"time": time, "leaders": leaders}))
    });
    std::fs::write(run.path().join("leaders.jsonl"), claims.concat()).unwrap();
    let events = read_history(run.path()).unwrap().events;
    let (slices, _) = trace(&events, &Annotations::of_run(&run, &events).unwrap(), None);
    let leaders = slices.iter().filter(|slice| slice.category == "leader");
    let found: Vec<_> = leaders.map(|slice| (&*slice.thread, &*slice.name, slice.span)).collect();
    assert_eq!(found, [("leader of p0", "n1", (1, 3)), ("leader of p0 (+1)", "n2", (2, 4))]);
}

#[test]
fn overlapping_operations_of_a_client_get_further_lanes() {
    let slices = bare(&[
        event(0, "invoke", 1_001),
        event(1, "invoke", 2_000),
        event(2, "invoke", 2_500),
        event(0, "ok", 3_000),
        event(3, "invoke", 3_000),
        event(2, "info", 4_000),
        event(3, "fail", 5_000),
    ]);
    let found: Vec<_> = slices.iter().map(|slice| (&*slice.thread, &*slice.name, slice.span)).collect();
    let expected = [
        ("client 7", "k: write 0", (1_001, 3_000)),
        ("client 7 (+1)", "k: write 1 (never completed)", (2_000, 5_000)),
        ("client 7 (+2)", "k: write 2 (info)", (2_500, 4_000)),
        ("client 7", "k: write 3 (fail)", (3_000, 5_000)),
    ];
    assert_eq!(found, expected);
}

#[test]
fn arguments_are_flat_and_bounded_and_names_stay_text() {
    let key = "\"}\n\u{202e}";
    let slices = bare(&[
        json!({"process": 0, "type": "invoke", "f": "read", "key": key, "time": 1}),
        json!({"process": 0, "type": "ok", "f": "read", "value": vec![1; 5_000], "partition": "p1", "time": 2}),
        json!({"process": "nemesis", "type": "info", "f": "kill", "value": ["n1"], "time": 3}),
    ]);
    let [nemesis, read] = &slices[..] else { panic!("{slices:?}") };
    assert_eq!((&*nemesis.name, nemesis.span, &nemesis.args["value"]), ("kill", (3, 3), &json!(r#"["n1"]"#)));
    assert!(read.name.starts_with(r#""}\n\u202e: read"#), "{}", read.name);
    assert_eq!([&read.args["key"], &read.args["value"], &read.args["partition"]], [key, "null", "p1"]);
    let result = read.args["result"].as_str().unwrap();
    assert!(result.starts_with("[1,1,") && result.ends_with('…') && result.len() < 3_000);
}

#[test]
fn histories_without_relative_times_or_invocations_are_shown() {
    let epoch = 1_800_000_000_000_000_000;
    assert_eq!(bare(&[event(0, "invoke", epoch), event(0, "ok", epoch + 5)])[0].span, (0, 5));
    assert_eq!(bare(&[event(0, "invoke", 0), event(0, "ok", 0)])[0].span, (0, 1_000_000));
    let transaction = json!({"process": 0, "type": "ok", "f": "txn", "value": [["append", 1, 1]]});
    assert_eq!(bare(&[transaction.clone(), transaction]).len(), 2);
    assert!(bare(&[]).is_empty());
}

#[test]
fn a_trace_is_listed_as_written_only() {
    assert_eq!(Format::find("perfetto"), Some(Format::Perfetto));
    assert!(Format::all().filter(|format| format.info().reads).eq(Format::ALL));
    let error = read_from(&b"{}"[..], Path::new("trace.json"), Format::Perfetto).unwrap_err();
    assert!(error.to_string().contains("does not read it"), "{error}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_intervals_fit_without_overlap(intervals in prop::collection::vec((0..50_u64, prop::option::of(0..50_u64)), 1..30)) {
        let invocations = intervals.iter().zip(0..).map(|(&(start, _), process)| event(process, "invoke", start));
        let completions = intervals.iter().zip(0..).filter_map(|(&(_, end), process)| Some(event(process, "ok", end?)));
        prop_assert_eq!(bare(&invocations.chain(completions).collect::<Vec<_>>()).len(), intervals.len());
    }
}
