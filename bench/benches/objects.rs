//! What it costs to judge counters and locks, from recorded events to a verdict, and how much memory.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use growler_bench::checks::{Bounds, Case, measure};
use growler_checker::checks_for;
use growler_checker::history::{Event, EventType, Key, Process};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

/// What is promised for a million operations.
const BOUNDS: Bounds = Bounds::USUAL;

/// Clients, each with one operation open at a time.
const CLIENTS: usize = 24;

/// Objects.
const KEYS: usize = 1_000;

/// Objects that clients share: what a client asks next, and what comes of it.
trait Objects {
    /// The object, the function and its argument.
    fn ask(&mut self, client: usize, random: &mut ChaCha8Rng) -> (usize, &'static str, Value);

    /// How it ends, its value then, and what it found.
    fn answer(&mut self, client: usize, key: usize, asked: &Event) -> (EventType, Value, Option<Value>);
}

/// Two of three operations add one.
struct Counters(Vec<i64>);

impl Objects for Counters {
    fn ask(&mut self, _client: usize, random: &mut ChaCha8Rng) -> (usize, &'static str, Value) {
        let key = random.random_range(0..KEYS);
        if random.random_ratio(2, 3) { (key, "add", 1.into()) } else { (key, "read", Value::Null) }
    }

    fn answer(&mut self, _client: usize, key: usize, asked: &Event) -> (EventType, Value, Option<Value>) {
        let count = &mut self.0[key];
        if asked.value.is_null() {
            return (EventType::Ok, (*count).into(), None);
        }
        *count += 1;
        (EventType::Ok, asked.value.to_value(), Some((*count - 1).into()))
    }
}

/// Each client takes a lock, gives it back, and goes to the next one.
struct Locks {
    /// The token of the last holder, and whether he still is.
    tokens: Vec<(i64, bool)>,
    /// What each client holds.
    held: Vec<Option<(usize, i64)>>,
}

impl Objects for Locks {
    fn ask(&mut self, client: usize, random: &mut ChaCha8Rng) -> (usize, &'static str, Value) {
        match self.held[client] {
            Some((key, token)) => (key, "release", token.into()),
            None => (random.random_range(0..KEYS), "acquire", Value::Null),
        }
    }

    fn answer(&mut self, client: usize, key: usize, asked: &Event) -> (EventType, Value, Option<Value>) {
        let (token, is_held) = &mut self.tokens[key];
        if self.held[client].take().is_some() {
            *is_held = false;
            return (EventType::Ok, asked.value.to_value(), None);
        }
        if std::mem::replace(is_held, true) {
            return (EventType::Fail, Value::Null, None);
        }
        *token += 1;
        self.held[client] = Some((key, *token));
        (EventType::Ok, (*token).into(), None)
    }
}

/// Clients who ask objects at random. Each operation takes effect at its answer.
fn simulate(operations: u32, mut objects: impl Objects) -> Vec<Event> {
    let mut random = ChaCha8Rng::seed_from_u64(1);
    let most = 2 * operations as usize;
    let mut events: Vec<Event> = Vec::with_capacity(most);
    let mut open: Vec<Option<(usize, Event)>> = vec![None; CLIENTS];
    let mut turns: BinaryHeap<_> = (0..CLIENTS).map(|client| Reverse((client as u64, client))).collect();
    while let Some(Reverse((time, client))) = turns.pop() {
        let event = match open[client].take() {
            Some((key, asked)) => {
                let (kind, value, observed) = objects.answer(client, key, &asked);
                Event { kind, value: value.into(), observed: observed.map(Box::new), time, ..asked }
            }
            None if events.len() + CLIENTS > most => continue,
            None => {
                let (key, f, value) = objects.ask(client, &mut random);
                let mut asked = Event::new(Process::Client(client as u64), EventType::Invoke, f, value);
                (asked.key, asked.time) = (Some(Key::from(format!("k{key}"))), time);
                open[client] = Some((key, asked.clone()));
                asked
            }
        };
        events.push(event);
        turns.push(Reverse((time + random.random_range(1..20_000), client)));
    }
    for (index, event) in (0..).zip(&mut events) {
        event.index = index;
    }
    events
}

fn main() {
    let case = |about, model: &str, events: fn(u32) -> Vec<Event>| Case {
        about,
        events: Box::new(events),
        checks: checks_for(model, "linearizable").expect("a model and its promise"),
    };
    let cases = [
        case("1,000 counters, 24 clients", "counter", |n| simulate(n, Counters(vec![0; KEYS]))),
        case("1,000 locks, 24 clients", "mutex", |n| {
            simulate(n, Locks { tokens: vec![(0, false); KEYS], held: vec![None; CLIENTS] })
        }),
    ];
    measure("objects", BOUNDS, &cases);
}
