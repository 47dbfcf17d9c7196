//! Groups operations into sessions, for the checks of session guarantees: one per client, if its operations are sequential.
//!
//! An operation is *open* between its invocation and its completion.

use std::collections::{HashMap, HashSet};

use rustc_hash::{FxHashMap, FxHashSet};

use crate::collections::ids::{IdVec, ids};
use crate::history::{Operation, Process};

ids! {
    /// The id of a session, in order of first use.
    pub(crate) SessionId;
}

/// A client's sequence of operations. After an indeterminate operation, the client continues under a new process number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Session {
    pub(crate) client: u64,
    /// Set if the client had concurrent operations. Each of its processes is then a separate session.
    process: Option<u64>,
}

pub(super) struct Sessions {
    pub(super) all: IdVec<SessionId, Session>,
    /// The clients that had several operations open at once.
    crowded: FxHashSet<u64>,
    /// Each session's id, and its count of acknowledged operations so far.
    known: FxHashMap<Session, (SessionId, u32)>,
}

impl Sessions {
    pub(super) fn new(operations: &[Operation<'_>]) -> Self {
        Self { all: IdVec::default(), crowded: crowded(operations), known: HashMap::default() }
    }

    /// The id of an operation's session, assigned if the session is new, and the session's count of acknowledged operations,
    /// which starts at 0 and which the caller maintains.
    pub(super) fn number(&mut self, operation: &Operation<'_>) -> (SessionId, &mut u32) {
        let session = Session::of(operation, &self.crowded);
        let (number, answered) = self.known.entry(session).or_insert_with(|| (self.all.push(session), 0));
        (*number, answered)
    }
}

impl Session {
    fn of(operation: &Operation<'_>, crowded: &FxHashSet<u64>) -> Self {
        let client = operation.session().unwrap_or(u64::MAX);
        let process = match operation.invocation.process {
            Process::Client(process) if crowded.contains(&client) => Some(process),
            Process::Client(_) | Process::Nemesis => None,
        };
        Self { client, process }
    }
}

/// The clients that had several operations open at once.
fn crowded(operations: &[Operation<'_>]) -> FxHashSet<u64> {
    let mut busy_until: FxHashMap<u64, usize> = HashMap::default();
    let mut crowded = HashSet::default();
    for operation in operations {
        let Some(client) = operation.session() else { continue };
        let until = busy_until.entry(client).or_insert(0);
        if *until > operation.call {
            crowded.insert(client);
        }
        *until = operation.ret.unwrap_or(usize::MAX).max(*until);
    }
    crowded
}
