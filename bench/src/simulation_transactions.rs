//! Transactions of a store that keeps its word, as Elle's benchmarks have them: a few keys are in use at a time, and each
//! is given up after some writes.

use std::collections::VecDeque;

use growler_checker::history::{Event, EventType, Process};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

/// Keys in use at a time.
const LIVE: usize = 10;
/// Writes after which a key is given up.
const WRITES: usize = 32;

/// A history of transactions.
#[derive(Debug, Clone, Copy)]
pub struct Transactions {
    /// How many there are.
    pub transactions: u32,
    /// How many clients issue them, one at a time each.
    pub clients: u32,
    /// Whether they append to lists, or else write to registers.
    pub lists: bool,
    /// Whether who writes to a register also says what it replaces.
    pub replaces: bool,
    /// The share that is never answered.
    pub unanswered: f64,
    /// The share of the reading transactions that see what was there some transactions ago.
    pub stale: f64,
}

impl Transactions {
    /// Lists, twenty clients, every answer right.
    pub const HEALTHY: Self = Self {
        transactions: 1_000_000,
        clients: 20,
        lists: true,
        replaces: false,
        unanswered: 0.0,
        stale: 0.0,
    };
}

/// What a client is at.
enum Client {
    Idle,
    /// It has asked for this.
    Called(Vec<Value>),
    /// It took place, and this will be the answer.
    Applied(Vec<Value>),
}

struct Key {
    name: usize,
    written: Vec<Value>,
}

impl Transactions {
    /// The events. Every transaction takes place at one moment between its call and its answer.
    #[must_use]
    pub fn run(&self, seed: u64) -> Vec<Event> {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut keys: Vec<Key> = (0..LIVE).map(|name| Key { name, written: Vec::new() }).collect();
        let mut given_up: VecDeque<Key> = VecDeque::new();
        let (mut next_key, mut next_value, mut begun) = (LIVE, 0_u32, 0);
        let mut clients: Vec<(u64, Client)> =
            (0..u64::from(self.clients)).map(|id| (id, Client::Idle)).collect();
        let mut events: Vec<Event> = Vec::with_capacity(2 * self.transactions as usize);
        let mut tell = |process, kind, steps: Vec<Value>| {
            let mut event = Event::new(Process::Client(process), kind, "txn", Value::Array(steps));
            event.index = events.len() as u64;
            event.time = event.index * 1_000;
            events.push(event);
        };
        let mut busy = 0;
        while begun < self.transactions || busy > 0 {
            let at = rng.random_range(0..clients.len());
            let (process, client) = &mut clients[at];
            match std::mem::replace(client, Client::Idle) {
                Client::Idle if begun == self.transactions => {}
                Client::Idle => {
                    let mut steps: Vec<Value> = Vec::new();
                    for _ in 0..1 + rng.random_range(0..4) / 2 {
                        let key = (rng.random_range(0.0_f64..1.0).powi(2) * LIVE as f64) as usize;
                        let is_write = rng.random_bool(0.5);
                        if !is_write || self.replaces {
                            steps.push(json!(["r", keys[key].name, null]));
                        }
                        if is_write {
                            next_value += 1;
                            let act = if self.lists { "append" } else { "w" };
                            steps.push(json!([act, keys[key].name, next_value]));
                        }
                    }
                    tell(*process, EventType::Invoke, steps.clone());
                    (*client, begun, busy) = (Client::Called(steps), begun + 1, busy + 1);
                }
                Client::Called(mut steps) => {
                    let is_stale = self.stale > 0.0 && rng.random_bool(self.stale);
                    for step in &mut steps {
                        // A key may have been given up since it was named.
                        let key = keys.iter_mut().chain(&mut given_up).find(|key| step[1] == key.name);
                        let Some(key) = key else {
                            unreachable!("clients are fewer than keys are remembered")
                        };
                        if step[0] != "r" {
                            key.written.push(step[2].clone());
                            continue;
                        }
                        let seen = key.written.len().saturating_sub(usize::from(is_stale) * 3);
                        step[2] = match self.lists {
                            true => Value::Array(key.written[..seen].to_vec()),
                            false => {
                                seen.checked_sub(1).map_or(Value::Null, |last| key.written[last].clone())
                            }
                        };
                    }
                    *client = Client::Applied(steps);
                    for key in keys.iter_mut().filter(|key| key.written.len() >= WRITES) {
                        given_up
                            .push_front(std::mem::replace(key, Key { name: next_key, written: Vec::new() }));
                        given_up.truncate(self.clients as usize * 4);
                        next_key += 1;
                    }
                }
                Client::Applied(steps) => {
                    busy -= 1;
                    if self.unanswered > 0.0 && rng.random_bool(self.unanswered) {
                        tell(*process, EventType::Info, steps);
                        *process += u64::from(self.clients);
                    } else {
                        tell(*process, EventType::Ok, steps);
                    }
                }
            }
        }
        events
    }
}
