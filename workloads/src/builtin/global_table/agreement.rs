//! The final reads of `global-table`: each key is read in every region, round after round, until one round agrees.
//!
//! Rounds are marked as eventually consistent, since a region may still be late. If the deadline is a bound, one unmarked
//! round follows it, which the checker holds to agreement.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::dynamodb::global_table::FINAL_READ;
use growler_checker::history::{Consistency, Event, EventType, Key};
use serde_json::Value;

use crate::generator::{GIVE_UP_AFTER, IDLE, Regions, invocation, refused_by_cap};
use crate::workload::{Context, Deadline, Invocation, Next};

/// The pause between two rounds is a quarter of the time waited, within these limits.
const PAUSE: [Duration; 2] = [Duration::from_millis(100), Duration::from_secs(2)];

/// One read of a round. The earliest sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Read {
    due: Duration,
    key: usize,
    region: usize,
    /// Selects the node, and grows when a read fails.
    turn: usize,
    /// Whether its round began after the deadline.
    is_last: bool,
}

pub(super) struct Agreement {
    keys: Vec<Key>,
    regions: Regions,
    deadline: Deadline,
    pending: BTreeSet<Read>,
    /// By worker.
    open: BTreeMap<u64, Read>,
    /// The results of each key's current round.
    results: BTreeMap<usize, Vec<Value>>,
    now: Duration,
    began: Option<Duration>,
    /// When a read last succeeded.
    served: Duration,
}

impl Agreement {
    pub(super) fn new(keys: Vec<Key>, regions: Regions, deadline: Deadline) -> Self {
        let (pending, open, results) = Default::default();
        let (now, served) = Default::default();
        Self { keys, regions, deadline, pending, open, results, now, began: None, served }
    }

    fn schedule_round(&mut self, key: usize, due: Duration, is_last: bool) {
        self.pending.extend((0..self.regions.count()).map(|region| Read {
            due,
            key,
            region,
            turn: key,
            is_last,
        }));
    }

    /// Any worker reads any region, since a region may have no worker of its own.
    pub(super) fn next(&mut self, context: &Context) -> Next {
        self.now = self.now.max(context.time);
        if self.began.is_none() {
            (self.began, self.served) = (Some(self.now), self.now);
            (0..self.keys.len()).for_each(|key| self.schedule_round(key, self.now, false));
        }
        // A worker has one operation open: if it asks again, its last one was never sent.
        self.pending.extend(self.open.remove(&context.client));
        if self.now >= self.served + GIVE_UP_AFTER || (self.pending.is_empty() && self.open.is_empty()) {
            return Next::Done;
        }
        let Some(read) = self.pending.first().copied().filter(|read| read.due <= self.now) else {
            return Next::Wait(IDLE);
        };
        self.pending.remove(&read);
        self.open.insert(context.client, read);
        Next::Op(Invocation {
            key: Some(self.keys[read.key].clone()),
            via: Some(self.regions.name(read.region)),
            node: Some(self.regions.node(read.region, read.turn)),
            consistency: (!read.is_last).then_some(Consistency::Eventual),
            ..invocation(FINAL_READ, Value::Null)
        })
    }

    pub(super) fn update(&mut self, event: &Event) {
        if event.f != FINAL_READ || event.kind == EventType::Invoke {
            return;
        }
        let Some(read) = event.session().and_then(|client| self.open.remove(&client)) else { return };
        if event.kind != EventType::Ok {
            let again = Read { due: self.now + PAUSE[0], turn: read.turn + 1, ..read };
            self.pending.extend((!refused_by_cap(event)).then_some(again));
            return;
        }
        self.served = self.now;
        let results = self.results.entry(read.key).or_default();
        results.push(event.value.to_value());
        if results.len() < self.regions.count() {
            return;
        }
        let agree = results.iter().all(|result| *result == results[0]);
        self.results.remove(&read.key);
        let waited = self.now.saturating_sub(self.began.unwrap_or_default());
        let is_late = waited >= self.deadline.wait;
        if !agree && !read.is_last && (self.deadline.is_bound || !is_late) {
            let pause = (waited / 4).clamp(PAUSE[0], PAUSE[1]).min(self.deadline.wait.saturating_sub(waited));
            self.schedule_round(read.key, self.now + pause, is_late);
        }
    }
}
