//! Simulated objects of every model: long histories of many clients, with a few answers that are wrong.
//!
//! Each object is one JSON value, and each operation takes effect at a moment between its invocation and its end. An
//! object that fails answers from what it was some time ago, or forgets a change that it acknowledged.

use growler_checker::history::{Event, EventType, Process};
use rand::rngs::ChaCha8Rng;
use rand::{Rng, RngExt, SeedableRng};
use serde_json::{Value, json};

/// What is simulated. Shares are of operations.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Simulated {
    pub(crate) model: &'static str,
    pub(crate) ops: u64,
    pub(crate) clients: usize,
    /// How many values there are; unique ones if this is none.
    pub(crate) values: Option<u64>,
    /// The share that is never answered; half of those take effect.
    pub(crate) indeterminate: f64,
    /// The share that goes wrong.
    pub(crate) wrong: f64,
}

struct Open {
    process: u64,
    f: &'static str,
    argument: Value,
    answer: Option<Value>,
}

impl Simulated {
    pub(crate) fn events(&self, seed: u64) -> Vec<Event> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let (mut now, mut events, mut invoked) = (initial(self.model), Vec::new(), 0);
        let mut then = now.clone();
        let mut open: Vec<Open> = Vec::new();
        let mut processes = self.clients as u64;
        let mut free: Vec<u64> = (0..processes).collect();
        let mut push = |process: u64, kind, f: &str, value: Value| {
            let mut event = Event::new(Process::Client(process), kind, f, value);
            event.index = events.len() as u64;
            events.push(event);
        };
        while invoked < self.ops || !open.is_empty() {
            if rng.random_bool(0.05) {
                then.clone_from(&now);
            }
            if invoked < self.ops && !free.is_empty() && rng.random_bool(0.6) {
                let process = free.swap_remove(rng.random_range(0..free.len()));
                let value = self.values.map_or(invoked, |values| rng.random_range(0..values));
                let (f, argument) = call(self.model, &mut rng, value);
                push(process, EventType::Invoke, f, argument.clone());
                open.push(Open { process, f, argument, answer: None });
                invoked += 1;
                continue;
            }
            if open.is_empty() {
                continue;
            }
            let at = rng.random_range(0..open.len());
            let call = &mut open[at];
            if call.answer.is_none() {
                // What goes wrong happens to what the object was.
                let state = if rng.random_bool(self.wrong) { &mut then.clone() } else { &mut now };
                if let Some(answer) = apply(self.model, state, call.f, &call.argument) {
                    call.answer = Some(answer);
                } else if rng.random_bool(0.2) {
                    let call = open.swap_remove(at);
                    push(call.process, EventType::Fail, call.f, call.argument);
                    free.push(call.process);
                }
                continue;
            }
            let call = open.swap_remove(at);
            if rng.random_bool(self.indeterminate) {
                push(call.process, EventType::Info, call.f, call.argument);
                free.push(processes);
                processes += 1;
            } else {
                push(call.process, EventType::Ok, call.f, call.answer.unwrap_or_default());
                free.push(call.process);
            }
        }
        events
    }
}

fn initial(model: &str) -> Value {
    match model {
        "counter" | "mutex" => json!(0),
        "kv" => json!(""),
        "cas-register" => Value::Null,
        "multi-register" => json!({}),
        _ => json!([]),
    }
}

fn call(model: &str, rng: &mut impl Rng, value: u64) -> (&'static str, Value) {
    let kind = rng.random_range(0..10);
    match model {
        "counter" if kind < 6 => ("add", json!([-2, -1, 0, 1, 2, 3, 4][rng.random_range(0..7)])),
        "set" if kind < 6 => ("add", json!(value)),
        "set" if kind < 7 => ("remove", json!(value.saturating_sub(rng.random_range(0..9)))),
        "queue" | "unordered-queue" if kind < 5 => ("enqueue", json!(value)),
        "queue" | "unordered-queue" => ("dequeue", Value::Null),
        "kv" if kind < 1 => ("put", json!(format!("{value}:"))),
        "kv" if kind < 5 => ("append", json!(format!("{value} "))),
        "kv" => ("get", Value::Null),
        "cas-register" if kind < 3 => ("write", json!(value)),
        "cas-register" if kind < 5 => ("cas", json!([value.saturating_sub(rng.random_range(1..4)), value])),
        "mutex" => (if kind < 5 { "acquire" } else { "release" }, Value::Null),
        "multi-register" => {
            let one = ["x", "y", "z"][rng.random_range(0..3)];
            let other = ["x", "y", "z"][rng.random_range(0..3)];
            let steps = match kind {
                0..4 => json!([["r", one, null], ["r", other, null]]),
                4..7 => json!([["w", one, value]]),
                _ => json!([["r", one, null], ["w", other, value]]),
            };
            ("txn", steps)
        }
        _ => ("read", Value::Null),
    }
}

/// Lets an operation happen, and says what it answers; nothing if it cannot happen now.
fn apply(model: &str, state: &mut Value, f: &str, argument: &Value) -> Option<Value> {
    match (f, state) {
        ("add", sum @ Value::Number(_)) => *sum = json!(sum.as_i64()? + argument.as_i64()?),
        ("add" | "remove", Value::Array(elements)) => {
            elements.retain(|element| element != argument);
            elements.extend((f == "add").then(|| argument.clone()));
        }
        ("enqueue", Value::Array(elements)) => elements.push(argument.clone()),
        ("dequeue", Value::Array(elements)) => {
            let at = if model == "queue" { 0 } else { elements.len() / 2 };
            return Some(if elements.is_empty() { Value::Null } else { elements.remove(at) });
        }
        ("put" | "write", held) => *held = argument.clone(),
        ("cas", held) if *held == argument[0] => *held = argument[1].clone(),
        ("cas", _) => return None,
        ("append", Value::String(text)) => text.push_str(argument.as_str()?),
        ("acquire" | "release", held) => {
            if (*held == json!(1)) == (f == "acquire") {
                return None;
            }
            *held = json!(i32::from(f == "acquire"));
        }
        ("txn", state) => {
            let mut answer = argument.clone();
            for step in answer.as_array_mut()? {
                let register = step[1].as_str()?.to_owned();
                if step[0] == "w" {
                    state[register] = step[2].clone();
                } else {
                    step[2] = state[register].clone();
                }
            }
            return Some(answer);
        }
        (_, state) => return Some(state.clone()),
    }
    Some(argument.clone())
}
