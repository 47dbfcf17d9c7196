//! The workload `log`: clients append unique integers to a few logs, and each polls on from the last offset that it saw.
//! Sometimes it takes over the offset of a client that is ahead, as in a consumer group, although its own node may not have got
//! so far. At the end, every log is polled from its start.
//!
//! Logs never retire: their check needs no search, and a consumer should follow one log across faults.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::history::POLL;

use crate::descriptor::{Descriptor, External, Object, Scenario, model_checks};
use crate::generator::prelude::*;
use crate::generator::{FinalSweeps, Progress, Sweep};

pub(crate) static LOG: Descriptor = Descriptor {
    name: "log",
    about: "Append-only logs and their consumers: no record is lost, duplicated, reordered or skipped",
    model: "log",
    scenario: Scenario { functions: FUNCTIONS, races: true, checks: model_checks },
    external: Some(External {
        position: 10,
        object: Object::Log,
        needs: FUNCTIONS,
        promises: &["append-only"],
        generator: |shape| Box::new(LogGenerator::new(shape)),
    }),
    ..Descriptor::EMPTY
};

const FUNCTIONS: &[&str] = &["append", POLL];

const LOGS_MAX: usize = 4;

/// One poll in so many begins at the furthest offset of any client. A client may have to subscribe again for that.
const TAKEOVER_EVERY: u32 = 20;

struct Log {
    key: Key,
    /// The values that were acknowledged or polled. The check requires each in the final polls.
    known: BTreeSet<i64>,
    /// The offset from which each client polls next.
    positions: BTreeMap<u64, u64>,
    /// The offset of the record that was polled last.
    recent: u64,
}

struct LogGenerator {
    rng: ChaCha8Rng,
    logs: Vec<Log>,
    last_value: i64,
    patience: Duration,
    final_polls: FinalSweeps<Replay>,
}

impl LogGenerator {
    fn new(shape: &Shape) -> Self {
        let log = |number| Log {
            key: Key::from(format!("l{number}")),
            known: BTreeSet::new(),
            positions: BTreeMap::new(),
            recent: 0,
        };
        Self {
            rng: ChaCha8Rng::seed_from_u64(shape.seed),
            logs: (0..shape.keys.clamp(1, LOGS_MAX)).map(log).collect(),
            last_value: 0,
            patience: shape.recovery,
            final_polls: FinalSweeps::new(),
        }
    }

    fn operation(&mut self, client: u64) -> Invocation {
        let slot = self.rng.random_range(0..self.logs.len());
        if self.rng.random() {
            return self.append(slot);
        }

        let log = &mut self.logs[slot];
        if self.rng.random_ratio(1, TAKEOVER_EVERY) {
            let furthest = log.positions.values().copied().max().unwrap_or(0);
            log.positions.insert(client, furthest);
        }
        poll(&log.key, log.positions.get(&client).copied().unwrap_or(0))
    }

    fn append(&mut self, slot: usize) -> Invocation {
        self.last_value += 1;
        invocation("append", self.last_value.into()).on(self.logs[slot].key.clone())
    }
}

fn poll(log: &Key, from: u64) -> Invocation {
    invocation(POLL, from.into()).on(log.clone())
}

/// The offsets and values that a poll returned.
fn records(result: &Value) -> impl Iterator<Item = (u64, i64)> {
    result.as_array().into_iter().flatten().filter_map(|record| record[0].as_u64().zip(record[1].as_i64()))
}

/// Where a consumer goes on after a poll. It never goes back, whatever the system returned.
fn position_after(result: &Value, from: u64) -> u64 {
    records(result).map(|(offset, _)| offset.saturating_add(1)).fold(from, u64::max)
}

impl Generator for LogGenerator {
    fn next(&mut self, context: &Context) -> Next {
        let replay = |log: &Log| Replay {
            log: log.key.clone(),
            from: 0,
            missing: log.known.clone(),
            patience: self.patience,
            stalled_since: None,
        };
        let next = self.final_polls.next(context, || self.logs.iter().map(replay).collect());
        next.unwrap_or_else(|| Next::Op(self.operation(context.client)))
    }

    fn next_write(&mut self, _: &Context) -> Next {
        let slot = self.rng.random_range(0..self.logs.len());
        Next::Op(self.append(slot))
    }

    fn update(&mut self, event: &Event) {
        self.final_polls.update(event);
        let log = self.logs.iter_mut().find(|log| event.key.as_ref() == Some(&log.key));
        let (Some(log), Some(client), EventType::Ok) = (log, event.session(), event.kind) else { return };
        if event.f == POLL {
            let position = log.positions.entry(client).or_default();
            *position = position_after(&event.value, *position);
            log.recent = records(&event.value).last().map_or(log.recent, |(offset, _)| offset);
            log.known.extend(records(&event.value).map(|(_, value)| value));
        } else {
            log.known.extend(event.value[1].as_i64());
        }
    }

    fn burst(&mut self, seed: u64) -> Option<Invocation> {
        let log = &self.logs[(seed % self.logs.len() as u64) as usize];
        Some(poll(&log.key, log.recent))
    }

    fn finish(&mut self) {
        self.final_polls.end_load();
    }
}

/// Polls a log from its start to its end.
#[derive(Clone)]
struct Replay {
    log: Key,
    from: u64,
    /// The known values that it has not seen.
    missing: BTreeSet<i64>,
    /// How long it waits for those. An empty poll may only mean that the node is behind.
    patience: Duration,
    stalled_since: Option<Duration>,
}

impl Sweep for Replay {
    fn request(&self) -> Invocation {
        poll(&self.log, self.from)
    }

    fn advance(&mut self, result: &Value, now: Duration) -> Progress {
        for (_, value) in records(result) {
            self.missing.remove(&value);
        }
        let position = position_after(result, self.from);
        if position > self.from {
            (self.from, self.stalled_since) = (position, None);
            return Progress::More;
        }
        let stalled = now.saturating_sub(*self.stalled_since.get_or_insert(now));
        if self.missing.is_empty() || stalled >= self.patience { Progress::Done } else { Progress::Stalled }
    }
}
