//! Tests whether stale reads alone explain why a register's history is not linearizable.
//!
//! The *closing reads* are the last two reads, if the history ends with a read. A read is *current* if it may not be stale.
//!
//! A stale read returns a value that once existed, so it is modelled as a read that may take effect before its
//! invocation. But if the history ends with two reads that both miss a write, the write counts as lost. So one of the
//! last two reads must be current, as of the invocation of the earlier one.
//!
//! For example, stale reads explain the sequence write 1, write 2, read 1, read 2. They do not explain write 1, write
//! 2, read 1, read 1.

use super::object::{Action, Entry, Object};
use super::problem::{Problem, as_recorded};
use crate::collections::index_sort::IndexSort;
use crate::finding::cause::Persistence;
use crate::history::Moment;
use crate::linearizability::general::Job;
use crate::specification::register::{ABSENT, RegisterOp};
use crate::verdict::Facet;

/// The search problems in which reads may be stale: one for each of the two closing reads that could be the current one,
/// or a single problem if there are no closing reads. Stale reads explain the history if any of them has an order.
pub(crate) fn problems<'o>(object: &'o Object<'_>) -> impl Iterator<Item = Problem> + 'o {
    let current = match closing_reads(object.entries.iter()) {
        Some([last, first]) => {
            vec![Some(Job { call: first.call, ..as_recorded(last) }), Some(as_recorded(first))]
        }
        None => vec![None],
    };
    current.into_iter().map(|current| relaxed(object, current))
}

/// The last two reads, the latest first. `None` if there are fewer, or if the last completed operation that observed or
/// wrote a value is not a read.
pub(crate) fn closing_reads<'o>(
    entries: impl DoubleEndedIterator<Item = &'o Entry>,
) -> Option<[&'o Entry; Persistence::RESPONSES]> {
    let is_read = |entry: &&Entry| entry.says(Facet::Reads);
    let mut last = entries.rev().filter(|entry| shows_state(entry)).peekable();
    last.peek().filter(|entry| is_read(entry))?;

    let reads: Vec<&Entry> = last.filter(is_read).take(Persistence::RESPONSES).collect();
    reads.try_into().ok()
}

fn shows_state(entry: &Entry) -> bool {
    entry.ret.is_some() && (entry.saw().is_some() || entry.action.wrote().is_some())
}

/// The search problem for `object` in which every read may be stale. `current`, if given, is added as a job that keeps its
/// interval.
pub(crate) fn relaxed(object: &Object<'_>, current: Option<Job<RegisterOp>>) -> Problem {
    let mut jobs = Vec::from_iter(current);
    // Of the reads of one value, only the first to end matters.
    let mut first: Vec<Option<&Entry>> = vec![None; object.values.len()];
    for entry in &object.entries {
        match entry.action {
            Action::Read(ABSENT) => {}
            Action::Read(value) => {
                let first = &mut first[value as usize];
                *first = first.filter(|first| first.ret < entry.ret).or(Some(entry));
            }
            _ => jobs.push(as_recorded(entry)),
        }
    }
    // Move each read's call back only to the first write of its value. An earlier call would allow no more orders, and
    // would keep the read open for longer.
    let mut written = vec![Moment::END; object.values.len()];
    for job in &jobs {
        if let Some(value) = job.op.set {
            written[value as usize] = written[value as usize].min(job.call);
        }
    }
    let reads = first.into_iter().zip(written).filter_map(|(read, written)| Some((read?, written)));
    jobs.extend(reads.map(|(read, written)| Job { call: read.call.min(written), ..as_recorded(read) }));
    jobs.index_sort_by_key(|job| job.call);
    Problem::new(jobs, object.values.len())
}
