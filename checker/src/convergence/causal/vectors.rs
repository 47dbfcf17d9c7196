//! The vector clocks of the causal consistency check: for each session, how many operations of every session are in its
//! causal past. A *session* is one client's sequence of operations. `causes` maps each read to the write that it observed.

use super::Causes;
use super::clock_tree::{Clock, Clocks};
use crate::collections::ids::{Id, IdVec};
use crate::history::version_index::{OpId, SessionId, VersionIndex};

/// A clock, which is dropped after its last use.
#[derive(Debug, Clone, Default)]
struct Held {
    clock: Clock,
    uses: u32,
}

impl Held {
    fn used(&mut self) {
        self.uses -= 1;
        if self.uses == 0 {
            self.clock = Clock::default();
        }
    }
}

/// The vector clocks of all sessions, and those that writes carry to their readers.
#[derive(Debug)]
pub(super) struct Vectors {
    clocks: Clocks,
    /// Each operation of a session uses its clock.
    sessions: IdVec<SessionId, Held>,
    /// Each read of a write uses its clock.
    carried: IdVec<OpId, Held>,
}

impl Vectors {
    pub(super) fn new(index: &VersionIndex<'_>, causes: &Causes) -> Self {
        let mut sessions = IdVec::from(vec![Held::default(); index.sessions.len()]);
        let mut carried = IdVec::from(vec![Held::default(); index.entries.len()]);
        for (op_id, entry) in index.entries.pairs() {
            sessions[entry.session].uses += 1;
            if let Some(cause) = causes[op_id] {
                carried[cause].uses += 1;
            }
        }
        Self { clocks: Clocks::new(index.sessions.len()), sessions, carried }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.clocks.bytes()
    }

    /// How many operations of `other` are in the past of `session`.
    pub(super) fn of(&self, session: SessionId, other: SessionId) -> u32 {
        self.clocks.get(&self.sessions[session].clock, other.index())
    }

    /// Increments the session's own entry in its vector clock, for one more successful operation.
    pub(super) fn advance(&mut self, session: SessionId) {
        let count = self.of(session, session) + 1;
        self.clocks.raise(&mut self.sessions[session].clock, session.index(), count);
    }

    /// Stores the session's vector with a write at its invocation, if the write will be read.
    pub(super) fn keep(&mut self, session: SessionId, write: OpId) {
        if self.carried[write].uses > 0 {
            self.carried[write].clock = self.sessions[session].clock.clone();
        }
    }

    /// Joins the vector stored with `write`, an operation of `writer`, into that of `session`, which read it. If the write was
    /// acknowledged, `answered` counts the writer's operations up to and including it, and these enter the reader's past too.
    pub(super) fn learn(
        &mut self,
        session: SessionId,
        write: OpId,
        writer: SessionId,
        answered: Option<u32>,
    ) {
        let clock = &mut self.sessions[session].clock;
        *clock = self.clocks.join(clock, &self.carried[write].clock);
        self.clocks.raise(clock, writer.index(), answered.unwrap_or(0));
    }

    /// Drops the clocks whose last use was an operation of `session` that read `cause`, if any. Call it once for each operation.
    pub(super) fn release(&mut self, session: SessionId, cause: Option<OpId>) {
        self.sessions[session].used();
        if let Some(cause) = cause {
            self.carried[cause].used();
        }
    }
}
