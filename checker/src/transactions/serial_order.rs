//! A greedy search for a serial order that explains every read, for the isolation check. `members` are the transactions to
//! order.
//!
//! A read of null is ambiguous once a transaction writes null, so [`inference`](super::inference) omits it. A serial order
//! that gives every read its result proves such a history valid. The search simulates a store: a write waits until all
//! reads of the current value have run, and the ready transaction with the earliest deadline runs next. A deadline is the
//! earliest completion of a transaction or its successors, so the readers of an indeterminate write determine when it runs.
//!
//! Example: T1 writes 1 to x and completes before T2, which read null. T1 waits for that read, so the order is T2, T1.
//!
//! This finds an order for a serializable store, in linear time apart from the priority queue. Failure proves nothing.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::graph::Graph;
use super::observations::{NONE, ParsedHistory, Read};

#[derive(Debug, Clone, Default)]
struct Register {
    /// The current write. `None` initially.
    current: Option<u32>,
    /// The number of transactions that have yet to read it.
    readers: u32,
    /// Transactions that wait to replace it.
    waiting: Vec<u32>,
}

/// A serial execution under construction.
struct Schedule<'s> {
    parsed: &'s ParsedHistory<'s>,
    members: &'s [u32],
    registers: Vec<Register>,
    /// For each write, the number of transactions that read it.
    readers: Vec<u32>,
    /// For each node, the earliest completion among it and its descendants.
    deadlines: Vec<u32>,
    /// The transactions whose predecessors have all run, earliest deadline first.
    ready: BinaryHeap<Reverse<(u32, u32)>>,
}

/// Whether the greedy search finds a serial order of `members` that respects the edges of `graph` and gives every read its
/// result. The graph's first nodes are `members`; the others are auxiliary. False proves nothing.
pub(crate) fn explained(parsed: &ParsedHistory<'_>, graph: &Graph, members: &[u32]) -> bool {
    let mut before = vec![0_u32; graph.nodes()];
    for node in 0..graph.nodes() as u32 {
        graph.from(node).iter().for_each(|&(to, _)| before[to as usize] += 1);
    }
    let mut schedule = Schedule::new(parsed, members, deadlines(parsed, graph, members, &before));
    let mut joints: Vec<u32> = Vec::new();
    let free = |schedule: &mut Schedule<'_>, joints: &mut Vec<u32>, node: u32| {
        if (node as usize) < members.len() { schedule.offer(node) } else { joints.push(node) }
    };
    for node in (0..graph.nodes() as u32).filter(|&node| before[node as usize] == 0) {
        free(&mut schedule, &mut joints, node);
    }
    let mut executed = 0;
    loop {
        let node = match joints.pop() {
            Some(joint) => joint,
            None => match schedule.next() {
                Some(Some(node)) => {
                    executed += 1;
                    node
                }
                Some(None) => return false,
                None => return executed == members.len(),
            },
        };
        for &(to, _) in graph.from(node) {
            before[to as usize] -= 1;
            if before[to as usize] == 0 {
                free(&mut schedule, &mut joints, to);
            }
        }
    }
}

/// For each node, the earliest acknowledgement among it and its descendants, or `NONE`. `before` counts the edges that lead to
/// each node.
fn deadlines(parsed: &ParsedHistory<'_>, graph: &Graph, members: &[u32], before: &[u32]) -> Vec<u32> {
    let mut left = before.to_vec();
    let mut order: Vec<u32> = (0..graph.nodes() as u32).filter(|&node| before[node as usize] == 0).collect();
    let mut next = 0;
    while let Some(&node) = order.get(next) {
        next += 1;
        for &(to, _) in graph.from(node) {
            left[to as usize] -= 1;
            if left[to as usize] == 0 {
                order.push(to);
            }
        }
    }
    let mut deadlines: Vec<u32> =
        members.iter().map(|&member| parsed.acknowledged(member).unwrap_or(NONE)).collect();
    deadlines.resize(graph.nodes(), NONE);
    for &node in order.iter().rev() {
        let after = graph.from(node).iter().map(|&(to, _)| deadlines[to as usize]).min();
        deadlines[node as usize] = deadlines[node as usize].min(after.unwrap_or(NONE));
    }
    deadlines
}

impl<'s> Schedule<'s> {
    fn new(parsed: &'s ParsedHistory<'s>, members: &'s [u32], deadlines: Vec<u32>) -> Self {
        let mut registers = vec![Register::default(); parsed.keys.len()];
        let mut readers = vec![0; parsed.writes.len()];
        for read in &parsed.reads {
            match parsed.writer(read.key, read.seen).filter(|_| !read.seen.is_null()) {
                Some(write) => readers[write as usize] += 1,
                None => registers[read.key as usize].readers += 1,
            }
        }
        Self { parsed, members, registers, readers, deadlines, ready: BinaryHeap::new() }
    }

    /// Queues a transaction whose predecessors have all run, by its deadline.
    fn offer(&mut self, node: u32) {
        self.ready.push(Reverse((self.deadlines[node as usize], node)));
    }

    /// Runs the next transaction and returns its node as `Some(Some(node))`. Returns `None` if no transaction can run,
    /// and `Some(None)` if the next one read a value that is not current, so that the search has failed.
    fn next(&mut self) -> Option<Option<u32>> {
        while let Some(Reverse((_, node))) = self.ready.pop() {
            let transaction = self.members[node as usize];
            let parsed = self.parsed;
            let reads = parsed.reads_of(transaction);
            let is_gone = |read: &Read| {
                let current = self.registers[read.key as usize].current;
                // A write of null reads like the initial state.
                let current = current.filter(|&write| !parsed.writes[write as usize].value.is_null());
                current != parsed.writer(read.key, read.seen).filter(|_| !read.seen.is_null())
            };
            if reads.iter().any(is_gone) {
                return Some(None);
            }
            let last = || parsed.writes_of(transaction).filter(|(write, _)| write.is_last);
            let held_up = last().find(|(write, _)| {
                let own = reads.iter().filter(|read| read.key == write.key).count() as u32;
                self.registers[write.key as usize].readers > own
            });
            if let Some((write, _)) = held_up {
                self.registers[write.key as usize].waiting.push(node);
                continue;
            }
            for read in reads {
                let register = &mut self.registers[read.key as usize];
                register.readers = register.readers.saturating_sub(1);
                if register.readers <= 1 {
                    for node in std::mem::take(&mut register.waiting) {
                        self.offer(node);
                    }
                }
            }
            for (write, at) in last() {
                let register = &mut self.registers[write.key as usize];
                (register.current, register.readers) = (Some(at), self.readers[at as usize]);
                for node in std::mem::take(&mut register.waiting) {
                    self.offer(node);
                }
            }
            return Some(Some(node));
        }
        None
    }
}
