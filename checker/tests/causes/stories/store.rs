//! A store of one object on two nodes, which records what its clients see.

use std::collections::BTreeMap;

use growler_checker::history::{Event, EventType, HistoryBuilder};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::dialect::{Dialect, Request};

pub(super) const NODES: [&str; 2] = ["east", "west"];
/// A lagging read returns one of this many latest states.
const LAG: usize = 5;
const MINUTE: u64 = 60_000_000_000;

enum Call {
    Read,
    Write(u64),
    Answered(Value),
}

pub(super) struct Store {
    dialect: Dialect,
    history: HistoryBuilder,
    random: ChaCha8Rng,
    /// The process of each client.
    processes: Vec<u64>,
    writes: u64,
    /// Whether the load is over.
    is_final: bool,
    /// The writes that are in effect.
    pub(super) state: Vec<u64>,
}

impl Store {
    pub(super) fn new(dialect: Dialect, clients: u64, seed: u64) -> Self {
        let history = HistoryBuilder::new();
        Self {
            dialect,
            history: if dialect == Dialect::Regions { history.on("k") } else { history },
            random: ChaCha8Rng::seed_from_u64(seed),
            processes: (0..clients).collect(),
            writes: 0,
            is_final: false,
            state: Vec::new(),
        }
    }

    fn record(&mut self, node: &'static str, step: impl FnOnce(HistoryBuilder) -> HistoryBuilder) {
        self.history = step(std::mem::take(&mut self.history)).edit(|event| {
            event.node = Some(node.into());
            if self.is_final {
                event.time += MINUTE;
                event.via = Some("final".into());
            }
            if self.dialect == Dialect::Regions {
                event.via = Some(node.into());
            }
        });
    }

    /// The first client makes a request while no other is open.
    fn alone(&mut self, node: &'static str, (f, argument): Request, end: EventType, result: Value) {
        let process = self.processes[0];
        self.record(node, |history| history.invoke(process, f, argument));
        self.record(node, |history| match end {
            EventType::Ok => history.ok(process, result),
            EventType::Fail => history.fail(process),
            _ => history.info(process),
        });
        if end == EventType::Info {
            self.processes[0] += self.processes.len() as u64;
        }
    }

    /// Applies a write, whatever its client is told.
    pub(super) fn write(&mut self, write: u64, end: EventType) {
        let result = self.dialect.acknowledgement(write, &self.state);
        self.state.push(write);
        self.alone(NODES[0], self.dialect.write(write), end, result);
    }

    /// Reads the state without its last writes.
    fn observe(&mut self, lag: usize) -> Value {
        let visible = self.state.len().saturating_sub(lag);
        let result = self.dialect.result(&self.state[..visible]);
        if self.dialect == Dialect::Queue {
            self.state.drain(..visible);
        }
        result
    }

    pub(super) fn read(&mut self) {
        let result = self.observe(0);
        self.alone(NODES[0], self.dialect.read(), EventType::Ok, result);
    }

    /// All clients make this many requests. These shares of them write, and of the reads lag.
    pub(super) fn traffic(&mut self, mut requests: usize, writing: f64, lagging: f64) {
        let mut open: BTreeMap<u64, Call> = BTreeMap::new();
        while requests > 0 || !open.is_empty() {
            let process = self.processes[self.random.random_range(0..self.processes.len())];
            let next = match open.remove(&process) {
                None if requests == 0 => continue,
                None => {
                    requests -= 1;
                    self.invoke(process, writing)
                }
                Some(Call::Read) => {
                    let lag =
                        if self.random.random_bool(lagging) { self.random.random_range(0..LAG) } else { 0 };
                    Call::Answered(self.observe(lag))
                }
                Some(Call::Write(write)) => {
                    let result = self.dialect.acknowledgement(write, &self.state);
                    self.state.push(write);
                    Call::Answered(result)
                }
                Some(Call::Answered(result)) => {
                    self.record(NODES[0], |history| history.ok(process, result));
                    continue;
                }
            };
            open.insert(process, next);
        }
    }

    fn invoke(&mut self, process: u64, writing: f64) -> Call {
        let is_write = self.random.random_bool(writing);
        self.writes += u64::from(is_write);
        let (f, argument) = if is_write { self.dialect.write(self.writes) } else { self.dialect.read() };
        self.record(NODES[0], |history| history.invoke(process, f, argument));
        if is_write { Call::Write(self.writes) } else { Call::Read }
    }

    /// Reads a node, long after the load.
    pub(super) fn final_read(&mut self, node: &'static str, end: EventType) {
        self.is_final = true;
        let request =
            if self.dialect == Dialect::Regions { ("final-read", Value::Null) } else { self.dialect.read() };
        let result = self.observe(0);
        self.alone(node, request, end, result);

        // Only an empty poll shows where a log ends.
        if self.dialect == Dialect::Log && end == EventType::Ok && !self.state.is_empty() {
            self.alone(node, ("poll", json!(self.state.len())), end, json!([]));
        }
    }

    pub(super) fn events(self) -> Vec<Event> {
        self.history.events()
    }
}
