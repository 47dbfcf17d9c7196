//! Determines which write a response shows, and which writes it includes, for the checks of sessions, causality and
//! staleness. A *dot* such as a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a
//! version vector, and *covers* each actor's dots up to its counter.
//!
//! A read shows the write whose dot it carries, or else the only write of its value. It also includes every write that its
//! clock covers. If versions are numbered and the item was never deleted, it includes every write with a lower number.
//!
//! The dot of an indeterminate write is unknown until a read with a single dot returns its value.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use serde_json::Value;

use crate::collections::groups::Groups;
use crate::collections::ids::IdVec;
use crate::history::Outcome;
use crate::history::version_index::{
    Action, ActorId, Dot, KeyId, Moment, OpId, Order, SessionId, VersionIndex,
};

/// A write with its position in a sequence of versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::convergence) struct VersionedWrite {
    /// The write's position: the counter of its dot, or the position of its version number.
    pub(in crate::convergence) stand: u64,
    pub(in crate::convergence) op_id: OpId,
    pub(in crate::convergence) session: SessionId,
    pub(in crate::convergence) call: Moment,
    /// The number of its session's operations that had succeeded before its invocation.
    pub(in crate::convergence) before: u32,
}

impl VersionedWrite {
    pub(in crate::convergence) fn new(index: &VersionIndex<'_>, stand: u64, op_id: OpId) -> Self {
        let entry = index.entry_at(op_id);
        Self { stand, op_id, session: entry.session, call: entry.call, before: entry.before }
    }
}

/// An index from what reads return to the writes of a history.
#[derive(Debug)]
pub(in crate::convergence) struct ObservedWrites<'h> {
    /// The writers of each value that a successful read returned without a known dot, by key.
    by_value: FxHashMap<(KeyId, &'h Value), Writers>,
    /// The inferred dots of indeterminate writes.
    unanswered: FxHashMap<Dot, OpId>,
    /// Each actor's known writes, sorted by counter.
    by_actor: Groups<ActorId, VersionedWrite>,
    /// The writes of each key that has numbered versions and was never deleted, sorted by number.
    by_number: Groups<KeyId, VersionedWrite>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Writers {
    Nobody,
    One(OpId),
    Several,
}

/// The value that an operation writes, whatever its outcome. None if it writes nothing or null.
pub(in crate::convergence) fn written<'h>(index: &VersionIndex<'h>, op_id: OpId) -> Option<&'h Value> {
    index.operation(op_id).written().filter(|value| !value.is_null())
}

/// The key and value of each successful read whose dot does not identify its write. Each maps to `Writers::Nobody`, for the
/// caller to fill in.
fn sought<'h>(index: &VersionIndex<'h>) -> FxHashMap<(KeyId, &'h Value), Writers> {
    let mut sought = HashMap::default();
    for (op_id, entry) in index.entries.pairs() {
        let named = || matches!(index.dots(op_id), Some(&[dot]) if index.writer(dot).is_some());
        if entry.is_ok() && entry.act == Action::Read && !named() {
            let value = index.operation(op_id).result();
            sought.extend(value.map(|value| ((entry.key, value), Writers::Nobody)));
        }
    }
    sought
}

