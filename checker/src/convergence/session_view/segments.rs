//! Numbers the parts of a history, for the session and causal checks. A *part* is the operations of one session (one client)
//! in one incarnation of a key. An *incarnation* (`life`) of a key lasts until the store forgets the key by collecting its
//! tombstone.
//!
//! Checks keep state for each part and look it up at every operation. The parts of one incarnation have consecutive
//! numbers, so their state is adjacent in memory.

use crate::collections::groups::Groups;
use crate::collections::ids::{Id, IdVec, ids, numbered};
use crate::history::version_index::{Action, LifeId, OpId, SessionId, VersionIndex};

ids! {
    /// The number of a part.
    pub(in crate::convergence) PartId;
}

#[derive(Debug)]
pub(in crate::convergence) struct Parts {
    /// The part of each operation, if it has one.
    pub(in crate::convergence) of: IdVec<OpId, Option<PartId>>,
    /// The session and incarnation of each part, sorted by incarnation and then by session.
    pub(in crate::convergence) owners: IdVec<PartId, (SessionId, LifeId)>,
    /// The first part of each incarnation, followed by an end sentinel.
    first: Vec<PartId>,
}

impl Parts {
    /// Assigns each successful read, write and delete to a part, and numbers the parts. `life` returns an operation's
    /// incarnation, or `None` to leave it out. Linear, apart from sorting the sessions of each incarnation.
    pub(in crate::convergence) fn new(
        index: &VersionIndex<'_>,
        life: impl Fn(OpId) -> Option<LifeId>,
    ) -> Self {
        let answers = index.entries.pairs().filter(|(_, entry)| entry.is_ok() && entry.act != Action::Other);
        let answers: Vec<_> =
            answers.filter_map(|(op_id, entry)| Some((life(op_id)?, (entry.session, op_id)))).collect();
        let mut parts = Self {
            of: vec![None; index.entries.len()].into(),
            owners: IdVec::default(),
            first: Vec::with_capacity(index.lives()),
        };
        for (life, answers) in numbered(Groups::new(index.lives(), &answers).sorted().iter()) {
            parts.first.push(parts.next());
            for of_session in answers.chunk_by(|(one, _), (other, _)| one == other) {
                let part = parts.owners.push((of_session[0].0, life));
                of_session.iter().for_each(|&(_, op_id)| parts.of[op_id] = Some(part));
            }
        }
        parts.first.push(parts.next());
        parts
    }

    fn next(&self) -> PartId {
        PartId::new(self.owners.len())
    }

    /// Each operation that has a part, with that part.
    pub(in crate::convergence) fn iter(&self) -> impl Iterator<Item = (OpId, PartId)> {
        self.of.pairs().filter_map(|(op_id, &part)| Some((op_id, part?)))
    }

    /// The incarnation of each operation that has a part.
    pub(in crate::convergence) fn lives(&self) -> impl Iterator<Item = LifeId> {
        self.iter().map(|(_, part)| self.owners[part].1)
    }

    /// The part of a session in an incarnation. Logarithmic in the incarnation's sessions.
    pub(in crate::convergence) fn find(&self, session: SessionId, life: LifeId) -> Option<PartId> {
        let (first, next) = (self.first[life.index()].index(), self.first[life.index() + 1].index());
        let at =
            self.owners.get(first..next)?.binary_search_by_key(&session, |&(session, _)| session).ok()?;
        Some(PartId::new(first + at))
    }
}
