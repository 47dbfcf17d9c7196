//! Keys that test whether a [settled value gives way](growler_checker::convergence::write_order::settled).
//!
//! Such a key is written once, and read through every node until all return its value. It then rests in a *stock*. Later it is read
//! again, and deleted or overwritten through all nodes but one, in turn. That happens now and then, and whenever one node is away,
//! because a store may forget a delete that a node has missed.
//!
//! A value that is written after a clock fault proves nothing, so a run with clock faults lays in a large stock at its start.

use std::collections::VecDeque;
use std::time::Duration;

use growler_checker::convergence::write_order::settled::coordinators;
use growler_checker::history::{Event, EventType, Key};
use serde_json::Value;

use super::{Checkpoints, KeyPool, Through, eventual_read, invocation};
use crate::workload::{Context, Disturbance, Invocation, Shape};

/// The size of the stock, without and with clock faults.
const STOCK: usize = 8;
const STOCK_BEFORE_SKEW: usize = 60;

/// One operation in so many fills the stock.
const SPACING: u32 = 5;

/// How many keys may be unsettled at a time.
const UNSETTLED_MAX: usize = 8;

/// How long a key waits before it is read again, if a node has not returned its value. A fault gets as long to take effect.
const RETRY: Duration = Duration::from_millis(200);

/// How many keys are used when a node goes away.
const PER_OUTAGE: usize = 2;

/// While no node is away, the interval between two uses is this part of the load's age, and at least [`INTERVAL_MIN`].
const AGE_DIVISOR: u32 = 8;
const INTERVAL_MIN: Duration = Duration::from_millis(250);

/// A clock fault is reported after its injection, so the keys that were written this shortly before are dropped.
const BEFORE_SKEW: Duration = Duration::from_secs(1);

/// About how many such keys a run has, at most.
pub const SETTLED_KEYS: u64 = 100;

#[derive(Debug)]
struct SettledKey {
    key: Key,
    value: Value,
    written: Duration,
    /// When its next step may be sent. In the stock, when it settled.
    due: Duration,
    /// Its next operations, each with its node.
    steps: VecDeque<(Step, usize)>,
    /// The client that has the first of them open.
    client: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Write,
    Read,
    Overwrite,
    Delete,
}

/// The keys that are settling, resting and being superseded.
#[derive(Debug, Default)]
pub(crate) struct SettledKeys {
    settling_time: Duration,
    stock_size: usize,
    unsettled: Vec<SettledKey>,
    /// The oldest first.
    stock: VecDeque<SettledKey>,
    in_use: Option<SettledKey>,
    disturbance: Disturbance,
    has_been_disturbed: bool,
    has_been_skewed: bool,
    /// The longest that a value took to settle before the first fault. One address may hide replicas that are as slow.
    lag: Duration,
    now: Duration,
    nodes: usize,
    operations: u32,
    uses: usize,
    next_use: Duration,
    /// How many keys are still to be used during this outage.
    owed_uses: usize,
}

/// Reads through each of these nodes, and through some again if they are few.
fn reads(nodes: &[usize]) -> impl Iterator<Item = (Step, usize)> {
    nodes.iter().cycle().take(Through::Reads.slots(nodes.len())).map(|&node| (Step::Read, node))
}

impl SettledKeys {
    /// None if the rule does not apply to the nodes.
    pub(crate) fn new(shape: &Shape) -> Option<Self> {
        Some(Self {
            settling_time: shape.terms.deployment.settling_time()?,
            stock_size: if shape.clocks_jump { STOCK_BEFORE_SKEW } else { STOCK },
            ..Self::default()
        })
    }

    pub(crate) fn follow(&mut self, disturbance: &Disturbance) {
        self.has_been_disturbed = true;
        if *disturbance == self.disturbance {
            return;
        }

        if disturbance.is_skewed && !self.has_been_skewed {
            self.has_been_skewed = true;
            self.unsettled.clear();
            self.stock.retain(|key| key.written + BEFORE_SKEW < self.now);
        }
        if disturbance.away != self.disturbance.away {
            self.owed_uses = if disturbance.away.len() == 1 { PER_OUTAGE } else { 0 };
        }
        self.in_use = None;
        self.next_use = self.now + RETRY;
        self.disturbance = disturbance.clone();
    }

