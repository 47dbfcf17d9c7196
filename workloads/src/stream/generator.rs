//! Chooses the next change or poll. At the end it polls until the stream has delivered every acknowledged change, or its time is up.
//!
//! Half of the changes go to items that all clients share, so that they race. The others go to the client's own item, where
//! real time fixes their order.

use std::collections::{BTreeMap, BTreeSet};

use growler_checker::dynamodb::stream::{Change, StreamRecord};
use growler_checker::history::{Consistency, Event, EventType, Key, POLL};
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use serde::Deserialize;
use serde_json::{Value, json};

use super::PUT;
use crate::generator::{CatchUp, IDLE, OpenWrites, Turn, invocation};
use crate::workload::{Context, Generator, Invocation, Next, Shape};

/// Changes of an item, until another one takes its place.
const LIFE: u32 = 60;

/// One operation in so many is a poll.
const POLL_EVERY: u32 = 40;

pub(super) struct StreamGenerator {
    rng: ChaCha8Rng,
    /// The items in use, each with the changes it had: the shared ones, and then one for each client.
    items: Vec<(usize, u32)>,
    shared: usize,
    count: usize,
    written: i64,
    /// The last acknowledged value of each item, unless a client has tried to delete it.
    latest: BTreeMap<Key, i64>,
    /// Changes that were acknowledged and not delivered yet.
    undelivered: BTreeSet<Change>,
    /// Changes that were delivered and not acknowledged yet.
    unacknowledged: BTreeSet<Change>,
    /// There is one consumer, so polls do not overlap.
    is_polling: bool,
    open: OpenWrites,
    catch_up: CatchUp,
    is_over: bool,
}

/// Only the last poll has to drain the stream.
fn poll(is_last: bool) -> Invocation {
    let consistency = (!is_last).then_some(Consistency::Eventual);
    Invocation { key: Some("stream".into()), consistency, ..invocation(POLL, Value::Null) }
}

impl StreamGenerator {
    pub(super) fn new(shape: &Shape) -> Self {
        let shared = (shape.keys / 2).max(1);
        let count = shared + shape.concurrency.max(1);
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            items: (0..count).map(|item| (item, 0)).collect(),
            shared,
            count,
            written: 0,
            latest: BTreeMap::new(),
            undelivered: BTreeSet::new(),
            unacknowledged: BTreeSet::new(),
            is_polling: false,
            open: OpenWrites::default(),
            catch_up: CatchUp::new(shape.convergence, true),
            is_over: false,
        }
    }

    fn operation(&mut self, client: u64) -> Invocation {
        if !self.is_polling && self.rng.random_ratio(1, POLL_EVERY) {
            return poll(false);
        }
        let own =
            self.shared + usize::try_from(client).unwrap_or_default() % (self.items.len() - self.shared);
        let place = if self.rng.random() { own } else { self.rng.random_range(0..self.shared) };
        let (item, changes) = &mut self.items[place];
        let key = Key::from(format!("s{item}"));
        *changes += 1;
        if *changes == LIFE {
            (*item, *changes) = (self.count, 0);
            self.count += 1;
        }
        // Each value is deleted once, or two deletes would have the same record.
        if self.rng.random_ratio(1, 4)
            && let Some(latest) = self.latest.remove(&key)
        {
            return Invocation { key: Some(key), ..invocation("cas", json!([latest, null])) };
        }
        self.written += 1;
        let via = self.rng.random::<bool>().then(|| PUT.into());
        Invocation { key: Some(key), via, ..invocation("write", self.written.into()) }
    }

    fn update_poll(&mut self, event: &Event) {
        self.is_polling = event.kind == EventType::Invoke;
        if self.is_polling {
            if self.catch_up.has_begun() {
                self.catch_up.begin(event.process);
            }
            return;
        }
        let records = Vec::<StreamRecord>::deserialize(&*event.value).unwrap_or_default();
        for change in records.iter().filter_map(StreamRecord::change) {
            if !self.undelivered.remove(&change) {
                self.unacknowledged.insert(change);
            }
        }
        self.catch_up.end(event.process, event.kind == EventType::Ok && self.undelivered.is_empty());
    }
}

impl Generator for StreamGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if !self.is_over {
            return Next::Op(self.operation(context.client));
        }
        if self.open.sessions().next().is_some() {
            return Next::Wait(IDLE);
        }
        match self.catch_up.turn(context) {
            Turn::Wait => Next::Wait(IDLE),
            Turn::Ask { is_last } => Next::Op(poll(is_last)),
            Turn::Done => Next::Done,
        }
    }

    fn update(&mut self, event: &Event) {
        self.open.update(event);
        if event.f == POLL {
            return self.update_poll(event);
        }
        let Some(change) = Change::of(&event.value).filter(|_| event.kind == EventType::Ok) else { return };
        if !self.unacknowledged.remove(&change) {
            self.undelivered.insert(change);
        }
        if let (Some(key), Change::Write(value)) = (&event.key, change) {
            self.latest.insert(key.clone(), value);
        }
    }

    fn finish(&mut self) {
        self.is_over = true;
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use growler_checker::history::Process;

    use super::*;
    use crate::registry::tests::shape;

    #[test]
    fn half_of_the_changes_do_not_race() {
        let mut generator = StreamGenerator::new(&Shape { concurrency: 8, ..shape() });
        let mut writers: BTreeMap<Option<Key>, Vec<u64>> = BTreeMap::new();
        for client in (0..8).cycle().take(4_000) {
            writers.entry(generator.operation(client).key).or_default().push(client);
        }
        let of_one = writers.values().filter(|all| all.iter().all(|client| *client == all[0]));
        assert!((1_800..2_200).contains(&of_one.flatten().count()));
    }

    #[test]
    fn the_last_poll_comes_once_every_acknowledged_change_was_delivered() {
        let mut generator = StreamGenerator::new(&shape());
        let at = |seconds| Context { time: Duration::from_secs(seconds), client: 0, nodes: 2 };
        let event = |kind, f, value| Event::new(Process::Client(0), kind, f, value);
        generator.update(&event(EventType::Ok, "write", json!(7)));
        generator.finish();
        for (second, records) in [(1, json!([])), (2, json!([{"key": "s0", "new": 7}])), (3, json!([]))] {
            assert_eq!(generator.next(&at(second)), Next::Op(poll(second == 3)));
            generator.update(&event(EventType::Invoke, POLL, Value::Null));
            generator.update(&event(EventType::Ok, POLL, records));
        }
        assert_eq!(generator.next(&at(4)), Next::Done);
    }
}
