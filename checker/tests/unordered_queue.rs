//! Unordered queues: the check against an oracle that tries every order, its findings by hand, and its speed.

pub(crate) mod oracle;

use std::collections::BTreeSet;

use growler_checker::evidence::certificate::verify_all;
use growler_checker::history::{Event, EventType, History, HistoryBuilder, Process};
use growler_checker::verdict::{Anomaly, Budget, Report, Validity};
use growler_checker::{anomaly, checks_for, infer_model, validate};
use oracle::{is_right, random_history};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::oracle_scale::{is_full_sample, sample};
use crate::support::{Anomalies, CheckEvents};

const MODEL: &str = "unordered-queue";

fn check(events: &[Event]) -> Report {
    checks_for(MODEL, "linearizable").unwrap()[0].report(events, &Budget::default())
}

fn agrees(repeats: bool, seed: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let (mut valid, mut several, mut partly) = (0, 0, 0);
    let mut kinds: BTreeSet<String> = BTreeSet::new();
    let histories = sample(4_000) as usize;
    for _ in 0..histories {
        let events = random_history(&mut random, repeats);
        let all: BTreeSet<u64> = events.iter().map(|event| event.index).collect();
        let result = check(&events);
        let shown =
            || events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect::<String>();
        assert_eq!(validate(MODEL, &History::new(&events).unwrap()), Ok(()));
        assert_eq!(result.valid == Validity::Valid, is_right(&events, &all, &[]), "{result:?}\n{}", shown());
        assert_ne!(result.valid, Validity::Unknown, "{result:?}\n{}", shown());
        valid += usize::from(result.valid == Validity::Valid);
        several += usize::from(result.findings.len() > 1);
        let mut aside: Vec<(u64, Vec<Value>)> = Vec::new();
        for found in &result.anomalies() {
            kinds.insert(found.kind.clone());
            assert!(anomaly::admits("nonlinearizable", &found.kind) && found.irreducible, "{found:?}");
            let mut strong: BTreeSet<u64> = found.ops.iter().copied().collect();
            assert!(!is_right(&events, &strong, &aside), "{found:?} proves nothing\n{}", shown());
            for index in &found.ops {
                strong.remove(index);
                assert!(is_right(&events, &strong, &aside), "{found:?} is too much\n{}", shown());
                strong.insert(*index);
            }
            for dropped in &found.dropped {
                aside.push((dropped.op.unwrap(), dropped.about.clone()));
                partly += usize::from(!dropped.about.is_empty());
            }
        }
        assert!(is_right(&events, &all, &aside), "{:?} are not all\n{}", result.anomalies(), shown());
        let verified = verify_all(&events, MODEL, &result.anomalies());
        assert!(verified.iter().all(Result::is_ok), "{verified:?} of {:?}\n{}", result.anomalies(), shown());
    }
    let counts =
        format!("{valid} valid, {several} with several findings, {partly} answers set aside in part");
    assert!((1..histories).contains(&valid), "{counts}");
    if is_full_sample() {
        assert!((500..histories - 500).contains(&valid) && several > 100 && partly > 100, "{counts}");
        for kind in ["double-dequeue", "false-empty", "lost-enqueue", "phantom-value", "future-read"] {
            assert!(kinds.contains(kind), "no {kind} among {kinds:?}");
        }
    }
}

#[test]
fn the_check_agrees_with_the_oracle_where_elements_are_put_in_once() {
    agrees(false, 1);
}

#[test]
fn the_check_agrees_with_the_oracle_where_elements_are_put_in_again() {
    agrees(true, 2);
}

fn new() -> HistoryBuilder {
    HistoryBuilder::new()
}

trait Queue {
    fn enqueue(self, element: u64) -> Self;
    fn dequeue(self, element: impl Into<Value>) -> Self;
    fn drain(self, elements: Value) -> Self;
}

impl Queue for HistoryBuilder {
    fn enqueue(self, element: u64) -> Self {
        self.invoke(0, "enqueue", element).ok(0, element)
    }

    fn dequeue(self, element: impl Into<Value>) -> Self {
        self.invoke(1, "dequeue", ()).ok(1, element)
    }

    fn drain(self, elements: Value) -> Self {
        self.invoke(1, "drain", ()).ok(1, elements)
    }
}

/// The only finding, which must be confirmed.
fn finding(history: HistoryBuilder) -> Anomaly {
    let events = history.events();
    let mut found = check(&events).anomalies();
    assert_eq!(found.len(), 1, "{found:?}");
    assert_eq!(verify_all(&events, MODEL, &found), [Ok(())], "{found:?}");
    found.remove(0)
}

#[test]
fn whatever_is_inside_may_come_out_next() {
    let events = new().enqueue(1).enqueue(2).enqueue(1).dequeue(2).drain(json!([1, 1])).dequeue(()).events();
    assert_eq!(check(&events).valid, Validity::Valid);
    assert_eq!(infer_model(&events), Ok(MODEL), "who drains has no order");
}

#[test]
fn what_is_left_in_the_end_is_lost_only_if_somebody_looked() {
    let left = new().enqueue(1).enqueue(2).dequeue(2);
    assert_eq!(check(&left.clone().events()).valid, Validity::Valid);
    let found = finding(left.drain(json!([])));
    assert_eq!((found.kind.as_str(), found.ops.as_slice()), ("lost-enqueue", [0, 6].as_slice()));
    assert_eq!(
        found.explanation,
        "Process 0 enqueued 1 (0.000 s to 0.001 s); process 1 drained [] (0.006 s to 0.007 s). No dequeue ever \
         returned 1, so it is lost."
    );
    // A drain that was never answered may have taken it.
    let crashed = new().enqueue(1).invoke(5, "drain", ()).info(5).drain(json!([]));
    assert_eq!(check(&crashed.events()).valid, Validity::Valid);
}

