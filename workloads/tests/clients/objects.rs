//! The generators and the protocol of locks, queues, logs and unique IDs, on a clock that the test moves.

use std::time::Duration;

use growler_checker::history::{Event, EventType, Process};
use growler_checker::promise::Terms;
use growler_workloads::external::ExternalWorkload;
use growler_workloads::generator::invocation;
use growler_workloads::tables::Tables;
use growler_workloads::workload::{Context, Deadline, Generator, Invocation, Mode, Next, Popularity, Shape};
use serde_json::{Value, json};

const PATIENCE: Duration = Duration::from_secs(5);

fn workload(name: &str) -> ExternalWorkload {
    let shape = Shape {
        keys: 1,
        popularity: Popularity::Uniform,
        ops_per_key: 1_000,
        concurrency: 1,
        seed: 1,
        tables: Tables::own(""),
        mode: Mode::Strong,
        terms: Terms::default(),
        convergence: Deadline::bound(PATIENCE),
        recovery: PATIENCE,
        distrusts_images: false,
        clocks_jump: false,
        catch_up: Deadline::bound(PATIENCE),
        ..Shape::default()
    };
    ExternalWorkload::new(name, &shape).unwrap()
}

/// One client of a generator.
struct Client {
    generator: Box<dyn Generator>,
    context: Context,
}

impl Client {
    fn new(name: &str, nodes: usize) -> Self {
        Self {
            generator: workload(name).generator(&[]),
            context: Context { time: Duration::ZERO, client: 0, nodes },
        }
    }

    /// Waits for the next operation, and invokes it. None at the end.
    fn invoke(&mut self) -> Option<Invocation> {
        loop {
            assert!(self.context.time < Duration::from_secs(3_600), "the generator does not end");
            self.context.time += Duration::from_millis(1);
            match self.generator.next(&self.context) {
                Next::Op(op) => {
                    self.record(&op, EventType::Invoke, op.value.clone());
                    return Some(op);
                }
                Next::Wait(longest) => self.context.time += longest,
                Next::Done => return None,
            }
        }
    }

    fn record(&mut self, op: &Invocation, kind: EventType, value: Value) {
        let event = Event::new(Process::Client(0), kind, op.f.clone(), value);
        self.generator.update(&Event { key: op.key.clone(), ..event });
    }
}

/// How long after its acquire each of 200 grants under this token is released, if it is.
fn holds(token: &Value) -> Vec<Duration> {
    let (mut client, mut holds) = (Client::new("mutex", 1), Vec::new());
    let mut op = client.invoke().unwrap();
    for _ in 0..200 {
        assert_eq!((op.f.as_str(), &op.value), ("acquire", &json!({"lease_ms": 3000})));
        let (lock, began) = (op.key.clone(), client.context.time);
        client.record(&op, EventType::Ok, token.clone());
        op = client.invoke().unwrap();
        if op.f == "release" {
            assert_eq!((&op.key, &op.value), (&lock, token));
            holds.push(client.context.time.saturating_sub(began));
            client.record(&op, EventType::Info, token.clone());
            op = client.invoke().unwrap();
        }
    }
    holds
}

#[test]
fn locks_are_held_briefly_for_long_and_beyond_the_lease() {
    let with_token = holds(&json!(7));
    assert_eq!(with_token.len(), 200);
    for range in [0..10, 2_000..3_000, 3_000..5_000] {
        assert!(with_token.iter().any(|hold| range.contains(&hold.as_millis())), "{range:?}");
    }
}

