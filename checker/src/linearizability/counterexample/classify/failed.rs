//! Decides whether a failed write whose value was observed was applied, or was only read before being rolled back.
//!
//! This is part of naming a register's linearizability violation. Operations are given as *entries* (indexes into
//! `Object::entries`); "operation (not entry)" means an index into `Object::ops`. In a `Reappearance`, an *old value* was seen
//! after a newer one.

use super::missed_write::DOUBTFUL;
use super::{Classifier, Reappearance};
use crate::history::Moment;
use crate::linearizability::register::object::{Action, Entry};
use crate::specification::register::{ABSENT, Symbol};

impl Classifier<'_, '_> {
    /// Finds the last failed write (operation, not entry) of the old value that would explain why the entry `first` saw that
    /// value again, had the write been applied before it completed. A write that was never sent does not count. Nor does one
    /// whose condition was rejected, since a lost write explains the rejection too.
    pub(super) fn failed_rewrite(&self, back: &Reappearance, first: usize) -> Option<usize> {
        let first = self.entry(first);
        let is_newer = |&at: &usize| {
            self.in_force_after(at).is_some_and(|value| value != back.old) && self.entry(at).precedes(first)
        };
        let newest = self.positions().rfind(is_newer).unwrap_or(back.newer);
        let fits = |failed: &&Entry| {
            let operation = &self.object.ops[failed.op];
            failed.action.wrote() == Some(back.old)
                && failed.action.saw().is_none_or(|required| Some(required) == self.in_force_after(newest))
                && !operation.condition_failed()
                && Some(failed.call) < first.ret
                && operation.ret.map(Moment::of) > Some(self.entry(newest).call)
                && !operation.was_never_sent()
        };
        self.object.failed.iter().rfind(fits).map(|failed| failed.op)
    }

    /// Whether the failed write `failed` (operation, not entry) of `value` can be treated as applied. False if its condition
    /// required a value that was never written. If only reads saw `value` and nothing else wrote it, also false if the condition
    /// cannot have held, or if a later response shows that the value was rolled back.
    pub(super) fn may_be_applied(&self, failed: usize, value: Symbol) -> bool {
        let Some(failed) = self.object.failed.iter().find(|entry| entry.op == failed) else { return false };
        let required = failed.action.saw();
        if required.is_some_and(|old| old != ABSENT && self.writers(old).next().is_none()) {
            return false;
        }
        let seers: Vec<usize> = self.positions().filter(|&at| self.entry(at).saw() == Some(value)).collect();
        let is_only_read = self.writers(value).next().is_none() && seers.iter().all(|&at| self.is_read(at));
        let first = seers.iter().copied().min_by_key(|&at| self.entry(at).ret);
        let Some(first) = first.filter(|_| is_only_read) else { return true };
        !required.is_some_and(|old| self.cannot_have_held(failed, old, first))
            && !self.is_rolled_back(value, &seers, first)
    }

    /// Whether the condition of a failed write was definitely false: `old`, which it required, was not there to replace
    /// before `read` ended.
    fn cannot_have_held(&self, failed: &Entry, old: Symbol, read: usize) -> bool {
        let replaces =
            |entry: &Entry| entry.saw() == Some(old) && entry.action.wrote().is_some_and(|new| new != old);
        let other = |at: usize| Some((self.in_force_after(at).filter(|&value| value != old)?, at));
        let newer = self.positions().rev().filter(|&at| self.entry(at).precedes(failed)).find_map(other);
        let is_unwritten = self.writers(old).all(|at| Some(self.entry(at).call) > self.entry(read).ret);
        let is_once =
            if old == ABSENT { self.writers(old).next().is_none() } else { self.only_writer(old).is_some() };
        (old != ABSENT && is_unwritten)
            || (is_once && self.object.entries.iter().any(replaces))
            || newer.is_some_and(|newer| self.not_brought_back((old, read), newer).is_some())
    }

    /// Whether `value` was rolled back: a response that follows one of its `reads`, with no write in between, shows the
    /// earlier state. `first` is the read that ended first.
    fn is_rolled_back(&self, value: Symbol, reads: &[usize], first: usize) -> bool {
        let later = self.positions().filter(|&at| {
            let entry = self.entry(at);
            let is_opaque = matches!(entry.action, Action::Refused { old, met: None, .. } if old == value);
            self.entry(first).precedes(entry) && (is_opaque || entry.saw().is_some_and(|seen| seen != value))
        });
        later.take(DOUBTFUL).any(|at| {
            let seer = self.entry(at);
            let read = reads.iter().copied().rfind(|&read| self.entry(read).precedes(seer)).unwrap_or(first);
            let mut writes = self.object.entries.iter().filter(|entry| entry.action.wrote().is_some());
            let Some(old) = seer.saw() else {
                return writes.all(|write| write.precedes(self.entry(read)) || seer.precedes(write));
            };
            let was_seen = |entry: &Entry| entry.saw() == Some(old) && entry.precedes(self.entry(read));
            let is_over = (self.only_writer(old).is_some() && self.object.entries.iter().any(was_seen))
                || self.not_brought_back((old, at), (value, read)).is_some();
            is_over && !writes.any(|write| self.entry(read).precedes(write) && write.precedes(seer))
        })
    }
}
