//! Why the workload `api` sent a request, as a history records it (`checker/RULES.md#histories`).
//!
//! A *case* is a short sequence of requests, its *steps*. The *sweep* is the fixed list of cases; random cases follow it. A
//! *poll* reads the new records of a table's stream.

use std::ops::Not;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::value::Text;

/// The id prefix of random cases.
pub const RANDOM: &str = "random/";

/// The id prefix of the sweep's cases that were originally drawn at random.
pub const GENERATED: &str = "generated/";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// The first CreateTable also describes the sweep.
    Start(Manifest),
    /// A step of a case, from 0. A request that failed, or a read that waits for an index or stream, repeats its step.
    Step { attempt: Arc<Attempt>, step: usize },
    /// A Scan before this step, which shows the model the result of a write that it could not predict.
    Resync { attempt: Arc<Attempt>, step: usize },
    /// A request that creates, empties or probes a table between two cases. It is not checked, but the records of such
    /// a poll go to the attempts that wait for them.
    Upkeep,
    /// A CreateTable, after which the client deletes these tables.
    Replace(Vec<Text>),
    /// A repeat of a GetItem from a case that passed, which checks that the item has not changed.
    FinalRead,
}

/// The size of the sweep, and the cases that a run leaves out.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Manifest {
    pub sweep_size: usize,
    /// The number of the sweep's cases that the run must reach. 0 if a time limit or a cap may end the run earlier.
    pub due: usize,
    pub skipped: Vec<Text>,
    pub unsupported: Vec<Text>,
}

/// One execution of a case, or of a simpler form of it. No other attempt uses its tables while it sends requests.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attempt {
    pub case: Text,
    /// Unique in the history.
    pub number: u64,
    pub steps: usize,
    pub purpose: Purpose,
    /// The prefix of the attempt's partition keys. Without a prefix, its tables were verified to be empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prefix: Option<Text>,
    /// No other request is in flight meanwhile.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_alone: bool,
    /// A baseline says that the server loses index entries or stream records. A missing one is then a warning, and does
    /// not leave the result undecided.
    #[serde(skip_serializing_if = "Not::not")]
    pub expects_loss: bool,
    /// Whether the attempt releases its table if its last step finds the stream lagging. Later polls of that table then decide
    /// the step.
    #[serde(skip_serializing_if = "Not::not")]
    pub shares_stream: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// Runs the case itself, and decides its outcome.
    #[default]
    Test,
    /// Tries simpler requests to shrink a failure, perhaps on keys that were used before.
    Trial,
    /// Reproduces a failure on keys that were never used.
    Confirmation,
    /// Like `Confirmation`, with requests of which none can be left out.
    Minimal,
}

impl Purpose {
    #[must_use]
    pub fn needs_fresh_keys(self) -> bool {
        matches!(self, Self::Confirmation | Self::Minimal)
    }
}

impl Role {
    #[must_use]
    pub fn attempt(&self) -> Option<&Arc<Attempt>> {
        match self {
            Self::Step { attempt, .. } | Self::Resync { attempt, .. } => Some(attempt),
            Self::Start(_) | Self::Upkeep | Self::Replace(_) | Self::FinalRead => None,
        }
    }
}
