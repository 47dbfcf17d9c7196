//! Drives a generator against the simulated store, with faults and checkpoints, and records the history.

use std::time::Duration;

use growler_checker::history::{Event, EventType, Key, Number, Process};
use growler_workloads::workload::{Context, Disturbance, Generator, Invocation, Next};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use super::store::{Design, Store};

/// Every client sends one operation in each tick.
const TICK: Duration = Duration::from_millis(20);
const CLIENTS: u64 = 3;

/// Each fault's two events, and the skew that it sets in milliseconds.
const FAULTS: [(&str, &str, i64); 7] = [
    ("partition", "heal-partition", 0),
    ("kill", "start", 0),
    ("clock", "reset-clock", 300_000),
    ("partition", "heal-partition", 0),
    ("clock", "reset-clock", -300_000),
    ("kill", "start", 0),
    ("partition", "heal-partition", 0),
];

struct Run {
    design: Design,
    store: Store,
    generator: Box<dyn Generator>,
    rng: ChaCha8Rng,
    now: Duration,
    events: Vec<Event>,
    /// The current process of each client.
    processes: Vec<u64>,
    /// The writes that have timed out, with the time at which each reaches its node.
    late: Vec<(Duration, usize, Key, Value)>,
}

pub(super) fn run(design: Design, generator: Box<dyn Generator>, seed: u64) -> Vec<Event> {
    let mut run = Run {
        design,
        store: Store::new(design),
        generator,
        rng: ChaCha8Rng::seed_from_u64(seed),
        now: Duration::ZERO,
        events: Vec::new(),
        processes: (0..CLIENTS).collect(),
        late: Vec::new(),
    };
    run.load(Duration::from_secs(5));
    for number in 0..FAULTS.len() {
        run.fault(number);
        // A slow store has fewer checkpoints, so faults also follow each other before it has converged.
        if number == 0 || run.rng.random() {
            run.generator.begin_checkpoint();
        }
        while run.generator.checkpoint().is_some() {
            run.tick();
        }
        run.load(Duration::from_millis(600));
    }

    run.generator.finish();
    while run.tick() {}
    run.events
}

impl Run {
    fn load(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.tick();
        }
    }

    fn fault(&mut self, number: usize) {
        let ((begin, end, skew_ms), node) = (FAULTS[number], self.rng.random_range(0..self.design.nodes));
        let fault = json!({"fault": number, "targets": [format!("n{node}")], "injection_ns": 0});
        let target = &mut self.store.nodes[node];
        (target.is_down, target.is_isolated, target.skew_ms) =
            (begin == "kill", begin == "partition", skew_ms);
        let disturbance = Disturbance {
            away: Vec::from_iter((skew_ms == 0).then_some(node)),
            isolated: Vec::from_iter(target.is_isolated.then_some(node)),
            is_skewed: skew_ms != 0,
        };
        self.record(Event::new(Process::Nemesis, EventType::Info, begin, fault.clone()));
        self.generator.follow(&disturbance);
        self.load(Duration::from_millis(2_500));

        let target = &mut self.store.nodes[node];
        (target.is_isolated, target.skew_ms) = (false, 0);
        if target.is_down {
            self.store.restart(node);
        }
        self.record(Event::new(Process::Nemesis, EventType::Info, end, fault));
        self.generator.follow(&Disturbance::default());
    }

    /// Lets each client send an operation. False once the generator is done.
    fn tick(&mut self) -> bool {
        self.now += TICK;
        assert!(self.now < Duration::from_secs(900), "the run never ends");
        self.store.tick(self.now);
        for (_, node, key, value) in self.late.extract_if(.., |(due, ..)| *due <= self.now) {
            if !self.store.nodes[node].is_down {
                self.store.write(node, &key, value, self.now);
            }
        }

        let (mut open, mut is_done) = (Vec::new(), true);
        for client in 0..CLIENTS {
            let next = self.next(client);
            is_done &= next == Next::Done;
            if let Next::Op(op) = next {
                let invocation = self.invocation(client, &op);
                self.record(invocation.clone());
                open.push((client, op, invocation));
            }
        }

        self.now += Duration::from_millis(1);
        for (client, op, invocation) in open {
            let (kind, value) = self.serve(&op);
            self.processes[client as usize] += if kind == EventType::Info { CLIENTS } else { 0 };
            self.record(Event { kind, value: value.into(), ..invocation });
        }
        !is_done
    }

    fn next(&mut self, client: u64) -> Next {
        let context = Context { time: self.now, client, nodes: self.design.nodes };
        if let Some(checkpoint) = self.generator.checkpoint().filter(|one| client != 1 || one.pauses_load()) {
            match checkpoint.read(&context) {
                Next::Op(read) => return Next::Op(read),
                Next::Wait(longest) if checkpoint.pauses_load() => return Next::Wait(longest),
                Next::Wait(_) | Next::Done => {}
            }
        }
        self.generator.next(&context)
    }

    fn invocation(&self, client: u64, op: &Invocation) -> Event {
        let process = Process::Client(self.processes[client as usize]);
        Event {
            client: Number::new(client),
            key: op.key.clone(),
            consistency: op.consistency,
            via: op.via.clone(),
            node: Some(format!("n{}", op.node.unwrap()).into()),
            ..Event::new(process, EventType::Invoke, op.f.clone(), op.value.clone())
        }
    }

    fn serve(&mut self, op: &Invocation) -> (EventType, Value) {
        let (node, key, value) = (op.node.unwrap(), op.key.as_ref().unwrap(), op.value.clone());
        if self.store.nodes[node].is_down {
            (EventType::Fail, value)
        } else if op.f == "read" {
            self.store.read(node, key).map_or((EventType::Fail, value), |value| (EventType::Ok, value))
        } else if self.design.has_late_writes && self.rng.random_ratio(1, 50) {
            self.late.push((self.now + Duration::from_secs(20), node, key.clone(), value.clone()));
            (EventType::Info, value)
        } else {
            self.store.write(node, key, value.clone(), self.now);
            (EventType::Ok, value)
        }
    }

    fn record(&mut self, mut event: Event) {
        (event.index, event.time) = (self.events.len() as u64, self.now.as_nanos() as u64);
        if event.process != Process::Nemesis {
            self.generator.update(&event);
        }
        self.events.push(event);
    }
}
