//! Chooses the next change or poll. At the end it sends the closing writes, and polls until their records have arrived, or the
//! time is up.
//!
//! Half of the changes go to items that all clients share, so that they race. The others go to the client's own item, where
//! real time fixes their order.

use std::collections::BTreeMap;
use std::time::Duration;

use growler_checker::dynamodb::deadline;
use growler_checker::dynamodb::stream::{Change, StreamRecord};
use growler_checker::history::{Consistency, POLL};
use serde::Deserialize;

use super::PUT;
use super::closing::Closing;
use super::consumer::POLL_LIMIT;
use crate::generator::prelude::*;
use crate::generator::{CatchUp, OpenWrites, PAUSE, Turn};
use crate::workload::Deadline;

/// Changes of an item, until another one takes its place.
const LIFE: u32 = 60;

/// One operation in so many is a poll, if one is due.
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
    closing: Closing,
    /// When the next poll may begin. None during one: there is one consumer.
    next_poll: Option<Duration>,
    is_bound: bool,
    open: OpenWrites,
    catch_up: CatchUp,
    is_over: bool,
}

/// `must_drain`: every awaited change has to be delivered by its end.
fn poll(value: Value, must_drain: bool) -> Invocation {
    let consistency = (!must_drain).then_some(Consistency::Eventual);
    Invocation { key: Some("stream".into()), consistency, ..invocation(POLL, value) }
}

impl StreamGenerator {
    pub(super) fn new(shape: &Shape, deadline: Deadline) -> Self {
        let shared = (shape.keys / 2).max(1);
        let count = shared + shape.concurrency.max(1);
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            items: (0..count).map(|item| (item, 0)).collect(),
            shared,
            count,
            written: 0,
            latest: BTreeMap::new(),
            closing: Closing::new(deadline.wait),
            next_poll: Some(Duration::ZERO),
            is_bound: deadline.is_bound,
            open: OpenWrites::default(),
            catch_up: CatchUp::new(deadline.wait, true),
            is_over: false,
        }
    }

    fn operation(&mut self, &Context { client, time, .. }: &Context) -> Invocation {
        if self.next_poll.is_some_and(|due| due <= time) && self.rng.random_ratio(1, POLL_EVERY) {
            return poll(Value::Null, false);
        }
        let own =
            self.shared + usize::try_from(client).unwrap_or_default() % (self.items.len() - self.shared);
        let slot = if self.rng.random() { own } else { self.rng.random_range(0..self.shared) };
        let (item, changes) = &mut self.items[slot];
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
            return invocation("cas", json!([latest, null])).on(key);
        }
        self.written += 1;
        let via = self.rng.random::<bool>().then(|| PUT.into());
        Invocation { key: Some(key), via, ..invocation("write", self.written.into()) }
    }

    fn update_poll(&mut self, event: &Event) {
        if event.kind == EventType::Invoke {
            self.next_poll = None;
            if self.catch_up.has_begun() {
                self.catch_up.begin(event.process);
            }
            return;
        }
        let pause = if event.error_name() == Some(POLL_LIMIT) { Duration::ZERO } else { PAUSE };
        self.next_poll = Some(Duration::from_nanos(event.time) + pause);
        let records = Vec::<StreamRecord>::deserialize(&*event.value).unwrap_or_default();
        records.iter().for_each(|record| self.closing.delivered(record));
        self.catch_up.stop_if_capped(event);
        self.catch_up.end(event.process, event.kind == EventType::Ok && self.closing.is_caught_up());
    }
}

impl Generator for StreamGenerator {
    fn next(&mut self, context: &Context) -> Next {
        if !self.is_over {
            return Next::Op(self.operation(context));
        }
        let is_quiet = self.open.sessions().next().is_none();
        if let Some(write) = self.closing.next(context.time, is_quiet, &mut self.written) {
            return Next::Op(write);
        }
        if !is_quiet {
            return Next::Wait(IDLE);
        }
        match self.catch_up.turn(context) {
            Turn::Wait => Next::Wait(IDLE),
            Turn::Ask { is_last: true } if !self.closing.is_caught_up() => {
                Next::Op(poll(deadline::argument(), self.is_bound))
            }
            Turn::Ask { is_last } => Next::Op(poll(Value::Null, is_last)),
            Turn::Done => Next::Done,
        }
    }

    fn update(&mut self, event: &Event) {
        self.open.update(event);
        if event.f == POLL {
            return self.update_poll(event);
        }
        let Some((key, change)) = event.key.as_ref().zip(Change::of(&event.value)) else { return };
        self.closing.update(event, key, change);
        if let (EventType::Ok, Change::Write(value)) = (event.kind, change) {
            self.latest.insert(key.clone(), value);
        }
    }

    fn finish(&mut self) {
        self.is_over = true;
    }
}

