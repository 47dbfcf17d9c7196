//! Which operations of other sessions a session must include, since it has seen what these wrote later.
//!
//! A write carries the whole past of its session: the number of operations that were answered before it was
//! invoked. For each session, and each other of which it has seen a write, the greatest such number is kept,
//! with the write and the read that showed it.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::collections::ids::{Id, IdVec, ids};
use crate::convergence::session_view::observed_writes::{Made, Shown};
use crate::convergence::session_view::segments::PartId;
use crate::history::version_index::{ActorId, Book, Dot, Order, Place, SessionId};

/// A session has seen a write, and through it the past of the writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sighting {
    /// All operations of the writer with lesser numbers came before the write.
    pub(super) number: u32,
    pub(super) write: Place,
    /// The read that showed it.
    pub(super) read: Place,
}

ids! {
    /// The place of a write in a line of versions.
    Stand;
}

/// A line of versions, an actor's or (none) that of the whole key, and the first of its writes that a session has not
/// looked at.
type Taken = (Option<ActorId>, Stand);

/// All sightings so far.
pub(super) struct Sights<'b, 'h> {
    book: &'b Book<'h>,
    shown: &'b Shown<'h>,
    seen: Seen,
    /// By what a session did in a life of a key.
    taken: IdVec<PartId, SmallVec<[Taken; 4]>>,
    steps: u64,
    /// The read at which the budget was spent.
    pub(super) exhausted: Option<Place>,
}

impl<'b, 'h> Sights<'b, 'h> {
    pub(super) fn new(book: &'b Book<'h>, shown: &'b Shown<'h>, steps: u64) -> Self {
        Self {
            book,
            shown,
            seen: Seen::new(book.sessions.len()),
            taken: IdVec::default(),
            steps,
            exhausted: None,
        }
    }

    /// Takes so many steps off the budget, if there are any left.
    pub(super) fn spend(&mut self, steps: u64, place: Place) -> bool {
        if self.exhausted.is_none() {
            match self.steps.checked_sub(steps) {
                Some(rest) => self.steps = rest,
                None => self.exhausted = Some(place),
            }
        }
        self.exhausted.is_none()
    }

    /// What `session` has seen of another.
    pub(super) fn of(&self, session: SessionId, other: SessionId) -> Option<Sighting> {
        self.seen.of(session, other)
    }

    /// A read, in what its session did in a life of the key, if it knows one: what has it taken in that the
    /// session had not seen before?
    pub(super) fn look(&mut self, read: Place, own: Option<PartId>) {
        let seen = own.is_some_and(|own| self.take(read, own));
        if !seen && let Some(write) = self.shown.write_of(self.book, read) {
            self.see(read, &[Made::new(self.book, 0, write)]);
        }
    }

    /// Notes what a read has taken in. Gives whether the write that it shows is among that for certain.
    fn take(&mut self, read: Place, own: PartId) -> bool {
        let (book, shown) = (self.book, self.shown);
        let entry = book.entry_at(read);
        let mut seen = false;
        if let Some(clock) = book.clock(read) {
            let shows = book.dots(read).unwrap_or_default();
            for &Dot { actor, counter } in clock {
                let newest = self.follow(read, own, Some(actor), shown.of_actor(actor), counter);
                seen |= newest.is_some_and(|counter| *shows == [Dot { actor, counter }]);
            }
        } else if book.order(read) == Order::Integer && entry.number.is_some() {
            self.follow(read, own, None, shown.numbered(entry.key), book.has(read));
        }
        seen
    }

    /// Notes the writes of a line, up to where they stand that a read has taken in, which its session had not
    /// looked at before. Gives where the newest stands that it has looked at.
    fn follow(
        &mut self,
        read: Place,
        own: PartId,
        line: Option<ActorId>,
        writes: &[Made],
        until: u64,
    ) -> Option<u64> {
        let taken = self.taken.reach(own);
        let at = taken.iter().position(|&(known, _)| known == line).unwrap_or_else(|| {
            taken.push((line, Stand::default()));
            taken.len() - 1
        });
        let from = taken[at].1.index();
        let news = writes[from..].iter().take_while(|write| write.stand <= until).count();
        let looked_at = self.see(read, &writes[from..from + news]);
        self.taken[own][at].1 = Stand::new(from + looked_at);
        (from + looked_at).checked_sub(1).map(|newest| writes[newest].stand)
    }

    /// Notes writes that a read has taken in. Gives how many of them need not be looked at again: those before
    /// the first that was only begun after the read, whose answer claims what was there before it.
    fn see(&mut self, read: Place, writes: &[Made]) -> usize {
        if !self.spend(writes.len() as u64, read) {
            return writes.len();
        }
        let mut early = None;
        let reader = self.book.entry_at(read);
        for (at, write) in writes.iter().enumerate() {
            if write.call > reader.end {
                early = early.or(Some(at));
            } else if write.session != reader.session && write.before > 0 {
                let sighting = Sighting { number: write.before, write: write.place, read };
                self.seen.note(reader.session, write.session, sighting);
            }
        }
        early.unwrap_or(writes.len())
    }
}

/// With more sessions than this, most pairs will never meet.
const DENSE: usize = 1_024;

/// Of each session, the last write that it has seen of each other.
enum Seen {
    /// A row for each session, of all sessions.
    Dense {
        sessions: usize,
        all: Vec<Option<Sighting>>,
    },
    Sparse(IdVec<SessionId, FxHashMap<SessionId, Sighting>>),
}

impl Seen {
    fn new(sessions: usize) -> Self {
        if sessions > DENSE {
            return Self::Sparse(vec![HashMap::default(); sessions].into());
        }
        Self::Dense { sessions, all: vec![None; sessions * sessions] }
    }

    fn of(&self, reader: SessionId, writer: SessionId) -> Option<Sighting> {
        match self {
            Self::Dense { sessions, all } => all[reader.index() * sessions + writer.index()],
            Self::Sparse(rows) => rows[reader].get(&writer).copied(),
        }
    }

    fn note(&mut self, reader: SessionId, writer: SessionId, sighting: Sighting) {
        let best = match self {
            Self::Dense { sessions, all } => {
                all[reader.index() * *sessions + writer.index()].get_or_insert(sighting)
            }
            Self::Sparse(rows) => rows[reader].entry(writer).or_insert(sighting),
        };
        if sighting.number > best.number {
            *best = sighting;
        }
    }
}
