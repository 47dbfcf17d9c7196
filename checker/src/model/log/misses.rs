//! Finds the polls that should have returned a record, and did not.

use std::collections::{BTreeMap, BTreeSet};

use super::records::{Log, Poll, end};
use crate::collections::index_sort::IndexSort;
use crate::history::Outcome;

/// The misses that are kept for each record. Two tell a loss from one wrong poll, and the limit keeps the work near-linear
/// when many polls miss many records.
const KEPT: usize = 2;

/// For each record, the latest polls whose span includes its offset and that lack it, the latest first.
pub(super) fn passed_over<'l, 'h>(log: &'l Log<'h>) -> Vec<Vec<&'l Poll<'h>>> {
    let mut misses = vec![Vec::new(); log.records.len()];
    let mut open: BTreeSet<(u64, usize)> = log.records.iter().map(|record| record.offset).zip(0..).collect();
    let mut returned_by = vec![usize::MAX; log.records.len()];
    for (at, poll) in log.polls.iter().enumerate().rev() {
        let Some((from, to)) = log.span(poll) else { continue };
        poll.records.iter().for_each(|&record| returned_by[record] = at);
        let spanned = open.range((from, 0)..=(to, usize::MAX)).copied();
        for (offset, record) in spanned.filter(|&(_, record)| returned_by[record] != at).collect::<Vec<_>>() {
            misses[record].push(poll);
            if misses[record].len() == KEPT {
                open.remove(&(offset, record));
            }
        }
    }
    misses
}

/// The final polls that returned nothing, and so claim that the log ends before their offset.
pub(super) struct Ends<'l, 'h>(
    /// By ascending offset, each with the latest such poll from that offset or a lower one.
    Vec<(u64, &'l Poll<'h>)>,
);

impl<'l, 'h> Ends<'l, 'h> {
    pub(super) fn new(log: &'l Log<'h>) -> Self {
        let empty = log.polls.iter().filter(|poll| poll.records.is_empty() && poll.op.is_marked_final());
        let mut ends: Vec<_> = empty.filter_map(|poll| Some((poll.from?, poll))).collect();
        ends.index_sort_by_key(|&(from, _)| from);
        for at in 1..ends.len() {
            if ends[at - 1].1.op.call > ends[at].1.op.call {
                ends[at].1 = ends[at - 1].1;
            }
        }
        Self(ends)
    }

    /// The latest one that denies a record at this offset.
    pub(super) fn denying(&self, offset: u64) -> Option<&'l Poll<'h>> {
        self.0[..self.0.partition_point(|&(from, _)| from <= offset)].last().map(|&(_, poll)| poll)
    }
}

/// The lowest offset that is in the span of none of these polls.
pub(super) fn first_unread<'l, 'h: 'l>(log: &Log<'h>, polls: impl Iterator<Item = &'l Poll<'h>>) -> u64 {
    let mut spans: Vec<_> = polls.filter_map(|poll| log.span(poll)).collect();
    spans.sort_unstable();
    spans.iter().fold(0, |next, &(from, to)| if from <= next { next.max(to.saturating_add(1)) } else { next })
}

/// Whether the final polls read the log from offset 0 to its end.
pub(super) fn is_read_to_end(log: &Log<'_>) -> bool {
    let finals = log.polls.iter().filter(|poll| poll.op.is_marked_final());
    Ends::new(log).denying(first_unread(log, finals)).is_some()
}

/// Whether a node's last final poll found the end before an acknowledged record that another final poll returned.
pub(super) fn has_short_replica(log: &Log<'_>) -> bool {
    let finals = || log.polls.iter().filter(|poll| poll.op.is_marked_final());
    let Some(began) = finals().next().map(|poll| poll.op.call) else { return false };
    let due = finals().flat_map(|poll| &poll.records).map(|&record| &log.records[record]).filter(|record| {
        log.values[record.value].append.is_some_and(|op| op.outcome() == Outcome::Ok && end(op) < began)
    });
    let highest = due.map(|record| record.offset).max();
    let mut last = BTreeMap::new();
    last.extend(finals().map(|poll| (poll.op.node(), poll)));
    last.values().any(|poll| poll.records.is_empty() && poll.from.is_some() && poll.from <= highest)
}
