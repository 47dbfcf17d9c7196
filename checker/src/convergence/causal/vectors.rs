//! The vector clocks of the causal consistency check: for each session, how many operations of every session are in its
//! causal past. A *session* is one client's sequence of operations. `causes` maps each read to the write that it observed.

use super::Causes;
use crate::collections::ids::{Id, IdVec, ids};
use crate::history::version_index::{OpId, SessionId, VersionIndex};

ids! {
    /// The id of a *carrier*: a write that another session reads, and that so passes on its writer's vector clock.
    CarrierId;
}

/// The vector clocks of all sessions, and those that writes carry to their readers.
#[derive(Debug)]
pub(super) struct Vectors {
    sessions: usize,
    /// A matrix with one vector clock per session.
    rows: Vec<u32>,
    /// For each write that another session reads, its row in [`Vectors::carried`].
    carriers: IdVec<OpId, Option<CarrierId>>,
    carried: Vec<u32>,
}

impl Vectors {
    /// Allocates zeroed vector clocks for each session, and for each write that another session reads. Fails with a message for
    /// the user if they need more than `bytes` of memory.
    pub(super) fn new(index: &VersionIndex<'_>, causes: &Causes, bytes: u64) -> Result<Self, String> {
        let sessions = index.sessions.len();
        let mut carriers = IdVec::from(vec![None; index.entries.len()]);
        let mut count = 0;
        for (read, cause) in causes.pairs().filter_map(|(read, &cause)| Some((read, cause?))) {
            let carrier = &mut carriers[cause];
            if carrier.is_none() && index.entry_at(cause).session != index.entry_at(read).session {
                *carrier = Some(CarrierId::new(count));
                count += 1;
            }
        }
        let needed = (sessions as u64 + count as u64) * sessions as u64 * 4;
        if needed > bytes {
            return Err(format!(
                "nothing was checked: the vector clocks of {sessions} sessions need {needed} bytes, and \
                 the budget is {bytes}"
            ));
        }
        let carried = vec![0; count * sessions];
        Ok(Self { sessions, rows: vec![0; sessions * sessions], carriers, carried })
    }

    /// How many operations of `other` are in the past of `session`.
    pub(super) fn of(&self, session: SessionId, other: SessionId) -> u32 {
        self.rows[session.index() * self.sessions + other.index()]
    }

    /// Increments the session's own entry in its vector clock, for one more successful operation.
    pub(super) fn advance(&mut self, session: SessionId) {
        self.rows[session.index() * self.sessions + session.index()] += 1;
    }

    /// Stores the session's vector with a write at its invocation, if another session reads the write.
    pub(super) fn keep(&mut self, session: SessionId, write: OpId) {
        if let Some(carrier) = self.carriers[write] {
            let row = &self.rows[session.index() * self.sessions..][..self.sessions];
            self.carried[carrier.index() * self.sessions..][..self.sessions].copy_from_slice(row);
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
        let row = &mut self.rows[session.index() * self.sessions..][..self.sessions];
        let carried = self.carriers[write].map(|carrier| &self.carried[carrier.index() * self.sessions..]);
        for (known, &news) in row.iter_mut().zip(carried.unwrap_or_default()) {
            *known = news.max(*known);
        }
        let known = &mut row[writer.index()];
        *known = (*known).max(answered.unwrap_or(0));
    }
}