/// The final polls of a log of 20 operations, whose node is `behind` for so long: the records left unread, and the time taken.
fn final_polls(behind: Duration) -> (usize, Duration) {
    let (mut client, mut records, mut position) = (Client::new("log", 1), Vec::new(), 0);
    for _ in 0..20 {
        let op = client.invoke().unwrap();
        if op.f == "append" {
            client.record(&op, EventType::Ok, json!([records.len(), op.value]));
            records.push(json!([records.len(), op.value]));
        } else {
            assert_eq!(op.value, position, "a consumer polls on from its last offset");
            client.record(&op, EventType::Ok, json!(records[position..]));
            position = records.len();
        }
    }
    client.generator.finish();
    let (began, mut position) = (client.context.time, 0);
    while let Some(op) = client.invoke() {
        assert_eq!((op.f.as_str(), op.via.as_deref(), &op.value), ("poll", Some("final"), &json!(position)));
        assert!(workload("log").call(&op).unwrap().line(1).contains(r#""final":true"#));
        let shown = records.get(position).filter(|_| client.context.time >= began + behind);
        client.record(&op, EventType::Ok, json!(Vec::from_iter(shown)));
        position += usize::from(shown.is_some());
    }
    (records.len() - position, client.context.time.saturating_sub(began))
}

#[test]
fn final_polls_wait_for_acknowledged_records_until_the_deadline() {
    let (unread, took) = final_polls(Duration::from_secs(2));
    assert!(unread == 0 && took < PATIENCE, "{unread} {took:?}");
    let (unread, took) = final_polls(Duration::from_secs(600));
    assert!(unread > 0 && (PATIENCE..PATIENCE * 2).contains(&took), "{unread} {took:?}");
}

#[test]
fn final_polls_wait_for_a_record_that_was_polled_but_never_acknowledged() {
    let (mut client, mut appended) = (Client::new("log", 1), None);
    let records = loop {
        let op = client.invoke().unwrap();
        match (op.f.as_str(), &appended) {
            ("append", _) => {
                client.record(&op, EventType::Info, op.value.clone());
                appended = Some(json!([[0, op.value]]));
            }
            (_, None) => client.record(&op, EventType::Ok, json!([])),
            (_, Some(records)) => {
                client.record(&op, EventType::Ok, records.clone());
                break records.clone();
            }
        }
    };
    client.generator.finish();
    for result in [json!([]), json!([]), records, json!([])] {
        let op = client.invoke().expect("the node is only behind");
        client.record(&op, EventType::Ok, result);
    }
    assert!(client.invoke().is_none());
}

#[test]
fn a_drain_waits_for_the_load_and_tries_every_node_before_it_gives_up() {
    let mut client = Client::new("queue", 5);
    let open = client.invoke().unwrap();
    client.generator.finish();
    assert!(matches!(client.generator.next(&Context { client: 1, ..client.context }), Next::Wait(_)));
    client.record(&open, EventType::Info, Value::Null);
    let mut asked = [false; 5];
    while let Some(op) = client.invoke() {
        assert_eq!((op.f.as_str(), &op.key), ("dequeue", &open.key));
        asked[op.node.unwrap()] = true;
        client.record(&op, EventType::Fail, Value::Null);
    }
    assert_eq!(asked, [true; 5]);
}

#[test]
fn a_result_is_left_to_the_checks_unless_it_is_missing_or_rounded() {
    let cases: [(&str, &str, &[&str], &[&str]); 5] = [
        ("mutex", "acquire", &["7", "\"me\"", "true", "1.5", "[7]"], &["null"]),
        ("queue", "dequeue", &["7", "null", "\"7\"", "[]"], &[]),
        ("log", "append", &["0", "null", "-1", "\"0\"", "1.5"], &[]),
        ("log", "poll", &["[]", "null", "[[5,1],[2,1]]", "[1]", "[[1]]", "[[-1,1]]", "[[1,null]]"], &[]),
        ("unique-ids", "generate", &["1", "\"a\"", "[\"n1\",2]"], &["null", "0.5", "[36893488147419103232]"]),
    ];
    for (name, f, valid, invalid) in cases {
        let call = workload(name).call(&invocation(f, Value::Null)).unwrap();
        let is_valid =
            |value| call.reply(1, format!(r#"{{"id":1,"type":"ok","value":{value}}}"#).as_bytes()).is_ok();
        assert!(valid.iter().all(is_valid) && !invalid.iter().any(is_valid), "{f}");
        assert!(call.reply(1, br#"{"id":1,"type":"ok"}"#).is_err(), "{f}: a missing value is not null");
    }
}