    /// This worker's operation, if one is due. `written` is the last value that the load has used.
    pub(crate) fn next(
        &mut self,
        context: &Context,
        pool: &mut KeyPool,
        written: &mut i64,
        checkpoints: &Checkpoints,
    ) -> Option<Invocation> {
        (self.now, self.nodes) = (context.time, context.nodes.max(1));
        self.operations = self.operations.wrapping_add(1);
        if self.in_use.is_none() {
            self.in_use = self.take_from_stock();
        }
        self.in_use.take_if(|key| checkpoints.is_closed(&key.key));
        self.unsettled.retain(|key| !checkpoints.is_closed(&key.key));

        // A worker has one operation open: if it asks again, its last one was never sent.
        let is_ready = |key: &SettledKey| {
            key.client.is_none_or(|client| client == context.client) && key.due <= context.time
        };
        let key = if self.in_use.as_ref().is_some_and(is_ready) {
            self.in_use.as_mut()?
        } else if self.operations.is_multiple_of(SPACING) && self.disturbance == Disturbance::default() {
            let at = self.unsettled.iter().position(is_ready).or_else(|| self.add(pool, written))?;
            &mut self.unsettled[at]
        } else {
            return None;
        };

        key.client = Some(context.client);
        let (step, node) = *key.steps.front()?;
        let op = match step {
            Step::Read => eventual_read(&key.key),
            Step::Write => invocation("write", key.value.clone()),
            Step::Delete => invocation("write", Value::Null),
            Step::Overwrite => {
                *written += 1;
                invocation("write", (*written).into())
            }
        };
        Some(Invocation { node: Some(node), ..op.on(key.key.clone()) })
    }

    /// Takes an event, and tells `checkpoints` of a value that must now give way.
    pub(crate) fn update(&mut self, event: &Event, checkpoints: &mut Checkpoints) {
        let is_completed = |key: &SettledKey| {
            event.kind != EventType::Invoke
                && key.client == event.session()
                && event.key.as_ref() == Some(&key.key)
        };
        if let Some(mut key) = self.in_use.take_if(|key| is_completed(key)) {
            match (key.advance(event), key.steps.is_empty()) {
                (true, true) => checkpoints.outdate(&key.key, &key.value),
                (true, false) => self.in_use = Some(key),
                (false, _) => {}
            }
        } else if let Some(at) = self.unsettled.iter().position(is_completed) {
            let key = self.unsettled.remove(at);
            self.settle(key, event);
        }
    }

    /// Adds an unsettled key, if the stock needs one, and returns its position.
    fn add(&mut self, pool: &mut KeyPool, written: &mut i64) -> Option<usize> {
        let is_full = self.stock.len() + self.unsettled.len() >= self.stock_size;
        if is_full || self.has_been_skewed || self.unsettled.len() >= UNSETTLED_MAX {
            return None;
        }

        *written += 1;
        let nodes: Vec<usize> = (0..self.nodes).collect();
        let first = (Step::Write, pool.used().len() % self.nodes);
        self.unsettled.push(SettledKey {
            key: pool.set_aside(),
            value: (*written).into(),
            written: self.now,
            due: self.now,
            steps: std::iter::once(first).chain(reads(&nodes)).collect(),
            client: None,
        });
        Some(self.unsettled.len() - 1)
    }

    fn settle(&mut self, mut key: SettledKey, completion: &Event) {
        let is_read = completion.f == "read";
        if !key.advance(completion) {
            if !is_read {
                return;
            }
            key.steps = reads(&Vec::from_iter(0..self.nodes)).collect();
            key.due = self.now + RETRY;
            if !self.has_been_disturbed {
                self.lag = self.lag.max(self.now.saturating_sub(key.written));
            }
        }

        if key.steps.is_empty() {
            self.stock.push_back(SettledKey { due: self.now, ..key });
        } else {
            self.unsettled.push(key);
        }
    }

    /// The oldest key of the stock, with the steps that supersede its value, if a use is due.
    fn take_from_stock(&mut self) -> Option<SettledKey> {
        let Disturbance { away, is_skewed, .. } = &self.disturbance;
        // A stock that cannot be filled again is kept for outages.
        let is_periodic = away.is_empty() && (!self.has_been_skewed || self.uses < STOCK);
        let rested = self.stock.front()?.due + self.settling_time + RETRY + 2 * self.lag;
        if *is_skewed || self.now < rested.max(self.next_use) || !(is_periodic || self.owed_uses > 0) {
            return None;
        }

        self.owed_uses = self.owed_uses.saturating_sub(1);
        if is_periodic {
            self.next_use = self.now + (self.now / AGE_DIVISOR).max(INTERVAL_MIN);
        }
        self.uses += 1;
        let in_turn = (0..self.nodes).map(|node| (node + self.uses) % self.nodes);
        let nodes: Vec<usize> = in_turn.filter(|node| !away.contains(node)).collect();
        let step = if self.uses.is_multiple_of(3) { Step::Overwrite } else { Step::Delete };
        let writes = nodes.get(..coordinators(self.nodes))?.iter().map(|&node| (step, node));
        Some(SettledKey { steps: reads(&nodes).chain(writes).collect(), ..self.stock.pop_front()? })
    }
}

impl SettledKey {
    /// Takes the completion of the first step. Returns whether it succeeded and, if it is a read, returned the key's value.
    fn advance(&mut self, completion: &Event) -> bool {
        self.client = None;
        let is_read = self.steps.pop_front().is_some_and(|(step, _)| step == Step::Read);
        completion.kind == EventType::Ok && (!is_read || *completion.value == self.value)
    }
}
