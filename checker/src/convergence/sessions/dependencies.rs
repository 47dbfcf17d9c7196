//! Tracks which operations of other sessions a session must include, because it has seen their later writes.
//!
//! A write depends on all operations of its session that succeeded before it was invoked, and carries their count. For each
//! reader and writer session, the greatest count is kept, with the write and the read that observed it.
//!
//! This serves the checks of monotonic writes and writes follow reads. A *session* is one client's sequence of operations. A
//! read *includes* the writes that its version reflects. An *actor* is a writer in a version vector. An *incarnation*
//! (`life`) of a key lasts until the store forgets the key by collecting its tombstone. A *part* is one session's operations in
//! one incarnation. A *cursor* marks how far a part has processed a sequence of writes.

use std::collections::HashMap;

use rustc_hash::FxHashMap;
use smallvec::SmallVec;

use crate::collections::ids::{Id, IdVec, ids};
use crate::convergence::session_view::observed_writes::{ObservedWrites, VersionedWrite};
use crate::convergence::session_view::segments::PartId;
use crate::history::version_index::{ActorId, Dot, OpId, Order, SessionId, VersionIndex};

/// Evidence that a session has seen a write of another session, and so must include the writer's operations before that
/// write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sighting {
    /// The writer's operations with sequence numbers below this one precede the write.
    pub(super) number: u32,
    pub(super) write: OpId,
    /// The read through which the session saw the write.
    pub(super) read: OpId,
}

ids! {
    /// The index of a write in a sequence of versions.
    WriteOffset;
}

/// A cursor: an actor's sequence of versions (`None` for the whole key's), and the first write in it that a session has not
/// processed.
type Cursor = (Option<ActorId>, WriteOffset);

/// Tracks, for each pair of sessions, how many operations of one the other must include. The work is limited by a step
/// budget.
pub(super) struct Dependencies<'b, 'h> {
    index: &'b VersionIndex<'h>,
    shown: &'b ObservedWrites<'h>,
    seen: Seen,
    /// The cursors of each session in each incarnation of a key.
    taken: IdVec<PartId, SmallVec<[Cursor; 4]>>,
    steps: u64,
    /// The read at which the budget was spent.
    pub(super) exhausted: Option<OpId>,
}

impl<'b, 'h> Dependencies<'b, 'h> {
    pub(super) fn new(index: &'b VersionIndex<'h>, shown: &'b ObservedWrites<'h>, steps: u64) -> Self {
        Self {
            index,
            shown,
            seen: Seen::new(index.sessions.len()),
            taken: IdVec::default(),
            steps,
            exhausted: None,
        }
    }

    /// Deducts `steps` from the budget. Returns false once the budget is exhausted, and records the first `op_id` at which it
    /// was.
    pub(super) fn spend(&mut self, steps: u64, op_id: OpId) -> bool {
        if self.exhausted.is_none() {
            match self.steps.checked_sub(steps) {
                Some(rest) => self.steps = rest,
                None => self.exhausted = Some(op_id),
            }
        }
        self.exhausted.is_none()
    }

    /// Of the writes of `other` that `session` has seen, the one that requires it to include the most operations of `other`, with
    /// the read that saw it. `None` if it need include none.
    pub(super) fn of(&self, session: SessionId, other: SessionId) -> Option<Sighting> {
        self.seen.of(session, other)
    }

    /// Records the writes that a read includes and its session had not seen. `own` is the read's part (its session in one
    /// incarnation of its key), if it has one.
    pub(super) fn look(&mut self, read: OpId, own: Option<PartId>) {
        let seen = own.is_some_and(|own| self.take(read, own));
        if !seen && let Some(write) = self.shown.write_of(self.index, read) {
            self.see(read, &[VersionedWrite::new(self.index, 0, write)]);
        }
    }

    /// Records the writes that `read` includes by its clock or version number, and that its part `own` has not processed yet.
    /// Returns whether the write whose version it returned is certainly recorded by now, which is false without a clock.
    fn take(&mut self, read: OpId, own: PartId) -> bool {
        let (index, shown) = (self.index, self.shown);
        let entry = index.entry_at(read);
        let mut seen = false;
        if let Some(clock) = index.clock(read) {
            let shows = index.dots(read).unwrap_or_default();
            for &Dot { actor, counter } in clock {
                let newest = self.follow(read, own, Some(actor), shown.of_actor(actor), counter);
                seen |= newest.is_some_and(|counter| *shows == [Dot { actor, counter }]);
            }
        } else if index.order(read) == Order::Integer && entry.number.is_some() {
            self.follow(read, own, None, shown.numbered(entry.key), index.has(read));
        }
        seen
    }

    /// Records the `writes` with version positions up to `until` that the part `own` has not processed yet, and advances its
    /// cursor. `line` is the actor of `writes`, or `None` for a key's numbered versions. Returns the position of the newest
    /// write processed so far.
    fn follow(
        &mut self,
        read: OpId,
        own: PartId,
        line: Option<ActorId>,
        writes: &[VersionedWrite],
        until: u64,
    ) -> Option<u64> {
        let taken = self.taken.reach(own);
        let at = taken.iter().position(|&(known, _)| known == line).unwrap_or_else(|| {
            taken.push((line, WriteOffset::default()));
            taken.len() - 1
        });
        let from = taken[at].1.index();
        let news = writes[from..].iter().take_while(|write| write.stand <= until).count();
        let looked_at = self.see(read, &writes[from..from + news]);
        self.taken[own][at].1 = WriteOffset::new(from + looked_at);
        (from + looked_at).checked_sub(1).map(|newest| writes[newest].stand)
    }

    /// Records that a read includes these writes. Returns how many of them the cursor may move past.
    ///
    /// The count stops at the first write that was invoked after the read completed. Such a write claims a version that
    /// already existed, so this read did not see it, but a later one may. If the step budget is exhausted, it records nothing
    /// and counts all.
    fn see(&mut self, read: OpId, writes: &[VersionedWrite]) -> usize {
        if !self.spend(writes.len() as u64, read) {
            return writes.len();
        }
        let mut early = None;
        let reader = self.index.entry_at(read);
        for (at, write) in writes.iter().enumerate() {
            if write.call > reader.end {
                early = early.or(Some(at));
            } else if write.session != reader.session && write.before > 0 {
                let sighting = Sighting { number: write.before, write: write.op_id, read };
                self.seen.note(reader.session, write.session, sighting);
            }
        }
        early.unwrap_or(writes.len())
    }
}

/// The most sessions for which `Seen` uses a full matrix. With more, most pairs never see each other, so it uses hash maps.
const DENSE: usize = 1_024;

/// A table of one `Sighting` per pair of a reader and a writer session. Of the writes that the reader has seen, it keeps the
/// one with the greatest `number`: the one that the most operations of the writer precede, not the one seen last.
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
