//! Finds when a list or a register lost the writes that its final read lacks, so that a baseline can tell one crash from many.
//!
//! Writes are only counted, because reads may be abbreviated. A read *shows* one write for each element of a list. The value of a
//! register shows the acknowledged writes up to its own. A read *lacks* as many writes as were acknowledged before it, less those that it shows.
//!
//! A read of the load may lack writes only because it lags, even if a crash destroys them later. So it dates a loss only if all later
//! reads lack as many, and one of these holds:
//!
//! - Its node showed more writes before a fault. Transactions that write are compared only with each other, because a server may
//!   answer the others from a replica.
//! - Its list has fewer elements than were appended before its last one, through the same node.

use rustc_hash::FxHashMap;
use serde_json::Value;

use super::{Durability, Kind, Subject, Write, lists, precedes, registers};
use crate::accounting::accesses;
use crate::finding::Origin;
use crate::history::key_groups::hash_of;
use crate::history::{Operation, Outcome, elements};

/// The losses in order, and none for a bank. `faults_ns` are the sorted times of the nemesis' events.
pub(super) fn losses<'h>(
    check: &Durability,
    subject: &Subject<'_, 'h>,
    final_read: &Operation<'h>,
    faults_ns: &[u64],
) -> Vec<Origin> {
    let writes = Writes::of(subject, check.kind);
    let (Some(&(first, _)), Some(&(last, _))) = (writes.all.first(), writes.all.last()) else {
        return Vec::new();
    };
    let faults_before = |ns: u64| faults_ns.partition_point(|fault| *fault < ns);
    let has_shrunk = |earlier: &Operation<'h>, read: &Operation<'h>| {
        precedes(earlier, read)
            && faults_before(earlier.start_ns()) < faults_before(read.last_event_ns())
            && writes.shown_by(read) < writes.shown_by(earlier)
    };

    let (mut losses, mut lost) = (Vec::new(), 0);
    let mut note = |cause: &Operation<'h>, read: &Operation<'h>, total: u64| {
        let origin = Origin::new(hash_of(read.key()), cause.index, read.index, &[]);
        losses.extend((total > lost).then(|| Origin { elements: total - lost, ..origin }));
        lost = lost.max(total);
    };
    // A loss follows the previous read if that lacked nothing for good, and otherwise the latest write that it showed.
    let (mut cause, mut previous) = (first, FxHashMap::default());
    for (&read, lasting) in subject.earlier_reads.iter().zip(writes.lasting_lacks(final_read)) {
        let earlier = previous.insert((read.node(), accesses::writes(check.state, read)), read);
        if lasting == 0 {
            cause = read;
            continue;
        }
        let has_shrunk = earlier.is_some_and(|earlier| has_shrunk(earlier, read));
        note(cause, read, if has_shrunk { lasting } else { writes.bypassed_in(read).min(lasting) });
        cause = writes.latest_in(read).map_or(cause, |position| writes.all[position].0);
    }
    note(last, final_read, writes.lacked_by(final_read));
    losses
}

/// The writes of one list or register that did not fail.
struct Writes<'s, 'o, 'h> {
    subject: &'s Subject<'o, 'h>,
    kind: Kind,
    /// In order of invocation.
    all: Vec<Write<'o, 'h>>,
    /// For each value, its last position in `all`.
    positions: FxHashMap<&'h Value, usize>,
    /// For each position in `all`, the acknowledged writes up to it.
    acknowledged: Vec<u64>,
    /// For each node, the sorted positions in the history of its acknowledgements.
    acknowledgements: FxHashMap<Option<&'h str>, Vec<usize>>,
}

impl<'s, 'o, 'h> Writes<'s, 'o, 'h> {
    fn of(subject: &'s Subject<'o, 'h>, kind: Kind) -> Self {
        let all = match kind {
            Kind::Lists => lists::appends(subject),
            Kind::Registers { .. } => registers::writes(subject),
            Kind::Accounts => Vec::new(),
        };
        let (mut acknowledged, mut count) = (Vec::new(), 0);
        let mut acknowledgements: FxHashMap<_, Vec<_>> = FxHashMap::default();
        for (write, _) in &all {
            if write.outcome() == Outcome::Ok {
                acknowledgements.entry(write.node()).or_default().extend(write.ret);
                count += 1;
            }
            acknowledged.push(count);
        }
        acknowledgements.values_mut().for_each(|ends| ends.sort_unstable());
        let positions = all.iter().map(|(_, value)| *value).zip(0..).collect();
        Self { subject, kind, all, positions, acknowledged, acknowledgements }
    }

    /// The position in `all` of the write that a list ends with, or that a register has.
    fn latest_in(&self, read: &Operation<'h>) -> Option<usize> {
        let shown = self.subject.shown(read);
        let latest = match self.kind {
            Kind::Lists => elements(shown.get("last").unwrap_or(shown)).last()?,
            _ => shown,
        };
        self.positions.get(latest).copied()
    }

    fn shown_by(&self, read: &Operation<'h>) -> u64 {
        match self.kind {
            Kind::Lists => lists::length(self.subject.shown(read)),
            _ => self.latest_in(read).map_or(0, |position| self.acknowledged[position]),
        }
    }

    fn lacked_by(&self, read: &Operation<'h>) -> u64 {
        let due: u64 = self.acknowledgements.values().map(|ends| count_before(ends, read)).sum();
        due.saturating_sub(self.shown_by(read))
    }

    /// How many appends `read` lacks although it shows a later one through the same node. The value of a register tells no such thing.
    fn bypassed_in(&self, read: &Operation<'h>) -> u64 {
        let latest = self
            .latest_in(read)
            .filter(|_| matches!(self.kind, Kind::Lists))
            .map(|position| self.all[position].0);
        let due =
            latest.and_then(|write| Some(count_before(self.acknowledgements.get(&write.node())?, write) + 1));
        due.unwrap_or(0).saturating_sub(self.shown_by(read))
    }

    /// For each read of the load, how many writes it and all later reads lack.
    fn lasting_lacks(&self, final_read: &Operation<'h>) -> Vec<u64> {
        let mut lacks = vec![0; self.subject.earlier_reads.len()];
        let mut least = self.lacked_by(final_read);
        for (read, lack) in self.subject.earlier_reads.iter().zip(&mut lacks).rev() {
            // Unpacking a list takes much memory, so stop at a read that lacks nothing.
            least = if least > 0 { self.lacked_by(read).min(least) } else { break };
            *lack = least;
        }
        lacks
    }
}

/// How many of these sorted acknowledgements precede `later`.
fn count_before(ends: &[usize], later: &Operation<'_>) -> u64 {
    ends.partition_point(|end| *end < later.call) as u64
}
