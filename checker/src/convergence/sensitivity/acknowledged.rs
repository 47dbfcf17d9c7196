//! The acknowledged versions, and until when the store had to keep each. The sensitivity measurement uses them to choose
//! *sites*: points at which it mutates a response to test whether a check notices. A *dot* is the id of one version, and a
//! *clock* is a version vector.
//!
//! A mutation must violate a guarantee. Dropping a version that was never acknowledged, or that an acknowledged write
//! replaced, violates none, so neither is a mutation site. A version that an indeterminate write *may* have replaced is
//! still a site, because a real error could hide there.

use crate::collections::ids::IdVec;
use crate::convergence::final_state::replaced;
use crate::history::version_index::{ActorId, Dot, Moment, OpId, VersionIndex, counter};

/// Which versions were acknowledged, and when they were replaced.
pub(super) struct AcknowledgedVersions<'b, 'h> {
    index: &'b VersionIndex<'h>,
    /// For each actor: the counters up to which acknowledged writes replaced its versions, each with the invocation of the
    /// first write that did. Both increase.
    replaced: IdVec<ActorId, Vec<(u64, Moment)>>,
}

impl<'b, 'h> AcknowledgedVersions<'b, 'h> {
    pub(super) fn new(index: &'b VersionIndex<'h>) -> Self {
        let mut replaced = IdVec::from(vec![Vec::new(); index.actors().len()]);
        // Writes come in order of invocation, so an actor's list grows only when a write replaces more than the earlier
        // ones did.
        for (op_id, entry) in index.entries.pairs() {
            if !entry.act.writes() || !entry.is_ok() {
                continue;
            }
            let own = index.own_dot(op_id);
            for &dot in replaced::at_least(index, op_id).unwrap_or_default() {
                let is_own = own.is_some_and(|own| own == dot);
                let upto = dot.counter - u64::from(is_own && dot.counter > 0);
                let line: &mut Vec<_> = &mut replaced[dot.actor];
                if line.last().is_none_or(|&(before, _)| before < upto) {
                    line.push((upto, entry.call));
                }
            }
        }
        Self { index, replaced }
    }

    /// Whether the version was acknowledged, and not certainly replaced by an acknowledged write invoked before `position`.
    pub(super) fn is_in_force(&self, dot: Dot, position: usize) -> bool {
        let line = &self.replaced[dot.actor];
        let first = line.partition_point(|&(upto, _)| upto < dot.counter);
        let replaced = line.get(first).is_some_and(|&(_, call)| call < Moment::of(position));
        !replaced && self.is_acknowledged(dot)
    }

    /// Whether the clock of `newer` covers an acknowledged write that the clock of `older` does not. True if either has no
    /// clock.
    pub(super) fn knows_more(&self, newer: OpId, older: OpId) -> bool {
        let (Some(newer), Some(older)) = (self.index.clock(newer), self.index.clock(older)) else {
            return true;
        };
        newer.iter().any(|&Dot { actor, counter: upto }| {
            let mut more = counter(older, actor) + 1..=upto;
            more.any(|counter| self.is_acknowledged(Dot { actor, counter }))
        })
    }

    fn is_acknowledged(&self, dot: Dot) -> bool {
        self.index.writer(dot).is_some_and(|writer| self.index.entry_at(writer).is_ok())
    }
}
