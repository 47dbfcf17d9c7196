//! Which reads are final: marks, each client's last read, and the heals of Jepsen's nemeses.

use growler_checker::convergence::replicas::Convergence;
use growler_checker::history::{Event, Rules};
use growler_checker::verdict::{Budget, Validity};
use serde_json::{Value, json};

use Validity::{Invalid, Unknown, Valid};

use crate::support::CheckEvents;

/// Checks a set to which 1 was added at second 0, followed by these reads and events of the nemesis.
fn validity(steps: &[Value]) -> Validity {
    let add = json!({"time": 0, "process": 9, "f": "add", "value": 1});
    let mut events = Vec::new();
    for step in std::iter::once(&add).chain(steps) {
        for kind in if step["process"] == "nemesis" { ["info"; 2] } else { ["invoke", "ok"] } {
            let mut event = step.clone();
            (event["type"], event["index"]) = (kind.into(), events.len().into());
            if kind == "invoke" && step["f"] == "read" {
                event["value"] = Value::Null;
            }
            events.push(serde_json::from_str::<Event>(&event.to_string()).expect("an event"));
        }
    }
    Convergence::new(Rules::default()).report(&events, &Budget::default()).valid
}

fn read(second: u64, process: u64, elements: &[u64]) -> Value {
    json!({"time": second * 1_000_000_000, "process": process, "f": "read", "value": elements})
}

fn with(field: &str, value: impl Into<Value>, mut read: Value) -> Value {
    read[field] = value.into();
    read
}

fn nemesis(second: u64, f: &str) -> Value {
    json!({"time": second * 1_000_000_000, "process": "nemesis", "f": f})
}

#[test]
fn without_marks_the_last_read_of_each_client_and_node_is_final() {
    assert_eq!(validity(&[read(6, 1, &[]), read(60, 0, &[1]), read(60, 1, &[1])]), Valid);
    assert_eq!(validity(&[read(5, 1, &[]), read(60, 0, &[1])]), Invalid);
    assert_eq!(validity(&[read(4, 1, &[]), read(60, 0, &[1])]), Valid);
    assert_eq!(validity(&[read(4, 1, &[]), read(4, 0, &[1])]), Unknown);
    let on = |node: &str, elements: &[u64]| with("node", node, read(6, 0, elements));
    assert_eq!(validity(&[on("n1", &[]), on("n2", &[1])]), Invalid);
    assert_eq!(validity(&[on("n1", &[]), on("n1", &[1]), on("n2", &[1])]), Valid);
}

#[test]
fn marked_reads_are_final_at_any_time_and_no_others_are() {
    for (field, value) in [("via", json!("final")), ("final?", json!(true))] {
        let marked = |read| with(field, value.clone(), read);
        assert_eq!(validity(&[marked(read(1, 1, &[])), marked(read(2, 0, &[1]))]), Invalid);
        assert_eq!(validity(&[read(6, 1, &[]), marked(read(7, 0, &[1]))]), Valid);
        assert_eq!(validity(&[nemesis(0, "add-node"), marked(read(1, 0, &[1]))]), Valid);
        assert_eq!(validity(&[nemesis(0, "start-partition"), marked(read(1, 0, &[1]))]), Unknown);
    }
    assert_eq!(validity(&[with("final?", false, read(1, 0, &[1]))]), Unknown);
}

#[test]
fn a_final_mark_is_kept_unless_the_event_has_another_via() {
    let via = |fields: &str| {
        let line = format!(r#"{{"process":1,"type":"ok","f":"read",{fields}}}"#);
        serde_json::from_str::<Event>(&line).ok().map(|event| event.via)
    };
    for (other, expected) in [
        ("null", Some(Some("final".into()))),
        (r#""final""#, Some(Some("final".into()))),
        (r#""query""#, Some(Some("query".into()))),
    ] {
        assert_eq!(via(&format!(r#""final?":true,"via":{other}"#)), expected, "{other}");
        assert_eq!(via(&format!(r#""via":{other},"final?":true"#)), expected, "{other}");
    }
    assert_eq!(via(r#""final?":false,"via":"query""#), Some(Some("query".into())));
}

#[test]
fn final_reads_begin_five_seconds_after_the_last_heal() {
    for (fault, heal) in
        [("start-partition", "stop-partition"), ("start", "stop"), ("kill", "start"), ("cut", "heal")]
    {
        let ending =
            |second| [nemesis(1, fault), nemesis(10, heal), read(second, 0, &[1]), read(second, 1, &[])];
        assert_eq!([14, 15].map(|second| validity(&ending(second))), [Unknown, Invalid], "{fault}");
        assert_eq!(validity(&[nemesis(1, fault), read(20, 0, &[1]), read(20, 1, &[])]), Unknown, "{fault}");
    }
}

#[test]
fn duplicates_alone_are_no_divergence() {
    assert_eq!(validity(&[read(6, 0, &[1]), read(6, 1, &[1, 1])]), Valid);
    assert_eq!(validity(&[read(6, 0, &[]), read(6, 1, &[1, 1])]), Invalid);
}
