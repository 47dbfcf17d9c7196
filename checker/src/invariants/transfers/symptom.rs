//! What the searches of the `transfers` check learn about a read that fits no order of the transfers, and its conversion to
//! the evidence from which the cause is named.
//!
//! A *suspect* is the assumption that one transfer was lost, applied twice, or applied although it failed. The *problem*
//! holds the transfers and reads that were searched.

use super::problem::Move;
use super::suspects::{Suspect, evidence};
use crate::finding::cause::{Cause, Evidence, MissedWrite, Persistence, causes};

/// How a read is wrong. Reads are identified by their index in the problem.
#[derive(Debug, Clone)]
pub(super) enum Symptom<'h> {
    /// The read returned balances that once existed. `missed` is an acknowledged transfer that it lacks, and `first` is
    /// the first read of a series of such reads. Each of the `suspects` would explain the read too.
    OldState {
        missed: Option<Move>,
        first: usize,
        persistence: Persistence,
        suspects: Vec<Suspect<'h>>,
    },
    /// Only this read shows a fault of a transfer.
    Passing(Vec<Suspect<'h>>),
    /// The reads from this one on show a fault of a transfer, to the end or `until` another read.
    Lasting {
        suspects: Vec<Suspect<'h>>,
        until: Option<usize>,
    },
    Unknown,
}

impl<'h> Symptom<'h> {
    pub(super) fn old_state(missed: Option<Move>, first: usize, persistence: Persistence) -> Self {
        Self::OldState { missed, first, persistence, suspects: Vec::new() }
    }

    pub(super) fn suspects(&self) -> &[Suspect<'h>] {
        match self {
            Self::OldState { suspects, .. } | Self::Passing(suspects) | Self::Lasting { suspects, .. } => {
                suspects
            }
            Self::Unknown => &[],
        }
    }

    pub(super) fn evidence(&self) -> Evidence {
        match self {
            Self::OldState { persistence, suspects, .. } => Evidence {
                is_old_state: true,
                missed: Some(MissedWrite::Update),
                ..evidence(suspects, *persistence)
            },
            Self::Lasting { suspects, until: None } => evidence(suspects, Persistence::Permanent),
            // A missing transfer that reappears was never lost. But an extra transfer was applied, even if its effect
            // later disappears.
            Self::Lasting { suspects, .. } | Self::Passing(suspects) => {
                let is_restored = suspects.iter().any(|suspect| suspect.assumption == Cause::LostWrite);
                evidence(suspects, if is_restored { Persistence::Temporary } else { Persistence::Unknown })
            }
            Self::Unknown => evidence(&[], Persistence::Unknown),
        }
    }

    pub(super) fn cause(&self) -> Cause {
        causes(self.evidence()).main
    }

    /// The history index of the transfer that the finding cites: the one that a stale read missed, or else a suspect of the
    /// main cause if possible. `None` if there is none.
    pub(super) fn transfer(&self) -> Option<u64> {
        if let Self::OldState { missed, .. } = self {
            return missed.map(|missed| missed.index);
        }

        let cause = self.cause();
        let suspect = self.suspects().iter().min_by_key(|suspect| suspect.assumption != cause)?;
        Some(suspect.effect.operation.index)
    }
}
