//! What each node finally holds of a log, by the rule of [`crate::convergence::final_reads`].
//!
//! This is part of the check of the model `log`. A *poll* reads records from a requested offset on, and *spans* the offsets
//! from there to the highest that it returned. A *final* poll is one of those that read the log's final state.
//!
//! A log is read in many polls. An *end* is an empty final poll, which says that its node's log ends before the
//! requested offset. A node's last read of an offset is its last final poll that spans the offset, or that is an end at
//! or below it.

use std::collections::{BTreeMap, BTreeSet};

use super::misses::first_unread;
use super::records::{APPEND, Cited, Log, Poll, end};
use crate::collections::index_sort::IndexSort;
use crate::convergence::final_reads::{QuietPeriods, Reader, Round};
use crate::history::Operation;

/// What the last round of a log's final polls shows: which records some node finally holds, and where each node's log ends.
/// Ends reported during a fault are ignored.
pub(super) struct FinalPolls<'l, 'h> {
    /// The first poll of the round to be invoked.
    pub(super) first: Option<Cited<'h>>,
    /// For each record, a poll that returned it and is some node's last read of its offset. `None` if no node finally
    /// holds the record.
    pub(super) holders: Vec<Option<&'l Poll<'h>>>,
    /// For each node that reported an end, the end with the lowest offset.
    pub(super) node_ends: Vec<&'l Poll<'h>>,
    /// The event that began a fault during which a node reported its end.
    pub(super) fault: Option<u64>,
    /// The offsets of all ends in ascending order, each with the last-invoked end at or below that offset.
    ends: Vec<(u64, &'l Poll<'h>)>,
}

impl<'l, 'h> FinalPolls<'l, 'h> {
    pub(super) fn new(log: &'l Log<'h>, operations: &[Operation<'h>], quiet: &QuietPeriods<'_>) -> Self {
        let mut marked = log.polls.iter().map(|poll| poll.op).filter(|poll| poll.is_marked_final());
        let appends = operations.iter().filter(|operation| operation.f() == APPEND);
        let start = marked.clone().next_back().map_or(usize::MAX, |last| Round::at(last.call, appends).start);

        let mut finals = Self {
            first: marked.find(|poll| poll.call >= start),
            holders: vec![None; log.records.len()],
            node_ends: Vec::new(),
            fault: None,
            ends: Vec::new(),
        };
        for polls in by_reader(log, start).into_values() {
            let mut ends = standing_ends(log, &polls);
            finals.fault = finals.fault.or_else(|| quiet.fault_during(ends.last()?.op));
            ends.retain(|poll| quiet.fault_during(poll.op).is_none());

            finals.add_holders(log, &polls, &ends);
            finals.ends.extend(ends.iter().filter_map(|&poll| Some((poll.from?, poll))));
            finals.node_ends.extend(ends.iter().rev().min_by_key(|poll| poll.from));
        }

        finals.ends.index_sort_by_key(|&(from, _)| from);
        for at in 1..finals.ends.len() {
            if finals.ends[at - 1].1.op.call > finals.ends[at].1.op.call {
                finals.ends[at].1 = finals.ends[at - 1].1;
            }
        }
        finals
    }

    /// Records in `self.holders` each record that one node finally holds, with the poll that showed it. Each final poll in
    /// `polls` replaces what earlier ones showed of its offsets. A poll in `ends` clears all offsets from its own on.
    fn add_holders(&mut self, log: &Log<'h>, polls: &[&'l Poll<'h>], ends: &[&Poll<'h>]) {
        let ends: BTreeSet<usize> = ends.iter().map(|poll| poll.op.call).collect();
        let mut held = BTreeMap::new();
        for &poll in polls.iter().filter(|poll| poll.op.is_marked_final()) {
            let rest = poll.from.filter(|_| ends.contains(&poll.op.call)).map(|from| (from, u64::MAX));
            if let Some((from, to)) = log.span(poll).or(rest) {
                while let Some((&replaced, _)) = held.range((from, 0)..=(to, usize::MAX)).next() {
                    held.remove(&replaced);
                }
            }
            held.extend(poll.records.iter().map(|&record| ((log.records[record].offset, record), poll)));
        }

        for ((_, record), poll) in held {
            self.holders[record] = Some(poll);
        }
    }

    /// The last-invoked end at or below `offset`: an empty final poll which says that its node has no record there.
    pub(super) fn denying(&self, offset: u64) -> Option<&'l Poll<'h>> {
        self.ends[..self.ends.partition_point(|&(from, _)| from <= offset)].last().map(|&(_, poll)| poll)
    }
}

/// The successful polls invoked at or after the history position `start`, grouped by the node or client that read, and in order
/// of invocation.
fn by_reader<'l, 'h>(log: &'l Log<'h>, start: usize) -> BTreeMap<Reader<'h>, Vec<&'l Poll<'h>>> {
    let mut readers: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for poll in log.polls.iter().filter(|poll| poll.op.call >= start) {
        readers.entry(Reader::of(poll.op)).or_default().push(poll);
    }
    readers
}

/// The ends among one node's polls that the node did not contradict, in order of invocation. An end is contradicted if, after
/// it was invoked, the node returned a record at or beyond its offset. Omits ends whose requested offset is unknown.
fn standing_ends<'l, 'h>(log: &Log<'h>, polls: &[&'l Poll<'h>]) -> Vec<&'l Poll<'h>> {
    let mut responses: Vec<(usize, u64)> =
        polls.iter().filter_map(|poll| Some((end(poll.op), log.span(poll)?.1))).collect();
    responses.index_sort_by_key(|&(position, _)| position);

    let mut ends = Vec::new();
    let mut highest = None;
    for &poll in polls.iter().rev().filter(|poll| poll.records.is_empty() && poll.op.is_marked_final()) {
        while let Some((_, offset)) = responses.pop_if(|(position, _)| *position > poll.op.call) {
            highest = highest.max(Some(offset));
        }
        if poll.from > highest {
            ends.push(poll);
        }
    }
    ends.reverse();
    ends
}

/// Whether the final polls read the log from offset 0 to its end: together they span every offset below some end that its node
/// did not contradict.
pub(super) fn is_read_to_end(log: &Log<'_>) -> bool {
    let unread = first_unread(log, log.polls.iter().filter(|poll| poll.op.is_marked_final()));
    let mut ends = by_reader(log, 0).into_values().flat_map(|polls| standing_ends(log, &polls));
    ends.any(|poll| poll.from <= Some(unread))
}