impl<'h> ObservedWrites<'h> {
    /// Indexes a history in linear time, apart from sorting.
    pub(in crate::convergence) fn new(index: &VersionIndex<'h>) -> Self {
        let writes = index.entries.iter().filter(|entry| entry.act.writes()).count();
        let mut shown = Self {
            by_value: sought(index),
            unanswered: HashMap::default(),
            by_actor: Groups::default(),
            by_number: Groups::default(),
        };
        let mut by_actor = Vec::with_capacity(writes);
        let mut by_number = Vec::new();
        let mut deleted = IdVec::from(vec![false; index.keys.len()]);
        for (op_id, entry) in index.entries.pairs() {
            if !entry.may_write() {
                continue;
            }
            deleted[entry.key] |= entry.act == Action::Delete;
            let asked = written(index, op_id).and_then(|value| shown.by_value.get_mut(&(entry.key, value)));
            if let Some(writers) = asked {
                *writers = if *writers == Writers::Nobody { Writers::One(op_id) } else { Writers::Several };
            }
            // If several writes claim a dot, it belongs to the first.
            if let Some(dot) = index.own_dot(op_id).filter(|&dot| index.writer(dot) == Some(op_id)) {
                by_actor.push((dot.actor, VersionedWrite::new(index, dot.counter, op_id)));
            }
            if entry.number.is_some() && index.order(op_id) == Order::Integer {
                by_number.push((entry.key, VersionedWrite::new(index, index.needs(op_id), op_id)));
            }
        }
        shown.find_unanswered(index, &mut by_actor);
        by_number.retain(|&(key, _)| !deleted[key]);
        shown.by_actor = Groups::new(index.actors().len(), &by_actor).sorted();
        shown.by_number = Groups::new(index.keys.len(), &by_number).sorted();
        shown
    }

    /// Infers the dots of indeterminate writes from the reads that return their values, and adds them to `by_actor`.
    fn find_unanswered(&mut self, index: &VersionIndex<'h>, by_actor: &mut Vec<(ActorId, VersionedWrite)>) {
        for (op_id, entry) in index.entries.pairs() {
            let Some(&[dot]) = index.dots(op_id) else { continue };
            if entry.act != Action::Read || index.writer(dot).is_some() || self.unanswered.contains_key(&dot)
            {
                continue;
            }
            let Some(write) = self.by_its_value(index, op_id) else { continue };
            if index.entry_at(write).outcome == Outcome::Info {
                self.unanswered.insert(dot, write);
                by_actor.push((dot.actor, VersionedWrite::new(index, dot.counter, write)));
            }
        }
    }

    /// The only write, not failed, of the value that `read` returned to its key. None if there are none or several, or if the
    /// value is not indexed because every read of it has a dot with a known writer.
    fn by_its_value(&self, index: &VersionIndex<'h>, read: OpId) -> Option<OpId> {
        let value = index.operation(read).result()?;
        match self.by_value.get(&(index.entry_at(read).key, value)) {
            Some(&Writers::One(write)) => Some(write),
            Some(Writers::Nobody | Writers::Several) | None => None,
        }
    }

    /// Whether some write that did not fail has the value that a read returned. Call this only if the read's dot
    /// identifies no write ([`ObservedWrites::write_of`]), because the values of other reads are not indexed.
    pub(in crate::convergence) fn is_written(&self, index: &VersionIndex<'h>, read: OpId) -> bool {
        let value = index.operation(read).result().map(|value| (index.entry_at(read).key, value));
        value.and_then(|value| self.by_value.get(&value)).is_some_and(|&writers| writers != Writers::Nobody)
    }

    /// The write that created `dot`, including an indeterminate one whose dot was inferred from a read. None if unknown.
    pub(in crate::convergence) fn writer(&self, index: &VersionIndex<'h>, dot: Dot) -> Option<OpId> {
        index.writer(dot).or_else(|| self.unanswered.get(&dot).copied())
    }

    /// The write that `read` shows: the writer of its only dot, or else the only write of its value. None if neither is known.
    pub(in crate::convergence) fn write_of(&self, index: &VersionIndex<'h>, read: OpId) -> Option<OpId> {
        let by_dot = match index.dots(read) {
            Some(&[dot]) => self.writer(index, dot),
            _ => None,
        };
        by_dot.or_else(|| self.by_its_value(index, read))
    }

    /// The known writes of an actor, in the order of their counters.
    pub(in crate::convergence) fn of_actor(&self, actor: ActorId) -> &[VersionedWrite] {
        self.by_actor.of(actor)
    }

    /// The writes of a key in the order of their numbers, if its versions are numbered and it was never deleted. Otherwise empty.
    pub(in crate::convergence) fn numbered(&self, key: KeyId) -> &[VersionedWrite] {
        self.by_number.of(key)
    }
}