#[test]
fn each_lost_element_is_a_finding_and_a_drain_is_believed_in_the_rest() {
    let events = new().enqueue(1).enqueue(2).enqueue(3).enqueue(4).drain(json!([2, 9])).dequeue(2).events();
    let mut found = check(&events).anomalies();
    found.sort_by(|one, other| (&one.kind, &one.ops).cmp(&(&other.kind, &other.ops)));
    let told: Vec<_> = found.iter().map(|found| (found.kind.as_str(), found.ops.as_slice())).collect();
    assert_eq!(
        told,
        [
            ("double-dequeue", [8, 10].as_slice()),
            ("lost-enqueue", &[0, 8]),
            ("lost-enqueue", &[4, 8]),
            ("lost-enqueue", &[6, 8]),
            ("phantom-value", &[8]),
        ]
    );
}

#[test]
fn a_queue_is_not_empty_while_one_or_another_is_inside() {
    // 1 stays until 2 has come, and both are taken later.
    let looks = new().enqueue(1).invoke(2, "dequeue", ()).enqueue(2).dequeue(1).ok(2, ()).dequeue(2);
    let found = finding(looks);
    assert_eq!((found.kind.as_str(), found.ops.len()), ("false-empty", 5));
    assert_eq!(found.dropped[0].op, Some(2), "{found:?}");
    // Here there is a moment between them.
    let between = new().enqueue(1).invoke(2, "dequeue", ()).dequeue(1).enqueue(2).ok(2, ()).dequeue(2);
    assert_eq!(check(&between.events()).valid, Validity::Valid);
}

#[test]
fn an_element_comes_out_as_often_as_it_was_put_in() {
    let found = finding(new().enqueue(5).dequeue(5).dequeue(5));
    assert_eq!((found.kind.as_str(), found.ops.as_slice()), ("double-dequeue", [2, 4].as_slice()));
    let found = finding(new().enqueue(5).drain(json!([5, 5])));
    assert_eq!((found.kind.as_str(), found.ops.as_slice()), ("double-dequeue", [2].as_slice()));
    let found = finding(new().dequeue(5).enqueue(5));
    assert_eq!((found.kind.as_str(), found.ops.as_slice()), ("future-read", [0, 2].as_slice()));
}

#[test]
fn what_is_no_such_history_is_an_error_that_names_the_event() {
    let message =
        |events: Vec<Event>| validate(MODEL, &History::new(&events).unwrap()).unwrap_err().to_string();
    assert!(message(new().invoke(0, "enqueue", ()).events()).contains("an element, not null"));
    assert!(message(new().drain(json!("exhausted")).events()).contains("a list of the dequeued elements"));
    assert!(message(new().read(0, 1).events()).contains("no function `read`"));
}

/// A hundred thousand operations of ten clients, drained in the end by all of them; some answers are lost on the way.
fn long_history(lost: &[u64]) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    let mut push = |process: u64, kind, f: &str, value: Value| {
        let mut event = Event::new(Process::Client(process), kind, f, value);
        event.index = events.len() as u64;
        events.push(event);
    };
    let (mut inside, mut random) = (Vec::new(), ChaCha8Rng::seed_from_u64(5));
    for element in 0..50_000_u64 {
        let (process, other) = (element % 5, 5 + element % 5);
        push(process, EventType::Invoke, "enqueue", json!(element));
        push(other, EventType::Invoke, "dequeue", Value::Null);
        if !lost.contains(&element) {
            inside.push(element);
        }
        push(process, EventType::Ok, "enqueue", json!(element));
        let taken = (random.random_range(0..10) > 0 && !inside.is_empty())
            .then(|| inside.swap_remove(random.random_range(0..inside.len())));
        let kind = if taken.is_some() { EventType::Ok } else { EventType::Fail };
        push(other, kind, "dequeue", json!(taken));
    }
    for process in 0..10 {
        push(process, EventType::Invoke, "drain", Value::Null);
    }
    for process in 0..10_usize {
        let taken: Vec<u64> = inside.iter().copied().skip(process).step_by(10).collect();
        push(process as u64, EventType::Ok, "drain", json!(taken));
    }
    events
}

/// The work is counted, since a busy machine has its own time.
#[test]
#[ignore = "long"]
fn a_hundred_thousand_operations_are_looked_at_once() {
    let result = check(&long_history(&[]));
    assert_eq!(result.valid, Validity::Valid, "{:?}", result.anomalies());
    assert!(result.stats["steps"].as_u64() < Some(100), "{:?}", result.stats);
    let events = long_history(&[77, 30_000]);
    let result = check(&events);
    let found: Vec<_> = result.findings.iter().map(|found| (found.name(), found.anomaly.ops.len())).collect();
    assert_eq!(found, [("lost-enqueue", 2), ("lost-enqueue", 2)], "{:?}", result.unknown);
    assert_eq!(verify_all(&events, MODEL, &result.anomalies()), [Ok(()), Ok(())]);
    assert!(result.anomalies().iter().all(|found| found.explanation.len() < 500), "{:?}", result.anomalies());
}
