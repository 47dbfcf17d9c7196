//! Which reads a checkpoint makes, and how it ends, for each way in which replicas can respond.

use growler_checker::history::{CHECKPOINT, EventType, FINAL, Number, Process, REPLICA_READ};
use serde_json::json;

use super::*;
use crate::generator::IDLE;
use crate::workload::{Invocation, NOT_A_REPLICA};

const SECOND: Duration = Duration::from_secs(1);
const BOUND: Deadline = Deadline { wait: Duration::from_secs(10), is_bound: true };

/// One worker's view of the checkpoints, on a virtual clock.
struct Bench {
    checkpoints: Checkpoints,
    nodes: usize,
    now: Duration,
    sent: Vec<(Duration, Invocation)>,
    has_paused: bool,
}

fn event(client: u64, kind: EventType, f: &str, key: &str, value: Value) -> Event {
    let event = Event::new(Process::Client(client), kind, f.to_owned(), value);
    Event { client: Number::new(client), key: Some(key.into()), ..event }
}

fn holds(value: impl Into<Value>) -> Event {
    event(0, EventType::Ok, "read", "k", value.into())
}

fn fails(error: Value) -> Event {
    Event { error: Some(error.into()), ..event(0, EventType::Fail, "read", "k", Value::Null) }
}

impl Bench {
    /// The value 1 was written to the key `k`.
    fn new(through: Through, deadline: Deadline, nodes: usize) -> Self {
        let shape = Shape { mode: Mode::Eventual, convergence: deadline, ..Shape::default() };
        let checkpoints = Checkpoints::new(&shape, through, false);
        let mut bench = Self { checkpoints, nodes, now: Duration::ZERO, sent: Vec::new(), has_paused: false };
        bench.acknowledge("write", "k", 1);
        bench
    }

    fn acknowledge(&mut self, f: &str, key: &str, value: i64) {
        for kind in [EventType::Invoke, EventType::Ok] {
            self.checkpoints.update(&event(0, kind, f, key, value.into()));
        }
    }

    fn next(&mut self, client: u64) -> Next {
        self.checkpoints.read(&Context { time: self.now, client, nodes: self.nodes })
    }

    /// Runs a checkpoint during the load. `respond` gets the time, the key and the node.
    fn checkpoint(&mut self, respond: impl Fn(Duration, &str, usize) -> Event) {
        assert!(self.checkpoints.begin());
        self.read_all(respond);
    }

    fn last_checkpoint(&mut self, respond: impl Fn(Duration, &str, usize) -> Event) {
        self.checkpoints.finish(&["k".into()]);
        self.read_all(respond);
    }

    fn read_all(&mut self, respond: impl Fn(Duration, &str, usize) -> Event) {
        self.sent.clear();
        for _ in 0..100_000 {
            match self.next(0) {
                Next::Op(op) => {
                    let response = respond(self.now, &op.key_text(), op.node.unwrap());
                    self.checkpoints.update(&Event { key: op.key.clone(), ..response });
                    self.sent.push((self.now, op));
                    self.now += Duration::from_millis(1);
                }
                Next::Wait(longest) => self.now += longest,
                Next::Done => return,
            }
            self.has_paused |= self.checkpoints.pauses_load();
        }
        panic!("it never ends");
    }

    fn count(&self, via: &str) -> usize {
        self.sent.iter().filter(|(_, op)| op.via.as_deref() == Some(via)).count()
    }

    fn nodes_read(&self) -> Vec<usize> {
        self.sent.iter().map(|(_, op)| op.node.unwrap()).collect()
    }

    fn is_closed(&self) -> bool {
        self.checkpoints.is_closed(&"k".into())
    }
}

