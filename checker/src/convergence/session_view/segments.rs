//! What each session does in each life of a key, numbered.
//!
//! A check keeps something for every such part of a history, and asks for it at every operation. The parts of one life
//! have numbers next to each other, so what is kept for them lies together.

use crate::collections::groups::Groups;
use crate::collections::ids::{Id, IdVec, ids, numbered};
use crate::history::version_index::{Act, Book, LifeId, Place, SessionId};

ids! {
    /// The number of a part.
    pub(in crate::convergence) PartId;
}

/// The parts of a history.
#[derive(Debug)]
pub(in crate::convergence) struct Parts {
    /// Of each operation, its part, if it has one.
    pub(in crate::convergence) of: IdVec<Place, Option<PartId>>,
    /// Of each part, its session and its life: in the order of the lives, and in each in that of the sessions.
    pub(in crate::convergence) owners: IdVec<PartId, (SessionId, LifeId)>,
    /// Of each life, its first part; and behind them all, the next there would be.
    first: Vec<PartId>,
}

impl Parts {
    /// Numbers the parts in which anything was answered; `life` says of which life an answer tells. Linear, but for
    /// sorting the sessions of each life.
    pub(in crate::convergence) fn new(book: &Book<'_>, life: impl Fn(Place) -> Option<LifeId>) -> Self {
        let answers = book.entries.pairs().filter(|(_, entry)| entry.is_ok() && entry.act != Act::Other);
        let answers: Vec<_> =
            answers.filter_map(|(place, entry)| Some((life(place)?, (entry.session, place)))).collect();
        let mut parts = Self {
            of: vec![None; book.entries.len()].into(),
            owners: IdVec::default(),
            first: Vec::with_capacity(book.lives()),
        };
        for (life, answers) in numbered(Groups::new(book.lives(), &answers).sorted().iter()) {
            parts.first.push(parts.next());
            for of_session in answers.chunk_by(|(one, _), (other, _)| one == other) {
                let part = parts.owners.push((of_session[0].0, life));
                of_session.iter().for_each(|&(_, place)| parts.of[place] = Some(part));
            }
        }
        parts.first.push(parts.next());
        parts
    }

    /// The part that is next.
    fn next(&self) -> PartId {
        PartId::new(self.owners.len())
    }

    /// Of each operation that has a part: the operation, and its part.
    pub(in crate::convergence) fn iter(&self) -> impl Iterator<Item = (Place, PartId)> {
        self.of.pairs().filter_map(|(place, &part)| Some((place, part?)))
    }

    /// Of each operation that has a part: the life that it tells of.
    pub(in crate::convergence) fn lives(&self) -> impl Iterator<Item = LifeId> {
        self.iter().map(|(_, part)| self.owners[part].1)
    }

    /// The part of a session in a life. Logarithmic in the sessions of the life.
    pub(in crate::convergence) fn find(&self, session: SessionId, life: LifeId) -> Option<PartId> {
        let (first, next) = (self.first[life.index()].index(), self.first[life.index() + 1].index());
        let at =
            self.owners.get(first..next)?.binary_search_by_key(&session, |&(session, _)| session).ok()?;
        Some(PartId::new(first + at))
    }
}
