//! Finds the shortest path from a cause to its effect, as evidence for the causal consistency check. Its edges are session
//! order (between one client's operations) and writes-into (from a write to a read of its value).
//!
//! The search is breadth-first, backwards from the effect. One session edge leads to any earlier operation of the session,
//! so a path names only the operations that matter: from a session's 1st operation to its 9th is one edge. Each operation
//! is visited once, because the search records how far it has reached in each session. A search takes O(n).

use std::collections::{HashMap, VecDeque};

use rustc_hash::FxHashMap;

use super::Causes;
use crate::collections::ids::IdVec;
use crate::convergence::write_order::chains::SessionOrder;
use crate::finding::facts::eventual::CausalLink;
use crate::history::version_index::{Entry, OpId, SessionId, VersionIndex};

/// An operation on a path, with the edge that leads to it.
pub(super) type Hop = (CausalLink, OpId);

/// The causal order: session order and writes-into.
pub(super) struct CausalOrder<'b, 'h> {
    pub(super) index: &'b VersionIndex<'h>,
    pub(super) order: &'b SessionOrder<'b, 'h>,
    pub(super) causes: &'b Causes,
    /// The successful operations of each session.
    pub(super) lines: IdVec<SessionId, Vec<OpId>>,
}

impl<'b, 'h> CausalOrder<'b, 'h> {
    /// The write whose value `read` returned. None if that write is unknown, or was invoked only after the read ended.
    pub(super) fn cause(&self, read: OpId) -> Option<OpId> {
        self.causes[read].filter(|&cause| self.index.entry_at(cause).call < self.index.entry_at(read).end)
    }

    /// The shortest path to `effect` from a `wanted` operation, including both. `superseded` returns a write's predecessors
    /// in version order, which count as further edges. The edge of the first hop is meaningless. None if there is no such path.
    pub(super) fn way<I: IntoIterator<Item = OpId>>(
        &self,
        effect: OpId,
        superseded: impl Fn(OpId) -> I,
        wanted: impl Fn(OpId) -> bool,
    ) -> Option<Vec<Hop>> {
        // For each operation reached, the next hop towards `effect`.
        let mut reached: FxHashMap<OpId, Hop> = HashMap::default();
        let mut lines: FxHashMap<SessionId, u32> = HashMap::default();
        let (mut queue, mut found) = (VecDeque::from([effect]), Vec::new());
        while let Some(op_id) = queue.pop_front() {
            found.extend(self.cause(op_id).map(|cause| (CausalLink::Read, cause)));
            let &Entry { session, before, .. } = self.index.entry_at(op_id);
            let until = lines.entry(session).or_insert(0);
            for at in *until..before {
                found.push((CausalLink::Session, self.lines[session][at as usize]));
            }
            *until = before.max(*until);
            found.extend(superseded(op_id).into_iter().map(|write| (CausalLink::Version, write)));
            for (step, earlier) in found.drain(..) {
                if reached.contains_key(&earlier) {
                    continue;
                }
                reached.insert(earlier, (step, op_id));
                if wanted(earlier) {
                    return Some(unwind(&reached, earlier, effect));
                }
                queue.push_back(earlier);
            }
        }
        None
    }
}

fn unwind(reached: &FxHashMap<OpId, Hop>, from: OpId, effect: OpId) -> Vec<Hop> {
    let mut way = vec![(CausalLink::Session, from)];
    let mut at = from;
    while let Some(&hop) = reached.get(&at).filter(|_| at != effect || way.len() == 1) {
        way.push(hop);
        at = hop.1;
    }
    way
}
