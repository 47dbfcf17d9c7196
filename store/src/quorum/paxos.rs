//! The acceptor of the consensus on which table gets a name: one Paxos register per name.
//!
//! A ballot is a plain number. An acceptor promises each at most once, so at most one proposer gets a majority for it.

use serde::{Deserialize, Serialize};

use super::catalogue::TableEntry;

/// What a proposer asks of an acceptor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Only report.
    Read,
    /// Promise to accept no lower ballot.
    Prepare(u64),
    Accept(u64, TableEntry),
    /// Store a chosen table, or its deletion, in the catalogue.
    Commit(TableEntry),
}

/// One node's state of a name's register. It is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Acceptor {
    pub(crate) promised: u64,
    pub(crate) accepted: Option<(u64, TableEntry)>,
}

/// The response to a [`Step`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Vote {
    pub(crate) is_granted: bool,
    pub(crate) acceptor: Acceptor,
    /// What the voter's catalogue has under the name.
    pub(crate) entry: Option<TableEntry>,
}

impl Acceptor {
    /// Takes a step, unless a promise forbids it.
    pub(crate) fn take(&mut self, step: &Step) -> bool {
        match step {
            Step::Prepare(ballot) if *ballot > self.promised => self.promised = *ballot,
            Step::Accept(ballot, entry) if *ballot >= self.promised => {
                (self.promised, self.accepted) = (*ballot, Some((*ballot, entry.clone())));
            }
            Step::Prepare(_) | Step::Accept(..) => return false,
            Step::Read | Step::Commit(_) => {}
        }
        true
    }

    /// Keeps the higher promise and the proposal with the higher ballot.
    pub(crate) fn merge(&mut self, other: Self) {
        let ballot = |acceptor: &Self| acceptor.accepted.as_ref().map(|(ballot, _)| *ballot);
        self.promised = self.promised.max(other.promised);
        if ballot(&other) > ballot(self) {
            self.accepted = other.accepted;
        }
    }
}
