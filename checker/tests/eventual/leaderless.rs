//! Simulates leaderless stores that order writes by wall clocks, Lamport clocks or version vectors, under partitions and
//! skew. Their responses carry no versions.
//!
//! A node's state is the set of writes that it has received, so a merge is a union. Each element of a set is a register of
//! its own, which a remove deletes.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::history::{Event, EventType, Process};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

const NODES: usize = 3;
const CLIENTS: usize = 4;
const STEPS: usize = 160;

/// The keys that are written again and again. Those with higher numbers are written once.
const BUSY_KEYS: usize = 2;

/// How a store chooses between the writes of an item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Clock {
    Wall,
    Lamport,
    /// It keeps concurrent writes, and a read shows an arbitrary one of them.
    Vector,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// One write of a key that is written once, or one add, is acknowledged and not stored.
    DropsAWrite,
    /// The last node is cut off halfway, and receives nothing after the heal.
    NeverRepairs,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Design {
    pub(crate) clock: Clock,
    pub(crate) has_sets: bool,
    /// A node first catches up with what its client has seen, and never goes back in time. That makes it causal.
    pub(crate) keeps_sessions: bool,
    pub(crate) bug: Option<Bug>,
}

pub(crate) struct Run {
    pub(crate) events: Vec<Event>,
    /// Whether the nodes finally differ on a key that had no indeterminate write.
    pub(crate) has_diverged: bool,
}

/// A key, and an element if it is a set.
type Item = (usize, Option<usize>);

type Received = BTreeSet<usize>;

struct Write {
    item: Item,
    value: Value,
    rank: (i64, usize),
    /// What its node had received.
    past: Received,
}

#[derive(Default)]
struct Client {
    process: u64,
    node: usize,
    seen: Received,
}

struct Store {
    design: Design,
    rng: ChaCha8Rng,
    writes: Vec<Write>,
    nodes: [Received; NODES],
    skew_ms: [i64; NODES],
    cut: Option<usize>,
    is_last_node_abandoned: bool,
    has_dropped: bool,
    clients: Vec<Client>,
    keys: usize,
    timed_out_keys: BTreeSet<usize>,
    time_ms: u64,
    events: Vec<Event>,
}

pub(crate) fn run(design: Design, seed: u64) -> Run {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut store = Store {
        design,
        skew_ms: std::array::from_fn(|_| rng.random_range(-200..200)),
        rng,
        writes: Vec::new(),
        nodes: Default::default(),
        cut: None,
        is_last_node_abandoned: false,
        has_dropped: false,
        clients: (0..CLIENTS as u64).map(|process| Client { process, ..Client::default() }).collect(),
        keys: BUSY_KEYS,
        timed_out_keys: BTreeSet::new(),
        time_ms: 0,
        events: Vec::new(),
    };
    (0..STEPS).for_each(|step| store.step(step));
    store.finish()
}

impl Store {
    fn step(&mut self, step: usize) {
        self.is_last_node_abandoned = self.design.bug == Some(Bug::NeverRepairs) && step >= STEPS / 2;
        let (client, key) = (self.rng.random_range(0..CLIENTS), self.rng.random_range(0..BUSY_KEYS));
        if step.is_multiple_of(20) {
            return self.write_once(client);
        }

        match self.rng.random_range(0..20) {
            0 => self.toggle_partition(),
            1..4 => {
                let (from, to) = (self.rng.random_range(0..NODES), self.rng.random_range(0..NODES));
                self.gossip(from, to);
            }
            4..10 => self.read(client, key),
            10..12 => self.read(client, self.keys - 1),
            12..14 => self.delete(client, key),
            _ => self.put(client, key, true),
        }
    }

    fn toggle_partition(&mut self) {
        let (f, node) = match self.cut.take() {
            Some(node) => ("heal-partition", node),
            None => ("partition", *self.cut.insert(self.rng.random_range(0..NODES))),
        };
        self.record(Event::new(Process::Nemesis, EventType::Info, f, json!({"targets": [name(node)]})));
    }

    fn gossip(&mut self, from: usize, to: usize) {
        let is_cut = self.cut.is_some_and(|node| node == from || node == to);
        let is_abandoned = self.is_last_node_abandoned && to == NODES - 1;
        if !is_cut && !is_abandoned {
            let received = self.nodes[from].clone();
            self.nodes[to].extend(received);
        }
    }

    /// Chooses the client's next node.
    fn connect(&mut self, client: usize) -> usize {
        let node = self.rng.random_range(0..NODES);
        self.clients[client].node = node;
        if self.design.keeps_sessions {
            self.nodes[node].extend(&self.clients[client].seen);
        }
        node
    }

    fn write_once(&mut self, client: usize) {
        self.keys += 1;
        let drops = self.design.bug == Some(Bug::DropsAWrite) && !self.has_dropped && self.keys > 4;
        if !drops {
            return self.put(client, self.keys - 1, false);
        }

        self.has_dropped = true;
        let f = if self.design.has_sets { "add" } else { "write" };
        let event = self.invoke(client, self.keys - 1, f, json!(-1));
        self.record(Event { kind: EventType::Ok, ..event });
    }

