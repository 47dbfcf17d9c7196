//! For the check `restore`: the writes to the table that was backed up, by key, and when each can have been current.
//!
//! The *window* is the span of time whose state a restore may show.

use std::collections::{BTreeMap, BTreeSet};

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

/// Each key's writes, failed ones included, in order of invocation.
pub(super) struct Writes<'h>(pub(super) BTreeMap<String, Vec<Write<'h>>>);

impl<'h> Writes<'h> {
    /// Groups the history's writes by key. The error is the index of an operation that is malformed or repeats a key's value.
    pub(super) fn new(history: &History<'h>) -> Result<Self, u64> {
        let (mut by_key, mut values) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
        for &operation in history.operations() {
            let end = operation.end_ns().filter(|_| operation.outcome() == Outcome::Ok).unwrap_or(u64::MAX);
            for (key, value) in changes(&operation).ok_or(operation.index)? {
                if !value.is_null() && !values.insert((key.clone(), value.to_string())) {
                    return Err(operation.index);
                }
                by_key.entry(key).or_default().push(Write {
                    operation,
                    value,
                    start: operation.start_ns(),
                    end,
                });
            }
        }
        Ok(Self(by_key))
    }

    /// Whether one write was acknowledged before the window, and another began between the window and `ended`, the time
    /// at which the restore completed. Only then could both a too old and a too new restore have been detected.
    pub(super) fn surround(&self, window: Window, ended: u64) -> bool {
        let all = || self.0.values().flatten().filter(|write| !write.failed());
        all().any(|write| write.end < window.from)
            && all().any(|write| window.to < write.start && write.start < ended)
    }
}
