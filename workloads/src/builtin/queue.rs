//! The workloads `queue` and `unordered-queue`: enqueues of unique integers, dequeues, and a final drain of every queue.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::descriptor::{Descriptor, External, Object, Scenario, model_checks};
use crate::generator::prelude::*;
use crate::generator::{FinalSweeps, KeyPool, Progress, Sweep};

pub(crate) static QUEUE: Descriptor =
    workload(8, "queue", "FIFO queues: every element is dequeued once, in the order of the enqueues");

pub(crate) static UNORDERED_QUEUE: Descriptor =
    workload(9, "unordered-queue", "Queues without an order: every element is dequeued once");

const FUNCTIONS: &[&str] = &["enqueue", "dequeue"];

/// The share of enqueues. A queue is then empty at times, but usually has elements that a fault can lose.
const ENQUEUES: f64 = 0.53;

/// The workload of the model with the same name.
const fn workload(position: usize, name: &'static str, about: &'static str) -> Descriptor {
    Descriptor {
        name,
        about,
        model: name,
        scenario: Scenario { functions: FUNCTIONS, races: true, checks: model_checks },
        external: Some(External {
            position,
            object: Object::Queue,
            needs: FUNCTIONS,
            promises: &["linearizable"],
            generator: |shape| Box::new(QueueGenerator::new(shape)),
        }),
        ..Descriptor::EMPTY
    }
}

struct QueueGenerator {
    rng: ChaCha8Rng,
    queues: KeyPool,
    last_element: i64,
    /// How many enqueues each queue was sent.
    enqueues: BTreeMap<Key, u64>,
    drains: FinalSweeps<Drain>,
}

impl QueueGenerator {
    fn new(shape: &Shape) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            queues: KeyPool::named("q", shape),
            last_element: 0,
            enqueues: BTreeMap::new(),
            drains: FinalSweeps::new(),
        }
    }

    fn operation(&mut self) -> Invocation {
        let queue = self.queues.pick(&mut self.rng).key.clone();
        let enqueues = self.enqueues.entry(queue.clone()).or_default();
        if !self.rng.random_bool(ENQUEUES) {
            return dequeue(queue);
        }
        *enqueues += 1;
        self.last_element += 1;
        invocation("enqueue", self.last_element.into()).on(queue)
    }
}

fn dequeue(queue: Key) -> Invocation {
    invocation("dequeue", Value::Null).on(queue)
}

impl Generator for QueueGenerator {
    fn next(&mut self, context: &Context) -> Next {
        let drain = |(queue, enqueues): (&Key, &u64)| Drain { queue: queue.clone(), left: *enqueues };
        let next = self.drains.next(context, || self.enqueues.iter().map(drain).collect());
        next.unwrap_or_else(|| Next::Op(self.operation()))
    }

    fn update(&mut self, event: &Event) {
        self.queues.update(event);
        self.drains.update(event);
    }

    fn finish(&mut self) {
        self.drains.end_load();
    }
}

/// Dequeues until the queue is empty.
#[derive(Clone)]
struct Drain {
    queue: Key,
    /// The most elements that the queue can still have. It ends the drain of a broken queue that never empties.
    left: u64,
}

impl Sweep for Drain {
    fn request(&self) -> Invocation {
        dequeue(self.queue.clone())
    }

    fn advance(&mut self, element: &Value, _now: Duration) -> Progress {
        if element.is_null() || self.left == 0 {
            return Progress::Done;
        }
        self.left -= 1;
        Progress::More
    }
}
