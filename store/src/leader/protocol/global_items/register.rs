//! An item of a strongly consistent global table, as one region's acceptor keeps it.
//!
//! Each version of the item is one instance of Paxos among the three regions. A region takes part only in the instance that
//! follows its own version, and never skips a version, so all regions' streams have the same records for an item.

use std::io;

use serde::{Deserialize, Serialize};

use crate::engine::{GroupRows, GroupWrite};
use crate::item::Item;
use crate::leader::protocol::command::TableId;
use crate::leader::protocol::row_format::{decode, encode, item, versions_of};

/// Of how many versions the writer is remembered.
const WRITERS: usize = 32;

/// A round, and the request that leads it.
pub(crate) type Ballot = (u64, u64);

/// A version of an item.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Decision {
    pub(crate) number: u64,
    /// The requests that wrote it and the versions before it, newest first. One that was preempted finds its fate here.
    writers: Vec<u64>,
    pub(crate) item: Option<Item>,
}

impl Decision {
    pub(crate) fn next(&self, writer: u64, item: Option<Item>) -> Self {
        let writers = [writer].into_iter().chain(self.writers.iter().copied()).take(WRITERS).collect();
        Self { number: self.number + 1, writers, item }
    }

    /// The request that wrote this or an earlier version, if it is still remembered.
    pub(crate) fn writer_of(&self, number: u64) -> Option<u64> {
        self.writers.get(usize::try_from(self.number.checked_sub(number)?).ok()?).copied()
    }
}

/// What a proposer asks of an acceptor. It responds with its [`Register`] afterwards.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Step {
    /// Phase 1 for the version after `base`, which is decided.
    Prepare {
        base: Decision,
        ballot: Ballot,
    },
    /// Phase 2.
    Accept {
        value: Decision,
        ballot: Ballot,
    },
    Learn(Decision),
}

/// The last decided version, and the acceptor's state for the next.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Register {
    pub(crate) decided: Decision,
    pub(crate) promised: Ballot,
    pub(crate) accepted: Option<(Ballot, Decision)>,
}

impl Register {
    pub(crate) fn load(rows: &impl GroupRows, table: TableId, key: &[u8]) -> io::Result<Self> {
        let mut register: Self =
            rows.get(versions_of(table), key)?.as_deref().map(decode).transpose()?.unwrap_or_default();
        register.decided.item = item(rows, table, key)?;
        Ok(register)
    }

    /// Stores all but the decided item, which has its own row.
    pub(crate) fn store(mut self, rows: &mut GroupWrite<'_>, table: TableId, key: &[u8]) -> io::Result<()> {
        self.decided.item = None;
        Ok(rows.put(versions_of(table), key, &encode(&self)?)?)
    }

    pub(crate) fn take(&mut self, step: Step) {
        match step {
            Step::Prepare { base, ballot } => {
                let number = base.number;
                self.learn(base);
                if self.decided.number == number {
                    self.promised = self.promised.max(ballot);
                }
            }
            Step::Accept { value, ballot } => {
                if self.decided.number + 1 == value.number && ballot >= self.promised {
                    (self.promised, self.accepted) = (ballot, Some((ballot, value)));
                }
            }
            // An item that was written while the table became global arrives by backfill.
            Step::Learn(decision) if decision.number == 0 && self.decided.number == 0 => {
                self.decided = decision;
            }
            Step::Learn(decision) => self.learn(decision),
        }
    }

    fn learn(&mut self, decision: Decision) {
        if decision.number == self.decided.number + 1 {
            *self = Self { decided: decision, ..Self::default() };
        }
    }
}
