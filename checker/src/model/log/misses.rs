//! Finds the polls that should have returned a record, and did not.
//!
//! This is part of the check of the model `log`. A *record* is a value at an offset. A *poll* reads records, and its *span*
//! runs from the requested offset to the highest that it returned. A *miss* is a poll that lacks a record in its span.

use std::collections::BTreeSet;

use super::records::{Log, Poll};
use crate::finding::cause::Persistence;

/// The most misses to keep for each record. That many suffice to tell a loss from one wrong poll, and the limit keeps
/// the work near-linear when many polls miss many records.
const KEPT: usize = Persistence::RESPONSES;

/// For each record of `log`, by index, the last-invoked polls whose span includes its offset and that lack it: at most `KEPT`,
/// the latest first.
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

/// The lowest offset that is in the span of none of these polls.
pub(super) fn first_unread<'l, 'h: 'l>(log: &Log<'h>, polls: impl Iterator<Item = &'l Poll<'h>>) -> u64 {
    let mut spans: Vec<_> = polls.filter_map(|poll| log.span(poll)).collect();
    spans.sort_unstable();
    spans.iter().fold(0, |next, &(from, to)| if from <= next { next.max(to.saturating_add(1)) } else { next })
}
