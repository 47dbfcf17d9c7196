//! Bounds on the versions that a write replaced, for the checks of lost writes, siblings and resurrection. A *dot* such as
//! a:2 names one write by an *actor* (a writer in the store) and its counter. A *clock* is a version vector, and *covers*
//! each actor's dots up to its counter. A write's *context* is the clock that the client sent with it, to say which versions
//! it replaces.
//!
//! A store with dotted version vectors drops a version when the context of a write covers its dot. A write without a
//! context drops the versions that its coordinator held. The clock in the write's response covers all of these, but may
//! cover more: siblings at the coordinator that the context did not cover survive the write. There are two bounds, so that
//! each check can use the one that raises no false alarm:
//!
//! | | [`at_most`] | [`at_least`] |
//! |---|---|---|
//! | sent with a context (`context` of the invocation, or `sent` of the completion) | the context | the context |
//! | an acknowledged `write` or `cas` without one that left no `siblings` | the returned clock | the returned clock |
//! | any other acknowledged write | the returned clock | nothing |
//! | any other indeterminate write | anything ([`Causes::Anything`]) | nothing |
//!
//! An `add` or `remove` may read the cart before it writes, with a context that the history does not record. Covering is
//! transitive: a context is the clock of a whole state, so it also covers what the versions of that state replaced. The
//! join of the bounds of a state's versions therefore bounds everything replaced in that state's past.
//!
//! Example: a replica holds a:1 and b:1. A write with context {a:1} creates a:2 and returns the clock {a:2, b:1}. Both
//! bounds are {a:1}, and b:1 must survive as a sibling.

use crate::collections::groups::Groups;
use crate::history::version_index::{Dot, KeyId, OpId, VersionIndex, add, covers};

/// An upper bound on the versions that one or several writes replaced. It may cover their own versions too.
#[derive(Debug, Clone)]
pub(in crate::convergence) enum Causes {
    /// What this clock covers.
    Covered(Vec<Dot>),
    /// Unknown: any version may have been replaced.
    Anything,
}

impl Causes {
    pub(in crate::convergence) fn nothing() -> Self {
        Self::Covered(Vec::new())
    }

    /// The covering clock, or `None` if anything may have been replaced.
    pub(in crate::convergence) fn clock(&self) -> Option<&[Dot]> {
        match self {
            Self::Covered(clock) => Some(clock),
            Self::Anything => None,
        }
    }

    pub(in crate::convergence) fn may_have(&self, dot: Dot) -> bool {
        self.clock().is_none_or(|clock| covers(clock, dot))
    }

    pub(in crate::convergence) fn join(&mut self, clock: Option<&[Dot]>) {
        match (&mut *self, clock) {
            (Self::Covered(own), Some(clock)) => join(own, clock),
            (_, None) => *self = Self::Anything,
            (Self::Anything, _) => {}
        }
    }
}

/// Raises `clock` to the pointwise maximum of itself and `other`. Keeps it sorted.
pub(in crate::convergence) fn join(clock: &mut Vec<Dot>, other: &[Dot]) {
    other.iter().for_each(|&dot| add(clock, dot));
}

/// Whether a write that may have taken effect was sent with a context.
pub(in crate::convergence) fn is_sent_with_context(index: &VersionIndex<'_>, op_id: OpId) -> bool {
    let (entry, operation) = (index.entry_at(op_id), index.operation(op_id));
    let found_out = || operation.completion.is_some_and(|event| event.extra().sent.is_some());
    let with_context = operation.invocation.extra().context.is_some() || found_out();
    with_context && entry.may_write()
}

/// A clock that covers every dot that the write may have replaced: its context, or else the clock that it returned. `None` if
/// neither is known, so that it may have replaced anything.
pub(in crate::convergence) fn at_most<'b>(index: &'b VersionIndex<'_>, op_id: OpId) -> Option<&'b [Dot]> {
    index.sent(op_id).or_else(|| index.clock(op_id))
}

/// A clock whose covered dots the write certainly replaced if it took effect, apart from its own dot: its context, or the clock
/// returned by a `write` or `cas` without a context that left no siblings. `None` if nothing is certain.
pub(in crate::convergence) fn at_least<'b>(index: &'b VersionIndex<'_>, op_id: OpId) -> Option<&'b [Dot]> {
    if let Some(sent) = index.sent(op_id) {
        return Some(sent);
    }
    let operation = index.operation(op_id);
    let is_blind = matches!(operation.f(), "write" | "cas") && operation.invocation.extra().context.is_none();
    let siblings = operation.completion.and_then(|event| event.extra().siblings);
    if is_blind && siblings.is_none_or(|siblings| siblings <= 1) { index.clock(op_id) } else { None }
}

/// Whether the write `op_id` certainly replaced the version `dot`, if it took effect. False for the write's own dot.
pub(in crate::convergence) fn replaced(index: &VersionIndex<'_>, op_id: OpId, dot: Dot) -> bool {
    index.own_dot(op_id) != Some(dot) && at_least(index, op_id).is_some_and(|clock| covers(clock, dot))
}

/// An upper bound on the versions that the deletes in `key_ops` replaced, ignoring failed deletes. Their tombstones may have
/// been collected, leaving no other record.
pub(in crate::convergence) fn of_deletes(index: &VersionIndex<'_>, key_ops: &[OpId]) -> Causes {
    let mut causes = Causes::nothing();
    for &op_id in key_ops.iter().filter(|&&op_id| index.entry_at(op_id).may_delete()) {
        causes.join(at_most(index, op_id));
    }
    causes
}

/// An upper bound on the versions replaced in the whole past of a state that holds `versions`, except by deletes
/// ([`of_deletes`]). It is `Anything` if the writer of one of the versions is unknown or has no bound.
pub(in crate::convergence) fn of_versions(index: &VersionIndex<'_>, versions: &[Dot]) -> Causes {
    let mut causes = Causes::nothing();
    for &dot in versions {
        causes.join(index.writer(dot).and_then(|writer| at_most(index, writer)));
    }
    causes
}

/// The operations of each key, in order of invocation.
pub(in crate::convergence) fn by_key(index: &VersionIndex<'_>) -> Groups<KeyId, OpId> {
    let pairs: Vec<(KeyId, OpId)> = index.entries.pairs().map(|(op_id, entry)| (entry.key, op_id)).collect();
    Groups::new(index.keys.len(), &pairs)
}
