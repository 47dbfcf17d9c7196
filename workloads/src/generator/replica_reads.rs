//! Reads every key from every replica at the end, in rounds, until they agree.
//!
//! Convergence applies once faults and writes have ended, so the first round waits for open writes. A node that is not a
//! replica of a key is not asked for it again. Keys with differing or missing responses enter the next round, until there
//! are none or the deadline has passed. Every key gets at least two rounds, because one agreement may fall between two late
//! writes.
//!
//! A server without replica reads gets several ordinary reads per round instead ([`Through::Reads`]), since any replica may
//! respond. Those may be stale, so the rounds that count begin [`SETTLES_WITHIN`] after the writes.
//!
//! A replica read contacts no other node, and repairs nothing.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use growler_checker::collections::collect_tree::CollectTree;
use growler_checker::history::{Event, EventType, REPLICA_READ, Version};
use serde_json::Value;

use super::final_reads::refused_by_cap;
use super::{GIVE_UP_AFTER, IDLE};
use crate::workload::{Context, Invocation, NOT_A_REPLICA, Next};

/// How long after the last write an ordinary read may lag behind. The check of convergence takes reads for the
/// end only after 5 s; a little more, so that no clock's rounding matters.
pub(crate) const SETTLES_WITHIN: Duration = Duration::from_millis(5_100);

/// Rounds that every key takes part in.
const LEAST_ROUNDS: u32 = 2;

/// Ordinary reads of a key in one round, at least.
const READS: usize = 3;

/// Between two rounds.
const PAUSE: Duration = Duration::from_millis(200);

/// How long open writes are waited for. They have deadlines of their own, mostly shorter.
const LONGEST_WRITE: Duration = Duration::from_secs(10);

/// How the replicas are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Through {
    /// Each by itself.
    Replicas,
    /// By ordinary reads, which any of them may answer.
    Reads,
}

/// The state of the rounds.
#[derive(Debug, Clone)]
pub(crate) struct ReplicaReads {
    through: Through,
    /// How long the replicas may take to agree.
    patience: Duration,
    targets: Vec<Target>,
    /// Of this round, what is still to be asked: a target, and which of its slots.
    pending: VecDeque<(usize, usize)>,
    open: BTreeMap<u64, (usize, usize)>,
    /// Sessions with a write that was invoked and has not ended.
    writing: BTreeMap<u64, Duration>,
    nodes: usize,
    now: Duration,
    /// When the rounds could begin.
    began: Option<Duration>,
    /// When this round began, or will.
    round_at: Option<Duration>,
    served: Duration,
    over: bool,
}

/// One key, and the last response in each *slot*. A round has a slot for each replica, or for each ordinary read.
#[derive(Debug, Clone)]
struct Target {
    read: Invocation,
    responses: Vec<Response>,
    rounds: u32,
    settled: bool,
}

#[derive(Debug, Clone, PartialEq)]
enum Response {
    Unknown,
    NoReplica,
    Held(Held),
}

/// What a response showed.
#[derive(Debug, Clone, PartialEq)]
struct Held {
    value: Value,
    version: Option<Version>,
}

impl Held {
    fn of(event: &Event) -> Self {
        let mut value = event.value.to_value();
        if let Value::Array(elements) = &mut value {
            elements.sort_by_key(Value::to_string);
        }
        Self { value, version: event.extra().version.clone() }
    }

    /// A replica that has forgotten a deleted item holds the same as one that still knows of the deletion.
    fn agrees_with(&self, other: &Self) -> bool {
        let nothing = |held: &Self| held.version.as_ref().is_none_or(|v| v.as_str() == Some(""));
        let absent = self.value.is_null() && other.value.is_null();
        self == other || (absent && (nothing(self) || nothing(other)))
    }
}

impl Target {
    /// Whether every slot has a response, and the responses of the replicas agree.
    fn agrees(&self) -> bool {
        let mut held = Vec::new();
        for response in &self.responses {
            match response {
                Response::Unknown => return false,
                Response::NoReplica => {}
                Response::Held(one) => held.push(one),
            }
        }
        held.iter().enumerate().all(|(i, one)| held[..i].iter().all(|other| one.agrees_with(other)))
    }
}

impl ReplicaReads {
    /// Reads of these keys, each given as the ordinary eventual read of it, until all replicas agree, or for
    /// `patience` and the round that is under way then.
    #[must_use]
    pub(crate) fn new(reads: Vec<Invocation>, through: Through, patience: Duration) -> Self {
        let target = |read| Target { read, responses: Vec::new(), rounds: 0, settled: false };
        Self {
            through,
            patience,
            targets: reads.into_iter().map(target).collect(),
            pending: VecDeque::new(),
            open: BTreeMap::new(),
            writing: BTreeMap::new(),
            nodes: 1,
            now: Duration::ZERO,
            began: None,
            round_at: None,
            served: Duration::ZERO,
            over: false,
        }
    }

    /// How many reads of a key there are at least, where nobody knows who answers.
    pub(super) fn of_a_key(nodes: u64) -> u64 {
        u64::from(LEAST_ROUNDS) * nodes.max(READS as u64)
    }