#[cfg(test)]
mod tests {
    use growler_checker::history::{History, Process};
    use growler_checker::verdict::interim::Interim;
    use growler_checker::verdict::{Budget, Report, Validity};

    use super::*;
    use crate::registry::tests::shape;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn half_of_the_changes_do_not_race() {
        let mut generator =
            StreamGenerator::new(&Shape { concurrency: 8, ..shape() }, Deadline::bound(MINUTE));
        let mut writers: BTreeMap<Option<Key>, Vec<u64>> = BTreeMap::new();
        for client in (0..8).cycle().take(4_000) {
            let op = generator.operation(&Context { time: Duration::ZERO, client, nodes: 1 });
            writers.entry(op.key).or_default().push(client);
        }
        let of_one = writers.values().filter(|all| all.iter().all(|client| *client == all[0]));
        assert!((1_800..2_200).contains(&of_one.flatten().count()));
    }

    /// One second of load on a stream that delays each record by so many seconds, and loses those of the chosen writes.
    /// Returns the check's result, and the second at which the run ended.
    fn simulate(deadline: Deadline, delay: u64, mut loses: impl FnMut(&Invocation) -> bool) -> (Report, u64) {
        let mut generator = StreamGenerator::new(&shape(), deadline);
        let (mut items, mut queue, mut events) = (BTreeMap::new(), Vec::<(u64, Value)>::new(), Vec::new());
        for tick in 0_u64.. {
            if tick == 100 {
                generator.finish();
            }
            let op = match generator.next(&Context {
                time: Duration::from_millis(10 * tick),
                client: 0,
                nodes: 1,
            }) {
                Next::Op(op) => op,
                Next::Wait(_) => continue,
                Next::Done => {
                    let check = growler_checker::checks_for("stream", "dynamodb-region").unwrap().remove(0);
                    let history = History::new(&events).unwrap();
                    return (check.check(&history, &Budget::default(), &Interim::default()), tick / 100);
                }
            };
            let mut result = op.value.clone();
            if op.f == POLL {
                let ready = queue.partition_point(|(due, _)| *due <= tick);
                result = queue.drain(..ready).map(|(_, record)| record).collect();
            } else {
                let new = op.value.as_i64();
                let old = items.insert(op.key.clone(), new).flatten();
                let event = if new.is_none() { "REMOVE" } else { old.map_or("INSERT", |_| "MODIFY") };
                let record = json!({"sequence": tick.to_string(), "event": event, "key": op.key, "old": old, "new": new});
                queue.extend((!loses(&op)).then_some((tick + 100 * delay, record)));
            }
            for (kind, value) in [(EventType::Invoke, op.value.clone()), (EventType::Ok, result)] {
                let event = Event {
                    index: events.len() as u64,
                    time: 10_000_000 * tick,
                    key: op.key.clone(),
                    via: op.via.clone(),
                    consistency: op.consistency,
                    ..Event::new(Process::Client(0), kind, op.f.clone(), value)
                };
                generator.update(&event);
                events.push(event);
            }
        }
        unreachable!("the ticks do not end")
    }

    #[test]
    fn a_late_stream_is_valid_as_soon_as_it_catches_up() {
        for delay in [0, 13, 45] {
            let (result, ended) = simulate(Deadline::unbounded(MINUTE), delay, |_| false);
            assert_eq!((result.valid, result.notes.len(), ended), (Validity::Valid, 0, delay + 1));
        }
        // Repeated closing writes are still on their way at the last poll.
        assert_eq!(simulate(Deadline::bound(MINUTE), 45, |_| false).0.valid, Validity::Valid);
    }

    #[test]
    fn a_stream_that_misses_the_deadline_is_a_violation_only_with_a_bound() {
        let (result, ended) = simulate(Deadline::unbounded(MINUTE), 70, |_| false);
        assert_eq!((result.valid, ended), (Validity::Unknown, 61));
        assert!(
            result.unknown[0].contains("Undelivered changes (102): the write of 6 to key s0"),
            "{result:?}"
        );
        assert_eq!(simulate(Deadline::bound(MINUTE), 70, |_| false).0.valid, Validity::Invalid);
    }

    #[test]
    fn a_lost_record_needs_no_bound_even_if_it_is_the_last_of_its_item() {
        for lost in [0, 50, 99, 101] {
            let mut writes = 0..;
            let (result, ended) = simulate(Deadline::unbounded(MINUTE), 13, |_| writes.next() == Some(lost));
            assert_eq!((result.findings.len(), &result.unknown[..]), (1, &[][..]), "{lost}: {result:?}");
            assert!(ended < 30, "{lost}: {ended}");
        }
        let is_closing = |op: &Invocation| op.via.as_deref() == Some("closing");
        let (result, _) = simulate(Deadline::unbounded(MINUTE), 13, is_closing);
        assert_eq!((result.valid, result.unknown.len()), (Validity::Invalid, 0));
    }
}