#[test]
fn a_checkpoint_ends_early_only_if_the_replicas_agree_and_hold_every_write() {
    type Respond = fn(Duration, &str, usize) -> Event;
    // The responses; the second in which it ends; whether the load pauses; its final reads; whether the key is closed.
    let table: [(Respond, u64, bool, usize, bool); 6] = [
        (|_, _, _| holds(1), 0, false, 0, false),
        (|now, _, node| holds((node > 0 || now > SECOND / 2).then_some(1)), 0, false, 0, false),
        (|now, _, _| holds((now > 7 * SECOND).then_some(1)), 7, true, 0, false),
        (|_, _, node| holds((node > 0).then_some(1)), 12, true, 3, true),
        (|_, _, _| holds(()), 12, true, 3, true),
        (|_, _, node| if node > 0 { holds(1) } else { fails(json!("timeout")) }, 10, true, 0, false),
    ];
    for (row, (respond, second, has_paused, finals, is_closed)) in table.into_iter().enumerate() {
        let mut bench = Bench::new(Through::Replicas, BOUND, 3);
        bench.checkpoint(respond);
        let outcome = (bench.now.as_secs(), bench.has_paused, bench.count(FINAL), bench.is_closed());
        assert_eq!(outcome, (second, has_paused, finals, is_closed), "row {row}");
    }
}

#[test]
fn the_next_checkpoint_reads_only_undecided_keys_and_the_last_all_but_closed_ones() {
    type Respond = fn(Duration, &str, usize) -> Event;
    let table: [(Respond, usize, usize); 3] =
        [(|_, _, _| holds(1), 0, 6), (|_, _, _| fails(json!("timeout")), 3, 6), (|_, _, _| holds(()), 0, 0)];
    for (respond, next, last) in table {
        let mut bench = Bench::new(Through::Replicas, BOUND, 3);
        bench.checkpoint(respond);
        bench.checkpoint(|_, _, _| holds(1));
        assert_eq!(bench.sent.len(), next);
        bench.last_checkpoint(|_, _, _| holds(1));
        assert_eq!(bench.sent.len(), last);
    }
}

#[test]
fn replicas_that_are_still_coming_closer_get_final_reads_only_under_a_bound() {
    for (deadline, finals) in [(BOUND, 3), (Deadline::unbounded(BOUND.wait), 0)] {
        let mut bench = Bench::new(Through::Replicas, deadline, 3);
        (0..100).for_each(|element| bench.acknowledge("add", "s", element));
        bench.checkpoint(|now, key, _| match key {
            "k" => holds(1),
            _ if now < SECOND => fails(json!("timeout")),
            _ => holds((0..now.as_secs()).collect::<Vec<_>>()),
        });
        assert_eq!(bench.count(FINAL), finals);
    }
}

#[test]
fn the_last_checkpoint_confirms_agreement_with_final_reads_of_the_replicas_only() {
    let mut bench = Bench::new(Through::Replicas, BOUND, 5);
    bench.last_checkpoint(|_, _, node| if node < 3 { holds(1) } else { fails(json!(NOT_A_REPLICA)) });
    assert_eq!(bench.nodes_read(), [0, 1, 2, 3, 4, 0, 1, 2]);
    assert_eq!((bench.count(CHECKPOINT), bench.count(FINAL)), (5, 3));
    assert!(bench.sent.iter().all(|(_, op)| op.f == REPLICA_READ && op.consistency.is_none()));
}

#[test]
fn no_key_gets_final_reads_while_another_is_being_repaired() {
    let mut bench = Bench::new(Through::Replicas, BOUND, 3);
    bench.acknowledge("write", "hinted", 1);
    bench.checkpoints.finish(&["k".into(), "hinted".into()]);
    bench.read_all(|now, key, _| holds((key == "k" || now > 7 * SECOND).then_some(1)));
    let finals = bench.sent.iter().filter(|(_, op)| op.via.as_deref() == Some(FINAL));
    assert_eq!(Vec::from_iter(finals.map(|(at, _)| at.as_secs())), [7; 6]);
}

#[test]
fn under_session_guarantees_a_value_that_its_session_overwrote_is_waited_out() {
    for (promise, second) in [("sessions", 7), ("eventual", 0)] {
        let mut shape = Shape { mode: Mode::Eventual, promise: Some(promise.into()), ..Shape::default() };
        shape.terms.rules.ordered_writes = false;
        let checkpoints = Checkpoints::new(&shape, Through::Replicas, false);
        let mut bench = Bench { checkpoints, ..Bench::new(Through::Replicas, BOUND, 3) };
        [1, 2].into_iter().for_each(|value| bench.acknowledge("write", "k", value));
        bench.checkpoint(|now, _, _| holds(if now > 7 * SECOND { 2 } else { 1 }));
        assert_eq!(bench.now.as_secs(), second, "{promise}");
    }
}

