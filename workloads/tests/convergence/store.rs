//! A leaderless store with hints and anti-entropy, on a virtual clock.
//!
//! Each replica holds a set of writes, and a read returns the one that wins under the store's kind of clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use growler_checker::history::Key;
use growler_checker::history::key_groups::hash_of;
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Clock {
    Wall,
    Lamport,
    Hybrid,
    /// A write replaces what its coordinator holds. Of siblings, the one from the last node wins.
    Vector,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Bug {
    /// After a partition, nothing is repaired until a node restarts.
    RepairStalls,
    PurgesTombstonesEarly,
    /// The store has no anti-entropy either.
    DropsHints,
    IgnoresDeletes,
    IgnoresOverwrites,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Design {
    pub(super) clock: Clock,
    pub(super) nodes: usize,
    pub(super) replicas: usize,
    pub(super) has_sets: bool,
    /// The interval of hints and anti-entropy.
    pub(super) repair: Duration,
    pub(super) has_late_writes: bool,
    /// Whether a restart resets a node's logical clock, and drops each write that another node holds.
    pub(super) loses_state: bool,
    pub(super) bug: Option<Bug>,
}

impl Design {
    pub(super) const USUAL: Self = Self {
        clock: Clock::Wall,
        nodes: 3,
        replicas: 3,
        has_sets: false,
        repair: Duration::from_millis(700),
        has_late_writes: false,
        loses_state: false,
        bug: None,
    };
}

struct Write {
    value: Value,
    stamp: (i64, usize),
    replaces: BTreeSet<usize>,
    at: Duration,
}

#[derive(Default)]
pub(super) struct Node {
    held: BTreeMap<Key, BTreeSet<usize>>,
    logical: i64,
    pub(super) skew_ms: i64,
    pub(super) is_down: bool,
    pub(super) is_isolated: bool,
}

pub(super) struct Store {
    design: Design,
    pub(super) nodes: Vec<Node>,
    writes: Vec<Write>,
    /// The writes that are sent in the next tick, each with its key and its coordinator.
    outbox: Vec<(Key, usize, usize)>,
    hints: Vec<(Key, usize, usize)>,
    /// The keys whose replicas may differ.
    dirty: BTreeSet<Key>,
    next_repair: Duration,
    is_stalled: bool,
}

impl Store {
    pub(super) fn new(design: Design) -> Self {
        Self {
            design,
            nodes: (0..design.nodes).map(|_| Node::default()).collect(),
            writes: Vec::new(),
            outbox: Vec::new(),
            hints: Vec::new(),
            dirty: BTreeSet::new(),
            next_repair: design.repair,
            is_stalled: false,
        }
    }

    fn has(&self, bug: Bug) -> bool {
        self.design.bug == Some(bug)
    }

    fn replicas(&self, key: &Key) -> Vec<usize> {
        (0..self.design.replicas).map(|i| (hash_of(Some(key)) as usize + i) % self.design.nodes).collect()
    }

    fn reaches(&self, from: usize, to: usize) -> bool {
        let is_linked =
            |node: usize| !self.nodes[node].is_down && (from == to || !self.nodes[node].is_isolated);
        is_linked(from) && is_linked(to)
    }

    fn held(&self, node: usize, key: &Key) -> BTreeSet<usize> {
        self.nodes[node].held.get(key).cloned().unwrap_or_default()
    }

    fn store(&mut self, node: usize, key: &Key, write: usize) {
        let node = &mut self.nodes[node];
        node.logical = node.logical.max(self.writes[write].stamp.0);
        node.held.entry(key.clone()).or_default().insert(write);
    }

    fn winner(&self, node: usize, key: &Key) -> Option<&Write> {
        let held = self.held(node, key);
        let is_replaced =
            |write: &usize| held.iter().any(|other| self.writes[*other].replaces.contains(write));
        let left = held.iter().filter(|write| !is_replaced(write));
        left.map(|&write| &self.writes[write]).max_by_key(|write| write.stamp)
    }

    /// The value at the first replica that `node` reaches, which is itself if it is one. None if there is none.
    pub(super) fn read(&self, node: usize, key: &Key) -> Option<Value> {
        let reached = self.replicas(key).into_iter().filter(|&replica| self.reaches(node, replica));
        let replica = reached.min_by_key(|&replica| replica != node)?;
        Some(if self.design.has_sets {
            self.held(replica, key).iter().map(|&write| self.writes[write].value.clone()).collect()
        } else {
            self.winner(replica, key).map_or(Value::Null, |write| write.value.clone())
        })
    }

    pub(super) fn write(&mut self, node: usize, key: &Key, value: Value, now: Duration) {
        let held = self.held(node, key);
        if (self.has(Bug::IgnoresDeletes) && value.is_null())
            || (self.has(Bug::IgnoresOverwrites) && !value.is_null() && !held.is_empty())
        {
            return;
        }

        let Node { logical, skew_ms, .. } = &mut self.nodes[node];
        let wall = i64::try_from(now.as_millis()).unwrap() + *skew_ms;
        *logical = match self.design.clock {
            Clock::Wall => wall,
            Clock::Lamport => *logical + 1,
            Clock::Hybrid => wall.max(*logical + 1),
            Clock::Vector => 0,
        };
        let replaces = if self.design.clock == Clock::Vector { held } else { BTreeSet::new() };
        self.writes.push(Write { value, stamp: (*logical, node), replaces, at: now });

        let write = self.writes.len() - 1;
        if self.replicas(key).contains(&node) {
            self.store(node, key, write);
        }
        self.outbox.push((key.clone(), write, node));
    }

    /// Sends writes from their coordinators, and keeps a hint of each that a replica did not get.
    fn send(&mut self, writes: Vec<(Key, usize, usize)>) {
        for (key, write, from) in writes {
            let (reached, missed): (Vec<_>, Vec<_>) =
                self.replicas(&key).into_iter().partition(|&to| self.reaches(from, to));
            reached.into_iter().for_each(|to| self.store(to, &key, write));
            if !missed.is_empty() && !self.has(Bug::DropsHints) {
                self.dirty.insert(key.clone());
                if !self.replicas(&key).contains(&from) {
                    self.hints.push((key, write, from));
                }
            }
        }
    }

    pub(super) fn tick(&mut self, now: Duration) {
        let outbox = std::mem::take(&mut self.outbox);
        self.send(outbox);
        self.is_stalled |= self.has(Bug::RepairStalls) && self.nodes.iter().any(|node| node.is_isolated);
        if now < self.next_repair || self.is_stalled {
            return;
        }

        self.next_repair = now + self.design.repair;
        let hints = std::mem::take(&mut self.hints);
        self.send(hints);
        for key in std::mem::take(&mut self.dirty) {
            self.repair(&key, now);
        }
    }

    fn repair(&mut self, key: &Key, now: Duration) {
        let replicas = self.replicas(key);
        for &node in &replicas {
            let is_old = |write: &Write| write.value.is_null() && now > write.at + Duration::from_secs(1);
            if self.has(Bug::PurgesTombstonesEarly) && self.winner(node, key).is_some_and(is_old) {
                self.nodes[node].held.remove(key);
            }
        }
        for (from, to) in replicas.iter().flat_map(|&from| replicas.iter().map(move |&to| (from, to))) {
            if self.reaches(from, to) {
                self.held(from, key).into_iter().for_each(|write| self.store(to, key, write));
            } else {
                self.dirty.insert(key.clone());
            }
        }
    }

    pub(super) fn restart(&mut self, node: usize) {
        (self.nodes[node].is_down, self.is_stalled) = (false, false);
        if !self.design.loses_state {
            return;
        }

        self.nodes[node].logical = 0;
        for (key, mut writes) in std::mem::take(&mut self.nodes[node].held) {
            let holds = |other: &Node, write| other.held.get(&key).is_some_and(|held| held.contains(&write));
            writes.retain(|&write| !self.nodes.iter().any(|other| holds(other, write)));
            self.nodes[node].held.insert(key.clone(), writes);
            self.dirty.insert(key);
        }
    }
}
