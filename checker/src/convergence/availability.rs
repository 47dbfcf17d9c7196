//! Measures which operations were served, when, and on which side of a partition.
//!
//! [`Operation::is_served`] defines *served*. The stats count all operations and served operations by second of invocation,
//! node and side, with totals by side. `settled` totals the operations that count towards a floor (see below), by whether
//! their side has the `majority` of the nodes or is a `minority`.
//!
//! A **side** is a set of nodes that can reach each other, directly or not, under all active partitions. A link that is cut
//! in one direction counts as cut. Without a partition there are no sides.
//!
//! With a [`Floor`], the served fraction must reach the floor for each partition and each side with enough nodes
//! (`unavailable`). So that a correct store cannot fail, an operation **counts** only if it was invoked and completed
//! between two consecutive nemesis events, at least `after` past the first (the time for failure detection), while only
//! partitions and clock faults were active. Operations without a completion do not count, because the history may have
//! ended too early. Neither do `replica-read`s, which return a node's local state.
//!
//! Example: the floor is 0.9 for sides of at least 2 nodes. Side `n1+n2` serves 80 of 100 counted operations and is
//! `unavailable`. Side `n3` serves none, but is too small to be checked.
//!
//! The *floor* is the least fraction of operations that must be served.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};

use super::faults::{Fault, faults};
use crate::anomaly;
use crate::collections::collect_tree::CollectTree;
use crate::finding::Finding;
use crate::finding::facts::eventual::EventualFacts;
use crate::history::{Event, History, Operation, POLL, Process};
use crate::verdict::collector::Findings;
use crate::verdict::interim::Interim;
use crate::verdict::stats::Stat;
use crate::verdict::{Budget, Check, Report};

/// The name that stands for all clients in a grudge, which maps each node to those that it is cut off from.
const CLIENTS: &str = "clients";

/// The maximum number of unserved operations that a finding cites.
const SHOWN: usize = 5;

/// The minimum availability during a partition.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Floor {
    /// The fraction that must be served, from 0 to 1. With 0 nothing fails, but the totals are still reported.
    pub share: f64,
    /// The bound on failure detection. Operations invoked sooner after a nemesis event do not count.
    pub after: Duration,
    /// Sides with fewer nodes are not checked.
    pub nodes: usize,
    /// Reads do not count.
    pub writes_only: bool,
}

/// The check that counts served operations by second, node and side, and reports each side of a partition that falls below the
/// floor. Without a floor it only measures. Its name in verdicts is `availability`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Availability {
    /// The required availability, or `None` to only measure.
    pub floor: Option<Floor>,
}

impl Check for Availability {
    fn name(&self) -> &'static str {
        "availability"
    }

    fn check(&self, history: &History<'_>, _budget: &Budget, _: &Interim<'_>) -> Report {
        let eras = eras(history.events());
        let mut count = Count::default();
        let mut era = 0;
        for operation in history.operations().iter().filter(|operation| !operation.is_replica_read()) {
            while eras.get(era + 1).is_some_and(|next| next.begun < operation.call) {
                era += 1;
            }
            count.take(operation, &eras[era], eras.get(era + 1).map(|next| next.begun), self.floor.as_ref());
        }
        count.report(self.floor.as_ref())
    }
}

/// The interval between two nemesis events, during which the set of active faults is constant.
struct FaultInterval<'h> {
    /// The position of the event that it begins with; 0 for the first, which begins with the history.
    begun: usize,
    time: u64,
    /// The event that began the oldest active partition, if any.
    partition: Option<&'h Event>,
    /// Whether a fault other than a partition keeps nodes from responding.
    otherwise_disturbed: bool,
    sides: Sides<'h>,
}

/// Splits the history at each nemesis event into intervals ("eras"), in order. There is always at least one.
fn eras(events: &[Event]) -> Vec<FaultInterval<'_>> {
    let faults = faults(events);
    let mut nodes: BTreeSet<&str> = events.iter().filter_map(|event| event.node.as_deref()).collect_tree();
    for partition in faults.iter().filter(|fault| fault.kind == "partition") {
        nodes.extend(cut_links(partition.value).flat_map(|(one, other)| [one, other]));
    }
    nodes.remove(CLIENTS);
    let changes =
        events.iter().enumerate().filter(|(_, event)| event.process == Process::Nemesis).map(|(at, _)| at);
    let era = |begun: usize| {
        let in_force =
            |fault: &&Fault<'_>| fault.begun <= begun && fault.healed.is_none_or(|healed| healed > begun);
        let mut partitions =
            faults.iter().filter(in_force).filter(|fault| fault.kind == "partition").peekable();
        let partition = partitions.peek().map(|fault| &events[fault.begun]);
        let sides = Sides::new(&nodes, partitions.flat_map(|fault| cut_links(fault.value)));
        let otherwise_disturbed = faults
            .iter()
            .filter(in_force)
            .any(|fault| fault.kind != "partition" && fault.keeps_from_answering());
        FaultInterval { begun, time: events[begun].time, partition, otherwise_disturbed, sides }
    };
    let first = FaultInterval {
        begun: 0,
        time: 0,
        partition: None,
        otherwise_disturbed: false,
        sides: Sides::new(&nodes, std::iter::empty()),
    };
    std::iter::once(first).chain(changes.map(era)).collect()
}

/// The pairs `(node, other)` that the `grudge` in a partition event's `value` cuts off from each other. A link that is cut in
/// both directions appears twice. Empty if there is no grudge.
fn cut_links(value: &Value) -> impl Iterator<Item = (&str, &str)> {
    let grudge = value.get("grudge").and_then(Value::as_object);
    grudge.into_iter().flatten().flat_map(|(node, others)| {
        let others = others.as_array().map(Vec::as_slice).unwrap_or_default();
        others.iter().filter_map(Value::as_str).map(move |other| (node.as_str(), other))
    })
}