#[test]
fn ordinary_final_reads_wait_until_stale_responses_are_over_and_repeat_on_one_endpoint() {
    let mut bench = Bench::new(Through::Reads, BOUND, 1);
    bench.last_checkpoint(|_, _, _| holds(1));
    let late = bench.sent.iter().filter(|(at, _)| *at >= SETTLES_WITHIN);
    assert_eq!((bench.sent.len(), late.count(), bench.count(FINAL)), (6, 3, 3));
}

#[test]
fn a_collected_tombstone_agrees_with_the_tombstone_and_with_nothing_else() {
    let state = |value: Value, version: &str| {
        let mut event = holds(value);
        event.extra_mut().version = Some(version.into());
        event
    };
    for (one, other, agree) in [
        (state(json!(null), "n1/1:2"), state(json!(null), ""), true),
        (state(json!(null), "n1/1:2"), state(json!(null), "n1/1:3"), false),
        (state(json!(1), "n1/1:1"), state(json!(null), ""), false),
        (state(json!([2, 10, 1]), "n1/1:1"), state(json!([1, 2, 10]), "n1/1:1"), true),
    ] {
        let mut bench = Bench::new(Through::Replicas, BOUND, 2);
        bench.checkpoints.update(&event(0, EventType::Invoke, "write", "k", Value::Null));
        bench.checkpoints.update(&event(0, EventType::Ok, "write", "k", Value::Null));
        bench.checkpoint(|_, _, node| [&one, &other][node].clone());
        assert_eq!(bench.is_closed(), !agree, "{one:?} {other:?}");
    }
}

#[test]
fn the_final_reads_wait_for_a_version_whose_only_copy_is_a_hint() {
    let state = |counter: u64| {
        let mut event = holds(counter);
        event.extra_mut().version = Some(format!("n1/1:{counter}").as_str().into());
        event.extra_mut().context = Some([("n1/1", counter)].into_iter().collect());
        event
    };
    let mut bench = Bench::new(Through::Replicas, BOUND, 3);
    bench.checkpoints.update(&Event { f: "write".into(), ..state(2) });
    bench.last_checkpoint(|now, _, _| state(if now > 7 * SECOND { 2 } else { 1 }));
    let finals = bench.sent.iter().filter(|(_, op)| op.via.as_deref() == Some(FINAL));
    assert_eq!(Vec::from_iter(finals.map(|(at, _)| at.as_secs())), [7; 3]);
}

#[test]
fn the_first_round_waits_for_open_writes_but_not_for_ever() {
    for completes in [true, false] {
        let mut bench = Bench::new(Through::Replicas, BOUND, 1);
        bench.checkpoints.update(&event(7, EventType::Invoke, "write", "k", json!(2)));
        assert!(bench.checkpoints.begin());
        assert_eq!(bench.next(0), Next::Wait(IDLE));
        if completes {
            bench.checkpoints.update(&event(7, EventType::Info, "write", "k", json!(2)));
        } else {
            bench.now += 11 * SECOND;
        }
        assert!(matches!(bench.next(0), Next::Op(_)));
    }
}

#[test]
fn a_cap_ends_the_reads() {
    let mut bench = Bench::new(Through::Replicas, BOUND, 3);
    bench.last_checkpoint(|_, _, _| fails(json!([crate::dynamodb::CAP_REACHED, "10"])));
    assert_eq!(bench.sent.len(), 1);
}

#[test]
fn workers_share_a_round_and_one_that_could_not_send_gets_its_read_again() {
    let mut bench = Bench::new(Through::Replicas, BOUND, 2);
    assert!(bench.checkpoints.begin());
    let nodes = [0, 0, 1, 2].map(|client| if let Next::Op(op) = bench.next(client) { op.node } else { None });
    assert_eq!(nodes, [Some(0), Some(0), Some(1), None]);
}
