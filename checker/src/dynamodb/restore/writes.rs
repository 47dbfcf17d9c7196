//! For the check `restore`: the writes to the table that was backed up, by key, and when each can have been current.
//!
//! The *window* is the span of time whose state a restore may show.

use std::collections::BTreeMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::finding::facts::copies::Written;
use crate::history::{History, Operation, Outcome, TRANSACTION, key_name};

/// The instants that a restore may show, in nanoseconds on the history's clock, both ends included.
#[derive(Debug, Clone, Copy)]
pub(super) struct Window {
    pub(super) from: u64,
    pub(super) to: u64,
}

/// A put or delete of one key by one operation, which may be a transaction. Times are in nanoseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Write<'h> {
    pub(super) operation: Operation<'h>,
    /// Null for a delete.
    pub(super) value: &'h Value,
    pub(super) start: u64,
    /// The time of its acknowledgement, or `u64::MAX` if there was none.
    pub(super) end: u64,
}

impl Write<'_> {
    pub(super) fn failed(&self) -> bool {
        self.operation.outcome() == Outcome::Fail
    }

    pub(super) fn facts(&self) -> Written {
        Written { op: (&self.operation).into(), value: self.value.clone() }
    }
}

/// The value that a `write` or `txn` gives each key, with null for a delete. Empty for any other operation. `None` if a write
/// has no key, or a transaction has a step that is not a write or writes a key twice.
pub(crate) fn changes<'h>(operation: &Operation<'h>) -> Option<BTreeMap<String, &'h Value>> {
    match operation.f() {
        "write" => Some([(operation.key()?.to_string(), operation.argument())].into()),
        TRANSACTION => {
            let steps = operation.argument().as_array()?;
            let change = |step: &'h Value| match step.as_array()?.as_slice() {
                [act, key, value] if act == "w" => Some((key_name(key), value)),
                _ => None,
            };
            let changes: BTreeMap<_, _> = steps.iter().map(change).collect::<Option<_>>()?;
            (changes.len() == steps.len()).then_some(changes)
        }
        _ => Some(BTreeMap::new()),
    }
}

/// One key's writes, failed ones included, with indexes so that a restore need not look at all of them.
#[derive(Default)]
pub(super) struct KeyWrites<'h> {
    /// In order of invocation. The other fields hold indexes into this list.
    all: Vec<Write<'h>>,
    puts: FxHashMap<&'h Value, usize>,
    /// The deletes that did not fail.
    deletes: Vec<usize>,
    indeterminate: Vec<usize>,
    /// The times of the acknowledgements, in order, each with the last write to begin among those acknowledged so far.
    acknowledged: Vec<(u64, usize)>,
    /// For each write, the latest acknowledgement up to it, and the earliest start from it on.
    latest_ends: Vec<u64>,
    earliest_starts: Vec<u64>,
}

impl<'h> KeyWrites<'h> {
    /// Appends a write. Returns false if it repeats a value.
    fn push(&mut self, write: Write<'h>) -> bool {
        let (at, mut latest_end) = (self.all.len(), self.latest_ends.last().copied().unwrap_or(0));
        if write.end != u64::MAX {
            self.acknowledged.push((write.end, at));
            latest_end = latest_end.max(write.end);
        } else if !write.failed() {
            self.indeterminate.push(at);
        }
        self.deletes.extend((write.value.is_null() && !write.failed()).then_some(at));
        self.latest_ends.push(latest_end);
        self.earliest_starts.push(write.start);
        self.all.push(write);
        write.value.is_null() || self.puts.insert(write.value, at).is_none()
    }

    /// Completes the indexes after the last `push`.
    fn finish(&mut self) {
        self.acknowledged.sort_unstable();
        let mut last = (0, 0);
        for (_, at) in &mut self.acknowledged {
            last = last.max((self.all[*at].start, *at));
            *at = last.1;
        }
        let mut earliest = u64::MAX;
        for start in self.earliest_starts.iter_mut().rev() {
            earliest = earliest.min(*start);
            *start = earliest;
        }
    }

    pub(super) fn put_of(&self, value: &Value) -> Option<&Write<'h>> {
        self.puts.get(value).map(|&at| &self.all[at])
    }

    /// The deletes that did not fail, in order of invocation.
    pub(super) fn deletes(&self) -> impl Iterator<Item = &Write<'h>> {
        self.deletes.iter().map(|&at| &self.all[at])
    }

    /// Of the writes that were acknowledged before `time`, the last to begin.
    pub(super) fn settled(&self, time: u64) -> Option<&Write<'h>> {
        let before = &self.acknowledged[..self.acknowledged.partition_point(|&(end, _)| end < time)];
        before.last().map(|&(_, at)| &self.all[at])
    }

    /// The writes that did not fail, had begun by `to`, and were not acknowledged before `from`, in order of invocation.
    pub(super) fn overlapping(&self, from: u64, to: u64) -> impl Iterator<Item = &Write<'h>> {
        let last = self.earliest_starts.partition_point(|&start| start <= to);
        let first = self.latest_ends.partition_point(|&end| end < from).min(last);
        let earlier = self.indeterminate.iter().copied().take_while(move |&at| at < first);
        let writes = earlier.chain(first..last).map(|at| &self.all[at]);
        writes.filter(move |write| !write.failed() && write.start <= to && write.end >= from)
    }
}

/// The writes of a history.
pub(super) struct Writes<'h> {
    by_key: BTreeMap<String, KeyWrites<'h>>,
    unwritten: KeyWrites<'h>,
    /// The starts of all writes that did not fail, in order.
    starts: Vec<u64>,
    first_end: u64,
}

impl<'h> Writes<'h> {
    /// Groups the history's writes by key. The error is the index of an operation that is malformed or repeats a key's value.
    pub(super) fn new(history: &History<'h>) -> Result<Self, u64> {
        let (mut by_key, mut starts, mut first_end) =
            (BTreeMap::<_, KeyWrites<'h>>::new(), Vec::new(), u64::MAX);
        for &operation in history.operations() {
            let end = operation.end_ns().filter(|_| operation.outcome() == Outcome::Ok).unwrap_or(u64::MAX);
            for (key, value) in changes(&operation).ok_or(operation.index)? {
                let write = Write { operation, value, start: operation.start_ns(), end };
                if !by_key.entry(key).or_default().push(write) {
                    return Err(operation.index);
                }
                starts.extend((!write.failed()).then_some(write.start));
                first_end = first_end.min(end);
            }
        }
        by_key.values_mut().for_each(KeyWrites::finish);
        starts.sort_unstable();
        Ok(Self { by_key, unwritten: KeyWrites::default(), starts, first_end })
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &String> {
        self.by_key.keys()
    }

    pub(super) fn of(&self, key: &str) -> &KeyWrites<'h> {
        self.by_key.get(key).unwrap_or(&self.unwritten)
    }

    /// Whether one write was acknowledged before the window, and another began between the window and `ended`, the time
    /// at which the restore completed. Only then could both a too old and a too new restore have been detected.
    pub(super) fn surround(&self, window: Window, ended: u64) -> bool {
        let next = self.starts.get(self.starts.partition_point(|&start| start <= window.to));
        self.first_end < window.from && next.is_some_and(|&start| start < ended)
    }
}