    fn put(&mut self, client: usize, key: usize, may_time_out: bool) {
        let value = self.writes.len();
        let (f, element) = if self.design.has_sets { ("add", Some(value)) } else { ("write", None) };
        self.write(client, (key, element), f, json!(value), may_time_out);
    }

    fn delete(&mut self, client: usize, key: usize) {
        if !self.design.has_sets {
            return self.write(client, (key, None), "write", Value::Null, true);
        }
        if let Some(last) = self.writes.iter().rfind(|write| write.item.0 == key) {
            self.write(client, last.item, "remove", Value::Null, true);
        }
    }

    fn write(&mut self, client: usize, item: Item, f: &str, value: Value, may_time_out: bool) {
        let node = self.connect(client);
        let argument = item.1.map_or_else(|| value.clone(), Value::from);
        let mut event = self.invoke(client, item.0, f, argument);
        let old = self.value(node, item);

        let times_out = may_time_out && self.rng.random_bool(0.04);
        if !times_out || self.rng.random() {
            let (rank, past) = (self.rank(node), self.nodes[node].clone());
            self.nodes[node].insert(self.writes.len());
            self.writes.push(Write { item, value, rank, past });
        }

        if times_out {
            self.timed_out_keys.insert(item.0);
            self.clients[client].process += CLIENTS as u64;
            return self.record(Event { kind: EventType::Info, ..event });
        }
        self.clients[client].seen = self.nodes[node].clone();
        event.observed = (item.1.is_none() && self.rng.random()).then(|| old.into());
        self.record(Event { kind: EventType::Ok, ..event });
    }

    fn rank(&mut self, node: usize) -> (i64, usize) {
        let next = self.nodes[node].iter().map(|&id| self.writes[id].rank.0 + 1).max().unwrap_or(0);
        let wall = self.time_ms.cast_signed() + self.skew_ms[node];
        let rank = match self.design.clock {
            Clock::Wall if self.design.keeps_sessions => wall.max(next),
            Clock::Wall => wall,
            Clock::Lamport => next,
            Clock::Vector => self.rng.random_range(0..1_000_000),
        };
        (rank, node)
    }

    fn value(&self, node: usize, item: Item) -> Value {
        let held = || self.nodes[node].iter().copied().filter(|&id| self.writes[id].item == item);
        let is_replaced = |id: &usize| held().any(|other| self.writes[other].past.contains(id));
        let live = held().filter(|id| self.design.clock != Clock::Vector || !is_replaced(id));
        live.max_by_key(|&id| self.writes[id].rank).map_or(Value::Null, |id| self.writes[id].value.clone())
    }

    fn result(&self, node: usize, key: usize) -> Value {
        if !self.design.has_sets {
            return self.value(node, (key, None));
        }
        let items: BTreeSet<Item> = self.writes.iter().map(|write| write.item).collect();
        let values = items.into_iter().filter(|item| item.0 == key).map(|item| self.value(node, item));
        values.filter(|value| !value.is_null()).collect()
    }

    fn read(&mut self, client: usize, key: usize) {
        let node = self.connect(client);
        let event = self.invoke(client, key, "read", Value::Null);
        self.clients[client].seen = self.nodes[node].clone();
        self.record(Event { kind: EventType::Ok, value: self.result(node, key).into(), ..event });
    }

    fn invoke(&mut self, client: usize, key: usize, f: &str, argument: Value) -> Event {
        let Client { process, node, .. } = self.clients[client];
        let mut event = Event::new(Process::Client(process), EventType::Invoke, f, argument);
        (event.key, event.node) = (Some(format!("k{key}").into()), Some(name(node).into()));
        self.record(event.clone());
        event
    }

    fn record(&mut self, event: Event) {
        self.time_ms += self.rng.random_range(1..4);
        self.events.push(Event { index: self.events.len() as u64, time: self.time_ms * 1_000_000, ..event });
    }

    /// Heals, lets the nodes exchange all that they have, and reads every key through every node.
    fn finish(mut self) -> Run {
        if self.cut.is_some() {
            self.toggle_partition();
        }
        for from in 0..NODES {
            (0..NODES).for_each(|to| self.gossip(from, to));
        }
        self.time_ms += 10_000;

        let mut results: BTreeMap<usize, BTreeSet<String>> = BTreeMap::new();
        for (key, node) in (0..self.keys).flat_map(|key| (0..NODES).map(move |node| (key, node))) {
            self.clients[node].node = node;
            let event = self.invoke(node, key, "read", Value::Null);
            let result = self.result(node, key);
            results.entry(key).or_default().insert(result.to_string());
            self.record(Event { kind: EventType::Ok, value: result.into(), ..event });
        }

        let has_diverged =
            results.iter().any(|(key, all)| all.len() > 1 && !self.timed_out_keys.contains(key));
        Run { events: self.events, has_diverged }
    }
}

fn name(node: usize) -> String {
    format!("n{}", node + 1)
}
