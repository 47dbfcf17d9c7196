//! How a run ended: everything that affects its verdict, other than the results of the checks.
//!
//! The driver builds a [`RunEnd`], decides the verdict with it, and stores it in `test.json`. `growler check` reads it back,
//! so only the checks' results are new. Anything that affects the verdict and is not in the history must be stored here or
//! in [`Coverage`]. Otherwise a later check could pass a run that had failed.

use serde::{Deserialize, Serialize};

use super::{Coverage, Ending, Verdict};
use crate::history::timestamp;

/// How a run ended: everything that affects its verdict, other than the results of the checks.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct RunEnd {
    /// What the run covered, and its requirements.
    pub coverage: Coverage,
    /// Recoveries that missed their deadline.
    pub not_recovered: Vec<RecoveryMiss>,
    /// Nodes that crashed.
    pub crashed: Vec<Crash>,
    /// Notes that do not affect the verdict.
    pub notes: Vec<String>,
    /// Features that the test needs and the system lacks, as sentences. Absent if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub usage: Vec<String>,
    /// Failures of the environment, as sentences.
    pub environment: Vec<String>,
    /// A sentence that says when the run was interrupted. Absent if it was not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interrupted: Option<String>,
    /// Defects of growler outside the checks, as sentences.
    pub internal: Vec<String>,
    /// Pairs of a verdict and its explanation, taken from the results of a run that has no `end`. Otherwise absent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub told: Vec<(Verdict, String)>,
}

impl RunEnd {
    /// The note of a run that could not detect crashes. It is shown with the check `crashes`.
    pub const UNWATCHED: &'static str = "growler started no node, so it saw no exit status or log";

    /// The placeholder for a run that recorded no end. It counts as interrupted.
    #[must_use]
    pub fn unrecorded() -> Self {
        let why = "the run has no recorded end: growler was killed, or is still running";
        Self { interrupted: Some(why.to_owned()), ..Self::default() }
    }

    /// The coverage of the final reads, unless the run was interrupted or ended with an error.
    pub(super) fn final_reads(&self) -> Option<&Ending> {
        self.coverage.ending.as_ref().filter(|_| !self.is_cut_short())
    }

    pub(super) fn is_cut_short(&self) -> bool {
        self.interrupted.is_some() || !self.usage.is_empty() || !self.environment.is_empty()
    }
}

/// The partition name for a system that has no partitions.
pub const WHOLE: &str = "all";

/// A part of the system that did not recover in time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RecoveryMiss {
    /// When the last fault was healed, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub healed_ns: u64,
    /// The time allowed for recovery, ns.
    #[serde(deserialize_with = "timestamp::read")]
    pub allowed_ns: u64,
    /// The node that was probed.
    pub node: String,
    /// The partition.
    pub partition: String,
    /// The kind of probe: `write`, `strong read` or `eventual read`.
    pub asked: String,
    /// When the probe finally succeeded, ns since the run began. Null if it never did.
    #[serde(default, deserialize_with = "timestamp::read")]
    pub recovered_ns: Option<u64>,
}

/// A node that crashed, or could not restart from its own data.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Crash {
    /// The node.
    pub node: String,
    /// When the node exited, or else when growler noticed it, ns since the run began.
    #[serde(deserialize_with = "timestamp::read")]
    pub at_ns: u64,
    /// Its exit status and the last line of its log, if known.
    pub reason: String,
}