struct Sides<'h> {
    /// The index of each node's side.
    of: BTreeMap<&'h str, usize>,
    /// The nodes of each side, joined with `+`, and how many they are.
    names: Vec<(String, usize)>,
}

impl<'h> Sides<'h> {
    fn new<'c>(nodes: &BTreeSet<&'h str>, cut: impl Iterator<Item = (&'c str, &'c str)>) -> Self {
        let cut: BTreeSet<(&str, &str)> = cut.collect_tree();
        let reach = |one: &str, other: &str| !cut.contains(&(one, other)) && !cut.contains(&(other, one));
        let (mut of, mut names) = (BTreeMap::new(), Vec::new());
        for &first in nodes {
            if of.contains_key(first) {
                continue;
            }
            let (mut side, mut at) = (vec![first], 0);
            while let Some(&node) = side.get(at) {
                at += 1;
                of.insert(node, names.len());
                let found = nodes.iter().filter(|other| reach(node, other) && !side.contains(other));
                let found: Vec<&str> = found.copied().collect();
                side.extend(found);
            }
            side.sort_unstable();
            names.push((side.join("+"), side.len()));
        }
        Self { of, names }
    }

    fn of(&self, node: &str) -> Option<&(String, usize)> {
        self.of.get(node).map(|&side| &self.names[side])
    }
}

/// A count of operations, and of those among them that were served.
#[derive(Default, Clone, Copy)]
struct Share {
    operations: u64,
    served: u64,
}

impl Share {
    fn take(&mut self, served: bool) {
        self.operations += 1;
        self.served += u64::from(served);
    }
}

/// The counted operations of one side of one partition.
#[derive(Default)]
struct SideCount {
    share: Share,
    nodes: usize,
    /// When the partition began, in nanoseconds.
    since: u64,
    /// The history indexes of the first `SHOWN` operations that were not served.
    refused: Vec<u64>,
}

#[derive(Default)]
struct Count<'e> {
    by_second: BTreeMap<(u64, &'e str, Option<&'e str>), Share>,
    by_side: BTreeMap<Option<&'e str>, Share>,
    judged: BTreeMap<(u64, &'e str), SideCount>,
    /// The operations that count towards a floor, on majority sides and on all other sides.
    majority: Share,
    minority: Share,
}

impl<'e> Count<'e> {
    fn take(
        &mut self,
        operation: &Operation<'e>,
        era: &'e FaultInterval<'_>,
        next: Option<usize>,
        floor: Option<&Floor>,
    ) {
        let invocation = operation.invocation;
        let served = operation.is_served();
        let node = operation.node().unwrap_or("?");
        let side = era.partition.and_then(|_| era.sides.of(node));
        let name = side.map(|(name, _)| name.as_str());
        let second = invocation.time / 1_000_000_000;
        self.by_second.entry((second, node, name)).or_default().take(served);
        self.by_side.entry(name).or_default().take(served);
        let (Some(floor), Some(partition), Some((name, nodes)), Some(ret)) =
            (floor, era.partition, side, operation.ret)
        else {
            return;
        };
        let noticed = u128::from(era.time) + floor.after.as_nanos() <= u128::from(invocation.time);
        let counts =
            !(floor.writes_only && (matches!(operation.f(), "read" | POLL) || operation.is_on_index()));
        if noticed && counts && !era.otherwise_disturbed && next.is_none_or(|next| ret < next) {
            let is_majority = nodes * 2 > era.sides.of.len();
            if is_majority { &mut self.majority } else { &mut self.minority }.take(served);
            let judged = self.judged.entry((partition.index, name.as_str())).or_default();
            (judged.nodes, judged.since) = (*nodes, partition.time);
            judged.share.take(served);
            if !served && judged.refused.len() < SHOWN {
                judged.refused.push(operation.index);
            }
        }
    }

    fn report(self, floor: Option<&Floor>) -> Report {
        let mut findings = Findings::new();
        let mut judged_sides = 0_u64;
        for ((partition, side), judged) in self.judged {
            let Some(floor) = floor.filter(|floor| judged.nodes >= floor.nodes) else { continue };
            judged_sides += 1;
            let Share { operations, served } = judged.share;
            if served as f64 >= floor.share * operations as f64 {
                continue;
            }
            let facts = EventualFacts::Unavailable {
                side: side.to_owned(),
                partition_ns: judged.since,
                requests: operations,
                served,
                required: floor.share,
                writes_only: floor.writes_only,
            };
            findings.add(
                Finding::new(anomaly::UNAVAILABLE, None, judged.refused, facts).with_context([partition]),
            );
        }
        if judged_sides == 0 && floor.is_some_and(|floor| floor.share > 0.0) {
            let reason = "--min-availability measures the sides of a partition while no other fault is active, and this \
                          history has no such period; use --faults partition, or a longer run";
            findings.undecided(reason.to_owned());
        }
        let seconds = self
            .by_second
            .iter()
            .map(|((second, node, side), share)| json!([second, node, side, share.operations, share.served]));
        findings.stat("seconds", seconds.collect::<Vec<_>>());
        let sides = self.by_side.iter().map(
            |(side, share)| json!({"side": side, "operations": share.operations, "served": share.served}),
        );
        findings.stat("sides", sides.collect::<Vec<_>>());
        findings.stat("judged_sides", judged_sides);
        if let Some(floor) = floor.filter(|floor| floor.share > 0.0) {
            findings.stat(Stat::FLOOR.name(), floor.share);
        }
        let sum = |share: Share| json!({"operations": share.operations, "served": share.served});
        findings.stat("settled", json!({"majority": sum(self.majority), "minority": sum(self.minority)}));
        findings.report()
    }
}