    /// The next read for this worker.
    pub(crate) fn next(&mut self, context: &Context) -> Next {
        self.nodes = context.nodes.max(1);
        self.now = self.now.max(context.time);
        if self.over {
            return Next::Done;
        }
        // A worker has one operation open: if it asks again, its last one was never sent.
        if let Some(unsent) = self.open.remove(&context.client) {
            self.pending.push_front(unsent);
        }
        if self.began.is_none() && !self.begins() {
            return Next::Wait(IDLE);
        }
        if self.now.saturating_sub(self.served) >= GIVE_UP_AFTER && self.round_at.is_none() {
            self.over = true;
            return Next::Done;
        }
        if self.pending.is_empty() && self.open.is_empty() && self.ends_round() {
            self.over = true;
            return Next::Done;
        }
        if let Some(at) = self.round_at {
            let wait = at.saturating_sub(self.now);
            if !wait.is_zero() {
                return Next::Wait(wait);
            }
            self.round_at = None;
            self.served = self.now;
            self.start_round();
        }
        match self.pending.pop_front() {
            Some(asked) => {
                self.open.insert(context.client, asked);
                Next::Op(self.question(asked))
            }
            None => Next::Wait(IDLE),
        }
    }

    /// Takes an event.
    pub(crate) fn update(&mut self, event: &Event) {
        let Some(client) = event.session() else { return };
        if event.f != "read" && event.f != REPLICA_READ {
            if event.kind != EventType::Invoke {
                self.writing.remove(&client);
            }
            return;
        }
        if event.kind == EventType::Invoke {
            return;
        }
        let Some((target, slot)) = self.open.remove(&client) else { return };
        let answer = match event.kind {
            EventType::Ok => Response::Held(Held::of(event)),
            _ if is_no_replica(event) => Response::NoReplica,
            _ => Response::Unknown,
        };
        if answer != Response::Unknown {
            self.served = self.now;
        }
        if refused_by_cap(event) {
            self.over = true;
        }
        self.targets[target].responses[slot] = answer;
    }

    /// Tells of writes that are open when the load ends, by the sessions that wait for them.
    #[must_use]
    pub(crate) fn after(self, writing: impl IntoIterator<Item = u64>) -> Self {
        Self { writing: writing.into_iter().map(|client| (client, Duration::ZERO)).collect_tree(), ..self }
    }

    /// Whether the first round can begin. The time of the first question counts as that of open writes.
    fn begins(&mut self) -> bool {
        let now = self.now;
        for since in self.writing.values_mut().filter(|since| since.is_zero()) {
            *since = now;
        }
        let in_hand = |since: &Duration| now.saturating_sub(*since) < LONGEST_WRITE;
        if self.writing.values().any(in_hand) {
            return false;
        }
        (self.began, self.round_at, self.served) = (Some(now), Some(now), now);
        true
    }

    /// Evaluates the finished round, if any, and schedules the next. True if no further round is needed.
    fn ends_round(&mut self) -> bool {
        if self.round_at.is_some() {
            return false;
        }
        let began = self.began.unwrap_or(self.now);
        let settles_at = match self.through {
            Through::Replicas => began,
            Through::Reads => began + SETTLES_WITHIN,
        };
        for target in self.targets.iter_mut().filter(|target| !target.settled) {
            target.settled = target.rounds >= LEAST_ROUNDS && target.agrees();
        }
        let deadline = began + self.patience.max(settles_at.saturating_sub(began));
        let last_began = self.targets.iter().all(|target| target.settled || target.rounds >= LEAST_ROUNDS);
        if self.targets.iter().all(|target| target.settled) || (self.now >= deadline && last_began) {
            return true;
        }
        // What an ordinary read shows before that proves nothing.
        self.round_at = Some((self.now + PAUSE).max(settles_at));
        false
    }

    /// Everything that is not settled is asked for again.
    fn start_round(&mut self) {
        let slots = match self.through {
            Through::Replicas => self.nodes,
            Through::Reads => self.nodes.max(READS),
        };
        for (i, target) in self.targets.iter_mut().enumerate().filter(|(_, target)| !target.settled) {
            target.rounds += 1;
            target.responses.resize(slots, Response::Unknown);
            for slot in 0..slots {
                if target.responses[slot] != Response::NoReplica {
                    target.responses[slot] = Response::Unknown;
                    self.pending.push_back((i, slot));
                }
            }
        }
    }

    fn question(&self, (target, slot): (usize, usize)) -> Invocation {
        let read = self.targets[target].read.clone();
        let node = Some(slot % self.nodes);
        match self.through {
            Through::Replicas => {
                Invocation { f: REPLICA_READ.into(), consistency: None, via: None, node, ..read }
            }
            Through::Reads => Invocation { node, ..read },
        }
    }
}

fn is_no_replica(event: &Event) -> bool {
    event.error.as_deref().and_then(Value::as_str) == Some(NOT_A_REPLICA)
}

#[cfg(test)]
mod tests;
